// A swarm that runs JavaScript modules in worker threads instead of containers. A module's source is a config of the
// swarm, so it reaches every node. This program starts three nodes, updates a service, loses a node, and ends.
//
//   npm install ./swarmkit-ts-*.tgz && node own-executor.ts      (Node.js 24; "npm pack" in a checkout makes the tarball)
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { Worker } from 'node:worker_threads';

import type { Client, TaskSpec } from 'swarmkit-ts/client';
import { startNode, type Executor } from 'swarmkit-ts/node';

/** The name under which a service gives its module. */
const MODULE = 'main.mjs';

/** Runs each task in a thread. The module gets its secrets as `workerData`, and the message `stop` when it should end. */
export function threadExecutor(): Executor {
  const threads = new Map<string, { readonly worker: Worker; readonly exitCode: Promise<number> }>();
  return {
    start(task) {
      if (threads.has(task.id)) return;
      const source = task.configs()[MODULE];
      if (source === undefined) throw new Error(`the service needs a config with the file name ${MODULE}`);
      const worker = new Worker(new URL(`data:text/javascript;base64,${Buffer.from(source).toString('base64')}`), {
        argv: [...task.args],
        env: { ...task.env },
        workerData: task.secrets(),
        resourceLimits:
          task.limits.memoryBytes > 0 ? { maxOldGenerationSizeMb: task.limits.memoryBytes / 2 ** 20 } : {},
        stdout: true,
        stderr: true,
      });
      for (const stream of ['stdout', 'stderr'] as const) {
        createInterface(worker[stream]).on('line', (line) => task.log(line, stream));
      }
      // An uncaught error ends the thread with the code 1.
      worker.on('error', (error) => task.log(String(error), 'stderr'));
      threads.set(task.id, { worker, exitCode: new Promise((resolve) => worker.once('exit', resolve)) });
    },
    async wait(task) {
      const thread = threads.get(task.id);
      if (thread === undefined) throw new Error('the task has no thread');
      return thread.exitCode;
    },
    async stop(task, graceOver) {
      const thread = threads.get(task.id);
      if (thread === undefined) return;
      const terminate = () => void thread.worker.terminate();
      thread.worker.postMessage('stop', []);
      if (graceOver.aborted) terminate();
      else graceOver.addEventListener('abort', terminate);
      await thread.exitCode;
    },
    remove(task) {
      threads.delete(task.id);
    },
  };
}

if (import.meta.main) {
  const directory = mkdtempSync(`${tmpdir()}/threads-`);
  await show(directory).finally(() => rmSync(directory, { recursive: true }));
}

async function show(directory: string): Promise<void> {
  const optionsOf = (hostname: string) => ({
    stateDir: `${directory}/${hostname}`,
    hostname,
    executor: threadExecutor(),
  });
  await using manager = await startNode(optionsOf('a'));
  const swarm = manager.client;
  // Managers give up a node after three missed heartbeats. Their default period is five seconds.
  await swarm.cluster.update((spec) => ({ ...spec, dispatcher: { heartbeatPeriodMs: 1_000 } }));
  await using _b = await startNode({ ...optionsOf('b'), join: manager.invite() });
  await using c = await startNode({ ...optionsOf('c'), join: manager.invite() });

  await swarm.services.create({ name: 'greeter', task: await release(swarm, 1), replicated: { replicas: 3 } });
  console.log(`version 1 runs on ${await hostsOnceRunning(swarm, 1)}`);

  const task = await release(swarm, 2);
  await swarm.services.update('greeter', (spec) => ({
    ...spec,
    task,
    update: { parallelism: 1, order: 'start-first' },
  }));
  console.log(`version 2 runs on ${await hostsOnceRunning(swarm, 2)}`);
  for await (const { text } of swarm.logs({ service: 'greeter' })) console.log(`  log: ${text.trim()}`);

  await c.close();
  console.log('node c is gone');
  console.log(`version 2 runs on ${await hostsOnceRunning(swarm, 2, c.id)}`);
}

/** Stores a version of the module, and returns the spec of the tasks that run it. */
async function release(swarm: Client, version: number): Promise<TaskSpec> {
  const data = `
    import { parentPort } from 'node:worker_threads';
    console.log('hello from version ${version} in slot', process.env.SLOT);
    parentPort.once('message', () => parentPort.close());`;
  const configName = `greeter-${version}`;
  await swarm.configs.create({ name: configName, data });
  const configs = [{ configName, file: { name: MODULE } }];
  return { container: { image: `greeter:${version}`, env: ['SLOT={{.Task.Slot}}'], configs }, restart: { delayMs: 0 } };
}

/** Waits until three tasks run, all of this version and none on the lost node. Returns the names of their hosts. */
async function hostsOnceRunning(swarm: Client, version: number, lostNodeId?: string): Promise<string> {
  for await (const { objects } of swarm.tasks.watch({ service: 'greeter', desiredState: 'running' })) {
    const good = objects.filter(
      ({ spec, status, nodeId }) =>
        spec.container?.image === `greeter:${version}` && status.state === 'running' && nodeId !== lostNodeId,
    );
    if (good.length !== 3 || objects.length !== 3) continue;
    const nodes = await Promise.all(good.map(({ nodeId }) => swarm.nodes.get(nodeId)));
    return nodes
      .map(({ description }) => description?.hostname ?? '')
      .toSorted()
      .join(', ');
  }
  throw new Error('the client was closed');
}
