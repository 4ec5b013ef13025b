import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { beforeAll, expect, it } from 'vitest';

import { runCommand, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { nodeIs, nodes, SHORT_HEARTBEAT } from '../../support/lab/swarm.js';
import {
  init,
  join,
  leaderAmong,
  restart,
  shows,
  SLOW,
  statuses,
  swarmInfo,
  TestSwarm,
  type Member,
} from '../../support/lab/test-swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));
const NAMES = ['m1', 'm2', 'm3'];
const LEAVE_START = 'You are attempting to leave the swarm on a node that is participating as a manager. ';
const LEAVE_END =
  'The only way to restore a swarm that has lost consensus is to reinitialize it with `--force-new-cluster`. Use `--force` to suppress this message.';
const NOT_MANAGER =
  "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.";
const LOCKED =
  'Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.';
/** Errors of a manager without a quorum. Which one depends on how long there has been no leader. */
const NO_LEADER =
  /The swarm does not have a leader\. It's possible that too few managers are online\. Make sure more than half of the managers are online\.|context deadline exceeded/;

const cliPath = installedClis().at(-1)?.path ?? '';

/** The daemon's error message, without the CLI's prefix. */
async function refusal(machine: Member, ...args: readonly string[]): Promise<string> {
  const text = await machine.docker.refused(args, SLOW);
  return text.replace(/^Error response from daemon: /, '');
}

/** Creates a service without tasks. The tests only check that it exists. */
async function createService(machine: Member, name: string): Promise<void> {
  await machine.docker.ok(['service', 'create', '--detach', '--replicas', '0', '--name', name, 'busybox'], SLOW);
}

async function serviceNames({ engine }: Member): Promise<readonly string[]> {
  const services = await engine.json<readonly { readonly Spec: { readonly Name: string } }[]>('GET', '/services', SLOW);
  return services.map(({ Spec }) => Spec.Name).sort();
}

/** The version of the unlock key that a manager's own key is encrypted with; undefined if it is not encrypted. */
function lockVersion({ swarmDir }: Member): string | undefined {
  const key = readFileSync(`${swarmDir}/certificates/swarm-node.key`, 'utf8');
  return key.includes('ENCRYPTED') ? /^kek-version: (\d+)$/m.exec(key)?.[1] : undefined;
}

/** The first machine that is not excluded. */
function other(machines: readonly Member[], ...not: readonly Member[]): Member {
  const found = machines.find((machine) => !not.includes(machine));
  if (found === undefined) throw new Error('there is no other machine');
  return found;
}

requires({ cli: true })('three managers, driven by the stock docker CLI', () => {
  const lab = useLab();
  let managers: readonly Member[];
  let m1: Member;
  let m2: Member;
  let m3: Member;
  let worker: Member;

  beforeAll(async () => {
    const swarm = new TestSwarm(lab, { cliPath });
    [m1, m2, m3, worker] = await Promise.all([swarm.ours('m1'), swarm.ours('m2'), swarm.ours('m3'), swarm.ours('w1')]);
    managers = [m1, m2, m3];
  });

  it('join with the manager token', async () => {
    await init(m1, ...SHORT_HEARTBEAT);
    await join(m2, m1, 'manager');
    const two = await swarmInfo(m2);
    expect(two).toMatchObject({ LocalNodeState: 'active', ControlAvailable: true, Nodes: 2, Managers: 2, Error: '' });
    expect(await m2.docker.ok(['info', '--format', '{{json .Warnings}}'])).toContain('two-manager configuration');
    expect(await refusal(m2, 'swarm', 'leave')).toBe(
      `${LEAVE_START}Removing this node leaves 1 managers out of 2. Without a Raft quorum your swarm will be inaccessible. ${LEAVE_END}`,
    );
    await join(m3, m2, 'manager');
    await join(worker, m3, 'worker');
    for (const machine of managers) await shows(machine, { m1: 'Leader', m2: 'Reachable', m3: 'Reachable', w1: '' });
  });

  it('know the addresses of all managers', async () => {
    for (const machine of managers) {
      const info = await swarmInfo(machine);
      expect(info).toMatchObject({ ControlAvailable: true, Nodes: 4, Managers: 3, Error: '' });
      const known = await waitFor(`${machine.name} to know three managers`, async () => {
        const { RemoteManagers } = await swarmInfo(machine);
        return RemoteManagers?.length === 3 && RemoteManagers;
      });
      expect(known.map(({ Addr }) => Addr).sort()).toEqual(managers.map(({ addr }) => addr).sort());
    }
    expect(await swarmInfo(worker)).toMatchObject({ LocalNodeState: 'active', ControlAvailable: false, Error: '' });
    expect(await refusal(worker, 'node', 'ls')).toBe(NOT_MANAGER);
    const statuses = await m3.docker.json<{ ManagerStatus: { Addr: string } }>([
      'node',
      'inspect',
      '--format',
      '{{json .}}',
      'm2',
    ]);
    expect(statuses.ManagerStatus).toEqual({ Reachability: 'reachable', Addr: m2.addr });
  });

  it('report the health of the cluster and create a backup, on any of them', async () => {
    const swarmctl = (machine: Member, ...args: readonly string[]): Promise<CommandResult> =>
      runCommand(SWARMCTL, ['--socket', machine.controlSocket, 'cluster', ...args], HEAVY);
    const { findings, examination } = JSON.parse((await swarmctl(m2, 'doctor', '--json')).stdout) as {
      findings: readonly { code: string }[];
      examination: { self: { seen: readonly { hostname: string }[] }; members: readonly { examination?: object }[] };
    };
    expect(examination.self.seen.map(({ hostname }) => hostname).sort()).toEqual(NAMES);
    expect(examination.members.map((member) => member.examination !== undefined)).toEqual([true, true]);
    const wrong = ['quorum-lost', 'no-leader', 'no-margin', 'manager-unreachable', 'hears-no-leader'];
    expect(findings.filter(({ code }) => wrong.includes(code))).toEqual([]);
    const saved = await swarmctl(m3, 'backup', `${lab.makeDirectory('backup')}/swarm`);
    expect(saved).toMatchObject({ code: 0, stdout: expect.stringContaining('(from a follower)') });
  });

  it('all accept requests', async () => {
    for (const machine of managers) await createService(machine, `by-${machine.name}`);
    const names = ['by-m1', 'by-m2', 'by-m3'];
    for (const machine of managers)
      await waitFor('the services', async () => (await serviceNames(machine)).length === 3);
    for (const machine of managers) expect(await serviceNames(machine)).toEqual(names);
    await m3.docker.ok(['service', 'rm', ...names]);
  });

  it('promote a worker and demote it again', async () => {
    expect(await m2.docker.ok(['node', 'promote', 'w1'])).toBe('Node w1 promoted to a manager in the swarm.');
    await shows(m3, { w1: 'Reachable' });
    await shows(worker, { w1: 'Reachable', m1: 'Leader' });
    expect(await m2.docker.ok(['node', 'promote', 'w1'])).toMatch(/^Node \S+ is already a manager\.$/);
    await createService(worker, 'promoted');
    expect(await refusal(m1, 'node', 'rm', '--force', 'w1')).toContain(
      'is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal',
    );
    expect(await worker.docker.ok(['node', 'demote', 'w1'])).toBe('Manager w1 demoted in the swarm.');
    await shows(m1, { w1: '' });
    await waitFor('w1 to be a worker', async () => !(await swarmInfo(worker)).ControlAvailable);
    expect(await refusal(worker, 'node', 'ls')).toBe(NOT_MANAGER);
    await nodeIs(m1.docker, 'w1', 'Ready');
    expect(await serviceNames(m1)).toEqual(['promoted']);
  });

  it('demote their leader, and another one takes over', async () => {
    const leader = await leaderAmong(m1, managers);
    const via = other(managers, leader);
    await via.docker.ok(['node', 'demote', leader.name]);
    await shows(via, { [leader.name]: '' });
    expect(Object.values(await statuses(via)).filter((status) => status === 'Leader')).toHaveLength(1);
    await waitFor('it to be a worker', async () => !(await swarmInfo(leader)).ControlAvailable);
    await via.docker.ok(['node', 'promote', leader.name]);
    await shows(leader, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
  });

  it('continue after one has left by force, and accept it again', async () => {
    await shows(m1, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    expect(await refusal(m3, 'swarm', 'leave')).toBe(`${LEAVE_START}${LEAVE_END}`);
    const [gone] = (await nodes(m3.docker)).filter(({ Hostname }) => Hostname === 'm3');
    expect(await m3.docker.ok(['swarm', 'leave', '--force'], SLOW)).toBe('Node left the swarm.');
    expect((await swarmInfo(m3)).LocalNodeState).toBe('inactive');
    await nodeIs(m1.docker, 'm3', 'Down', { timeoutMs: 60_000 });
    await shows(m1, { m3: 'Unreachable' });
    expect(await refusal(m1, 'node', 'rm', gone?.ID ?? '')).toContain('must be demoted to worker before removal');
    await m1.docker.ok(['node', 'demote', 'm3']);
    await waitFor('the demotion', async () => (await m1.docker.run(['node', 'rm', gone?.ID ?? ''])).code === 0);
    expect(Object.keys(await statuses(m1)).sort()).toEqual(['m1', 'm2', 'w1']);
    await join(m3, m2, 'manager');
    await shows(m1, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
  });

  it('continue after their leader was killed, and accept it again', async () => {
    const leader = await leaderAmong(m1, managers);
    const via = other(managers, leader);
    await leader.process.kill();
    await waitFor(
      'a service to be created',
      async () => {
        await createService(via, 'after-kill');
        return true;
      },
      { timeoutMs: 60_000 },
    );
    await shows(via, { [leader.name]: 'Unreachable' });
    expect(await refusal(via, 'swarm', 'leave')).toBe(
      `${LEAVE_START}Removing this node leaves 1 managers out of 3. Without a Raft quorum your swarm will be inaccessible. ${LEAVE_END}`,
    );
    const third = other(managers, leader, via);
    expect(await refusal(via, 'node', 'demote', third.name)).toContain(
      "can't remove member from the raft: this would result in a loss of quorum",
    );
    await leader.process.start();
    await shows(leader, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    expect(await serviceNames(leader)).toContain('after-kill');
  });

  it('report the loss of the quorum, and recover when the others return', async () => {
    await Promise.all([m2.process.kill(), m3.process.kill()]);
    await waitFor(
      'm1 to miss the others',
      async () => NO_LEADER.test((await m1.docker.run(['node', 'ls'], SLOW)).stderr),
      {
        timeoutMs: 90_000,
      },
    );
    expect(await refusal(m1, 'service', 'create', '--detach', 'busybox')).toMatch(NO_LEADER);
    const info = await swarmInfo(m1);
    expect(info).toMatchObject({ LocalNodeState: 'active', ControlAvailable: true });
    expect(info.Error).toMatch(NO_LEADER);
    expect(await refusal(m1, 'swarm', 'leave')).toBe(`${LEAVE_START}${LEAVE_END}`);
    await m2.process.start();
    await shows(m1, { m1: 'Manager', m2: 'Manager', m3: 'Unreachable' });
    await createService(m2, 'healed');
    await m3.process.start();
    await shows(m3, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    expect(await serviceNames(m3)).toEqual(['after-kill', 'healed', 'promoted']);
  });

  it('keep all data when the last one forces a new cluster', async () => {
    await Promise.all([m2.process.kill(), m3.process.kill()]);
    await m1.docker.ok(['swarm', 'init', '--force-new-cluster', ...m1.flags], SLOW);
    await shows(m1, { m1: 'Leader' });
    expect(await serviceNames(m1)).toEqual(['after-kill', 'healed', 'promoted']);
    expect(await swarmInfo(m1)).toMatchObject({ Managers: 1, Error: '' });
    await createService(m1, 'anew');
    await nodeIs(m1.docker, 'w1', 'Ready', { timeoutMs: 60_000 });
    await Promise.all([m2.process.start(), m3.process.start()]);
    for (const machine of [m2, m3]) {
      await machine.docker.ok(['swarm', 'leave', '--force'], SLOW);
      // The old node may have joined again by itself. It stays in the list until it is demoted and removed.
      await waitFor(`${machine.name} to be removed`, async () => {
        await m1.docker.run(['node', 'demote', machine.name]);
        return (await m1.docker.run(['node', 'rm', '--force', machine.name])).code === 0;
      });
      await join(machine, m1, 'manager');
    }
    await shows(m2, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    expect(await serviceNames(m3)).toEqual(['after-kill', 'anew', 'healed', 'promoted']);
  });

  it('need the unlock key after a restart with autolock', async () => {
    await m1.docker.ok(['swarm', 'update', '--autolock=true']);
    const key = await m2.docker.ok(['swarm', 'unlock-key', '-q']);
    expect(key).toMatch(/^SWMKEY-1-/);
    // Restart one at a time, so that the quorum is kept and the lock is visible.
    await waitFor('m3 to be locked at rest', () => lockVersion(m3));
    await restart(m3);
    expect((await swarmInfo(m3)).LocalNodeState).toBe('locked');
    expect((await swarmInfo(m3)).Error).toBe(LOCKED);
    expect(await refusal(m3, 'node', 'ls')).toBe(LOCKED);
    const wrong = await m3.docker.run(['swarm', 'unlock'], { stdin: `SWMKEY-1-${'A'.repeat(43)}\n` });
    expect(wrong.stderr).toContain('swarm could not be unlocked: invalid key provided');
    await m3.docker.ok(['swarm', 'unlock'], { stdin: `${key}\n`, ...SLOW });
    await shows(m3, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
    await Promise.all(managers.map(({ process }) => process.stop()));
    await Promise.all(managers.map(({ process }) => process.start()));
    for (const machine of managers) expect((await swarmInfo(machine)).LocalNodeState).toBe('locked');
    await Promise.all(managers.map(({ docker }) => docker.ok(['swarm', 'unlock'], { stdin: `${key}\n`, ...SLOW })));
    for (const machine of managers) {
      await shows(machine, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
      expect(await serviceNames(machine)).toEqual(['after-kill', 'anew', 'healed', 'promoted']);
    }
  });

  it('accept a new key, and need none after autolock is turned off', async () => {
    const old = await m1.docker.ok(['swarm', 'unlock-key', '-q']);
    const oldVersion = lockVersion(m3);
    const key = await m2.docker.ok(['swarm', 'unlock-key', '-q', '--rotate']);
    expect(key).not.toBe(old);
    await waitFor('m3 to be locked with the new key', () => lockVersion(m3) !== oldVersion);
    await restart(m3);
    const refused = await m3.docker.run(['swarm', 'unlock'], { stdin: `${old}\n`, ...SLOW });
    expect(refused.stderr).toContain('invalid key provided');
    await m3.docker.ok(['swarm', 'unlock'], { stdin: `${key}\n`, ...SLOW });
    await m3.docker.ok(['swarm', 'update', '--autolock=false']);
    await waitFor('m1 to need no key', () => lockVersion(m1) === undefined);
    await restart(m1);
    await waitFor('m1 to be active', async () => (await swarmInfo(m1)).LocalNodeState === 'active');
    await shows(m1, { m1: 'Manager', m2: 'Manager', m3: 'Manager' });
  });
});
