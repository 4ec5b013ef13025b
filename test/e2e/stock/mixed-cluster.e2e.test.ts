import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { beforeAll, expect, it } from 'vitest';

import { runCommand } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, converged, runningTasks, type TaskLine } from '../../support/lab/swarm.js';
import {
  init,
  join,
  leaderAmong,
  localState,
  restart,
  shows,
  SLOW,
  STOCK_ELECTION,
  TestSwarm,
  type Member,
} from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const LOCKED =
  'Error response from daemon: Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.';
const WRONG_KEY = 'Error response from daemon: swarm could not be unlocked: invalid key provided';
const KEY = /^SWMKEY-1-[A-Za-z0-9+/]{43}$/;
const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));
/** Time for all nodes to get and report a new certificate. */
const ROTATION = { timeoutMs: 90_000 };

function unlockKey({ docker }: Member, ...flags: readonly string[]): Promise<string> {
  return docker.ok(['swarm', 'unlock-key', '--quiet', ...flags], SLOW);
}

/** Restarts the member until it is locked. A follower learns about the lock through its log. */
async function restartLocked(member: Member): Promise<void> {
  await waitFor(
    `${member.name} to be locked after a restart`,
    async () => {
      await restart(member);
      return (await localState(member)) === 'locked';
    },
    { timeoutMs: 60_000 },
  );
  expect(await member.docker.refused(['node', 'ls'])).toBe(LOCKED);
}

/** Checks that the old key is refused, then unlocks the member with the current one. */
async function unlock({ docker }: Member, key: string, old: string): Promise<void> {
  expect(await docker.refused(['swarm', 'unlock'], { stdin: `${old}\n`, ...SLOW })).toBe(WRONG_KEY);
  await docker.ok(['swarm', 'unlock'], { stdin: `${key}\n`, ...SLOW });
}

function file({ swarmDir }: Member, name: string): string {
  return readFileSync(`${swarmDir}/certificates/${name}`, 'utf8').trim();
}

function identities(tasks: readonly TaskLine[]): readonly string[] {
  return tasks.map(({ ID, Node }) => `${ID} ${Node}`).sort();
}

