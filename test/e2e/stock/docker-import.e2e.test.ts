import { renameSync } from 'node:fs';
import { dirname } from 'node:path';

import { expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { dump } from '../../support/lab/rafttool.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, nodeIs, nodes, runInside } from '../../support/lab/swarm.js';
import { Swarmd } from '../../support/lab/swarmd.js';
import { join, shows, SLOW, TestSwarm, type Member } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/** Time for a node to return. It counts as down initially, and its agent waits before a new session. */
const RETURN = { timeoutMs: 120_000 };

/** Small interval, so that there are snapshots, and entries after the last one. */
const SNAPSHOT_ENTRIES = '20';

const CLI = installedClis()[0]?.path ?? '';

/** The visible state of the swarm, including ids. */
async function seen({ engine }: Pick<Member, 'engine'>): Promise<Readonly<Record<string, unknown>>> {
  const list = async (path: string): Promise<unknown> =>
    (await engine.json<readonly Record<string, unknown>[]>('GET', path))
      .map(({ ID, Id, Spec, Name }) => ({ ID: ID ?? Id, Spec, Name }))
      .sort((a, b) => (String(a.ID) < String(b.ID) ? -1 : 1));
  const { JoinTokens, ID, TLSInfo } = await engine.json<Record<string, unknown>>('GET', '/swarm');
  return {
    ID,
    JoinTokens,
    TLSInfo,
    services: await list('/services'),
    secrets: await list('/secrets'),
    configs: await list('/configs'),
    networks: await list('/networks?filters={"scope":["swarm"]}'),
    nodes: await list('/nodes'),
  };
}

/** Id, start time and pid of each container of a service. They only change if the container restarts. */
async function lives(worker: DockerCli, service: string): Promise<readonly string[]> {
  const ids = (await containersOf(worker, service)).map(({ ID }) => ID);
  return worker.lines(['inspect', '--format', '{{.Id}} {{.State.StartedAt}} {{.State.Pid}}', ...ids]);
}

requires({ root: true, dockerd: true, netns: true, cli: true })('the swarm of a stock manager', () => {
  const lab = useLab(NO_FIREWALL);

  /** One of our daemons that replaces a Docker engine on the same machine. */
  const successor = (
    { netns, swarmDir }: Pick<Member, 'netns' | 'swarmDir'>,
    args: readonly string[] = [],
    executor: 'process' | 'docker' = 'process',
  ): Swarmd => {
    const inside = netns === undefined ? {} : { netns };
    return lab.swarmd('successor', { ...inside, executor, args: ['--import-docker', swarmDir, ...args] });
  };
  const besideEngineOf = ({ swarmDir }: Member): readonly string[] => [
    '--engine-addr',
    `unix://${dirname(dirname(swarmDir))}/docker.sock`,
  ];
  const refusal = async (swarmd: Swarmd): Promise<string> => {
    swarmd.program.start();
    expect(await swarmd.program.end()).toBe(1);
    return swarmd.program.output.trim().split('\n').at(-1) ?? '';
  };

  it('continues under our manager without restarting tasks, and its old engine can rejoin', async () => {
    const swarm = new TestSwarm(lab, { withStock: true });
    const [boss, worker] = await Promise.all([swarm.stock('boss'), swarm.stock('worker')]);
    const { docker } = boss;
    await docker.ok([
      'swarm',
      'init',
      ...boss.flags,
      '--availability',
      'drain',
      '--snapshot-interval',
      SNAPSHOT_ENTRIES,
    ]);
    await join(worker, boss, 'worker');
    await docker.ok(['secret', 'create', 'password', '-'], { stdin: 's3cret' });
    await docker.ok(['config', 'create', 'settings', '-'], { stdin: 'color=blue' });
    await docker.ok(['network', 'create', '--driver', 'overlay', 'backend']);
    const files = words('--secret password --config settings --network backend');
    await docker.ok([
      ...words('service create --detach --name web --label kept=yes'),
      ...BRISK,
      ...files,
      ...words('busybox sleep 1000'),
    ]);
    await converged(docker, 'web', 1);
    for (let at = 0; at < 25; at++) {
      await docker.engine.json('POST', '/configs/create', { body: { Name: `more-${at}`, Data: 'eA==' } });
    }
    const [before, lived] = [await seen(boss), await lives(worker.docker, 'web')];
    expect(await refusal(successor(boss))).toContain('is in use: stop the Docker engine that it belongs to first');

    await boss.process.kill();
    const swarmDir = `${boss.swarmDir}-before`;
    renameSync(boss.swarmDir, swarmDir);
    const named = { spec: { annotations: { name: 'web' } } };
    expect(await dump(swarmDir, 'dump-object', 'service')).toMatchObject([named]);
    await boss.process.start();
    // Docker's engine runs our node's containers, and will need the ports of the networks itself.
    const engine = [...besideEngineOf(boss), '--no-gossip-relay', '--no-overlay-networks'];
    const swarmd = successor({ ...boss, swarmDir }, engine, 'docker');
    await swarmd.startActive();
    const ours = lab.cli(CLI, swarmd);
    expect(await seen(swarmd)).toEqual(before);
    expect(await ours.ok(['info', '--format', '{{.Swarm.NodeAddr}}'])).toBe(boss.addr.split(':')[0]);
    await nodeIs(ours, 'worker', 'Ready', RETURN);
    const create = [...words('service create --detach --name new'), ...BRISK, ...files];
    await ours.ok([...create, ...words('busybox sh -c'), 'cat /run/secrets/password /settings; echo; sleep 1000']);
    await converged(ours, 'new', 1, RETURN);
    await converged(ours, 'web', 1, RETURN);
    expect(await lives(worker.docker, 'web')).toEqual(lived);
    expect(await ours.ok(['service', 'logs', '--raw', 'new'])).toBe('s3cretcolor=blue');

    // Our node on the engine's machine is drained.
    const token = await ours.ok(['swarm', 'join-token', '--quiet', 'worker']);
    await docker.ok(['swarm', 'join', '--token', token, boss.addr], SLOW);
    await ours.ok(words('service scale --detach web=2'));
    const tasks = await converged(ours, 'web', 2, RETURN);
    expect(new Set(tasks.map(({ Node }) => Node))).toEqual(new Set(['boss', 'worker']));
  });

  it('runs the tasks of its own machine again, in their networks', async () => {
    const boss = await new TestSwarm(lab, { withStock: true }).stock('alone');
    await boss.docker.ok(['swarm', 'init', ...boss.flags]);
    await boss.docker.ok(words('network create --driver overlay backend'));
    const create = words(
      'service create --detach --no-resolve-image --name web --network backend --endpoint-mode dnsrr',
    );
    await boss.docker.ok([...create, ...BRISK, ...words('--restart-delay 1s busybox sleep 1000')]);
    await converged(boss.docker, 'web', 1);
    await boss.process.stop();
    const swarmDir = `${boss.swarmDir}-before`;
    renameSync(boss.swarmDir, swarmDir);
    await boss.process.start();
    await successor({ ...boss, swarmDir }, besideEngineOf(boss), 'docker').startActive();
    const lookUp = async (): Promise<boolean> => {
      const answer = await runInside(boss.docker, { service: 'web' }, words('nslookup -type=a web.'));
      return /Address: 10\.0\.1\./.test(answer?.stdout ?? '');
    };
    await waitFor('the task to find its service', lookUp, RETURN);
  });

  it('opens with its unlock key, and stays locked with the same key', async () => {
    const boss = await new TestSwarm(lab, { withStock: true }).stock('locked', { engine: 'machine' });
    await boss.docker.ok(['swarm', 'init', '--autolock', ...boss.flags]);
    const key = await boss.docker.ok(['swarm', 'unlock-key', '--quiet']);
    await boss.docker.ok(['config', 'create', 'kept', '-'], { stdin: 'x' });
    await boss.process.stop();
    expect(await refusal(successor(boss))).toContain('node is locked, and needs a valid unlock key');
    const swarmd = successor(boss, ['--unlock-key', key]);
    await swarmd.startActive();
    expect(await lab.cli(CLI, swarmd).ok(['config', 'ls', '--format', '{{.Name}}'])).toBe('kept');
    expect(await lab.cli(CLI, swarmd).ok(['swarm', 'unlock-key', '--quiet'])).toBe(key);
    await swarmd.stop();
    const again = new Swarmd({ name: 'again', directory: dirname(swarmd.stateDir), netns: boss.netns ?? '' });
    lab.keep(again.program);
    await again.start();
    expect(await again.swarmState()).toBe('locked');
    await lab.cli(CLI, again).ok(['swarm', 'unlock'], { stdin: `${key}\n` });
    expect(await again.swarmState()).toBe('active');
  });

  it('keeps its quorum when we replace one of three managers, and recovers from the last one', async () => {
    const swarm = new TestSwarm(lab, { withStock: true });
    const [one, two, three] = await Promise.all([swarm.stock('one'), swarm.stock('two'), swarm.stock('three')]);
    await one.docker.ok(['swarm', 'init', ...one.flags]);
    await join(three, one, 'manager');
    // The manager joins without an advertise address, so the leader uses its source address.
    const token = await one.docker.ok(['swarm', 'join-token', '--quiet', 'manager']);
    await two.docker.ok(['swarm', 'join', '--token', token, one.addr], SLOW);
    await one.docker.ok(['config', 'create', 'kept', '-'], { stdin: 'x' });
    const [before] = await two.docker.lines(['node', 'ls', '--quiet', '--filter', 'name=two']);
    await two.process.stop();
    const follower = successor(two);
    await follower.startActive();
    await shows(one, { one: 'Leader', successor: 'Reachable', three: 'Reachable' });
    expect(await lab.cli(CLI, follower).ok(['info', '--format', '{{.Swarm.NodeID}}'], SLOW)).toBe(before);
    await three.process.kill();
    await one.docker.ok(['config', 'create', 'with-two', '-'], { stdin: 'x', ...SLOW });

    await Promise.all([one.process.kill(), follower.kill()]);
    const last = successor(one, ['--force-new-cluster']);
    await last.startActive();
    const ours = lab.cli(CLI, last);
    expect(await ours.lines(['config', 'ls', '--format', '{{.Name}}'])).toEqual(['kept', 'with-two']);
    expect(await nodes(ours)).toHaveLength(3);
    expect((await nodes(ours)).filter(({ ManagerStatus }) => ManagerStatus === 'Leader')).toHaveLength(1);
    await ours.ok([...words('service create --detach --name new'), ...BRISK, ...words('busybox sleep 1000')]);
    await converged(ours, 'new', 1, RETURN);
  });
});
