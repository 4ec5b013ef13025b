import { expect, it } from 'vitest';

import { create, DeploymentSchema, ExtensionSchema, TaskSchema, TaskState } from '../../api/index.js';
import { aborted } from '../../base/index.js';
import { DEPLOYMENT_KIND, deploymentResource } from '../../features/stacks/model/index.js';
import type { RpcChannel } from '../../rpc/index.js';
import { TestWorld, workerNode } from './world.test-helper.js';

it.each([
  'service scale shop_web=2',
  'service update shop_web --image b',
  'stack follow shop',
  'stack rm shop',
  'node drain n1 --wait',
])('%s gives up soon after its timeout if the link goes silent', async (command) => {
  const world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('n1', 'alpha'));
  await world.run('service create --name shop_web --image a --label com.docker.stack.namespace=shop --detach');
  const { id: serviceId, spec } = world.service();
  const running = { desiredState: TaskState.RUNNING, status: { state: TaskState.RUNNING } };
  const task = { id: 't', serviceId, slot: 7n, nodeId: 'n1', serviceAnnotations: spec?.annotations, ...running };
  await world.put('task', create(TaskSchema, task));
  await world.put('extension', create(ExtensionSchema, { id: 'kind', annotations: { name: DEPLOYMENT_KIND } }));
  await world.put('resource', {
    ...deploymentResource(create(DeploymentSchema, { stack: 'shop', number: 1 })),
    id: 'd',
  });
  const startMs = world.clock.monotonicMs();
  world.channel = silentAfter(world.connect(), () => world.clock.monotonicMs() > startMs + 1_000);
  expect(await world.runInTime(`${command} --timeout 20s`)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/gave up waiting, because the manager does not answer; the swarm continues\n$/),
  });
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(26_000);
});

function silentAfter(channel: RpcChannel, isSilent: () => boolean): RpcChannel {
  const unary = channel.unary.bind(channel);
  channel.unary = async (method, request, options) => {
    if (isSilent()) await aborted(options.signal);
    options.signal.throwIfAborted();
    return unary(method, request, options);
  };
  return channel;
}