requires({ root: true, dockerd: true, netns: true, cli: true })(
  'our managers and stock managers, with workers of both kinds',
  () => {
    const swarm = new TestSwarm(useLab(), { withStock: true });
    let ours: Member;
    let stock1: Member;
    let stock2: Member;
    let stockWorker: Member;
    let ourWorker: Member;
    let all: readonly Member[];
    let before: readonly string[];

    beforeAll(async () => {
      [ours, ourWorker, stock1, stock2, stockWorker] = await Promise.all([
        swarm.ours('ours'),
        swarm.ours('our-worker'),
        swarm.stock('stock-1'),
        swarm.stock('stock-2'),
        swarm.stock('stock-worker'),
      ]);
      all = [ours, stock1, stock2, stockWorker, ourWorker];
      await init(ours);
      for (const member of [stock1, stock2]) await join(member, ours, 'manager');
      await join(stockWorker, stock1, 'worker');
      await join(ourWorker, stock2, 'worker');
      await shows(stock1, { ours: 'Leader', 'stock-1': 'Reachable', 'stock-2': 'Reachable' });
      await ours.docker.ok(['node', 'update', '--availability', 'active', 'our-worker']);
      const task = ['--constraint', 'node.hostname==stock-worker', ...BRISK, 'busybox', 'sleep', '9999'];
      await ours.docker.ok(['service', 'create', '--detach', '--name', 'steady', ...task], SLOW);
      before = identities(await converged(ours.docker, 'steady', 1));
    });

    /**
     * Waits until every member trusts this root and has a certificate from it. Checks that the tasks were not
     * restarted.
     */
    const allAreOn = async (root: string): Promise<void> => {
      for (const member of all) {
        await waitFor(
          `${member.name} to trust the new root`,
          () => file(member, 'swarm-root-ca.crt') === root,
          ROTATION,
        );
        expect(await localState(member)).toBe('active');
      }
      for (const manager of [ours, stock1, stock2]) {
        await waitFor(
          `every certificate to come from the new root, as ${manager.name} shows it`,
          async () => {
            const names = all.map(({ name }) => name);
            const shown = await manager.docker.lines([
              'node',
              'inspect',
              '--format',
              '{{json .Description.TLSInfo.TrustRoot}}',
              ...names,
            ]);
            expect(shown.map((line) => (JSON.parse(line) as string).trim())).toEqual(names.map(() => root));
            return true;
          },
          ROTATION,
        );
      }
      expect(identities(await converged(ours.docker, 'steady', 1, STOCK_ELECTION))).toEqual(before);
    };

    const rotateRoot = async (through: Member): Promise<void> => {
      const old = await through.docker.ok(['swarm', 'ca']);
      const tokens = await through.docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
      const said = await through.docker.ok(['swarm', 'ca', '--rotate'], ROTATION);
      const root = await through.docker.ok(['swarm', 'ca']);
      expect(root).not.toBe(old);
      expect(said).toContain(root);
      await allAreOn(root);
      expect(await ours.docker.ok(['swarm', 'join-token', '--quiet', 'worker'])).not.toBe(tokens);
    };

    /** Creates services with every docker CLI at this manager, on each kind of agent. All of them must run. */
    const everyClientAndAgent = async (manager: Member): Promise<void> => {
      const made: string[] = [];
      for (const worker of [ourWorker, stockWorker]) {
        const on = ['--constraint', `node.hostname==${worker.name}`];
        for (const { path, version } of installedClis()) {
          const name = `at-${manager.name}-on-${worker.name}-by-${version.replaceAll('.', '-')}`;
          const service = ['service', 'create', '--detach', '--name', name, ...on, ...BRISK];
          await manager.cli(path).ok([...service, 'busybox', 'sleep', '9999'], SLOW);
          made.push(name);
        }
        const name = `at-${manager.name}-on-${worker.name}-by-swarmctl`;
        const service = ['service', 'create', '--name', name, '--constraint', `node.hostname==${worker.name}`];
        const args = [
          '-s',
          manager.controlSocket,
          ...service,
          '--image',
          'busybox',
          '--args',
          'sleep,9999',
          '--detach',
        ];
        const { code, stderr } = await runCommand(SWARMCTL, args, SLOW);
        expect(stderr).toBe('');
        expect(code).toBe(0);
        made.push(name);
      }
      for (const name of made) await converged(manager.docker, name, 1, STOCK_ELECTION);
      await manager.docker.ok(['service', 'rm', ...made], SLOW);
    };

    it('run services for every client under our leader, on both kinds of workers', async () => {
      await everyClientAndAgent(ours);
    });

    it('rotate the root CA under our leader, on request to a stock follower', async () => {
      await rotateRoot(stock1);
      await shows(ours, { ours: 'Leader', 'stock-1': 'Reachable', 'stock-2': 'Reachable' });
    });

    it('turn on autolock under our leader, and a restarted stock manager needs the key', async () => {
      expect(await stock1.docker.ok(['swarm', 'update', '--autolock=true'])).toContain('Swarm updated.');
      const key = await unlockKey(stock1);
      expect(key).toMatch(KEY);
      expect(await unlockKey(ours)).toBe(key);
      await restartLocked(stock1);
      await unlock(stock1, key, `SWMKEY-1-${'A'.repeat(43)}`);
      await shows(ours, { ours: 'Leader', 'stock-1': 'Reachable', 'stock-2': 'Reachable' });
      await shows(stock1, { ours: 'Leader', 'stock-1': 'Reachable', 'stock-2': 'Reachable' });
    });

    it('rotate the unlock key under our leader, which needs it after a restart', async () => {
      const old = await unlockKey(ours);
      const key = await unlockKey(stock2, '--rotate');
      expect(key).not.toBe(old);
      await waitFor(
        'stock-2 to need the new key',
        async () => {
          await restartLocked(stock2);
          const { code } = await stock2.docker.run(['swarm', 'unlock'], { stdin: `${old}\n`, ...SLOW });
          return code !== 0;
        },
        SLOW,
      );
      await unlock(stock2, key, old);
      await shows(ours, { 'stock-2': 'Reachable' });
      await restartLocked(ours);
      const leader = await leaderAmong(stock1, [stock1, stock2]);
      await unlock(ours, key, old);
      await shows(ours, { ours: 'Reachable', [leader.name]: 'Leader' });
      await shows(leader, { ours: 'Reachable' });
    });

    it('rotate the unlock key under a stock leader, and need none after autolock is turned off', async () => {
      const leader = await leaderAmong(ours, [stock1, stock2]);
      const follower = leader === stock1 ? stock2 : stock1;
      const old = await unlockKey(ours);
      const key = await unlockKey(ours, '--rotate');
      expect(key).not.toBe(old);
      for (const member of [ours, follower]) {
        await waitFor(
          `${member.name} to need the new key`,
          async () => {
            await restartLocked(member);
            const { code } = await member.docker.run(['swarm', 'unlock'], { stdin: `${old}\n`, ...SLOW });
            return code !== 0;
          },
          SLOW,
        );
        await unlock(member, key, old);
        await shows(member, { [leader.name]: 'Leader', ours: 'Reachable', [follower.name]: 'Reachable' });
      }
      await ours.docker.ok(['swarm', 'update', '--autolock=false'], SLOW);
      await waitFor(
        'ours to need no key',
        async () => {
          await restart(ours);
          const state = await localState(ours);
          if (state === 'locked') await ours.docker.run(['swarm', 'unlock'], { stdin: `${key}\n`, ...SLOW });
          return state === 'active';
        },
        SLOW,
      );
      await shows(ours, { [leader.name]: 'Leader', ours: 'Reachable' });
    });

    it('turn autolock on and off under a stock leader', async () => {
      await ours.docker.ok(['swarm', 'update', '--autolock=true'], SLOW);
      const key = await unlockKey(ours);
      await restartLocked(ours);
      await unlock(ours, key, `SWMKEY-1-${'A'.repeat(43)}`);
      await shows(ours, { ours: 'Reachable' });
      await ours.docker.ok(['swarm', 'update', '--autolock=false'], SLOW);
    });

    it('run services for every client under a stock leader, on both kinds of workers', async () => {
      await everyClientAndAgent(await leaderAmong(ours, [stock1, stock2]));
    });

    it('rotate the root CA under a stock leader, on request to our follower', async () => {
      await leaderAmong(ours, [stock1, stock2]);
      await rotateRoot(ours);
      expect(identities(await runningTasks(ours.docker, 'steady'))).toEqual(before);
    });
  },
);
