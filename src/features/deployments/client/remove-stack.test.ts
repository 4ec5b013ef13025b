import { expect, it } from 'vitest';

import {
  create,
  NAMESPACE_LABEL,
  NodeSchema,
  NodeStatus_State,
  SecretSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import { Code, NEVER, refusal, SwarmError } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { oneOffPrefix } from '../../../specs/job-kinds.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import type { Connection } from '../../connection.js';
import { removeStack } from './remove-stack.js';

const STACKS = ['shop', 'shop_2'];

function objectOf(stack: string, name: string) {
  const id = `${stack}_${name}`;
  return { id, spec: { annotations: { name: id, labels: { [NAMESPACE_LABEL]: stack } } } };
}

function commandOf(service: string) {
  const annotations = { name: `${oneOffPrefix(service)}1`, labels: { [ONE_OFF_OF_LABEL]: service } };
  return { id: `command of ${service}`, spec: { annotations } };
}

type Obstacle = 'none' | 'rights' | 'service' | 'task';

/** Returns what the removal of `shop` removes. */
async function removed(obstacle: Obstacle): Promise<string[]> {
  const clock = new SimClock();
  const ids: string[] = [];
  const services = STACKS.flatMap((stack) => [objectOf(stack, 'web'), commandOf(`${stack}_web`)]);
  const task = create(TaskSchema, {
    nodeId: 'node',
    serviceAnnotations: objectOf('shop', 'web').spec.annotations,
    status: { state: TaskState.RUNNING },
  });
  const control = {
    listServices: async () => ({ services: services.map((one) => create(ServiceSchema, one)) }),
    listTasks: async () => ({ tasks: obstacle === 'task' ? [task] : [] }),
    listNodes: async () => ({ nodes: [create(NodeSchema, { id: 'node', status: { state: NodeStatus_State.READY } })] }),
    listSecrets: async ({ filters }: { filters?: { labels: Record<string, string> } }) => {
      const stacks = STACKS.filter((stack) => stack === (filters?.labels[NAMESPACE_LABEL] ?? stack));
      return { secrets: stacks.map((stack) => create(SecretSchema, objectOf(stack, 'key'))) };
    },
    listConfigs: async () => ({ configs: [] }),
    listNetworks: async () => ({ networks: [] }),
    removeService: async ({ serviceId }: { serviceId: string }) => {
      if (obstacle === 'service' && serviceId === 'shop_web') throw refusal('it is locked');
      ids.push(serviceId);
    },
    removeSecret: async ({ secretId }: { secretId: string }) => void ids.push(secretId),
  };
  const checkRemoval = async () => {
    if (obstacle === 'rights') throw new SwarmError(Code.PERMISSION_DENIED, 'not yours');
  };
  const connection = {
    control,
    clock,
    userAccess: { checkRemoval },
    data: { listData: async () => ({ volumes: [] }) },
    signal: NEVER,
    timeLimit: { deadlineMs: () => clock.monotonicMs() + 1_000 },
  } as unknown as Connection;
  const removal = removeStack(connection, 'shop', async () => undefined).catch(() => ids.push('failed'));
  await clock.advance(10_000);
  await removal;
  return ids.sort();
}

it.each<[string, Obstacle, string[]]>([
  ['nothing of another stack', 'none', ['command of shop_web', 'shop_key', 'shop_web']],
  ['nothing unless the user may remove all', 'rights', ['failed']],
  ['no secret while a service stays', 'service', ['command of shop_web', 'failed']],
  ['no secret while a task runs', 'task', ['command of shop_web', 'failed', 'shop_web']],
])('removes %s', async (_, obstacle, ids) => {
  expect(await removed(obstacle)).toEqual(ids);
});
