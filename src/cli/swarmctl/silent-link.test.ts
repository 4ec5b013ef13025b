import { expect, it, vi } from 'vitest';

import { create, DeploymentSchema, ExtensionSchema, TaskSchema, TaskState } from '../../api/index.js';
import { aborted, NEVER, orAborted } from '../../base/index.js';
import type { DockerCommand } from '../../features/compose/client/docker-command.js';
import { DEPLOYMENT_KIND, deploymentResource } from '../../features/stacks/model/index.js';
import type { RpcChannel } from '../../rpc/index.js';
import { swarmctlProgram } from './commands.js';
import { processWorld } from './process-world.js';
import { TestWorld, workerNode } from './world.test-helper.js';

it.each([
  ['service scale shop_web=2', ''],
  ['service update shop_web --image b', ''],
  ['stack follow shop', 'to follow it:\n  swarmctl stack follow shop\n'],
  ['stack rm shop', 'stack shop is not removed yet\nto continue, fix any errors, and run:\n  swarmctl stack rm shop\n'],
  ['node drain n1 --wait', ''],
])('%s gives up soon after its timeout if the link goes silent', async (command, nextStep) => {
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
    err: expect.stringMatching(
      `gave up waiting, because the manager does not answer; the swarm continues\n${nextStep}$`,
    ),
  });
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(26_000);
});

/** The operands and flags of each command that has `--timeout`. */
const WAITING_COMMANDS: Readonly<Record<string, string>> = {
  'stack deploy': 'shop --yes',
  'stack rollback': 'shop',
  'stack follow': 'shop',
  'stack remove': 'shop',
  'stack stop': 'shop',
  'stack start': 'shop',
  'stack restart': 'shop',
  'service create': '--name web --image a',
  'service update': 'web --image b',
  'service scale': 'web=2',
  'service rollback': 'web',
  'service restart': 'web db',
  'service run': 'job',
  'data move': 'pg --to w2',
  'data backup': 'pg',
  'data restore': 'pg --yes',
  'proxy enable': '',
  'node drain': 'n1 --wait',
};

const WITH_TIMEOUT = swarmctlProgram(processWorld(NEVER)).tree.commands.flatMap((noun) =>
  noun.commands
    .filter(({ options }) => options.some(({ long }) => long === '--timeout'))
    .map(({ names }) => `${noun.names[0]} ${names[0]}`),
);

it.each(WITH_TIMEOUT)('%s ends after its timeout, although the manager never answers', async (command) => {
  const world = new TestWorld();
  world.channel = silentAfter(world.connect(), () => true);
  const run: DockerCommand['run'] = (_args, _options, signal) => orAborted(new Promise(() => undefined), signal);
  world.openDocker = async () => ({ run, [Symbol.dispose]: () => undefined }) as DockerCommand;
  const running = world.run(`${command} ${WAITING_COMMANDS[command]} --timeout 5s`);
  await vi.dynamicImportSettled();
  await world.clock.advance(15_000);
  expect(await running).toMatchObject({
    code: 1,
    err: expect.stringMatching(/gave up waiting for .*: --timeout covers the whole command\n$/),
  });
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
