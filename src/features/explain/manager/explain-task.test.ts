import { describe, expect, it } from 'vitest';

import {
  durationFromMs,
  NodeSpec_Availability,
  NodeStatus_State,
  RestartPolicy_RestartCondition,
  TaskState,
  timestampFromMs,
  UpdateStatus_UpdateState,
  type Node,
  type Service,
  type Task,
} from '../../../api/index.js';
import { SimClock } from '../../../sim/index.js';
import { MOVE_LABEL } from '../../../specs/labels.js';
import { MemoryStore } from '../../../store/index.js';
import { explainTask, type Verdict } from './explain-task.js';
import { testNode, testService, testSpec, testTask } from './world.test-helper.js';

/** Late enough that no time is negative. */
const NOW_MS = 1_000_000_000;

interface Case {
  readonly what: string;
  readonly task: Task;
  readonly siblings?: readonly Task[];
  /** Null: it does not exist. */
  readonly service?: Service | null;
  readonly node?: Node | null;
  readonly verdicts?: readonly Verdict[];
  /** Expected kinds of the reasons, in order. */
  readonly kinds: readonly string[];
  readonly text: string | RegExp;
}

const ago = (ms: number) => timestampFromMs(NOW_MS - ms);
const status = (state: TaskState, message = '', err = '') => ({
  status: { state, message, err, timestamp: ago(12_000) },
});
const refused = (nodeId: string, filter: string, detail: string): Verdict => ({
  nodeId,
  hostname: `host-${nodeId}`,
  refusal: { filter, detail },
});
const restarting = (restart: NonNullable<NonNullable<Service['spec']>['task']>['restart']) =>
  testService({ spec: { ...testSpec(), task: { ...testSpec().task!, ...(restart && { restart }) } } });
const policy = (condition: RestartPolicy_RestartCondition, maxAttempts = 0n) =>
  restarting({ $typeName: 'docker.swarmkit.v1.RestartPolicy', condition, maxAttempts, delay: durationFromMs(5000) });
const held = (id: string, init: Parameters<typeof testTask>[1] = {}) =>
  testTask(id, {
    desiredState: TaskState.READY,
    ...status(TaskState.READY, 'prepared'),
    meta: { createdAt: ago(2000) },
    ...init,
  });
const stopped = (id: string, state = TaskState.FAILED) =>
  testTask(id, { desiredState: TaskState.SHUTDOWN, status: { state }, meta: { createdAt: ago(9000) } });

