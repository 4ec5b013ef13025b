// A program that embeds nodes with bad executors, and asserts that they leave its process as it was.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setImmediate } from 'node:timers/promises';

import { inProcessExecutor, startNode, type Executor } from 'swarmkit-ts/node';

const never = (): Promise<never> => new Promise(() => undefined);
const listeners = () => process.eventNames().map((name) => [name, process.listenerCount(name)]);

const directory = mkdtempSync(`${tmpdir()}/guest-`);
// Both streams are opened at their first use, and then stay among the resources.
for (const stream of [process.stdout, process.stderr]) stream.setDefaultEncoding('utf8');
const before = listeners();
const resources = await activeResources();
await runNodes().finally(() => rmSync(directory, { recursive: true }));
assert.deepEqual(listeners(), before);
assert.deepEqual(await activeResources(), resources);
process.on('beforeExit', () => console.log('the process ends by itself'));

/** A handle that was closed stays in the list until the event loop has turned. */
async function activeResources(): Promise<readonly string[]> {
  for (let turns = 0; turns < 3; turns++) await setImmediate();
  return process.getActiveResourcesInfo();
}

async function runNodes(): Promise<void> {
  const hangs: Executor = { start: never, wait: never, stop: () => undefined };
  const logs = inProcessExecutor(async (task) => {
    task.log('a line for the stored logs');
    void task.sleep(1e9).catch(() => undefined);
    throw new Error('broken');
  });
  await using manager = await startNode({ stateDir: `${directory}/1`, dockerSocket: `${directory}/docker.sock` });
  await using _second = await startNode({
    stateDir: `${directory}/2`,
    executor: logs,
    join: manager.invite('manager'),
  });
  await using _third = await startNode({
    stateDir: `${directory}/3`,
    executor: hangs,
    join: manager.invite('manager'),
  });
  await manager.client.services.create({
    name: 'all',
    global: {},
    task: { container: { image: 'any', command: ['echo', 'hello'] }, restart: { condition: 'none' } },
  });
  for await (const { objects } of manager.client.tasks.watch()) {
    const states = objects.map(({ status }) => status.state).toSorted();
    if (states.join() === 'complete,failed,starting') break;
  }
  await manager.client.findings();
  // A watch that its program has forgotten.
  Array.fromAsync(manager.client.services.watch({}, { periodMs: 1_000 })).catch(() => undefined);
  assert.deepEqual(listeners(), before);
}
