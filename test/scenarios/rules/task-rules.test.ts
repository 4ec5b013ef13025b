import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { beforeEach, expect, it } from 'vitest';

import {
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  TaskSchema,
  TaskState,
  UpdateConfig_UpdateOrder,
  type Task,
} from '../../../src/api/index.js';
import { SimClock } from '../../../src/sim/clock.js';
import { TaskRules } from './task-rules.js';

type TaskInit = Exclude<MessageInitShape<typeof TaskSchema>, Task>;

const { NEW, PENDING, ASSIGNED, READY, RUNNING, COMPLETE, SHUTDOWN, FAILED, REJECTED, REMOVE, ORPHANED } = TaskState;
const NODE = create(NodeSchema, { id: 'n' });
const SERVICE = create(ServiceSchema, { id: 's' });

let rules: TaskRules;
let known: Map<string, Task>;

beforeEach(() => {
  rules = new TaskRules({ clock: new SimClock(), wasGiven: (_nodeId, taskId) => taskId !== 'stranger' });
  known = new Map();
  rules.event({ kind: 'create', table: 'node', object: NODE });
  rules.event({ kind: 'create', table: 'service', object: SERVICE });
});

/** Writes a task with `appliedBy` set, as the dispatcher does. Ids with the same first letter share a slot. */
function write(id: string, state: TaskState, init: TaskInit = {}): void {
  const oldObject = known.get(id);
  const object = create(TaskSchema, {
    id,
    serviceId: 's',
    slot: BigInt(id.charCodeAt(0)),
    desiredState: oldObject?.desiredState ?? RUNNING,
    nodeId: state < ASSIGNED ? '' : 'n',
    status: { state, appliedBy: 'm' },
    ...init,
  });
  known.set(id, object);
  if (oldObject === undefined) rules.event({ kind: 'create', table: 'task', object });
  else rules.event({ kind: 'update', table: 'task', object, oldObject });
  rules.event({ kind: 'commit', version: 1n });
}

function live(id: string, ...states: readonly TaskState[]): void {
  for (const state of states) write(id, state);
}

it.each([
  [[NEW, PENDING, ASSIGNED, RUNNING, COMPLETE]],
  [[NEW, PENDING, ASSIGNED, READY, REJECTED]],
  [[NEW, PENDING, SHUTDOWN]],
  [[NEW, REJECTED]],
  [[NEW, PENDING, ASSIGNED, RUNNING, FAILED]],
])('a task may go through %j', (states) => {
  expect(() => live('t', ...states)).not.toThrow();
});

it.each([
  ['begins with a node', [ASSIGNED], 'created in another state'],
  ['is assigned without the allocator', [NEW, ASSIGNED], 'went from NEW to ASSIGNED'],
  ['runs without the scheduler', [NEW, PENDING, RUNNING], 'went from PENDING to RUNNING'],
  ['goes back', [NEW, PENDING, ASSIGNED, RUNNING, READY], 'went back from RUNNING'],
  ['changes how it ended', [NEW, PENDING, ASSIGNED, RUNNING, COMPLETE, FAILED], 'had ended as COMPLETE'],
] as const)('a task that %s is reported', (_what, states, problem) => {
  live('t', ...states.slice(0, -1));
  expect(() => write('t', states.at(-1) ?? NEW)).toThrow(problem);
});

it('a task is orphaned only if its node was removed or has been down for a day', () => {
  const clock = new SimClock();
  rules = new TaskRules({ clock, wasGiven: () => true });
  rules.event({ kind: 'create', table: 'service', object: SERVICE });
  const nodeIs = (state: NodeStatus_State): void => {
    rules.event({
      kind: 'update',
      table: 'node',
      object: create(NodeSchema, { id: 'n', status: { state } }),
      oldObject: NODE,
    });
  };
  nodeIs(NodeStatus_State.READY);
  live('t', NEW, PENDING, ASSIGNED);
  expect(() => write('t', ORPHANED)).toThrow('although its node is ready');
  nodeIs(NodeStatus_State.DOWN);
  live('u', NEW, PENDING, ASSIGNED);
  expect(() => write('u', ORPHANED)).toThrow('was given up too early');
  live('v', NEW, PENDING, ASSIGNED);
  rules.event({ kind: 'remove', table: 'node', object: NODE });
  expect(() => write('v', ORPHANED)).not.toThrow();
});

it('states that only a node can know must come from it', () => {
  live('stranger', NEW, PENDING, ASSIGNED);
  expect(() => write('stranger', RUNNING)).toThrow('is not known to its node');
  live('t', NEW, PENDING, ASSIGNED);
  expect(() => write('t', RUNNING, { status: { state: RUNNING } })).toThrow('was not said by its node');
});

it('the desired state never decreases, and a new task is meant to run', () => {
  expect(() => write('t', NEW, { desiredState: SHUTDOWN })).toThrow('is created without being wanted');
  live('u', NEW, PENDING);
  write('u', PENDING, { desiredState: SHUTDOWN });
  expect(() => write('u', PENDING, { desiredState: RUNNING })).toThrow('is wanted as less than SHUTDOWN');
});

it('a task never changes its node, and is deleted only after it has ended', () => {
  live('t', NEW, PENDING, ASSIGNED);
  const object = known.get('t') ?? create(TaskSchema);
  expect(() => rules.event({ kind: 'remove', table: 'task', object })).toThrow('was deleted while it was live');
  live('u', NEW, PENDING, ASSIGNED);
  write('u', ASSIGNED, { desiredState: REMOVE });
  expect(() => write('u', ASSIGNED, { desiredState: REMOVE, nodeId: 'other' })).toThrow('has moved from node n');
});

it('a slot has two active tasks only if updates start the new one first', () => {
  live('t1', NEW, PENDING);
  expect(() => write('t2', NEW)).toThrow('is wanted beside t1');
  const spec = { update: { order: UpdateConfig_UpdateOrder.START_FIRST } };
  rules.event({
    kind: 'update',
    table: 'service',
    object: create(ServiceSchema, { id: 's', spec }),
    oldObject: SERVICE,
  });
  expect(() => write('t3', NEW)).not.toThrow();
});
