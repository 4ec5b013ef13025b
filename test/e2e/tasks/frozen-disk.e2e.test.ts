import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

import { expect, it } from 'vitest';

import { SystemClock } from '../../../src/platform/clock.js';
import { logFile } from '../../../src/platform/log-store/log-file.js';
import { StateDisk } from '../../support/chaos/state-disk.js';
import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { newestCli } from '../../support/installation/machines.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { BRISK, converged, nodeIs, nodes, tasksOf } from '../../support/lab/swarm.js';
import { SWARMD, type Swarmd } from '../../support/lab/swarmd.js';
import { HOST_NETWORK_ONLY } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

/** A silent node is down after 15 s, and a minute has all of a node's periodic writes. */
const FROZEN_MS = 60_000;
const TEST_MS = 300_000;

interface FreezableNode {
  readonly name: string;
  readonly swarmd: Swarmd;
  readonly docker: DockerCli;
  readonly disk: StateDisk;
  readonly addr: string;
  /** The id of its engine's busybox, which needs no pull. Processes have no image. */
  readonly image: string;
}

requires({ root: true, dockerd: true, cli: true })('a frozen disk', () => {
  const lab = useLab(HOST_NETWORK_ONLY);

  /** Its disk has the state, a file for the log of swarmd, and all files of the engine. */
  async function startNode(name: string, executor: 'process' | 'docker' = 'process'): Promise<FreezableNode> {
    const directory = lab.makeDirectory('f');
    const disk = await StateDisk.mount(lab.directory, name, directory);
    const dockerd = executor === 'docker' ? await lab.dockerd(name, { directory }) : undefined;
    const path = `${lab.makeDirectory()}/swarmd`;
    writeFileSync(path, `#!/bin/sh\nexec '${SWARMD}' "$@" 2>>'${directory}/log'\n`, { mode: 0o755 });
    const args = dockerd === undefined ? [] : ['--engine-addr', `unix://${dockerd.socketPath}`];
    const swarmd = lab.swarmd(name, { executor, path, args: [...args, '--log-level', 'debug'] });
    mkdirSync(`${directory}/swarmd`, 0o700);
    symlinkSync(`${directory}/swarmd`, swarmd.stateDir);
    await swarmd.start();
    const busybox = await dockerd?.engine.json<{ readonly Id: string }>('GET', '/images/busybox/json');
    return {
      name,
      swarmd,
      disk,
      image: busybox?.Id ?? 'none',
      docker: newestCli(lab, swarmd),
      addr: `127.0.0.1:${await freePort()}`,
    };
  }

  /** Each node gets a task that prints a line every second. */
  async function startSwarm(first: FreezableNode, others: readonly FreezableNode[], role: string): Promise<void> {
    const flags = ({ addr }: FreezableNode): string => `--listen-addr ${addr} --advertise-addr ${addr}`;
    await first.docker.ok(words(`swarm init ${flags(first)}`), HEAVY);
    const token = await first.docker.ok(words(`swarm join-token --quiet ${role}`));
    for (const other of others) {
      await other.docker.ok(words(`swarm join --token ${token} ${flags(other)} ${first.addr}`), HEAVY);
      await nodeIs(first.docker, other.name, 'Ready');
    }
    await create(first, 'steady', '--mode global', others[0]?.image);
    await converged(first.docker, 'steady', 1 + others.length, HEAVY);
  }

  async function create({ docker }: FreezableNode, name: string, flags: string, image = 'none'): Promise<void> {
    const command = `service create --detach --no-resolve-image --network host --name ${name} ${flags}`;
    await docker.ok([...words(command), ...BRISK, image, 'sh', '-c', 'while echo line; do sleep 1; done'], HEAVY);
  }

  const taskIds = async ({ docker }: FreezableNode) => (await tasksOf(docker, 'steady')).map(({ ID }) => ID);

  /** For that time, all nodes are ready, and the frozen one answers. */
  async function watch(manager: FreezableNode, frozen: FreezableNode, durationMs: number): Promise<void> {
    for (const endMs = performance.now() + durationMs; performance.now() < endMs; await setTimeout(2_000)) {
      expect((await nodes(manager.docker)).filter(({ Status }) => Status === 'Down')).toEqual([]);
      expect((await frozen.swarmd.engine.request('GET', '/_ping')).status).toBe(200);
    }
  }

  async function isLeader({ name, docker }: FreezableNode): Promise<boolean> {
    const known = await nodes(docker).catch(() => []);
    return known.some(({ Hostname, ManagerStatus }) => Hostname === name && ManagerStatus === 'Leader');
  }

  /** The first change shows the leader that its disk stalls. It fails at once, not at its deadline, and is committed. */
  async function replaceLeader({ docker }: FreezableNode): Promise<void> {
    const { stderr } = await docker.run(words('config create first /etc/hosts'), HEAVY);
    expect(stderr).not.toContain('deadline');
    await waitFor('the change to show', async () => (await docker.ok(words('config ls'))).includes('first'));
  }

  /** Assigns a task to a node whose disk is frozen. Only that task waits. */
  async function assignWhileFrozen(manager: FreezableNode, frozen: FreezableNode, durationMs: number): Promise<void> {
    const before = await taskIds(manager);
    const late = `late-${frozen.name}`;
    await frozen.disk.whileFrozen(async () => {
      if (await isLeader(frozen)) await replaceLeader(manager);
      await create(manager, late, `--constraint node.hostname==${frozen.name}`, frozen.image);
      await watch(manager, frozen, durationMs);
      expect(await tasksOf(manager.docker, late)).toMatchObject([{ CurrentState: 'Assigned' }]);
    });
    await converged(manager.docker, late, 1, HEAVY);
    expect(await taskIds(manager)).toEqual(before);
  }

  it.concurrent('costs a worker no task', { timeout: TEST_MS }, async () => {
    const [manager, worker] = await Promise.all([startNode('manager'), startNode('worker', 'docker')]);
    await startSwarm(manager, [worker], 'worker');
    await assignWhileFrozen(manager, worker, FROZEN_MS);
  });

  it.concurrent('of the only manager delays changes, but no reading and no heartbeat', {
    timeout: TEST_MS,
  }, async () => {
    const [manager, worker] = await Promise.all([startNode('single'), startNode('other')]);
    await startSwarm(manager, [worker], 'worker');
    const before = await taskIds(manager);
    await manager.disk.whileFrozen(() => watch(manager, manager, FROZEN_MS));
    await create(manager, 'late', '--replicas 2');
    await converged(manager.docker, 'late', 2, HEAVY);
    expect(await taskIds(manager)).toEqual(before);
  });

  it.concurrent('of a follower or the leader stops no change, and costs no task', { timeout: TEST_MS }, async () => {
    const managers = await Promise.all([startNode('m1'), startNode('m2'), startNode('m3')]);
    await startSwarm(managers[0], managers.slice(1), 'manager');
    for (const status of ['Reachable', 'Leader']) {
      const chosen = (await nodes(managers[0].docker)).find(({ ManagerStatus }) => ManagerStatus === status);
      const frozen = managers.find(({ name }) => name === chosen?.Hostname);
      const asked = managers.find((one) => one !== frozen);
      if (frozen === undefined || asked === undefined) throw new Error(`no manager is ${status}`);
      await assignWhileFrozen(asked, frozen, FROZEN_MS / 2);
    }
  });
});

requires({ root: true })('a full disk', () => {
  const lab = useLab();

  it('lets a new thread open the stored logs and read them', async () => {
    const directory = lab.makeDirectory();
    const disk = await StateDisk.mount(lab.directory, 'full', directory);
    const logs = logFile(`${directory}/logs.db`, new SystemClock());
    await logs.trim(7, undefined);
    await logs.close();
    await disk.fill();
    expect(await logs.trimmedMs()).toBe(7);
    await logs.close();
  });
});
