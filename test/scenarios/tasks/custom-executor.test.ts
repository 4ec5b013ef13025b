// A program's own executor under real agents and managers, driven through the exported client.
import { describe, expect, it } from 'vitest';

import { Code, DAY_MS, SwarmError } from '../../../src/base/index.js';
import type { ContainerSpec, Task } from '../../../src/client/index.js';
import { inProcessExecutor, type Executor, type ExecutorTask } from '../../../src/embed/index.js';
import { STATE_DIR } from '../../../src/sim/machine.js';
import { SimCluster, simulatedClient } from '../../../src/simulation.js';

const never = (): Promise<never> => new Promise(() => undefined);

/** One manager, whose tasks are ids in a set. `change` replaces calls of that executor. */
async function swarmWith(change: Partial<Executor> = {}) {
  const running = new Set<string>();
  const removed = new Set<string>();
  const executor: Executor = {
    start: ({ id }) => void running.add(id),
    wait: never,
    stop: ({ id }) => void running.delete(id),
    remove: ({ id }) => void removed.add(id),
    ...change,
  };
  const cluster = new SimCluster({ seed: 1, executor: () => executor });
  const manager = cluster.addManager();
  const client = simulatedClient(cluster);
  const task = async (afterMs: number): Promise<Task> => {
    await cluster.step(afterMs);
    const [only, ...others] = await cluster.wait(client.tasks.list({ service: 'web' }));
    if (only === undefined || others.length > 0) throw new Error('the service should have one task');
    return only;
  };
  const create = (container: Partial<ContainerSpec> = {}) =>
    cluster.wait(
      client.services.create({
        name: 'web',
        task: { container: { image: 'web', ...container }, restart: { condition: 'none' } },
      }),
    );
  return { cluster, manager, client, running, removed, create, task };
}

