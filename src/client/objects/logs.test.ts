// Real nodes in the test's process, because simulated ones store no logs.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { inProcessExecutor, startNode } from '../../embed/index.js';
import type { Client } from '../index.js';

async function runJob(swarm: Client, name: string, result: string): Promise<string> {
  await swarm.services.create({ name, task: { container: { image: 'job', args: [result] } }, replicatedJob: {} });
  for await (const { objects } of swarm.tasks.watch({ service: name })) {
    if (objects[0]?.status.state === 'complete') return objects[0].id;
  }
  throw new Error('the watch has ended');
}

it("reads the stored lines of a service, a task or a node after a restart, and no namesake's", async () => {
  const stateDir = mkdtempSync(`${tmpdir()}/logs-`);
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const executor = () => inProcessExecutor(async (task) => task.log(`result ${task.args.join()}`));
  const first = await startNode({ stateDir, executor: executor() });
  await runJob(first.client, 'sum', '1');
  await first.client.services.remove('sum');
  const task = await runJob(first.client, 'sum', '42');
  await runJob(first.client, 'other', '7');
  await first.close();

  await using node = await startNode({ stateDir, executor: executor() });
  const { client } = node;
  await runJob(client, 'later', '8');
  const line = { text: 'result 42', taskId: task, nodeId: node.id, serviceId: (await client.services.get('sum')).id };
  for (const options of [
    { service: 'sum', since: new Date(0) },
    { service: 'sum', tail: 5 },
    { task, tail: 1 },
  ]) {
    expect(await Array.fromAsync(client.logs(options))).toMatchObject([line]);
  }
  const ofNode = await Array.fromAsync(client.logs({ node: node.id }));
  expect(ofNode.map(({ text }) => text)).toEqual(['result 1', 'result 42', 'result 7', 'result 8']);

  const followed: string[] = [];
  for await (const { text } of client.logs({ node: node.id, follow: true })) {
    followed.push(text);
    if (text === 'result 8') await runJob(client, 'last', '9');
    if (text === 'result 9') break;
  }
  expect(followed).toEqual([...ofNode.map(({ text }) => text), 'result 9']);
});