const CASES: readonly Case[] = [
  {
    what: 'NEW, the allocator says why',
    task: testTask('t', { nodeId: '', ...status(TaskState.NEW, 'created', 'network n does not exist') }),
    kinds: ['allocator'],
    text: 'The task is NEW: the allocator says: network n does not exist.',
  },
  {
    what: 'NEW, its network has no driver state yet',
    task: testTask('t', { nodeId: '', spec: { networks: [{ target: 'net' }] }, ...status(TaskState.NEW) }),
    kinds: ['allocator'],
    text: 'network net is not allocated',
  },
  {
    what: 'NEW, a network in the deprecated list of its service has no driver state yet',
    task: testTask('t', { nodeId: '', ...status(TaskState.NEW) }),
    service: testService({ spec: testSpec({ networks: [{ target: 'net' }] }) }),
    kinds: ['allocator'],
    text: 'network net is not allocated',
  },
  {
    what: 'NEW, the ports of its service are not allocated',
    task: testTask('t', { nodeId: '', ...status(TaskState.NEW) }),
    service: testService({ spec: testSpec({ endpoint: { ports: [{ publishedPort: 80 }] } }) }),
    kinds: ['allocator'],
    text: 'the ports of its service',
  },
  {
    what: 'NEW, just created',
    task: testTask('t', { nodeId: '', ...status(TaskState.NEW) }),
    kinds: ['allocator'],
    text: 'has not given it its networks and ports yet',
  },
  {
    what: 'PENDING, no node takes it',
    task: testTask('t', { nodeId: '', ...status(TaskState.PENDING, '', 'no suitable node (…)') }),
    verdicts: [refused('a', 'resources', 'needs 2 CPUs, has 0.5 free')],
    kinds: ['no-node'],
    text: 'no suitable node (…)',
  },
  {
    what: 'PENDING, a node takes it',
    task: testTask('t', { nodeId: '', ...status(TaskState.PENDING) }),
    verdicts: [refused('a', 'ready', 'x'), { nodeId: 'b', hostname: 'host-b', refusal: undefined }],
    kinds: ['scheduling'],
    text: '1 node takes it',
  },
  {
    what: 'PENDING, there are no nodes',
    task: testTask('t', { nodeId: '', ...status(TaskState.PENDING) }),
    kinds: ['no-node'],
    text: 'knows no node',
  },
  {
    what: 'PENDING on a node of its own',
    task: testTask('t', status(TaskState.PENDING)),
    verdicts: [refused('a', 'resources', 'needs 2 CPUs, has 0.5 free')],
    kinds: ['own-node'],
    text: 'it can only run on node host-a: needs 2 CPUs, has 0.5 free',
  },
  {
    what: 'ASSIGNED, not taken up',
    task: testTask('t', status(TaskState.ASSIGNED)),
    kinds: ['agent'],
    text: 'the agent of node host-a has not accepted it for 12 s',
  },
  {
    what: 'ASSIGNED to a node that is down',
    task: testTask('t', status(TaskState.ASSIGNED)),
    node: testNode('a', {
      status: { state: NodeStatus_State.DOWN, message: 'heartbeat failure' },
      meta: { updatedAt: ago(90_000) },
    }),
    kinds: ['agent-contact', 'agent'],
    text: /node host-a is down since .* \(1 min 30 s ago\): heartbeat failure/,
  },
  {
    what: 'ASSIGNED to a node that is gone',
    task: testTask('t', status(TaskState.ASSIGNED)),
    node: null,
    kinds: ['agent-contact', 'agent'],
    text: 'node a is not part of the cluster any more',
  },
  {
    what: 'ACCEPTED',
    task: testTask('t', status(TaskState.ACCEPTED, 'accepted')),
    kinds: ['agent'],
    text: 'node host-a has accepted it for 12 s (accepted)',
  },
  {
    what: 'PREPARING without what it refers to',
    task: testTask('t', {
      ...status(TaskState.PREPARING, 'preparing'),
      volumes: [{ id: 'v', source: 'data' }],
      spec: {
        runtime: {
          case: 'container',
          value: {
            image: 'i',
            secrets: [{ secretId: '1', secretName: 'key' }],
            configs: [{ configId: '2', configName: 'conf' }],
          },
        },
      },
    }),
    kinds: ['dependency', 'dependency', 'dependency', 'image'],
    text: 'secret key does not exist',
  },
  {
    what: 'PREPARING: the image',
    task: testTask('t', status(TaskState.PREPARING, 'preparing')),
    kinds: ['image'],
    text: 'node host-a has been preparing it (image nginx:1) for 12 s (preparing)',
  },
  {
    what: 'READY and let start',
    task: testTask('t', status(TaskState.READY)),
    kinds: ['starting'],
    text: 'is about to start it',
  },
  {
    what: 'READY, held by the restart delay',
    task: held('t'),
    siblings: [stopped('old')],
    kinds: ['restart-delay', 'failed-before'],
    text: /the restart delay ends at .* \(in 3 s\)/,
  },
  {
    what: 'READY, held until the task before it has stopped',
    task: held('t', { meta: { createdAt: ago(20_000) } }),
    siblings: [stopped('old', TaskState.RUNNING)],
    kinds: ['predecessor'],
    text: 'task old on node host-a has to stop first',
  },
  {
    what: 'READY, in an update',
    task: held('t'),
    service: testService({ updateStatus: { state: UpdateStatus_UpdateState.UPDATING } }),
    kinds: ['update'],
    text: 'an update of its service is in progress',
  },
  {
    what: 'READY, to take the place of another',
    task: held('t', { annotations: { labels: { [MOVE_LABEL]: 'old' } } }),
    kinds: ['held', 'move'],
    text: 'it starts when task old has stopped',
  },
  { what: 'READY, held', task: held('t'), kinds: ['held'], text: 'has not let it start yet' },
  {
    what: 'STARTING with a health check',
    task: testTask('t', {
      ...status(TaskState.STARTING),
      spec: { runtime: { case: 'container', value: { healthcheck: { test: ['CMD', 'true'] } } } },
    }),
    kinds: ['health'],
    text: 'is not healthy yet for 12 s',
  },
  {
    what: 'STARTING',
    task: testTask('t', status(TaskState.STARTING)),
    kinds: ['starting'],
    text: 'has been starting it',
  },
  {
    what: 'RUNNING',
    task: testTask('t', status(TaskState.RUNNING, 'started')),
    kinds: ['running'],
    text: 'it has been running on node host-a for 12 s (started)',
  },
  {
    what: 'RUNNING while the update is paused',
    task: testTask('t', status(TaskState.RUNNING)),
    service: testService({
      updateStatus: { state: UpdateStatus_UpdateState.PAUSED, message: 'update paused due to x' },
    }),
    kinds: ['running', 'update-paused'],
    text: 'it has been running on node host-a',
  },
  {
    what: 'to be stopped: scaled down',
    task: testTask('t', { desiredState: TaskState.REMOVE, ...status(TaskState.RUNNING) }),
    kinds: ['scaled-down', 'stopping'],
    text: 'its service was scaled down to 2',
  },
  {
    what: 'to be stopped: service removed',
    task: testTask('t', { desiredState: TaskState.REMOVE, ...status(TaskState.RUNNING) }),
    service: null,
    kinds: ['service-removed', 'stopping'],
    text: 'its service was removed',
  },
  {
    what: 'to be stopped: node drained',
    task: testTask('t', { desiredState: TaskState.SHUTDOWN, ...status(TaskState.RUNNING) }),
    node: testNode('a', { spec: { availability: NodeSpec_Availability.DRAIN } }),
    kinds: ['drained', 'stopping'],
    text: 'node host-a is drained',
  },
  {
    what: 'to be stopped: updated',
    task: testTask('t', { desiredState: TaskState.SHUTDOWN, ...status(TaskState.RUNNING) }),
    siblings: [testTask('next', { specVersion: { index: 2n } })],
    kinds: ['updated', 'stopping'],
    text: 'an update of its service replaced it by task next',
  },
  {
    what: 'to be stopped: moved, from a node that is lost meanwhile',
    task: testTask('t', { desiredState: TaskState.SHUTDOWN, ...status(TaskState.RUNNING) }),
    siblings: [testTask('next', { nodeId: 'b', annotations: { labels: { [MOVE_LABEL]: 't' } } })],
    node: testNode('a', { status: { state: NodeStatus_State.DOWN } }),
    kinds: ['moved', 'agent-contact'],
    text: 'task next has replaced it on another node',
  },
  {
    what: 'to be stopped before it had a node',
    task: testTask('t', { nodeId: '', desiredState: TaskState.SHUTDOWN, ...status(TaskState.PENDING) }),
    kinds: ['unwanted', 'stopping'],
    text: 'it is not meant to run any more',
  },
  {
    what: 'COMPLETE, restarted only on failure',
    task: testTask('t', status(TaskState.COMPLETE)),
    service: policy(RestartPolicy_RestartCondition.ON_FAILURE),
    kinds: ['completed', 'restart-policy'],
    text: 'its program ended with exit code 0 on node host-a',
  },
  {
    what: 'COMPLETE, of a server',
    task: testTask('t', status(TaskState.COMPLETE)),
    kinds: ['completed', 'restart'],
    text: 'exit code 0 on node host-a, although the service is meant to keep running; see swarmctl task logs t',
  },
  {
    what: 'COMPLETE, of a job',
    task: testTask('t', { ...status(TaskState.COMPLETE), jobIteration: { index: 1n } }),
    service: testService({
      spec: testSpec({ mode: { case: 'replicatedJob', value: { totalCompletions: 5n, maxConcurrent: 2n } } }),
      jobStatus: { jobIteration: { index: 1n } },
    }),
    kinds: ['completed', 'job'],
    text: 'it ran to completion',
  },
  {
    what: 'FAILED and replaced',
    task: testTask('t', {
      desiredState: TaskState.SHUTDOWN,
      meta: { createdAt: ago(9000) },
      status: {
        state: TaskState.FAILED,
        err: 'task: non-zero exit (3)',
        runtimeStatus: { case: 'container', value: { exitCode: 3 } },
      },
    }),
    siblings: [testTask('next', { meta: { createdAt: ago(1000) }, status: { state: TaskState.PREPARING } })],
    kinds: ['failed', 'replaced'],
    text: 'it failed on node host-a with exit code 3 (task: non-zero exit (3))',
  },
  {
    what: 'FAILED too often',
    task: testTask('t', {
      desiredState: TaskState.SHUTDOWN,
      meta: { createdAt: ago(1000) },
      ...status(TaskState.FAILED),
    }),
    siblings: [stopped('first')],
    service: policy(RestartPolicy_RestartCondition.ANY, 1n),
    kinds: ['failed', 'restart-policy'],
    text: 'it failed on node host-a',
  },
  {
    what: 'FAILED, never restarted',
    task: testTask('t', { desiredState: TaskState.SHUTDOWN, ...status(TaskState.FAILED) }),
    service: policy(RestartPolicy_RestartCondition.NONE),
    kinds: ['failed', 'restart-policy'],
    text: 'it failed',
  },
  {
    what: 'FAILED just now',
    task: testTask('t', status(TaskState.FAILED)),
    kinds: ['failed', 'restart'],
    text: 'it failed',
  },
  {
    what: 'FAILED, the update is paused',
    task: testTask('t', { desiredState: TaskState.SHUTDOWN, ...status(TaskState.FAILED) }),
    service: testService({
      updateStatus: { state: UpdateStatus_UpdateState.PAUSED, message: 'update paused due to x' },
    }),
    kinds: ['failed', 'update-paused'],
    text: 'it failed',
  },
  {
    what: 'REJECTED',
    task: testTask('t', status(TaskState.REJECTED, 'preparing', 'No such image: x')),
    kinds: ['rejected', 'image-missing', 'registry-login', 'restart'],
    text: 'it could not be run on node host-a (preparing: No such image: x)',
  },
  {
    what: 'SHUTDOWN after scaling down',
    task: testTask('t', { desiredState: TaskState.REMOVE, ...status(TaskState.SHUTDOWN) }),
    kinds: ['scaled-down', 'scaled-down'],
    text: 'scaled down',
  },
  {
    what: 'ORPHANED after its service went',
    task: testTask('t', {
      desiredState: TaskState.SHUTDOWN,
      ...status(TaskState.ORPHANED, 'the node has been down for too long'),
    }),
    service: null,
    kinds: ['orphaned', 'service-removed'],
    text: 'node host-a was unreachable for too long',
  },
  {
    what: 'REMOVE, without a service',
    task: testTask('t', { serviceId: '', ...status(TaskState.REMOVE) }),
    kinds: ['removed'],
    text: 'it is being removed',
  },
];