describe('a custom executor', () => {
  const fail = (): never => {
    throw new Error('broken');
  };

  it.each<readonly [string, Partial<Executor>, state: string, err: string]>([
    ['completes', { wait: async () => undefined }, 'complete', ''],
    ['exits with 3', { wait: async () => 3 }, 'failed', 'task: non-zero exit (3)'],
    ['throws in prepare', { prepare: fail }, 'rejected', 'broken'],
    ['throws in start', { start: fail }, 'failed', 'broken'],
    ['throws in wait', { wait: fail }, 'failed', 'broken'],
    [
      'throws nothing readable',
      { wait: () => Promise.reject(new Error()) },
      'failed',
      "the executor's wait has failed",
    ],
    [
      'throws a timeout of ours',
      { start: () => Promise.reject(new SwarmError(Code.DEADLINE_EXCEEDED, 'late')) },
      'failed',
      'late',
    ],
    ['hangs in prepare', { prepare: never }, 'rejected', "the executor's prepare gave no answer within 60 s"],
    ['hangs in start', { start: never, timeoutMs: 5_000 }, 'failed', "the executor's start gave no answer within 5 s"],
    ['gives no sound exit code', { wait: async () => 1.5 }, 'failed', expect.stringContaining('not with 1.5')],
    ['is never healthy', { isHealthy: () => false }, 'failed', 'the task is unhealthy: isHealthy returned false'],
    ['hangs in isHealthy', { isHealthy: never }, 'failed', 'the task is unhealthy: no answer within 30000 ms'],
  ])('that %s ends its task, and never its node', async (_how, change, state, err) => {
    const { cluster, manager, running, create, task } = await swarmWith(change);
    await create();
    expect((await task(180_000)).status).toMatchObject({ state, err });
    if (state !== 'complete') expect(running).toEqual(new Set());
    expect([manager.lastEnd, cluster.errors]).toEqual([undefined, []]);
  });

  it('that hangs in stop fails its task, after it was told that the grace period is over', async () => {
    const signals: AbortSignal[] = [];
    const { cluster, client, manager, create, task } = await swarmWith({
      stop: (_task, graceOver) => (signals.push(graceOver), never()),
    });
    await create({ stopGracePeriodMs: 20_000 });
    await cluster.step(1_000);
    await cluster.wait(client.nodes.update(manager.nodeId, (spec) => ({ ...spec, availability: 'drain' })));
    await cluster.step(19_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await cluster.step(2_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    expect((await task(61_000)).status).toMatchObject({
      state: 'failed',
      err: expect.stringContaining('stop gave no answer'),
    });
  });

  it('has its task stopped when a start succeeds after the node gave up on it', async () => {
    const events: string[] = [];
    const { create, task } = await swarmWith({
      timeoutMs: 1_000,
      start: (one) => one.sleep(5_000).then(() => void events.push('started')),
      stop: () => void events.push('stopped'),
    });
    await create();
    expect((await task(10_000)).status.state).toBe('failed');
    expect(events).toEqual(['stopped', 'started', 'stopped']);
  });

  it('has a task count as running from its first good probe, until too many in a row fail', async () => {
    let isHealthy = false;
    const { running, create, task } = await swarmWith({ isHealthy: () => isHealthy });
    await create({ healthcheck: { intervalMs: 10_000, retries: 2 } });
    expect((await task(5_000)).status.state).toBe('starting');
    isHealthy = true;
    expect((await task(2_000)).status.state).toBe('running');
    isHealthy = false;
    expect((await task(15_000)).status.state).toBe('running');
    expect([(await task(6_000)).status.state, running.size]).toEqual(['failed', 0]);
  });

  it('gets expanded templates, secrets and configs, and its output reaches the logs', async () => {
    const text = (data: Uint8Array | undefined) => new TextDecoder().decode(data);
    const start = (one: ExecutorTask): void => {
      one.log(`${one.serviceName} ${one.env['SLOT']} ${one.args.join()}`);
      one.log(`${text(one.secrets()['key'])} ${text(one.configs()['site.json'])}`, 'stderr');
    };
    const { cluster, client, create, task } = await swarmWith({ start });
    await cluster.wait(client.secrets.create({ name: 'key', data: 'hidden' }));
    await cluster.wait(client.configs.create({ name: 'site', data: '{}' }));
    const configs = [{ configName: 'site', file: { name: 'site.json' } }];
    await create({ args: ['a', 'b'], env: ['SLOT={{.Task.Slot}}'], secrets: [{ secretName: 'key' }], configs });
    expect((await task(2_000)).status.state).toBe('running');
    expect(await cluster.wait(Array.fromAsync(client.logs({ service: 'web' })))).toMatchObject([
      { stream: 'stdout', text: expect.stringMatching(/^web 1 a,b\n?$/) },
      { stream: 'stderr', text: expect.stringMatching(/^hidden \{\}\n?$/) },
    ]);
  });

  it('has its figures reported as usage, unless they make no sense', async () => {
    let memoryBytes = 1000.4;
    const { cluster, client, create } = await swarmWith({ usage: () => ({ cpuMs: 0, memoryBytes }) });
    const reported = async () => {
      await cluster.wait(client.usage());
      await cluster.step(20_000);
      return (await cluster.wait(client.usage())).flatMap(({ tasks }) => tasks);
    };
    await create();
    expect(await reported()).toMatchObject([{ memoryBytes: 1000 }]);
    memoryBytes = Number.NaN;
    expect([await reported(), cluster.errors]).toEqual([[], []]);
  });

  it('has a task stopped and removed with its service', async () => {
    const { cluster, client, running, removed, create, task } = await swarmWith();
    await create();
    const { id } = await task(1_000);
    await cluster.wait(client.services.remove('web'));
    await cluster.step(5_000);
    expect([running, removed]).toEqual([new Set(), new Set([id])]);
  });

  it.each(['stop', 'crash'] as const)('loses its tasks in a %s of the node, unless it keeps them', async (end) => {
    for (const keepsTasks of [false, true]) {
      const { cluster, manager, running, create, task } = await swarmWith({ keepsTasks });
      await create();
      await cluster.step(2_000);
      if (end === 'stop') await cluster.stop(manager);
      else cluster.crash(manager, 'process');
      expect(running.size).toBe(keepsTasks ? 1 : 0);
      cluster.start(manager);
      const crashed = { state: 'failed', err: 'the task has ended with the previous run of its node' };
      const lost = end === 'stop' ? { state: 'shutdown', message: 'stopped with its node' } : crashed;
      expect((await task(20_000)).status).toMatchObject(keepsTasks ? { state: 'running' } : lost);
    }
  });

  it.each(['runs', 'starts'] as const)('stops by its handle a task that %s when the node crashes', async (stage) => {
    const alive = new Set<string>();
    let started = 0;
    const { cluster, manager, client, create } = await swarmWith({
      start: async (task) => {
        const pid = `pid ${++started}`;
        alive.add(pid);
        await task.saveHandle(pid);
        if (stage === 'starts' && started === 1) await never();
      },
      // Nothing tells a killed process to stop its children.
      stop: (task) => void (manager.life?.clock.isAlive === true && alive.delete(task.handle() ?? '')),
    });
    await create();
    await cluster.step(2_000);
    cluster.crash(manager, 'process');
    expect([...alive]).toEqual(['pid 1']);
    cluster.start(manager);
    await cluster.step(20_000);
    expect([...alive]).toEqual(stage === 'runs' ? [] : ['pid 2']);
    await cluster.wait(client.services.remove('web'));
    await cluster.step(5_000);
    expect([alive.size, await cluster.wait(manager.disk.list(`${STATE_DIR}/handles`))]).toEqual([0, []]);
  });

  it('fails the task whose handle is too long', async () => {
    const { create, task } = await swarmWith({ start: (task) => task.saveHandle('x'.repeat(4_097)) });
    await create();
    expect((await task(2_000)).status.err).toBe('saveHandle: a handle must be a text of at most 4096 characters');
  });

  it('holds up the close of its node only briefly after the grace period', async () => {
    const { cluster, manager, create } = await swarmWith({ stop: never });
    await create({ stopGracePeriodMs: 1_000 });
    await cluster.step(2_000);
    await cluster.stop(manager, 7_000);
    expect(manager.lastEnd).toEqual({ error: undefined });
  });

  it.each([
    ['worker', { replicated: { replicas: 4 } }],
    ['leader', { replicated: { replicas: 4 } }],
    ['worker', { replicatedJob: { totalCompletions: 4, maxConcurrent: 4 } }],
  ] as const)('gets the grace period when a %s closes, and is replaced at once: %j', async (role, mode) => {
    const hosts: string[] = [];
    const executor = (machine: string) =>
      inProcessExecutor(async (task, signal) => {
        hosts.push(machine);
        await task.sleep(DAY_MS, signal).catch(() => task.sleep(50_000));
        hosts.splice(hosts.indexOf(machine), 1);
      });
    const cluster = new SimCluster({ seed: 2, executor });
    const first = cluster.addManager();
    using client = simulatedClient(cluster);
    await cluster.wait(client.nodes.list());
    const [worker] = [cluster.addWorker(), cluster.addPeerManager(), cluster.addPeerManager()];
    await cluster.step(10_000);
    const task = { container: { image: 'web', stopGracePeriodMs: 60_000 } };
    await cluster.wait(client.services.create({ name: 'web', task, ...mode }));
    await cluster.until(() => new Set(hosts).size === 4, 5_000, 'one task runs on each machine');

    const closing = role === 'worker' ? worker : first;
    const closed = closing.stop();
    await cluster.step(49_000);
    expect(hosts.toSorted()).toEqual(['m1', 'm3', 'm4', 'w2']);
    await cluster.wait(closed);
    await cluster.until(() => hosts.length === 4 && !hosts.includes(closing.name), 1_000, 'the replacement runs');
    await cluster.step(5_000);
    expect((await cluster.wait(client.nodes.get(closing.nodeId))).status.state).toBe('down');
    cluster.start(closing);
    await cluster.step(10_000);
    expect([hosts.length, (await cluster.wait(client.nodes.get(closing.nodeId))).status.state]).toEqual([4, 'ready']);
  });

  it('is not left out silently if its option is mistyped', () => {
    const options = { seed: 1, executer: () => inProcessExecutor(never) };
    expect(() => new SimCluster(options)).toThrow('there is no option executer: write executor');
  });

  it('has the tasks of a lost machine replaced on the others', async () => {
    const hosts: string[] = [];
    const executor = (machine: string) =>
      inProcessExecutor(async (task, signal) => {
        hosts.push(machine);
        await task.sleep(DAY_MS, signal).finally(() => hosts.splice(hosts.indexOf(machine), 1));
      });
    const cluster = new SimCluster({ seed: 2, executor });
    cluster.addManager();
    using client = simulatedClient(cluster);
    await cluster.wait(client.nodes.list());
    const worker = cluster.addWorker();
    await cluster.step(5_000);
    await cluster.wait(
      client.services.create({ name: 'web', task: { container: { image: 'web' } }, replicated: { replicas: 2 } }),
    );
    await cluster.until(() => hosts.toSorted().join() === 'm1,w2', 5_000, 'one task runs on each machine');
    cluster.crash(worker, 'machine');
    await cluster.until(() => hosts.join() === 'm1,m1', 60_000, 'both run on the manager');
  });
});
