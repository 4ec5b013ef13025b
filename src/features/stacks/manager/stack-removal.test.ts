import { expect, it } from 'vitest';

import {
  Control,
  create,
  NAMESPACE_LABEL,
  NodeSchema,
  NodeStatus_State,
  SecretSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import { errorText, NEVER, refusal } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { MemoryStore } from '../../../store/index.js';
import { StackRemoval, type StackRemovalOptions } from './stack-removal.js';

it.each([1, 2])('removes nothing more once the removal is no longer wanted (after %i of 2 secrets)', async (count) => {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  for (const name of ['pr_key', 'pr_token']) {
    const annotations = { name, labels: { [NAMESPACE_LABEL]: 'pr' } };
    await store.update((tx) => tx.create('secret', create(SecretSchema, { id: name, spec: { annotations } })));
  }
  const removed: string[] = [];
  const control = bindService(Control, {
    removeSecret: async ({ secretId }) => {
      removed.push(secretId);
      return {};
    },
  });
  const options = { stack: 'pr', isWanted: () => removed.length < count };
  const connect = () => new LocalChannel([control], () => undefined);
  const removal = new StackRemoval(options, { store, clock, connect }, NEVER);

  await removal.removeOtherObjects();
  await removal.attempt(async () => removed.push('logs'));
  expect(removed).toHaveLength(count);
  expect(removal.problems).toEqual([]);
});

const annotationsOf = (stack: string, name: string) => ({ name, labels: { [NAMESPACE_LABEL]: stack } });

/** Removes the stack `shop`, beside the stack `shop2`. Returns the removed objects, and the error. */
async function removeShop(options: Partial<StackRemovalOptions>, taskOn?: NodeStatus_State, refusedId = '') {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  await store.update((tx) => {
    for (const stack of ['shop', 'shop2']) {
      const specOf = (id: string) => ({ id, spec: { annotations: annotationsOf(stack, id) } });
      tx.create('service', create(ServiceSchema, specOf(`${stack}_web`)));
      tx.create('secret', create(SecretSchema, specOf(`${stack}_key`)));
    }
    if (taskOn === undefined) return;
    tx.create('node', create(NodeSchema, { id: 'node', status: { state: taskOn } }));
    const serviceAnnotations = annotationsOf('shop', 'shop_web');
    const status = { state: TaskState.RUNNING };
    tx.create('task', create(TaskSchema, { id: 'task', nodeId: 'node', serviceAnnotations, status }));
  });
  const outcome: string[] = [];
  const remove = async (id: string) => {
    if (id === refusedId) throw refusal('refused');
    outcome.push(id);
    return {};
  };
  const control = bindService(Control, {
    removeService: ({ serviceId }) => remove(serviceId),
    removeSecret: ({ secretId }) => remove(secretId),
  });
  const deps = { store, clock, connect: () => new LocalChannel([control], () => undefined) };
  const removal = new StackRemoval({ stack: 'shop', isWanted: () => true, ...options }, deps, NEVER);
  const removing = removal
    .removeServices()
    .then(() => removal.removeOtherObjects())
    .catch((error: unknown) => outcome.push(errorText(error)));
  await clock.advance(120_000);
  await removing;
  return outcome;
}

const WAITS = ['shop_web', 'tasks of shop have not stopped yet'];

it.each([
  ['only objects of the stack', {}, undefined, ['shop_web', 'shop_key']],
  ['nothing that is to be kept', { keptIds: ['shop_key'] }, undefined, ['shop_web']],
  ['only services while a task runs', {}, NodeStatus_State.READY, WAITS],
  ['only services while the awaited node is down', { awaitedNodeId: 'node' }, NodeStatus_State.DOWN, WAITS],
  ['all although another node is down', {}, NodeStatus_State.DOWN, ['shop_web', 'shop_key']],
])('removes %s', async (_, options, taskOn, outcome) => {
  expect(await removeShop(options, taskOn)).toEqual(outcome);
});

it('removes nothing else if a service stays', async () => {
  expect(await removeShop({}, undefined, 'shop_web')).toEqual(['refused']);
});