describe('an explanation of a task that is', () => {
  it.each(CASES)('$what', async ({ task, siblings, service, node, verdicts, kinds, text }) => {
    const store = new MemoryStore({}, { clock: new SimClock() });
    await store.update((tx) => {
      if (service !== null) tx.create('service', service ?? testService());
      if (node !== null) tx.create('node', node ?? testNode('a'));
      tx.create('task', task);
      for (const sibling of siblings ?? []) tx.create('task', sibling);
    });
    // The store sets its own timestamps, but this test needs those of the case.
    const objects = new Map<string, Task | Node>(
      [task, ...(siblings ?? []), ...(node ? [node] : [])].map((each) => [each.id, each]),
    );
    const explanation = store.view((tx) =>
      explainTask(
        {
          count: (table) => tx.count(table),
          sum: (table, measure) => tx.sum(table, measure),
          get: (table, id) => (objects.get(id) as never) ?? tx.get(table, id),
          find: (table, finder) => tx.find(table, finder).map((each) => (objects.get(each.id) as never) ?? each),
        },
        { verdicts: () => verdicts },
        task,
        NOW_MS,
      ),
    );
    expect(explanation.reasons.map(({ kind }) => kind)).toEqual(kinds);
    if (typeof text === 'string') expect(explanation.summary).toContain(text);
    else expect(explanation.summary).toMatch(text);
  });

  it.each([
    [20_000, 'which may take 20 s until it is killed'],
    [-1_000, 'however long that takes'],
  ])('to be stopped within %i ms', async (periodMs, text) => {
    const store = new MemoryStore({}, { clock: new SimClock() });
    await store.update((tx) => tx.create('node', testNode('a')));
    const value = { stopGracePeriod: durationFromMs(periodMs) };
    const spec = { runtime: { case: 'container', value } } as const;
    const task = testTask('t', { desiredState: TaskState.SHUTDOWN, ...status(TaskState.RUNNING), spec });
    const { reasons } = store.view((tx) => explainTask(tx, { verdicts: () => [] }, task, NOW_MS));
    expect(reasons.at(-1)?.text).toContain(`node host-a is stopping it, ${text}`);
  });

  it('waiting for a node lists all nodes, those that accept it first', () => {
    const store = new MemoryStore({}, { clock: new SimClock() });
    const task = testTask('t', { nodeId: '', ...status(TaskState.PENDING) });
    const willing: Verdict = { nodeId: 'z', hostname: 'host-z', refusal: undefined };
    const verdicts = [refused('b', 'ready', 'x'), willing, refused('a', 'ready', 'y')];
    const explained = store.view((tx) => explainTask(tx, { verdicts: () => verdicts }, task, NOW_MS));
    expect(explained.verdicts.map(({ nodeId }) => nodeId)).toEqual(['z', 'a', 'b']);
  });
});
