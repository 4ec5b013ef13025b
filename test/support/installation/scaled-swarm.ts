// Runs examples/autoscaler.ts, which lies beside it, against an embedded manager until that has scaled a service.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { inProcessExecutor, startNode } from 'swarmkit-ts/node';

const executor = inProcessExecutor((task, signal) => task.sleep(Infinity, signal));
await using node = await startNode({ stateDir: 'state/scaled', executor });
await node.client.services.create({
  name: 'web',
  // Its one replica is too few.
  labels: { 'autoscaler.replicas': '2-4', 'autoscaler.cpu': '70' },
  task: { container: { image: 'web' }, resources: { limits: { nanoCpus: 1e8 } } },
});
const autoscaler = spawn(process.execPath, ['autoscaler.ts', node.controlSocket], { stdio: ['ignore', 'ignore', 2] });
process.on('exit', () => autoscaler.kill());
for await (const { objects } of node.client.tasks.watch({ service: 'web' }, { signal: AbortSignal.timeout(100_000) })) {
  if (objects.filter(({ status }) => status.state === 'running').length === 2) break;
}
autoscaler.kill();
assert.deepEqual(await once(autoscaler, 'exit'), [0, null]);
console.log('the autoscaler has added replicas');
