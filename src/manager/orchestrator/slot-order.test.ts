import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { NodeSchema, ServiceSchema, TaskSchema, TaskState, timestampFromMs, type Task } from '../../api/index.js';
import { DATA_KEEP_LABEL } from '../../specs/labels.js';
import { planReplicated } from './replicated-plan.js';
import { RestartHistory } from './restart-history.js';

const { RUNNING, PREPARING, PENDING, FAILED, SHUTDOWN } = TaskState;
const NOW_MS = 86_400_000;
const HOUR_S = 3_600;

/** A node's name holds its zone, its rack and its number, as in `a11`. */
function nodeOf(id: string) {
  return create(NodeSchema, { id, spec: { annotations: { labels: { zone: id[0] ?? '', rack: id.slice(0, 2) } } } });
}

function task(slot: number, nodeId: string, state = RUNNING, sinceS = HOUR_S, image = 'web:1'): Task {
  return create(TaskSchema, {
    slot: BigInt(slot),
    nodeId,
    desiredState: state === FAILED ? SHUTDOWN : RUNNING,
    status: { state, timestamp: timestampFromMs(NOW_MS - sinceS * 1000) },
    spec: { runtime: { case: 'container', value: { image } } },
  });
}

function crashing(slot: number, nodeId: string, state = RUNNING): Task[] {
  return [task(slot, nodeId, FAILED, 100), task(slot, nodeId, FAILED, 50), task(slot, nodeId, state, 45)];
}

function onNodes(...nodeIds: string[]): Task[] {
  return nodeIds.map((nodeId, at) => task(at + 1, nodeId));
}

function kept(replicas: number, tasks: readonly Task[], { spread = [] as string[], source = 'shared' } = {}): number[] {
  const preferences = spread.map((label) => ({
    Preference: { case: 'spread' as const, value: { spreadDescriptor: `node.labels.${label}` } },
  }));
  const service = create(ServiceSchema, {
    spec: {
      mode: { case: 'replicated', value: { replicas: BigInt(replicas) } },
      task: { placement: { preferences }, runtime: { case: 'container', value: { mounts: [{ source }] } } },
    },
  });
  const { keep, remove } = planReplicated({ service, tasks, nodeOf, nowMs: NOW_MS }, new RestartHistory(), 10);
  expect(keep.length + remove.length).toBe(new Set(tasks.map(({ slot }) => slot)).size);
  return keep.map(([first]) => Number(first.slot)).sort((a, b) => a - b);
}

it.each<readonly [string, readonly Task[]]>([
  ['that is starting', [task(1, 'a', PREPARING), task(2, 'b')]],
  ['that is being replaced', [task(1, 'a'), task(1, 'c', PREPARING), task(2, 'b')]],
  ['that crashes, although it runs now', [...crashing(1, 'a'), task(2, 'b')]],
  ['that crashes before one that is being replaced', [...crashing(1, 'a'), task(2, 'c', PREPARING), task(2, 'b')]],
  ['that is starting before one that runs, although it has crashed', [task(1, 'a', PREPARING), ...crashing(2, 'b')]],
  ['without a node before one that is starting', [task(1, '', PENDING), task(2, 'a', PREPARING)]],
  ['that waits for its restart before one that is starting', [...crashing(1, 'a', PREPARING), task(2, 'b', PREPARING)]],
  [
    'that has failed before one that is starting',
    [{ ...task(1, 'a', FAILED), desiredState: RUNNING }, task(2, 'b', PREPARING)],
  ],
  ['that failed long ago before one that never has', [task(1, 'a', FAILED), task(1, 'a'), task(2, 'b')]],
])('scaling down removes a replica %s', (_, tasks) => {
  expect(kept(1, tasks)).toEqual([2]);
});

it('keeps replicas that work, even if they share a node', () => {
  const others = [task(2, 'b'), task(3, 'b')];
  expect(kept(2, [...crashing(1, 'a'), ...others], { spread: ['zone'] })).toEqual([2, 3]);
  expect(kept(2, [task(1, 'a', PREPARING), ...others])).toEqual([2, 3]);
  expect(kept(2, [task(1, 'a', FAILED, 8), task(1, 'a', RUNNING, 3), ...others])).toEqual([2, 3]);
});

it('gives up no node for a reboot, for old failures, or for those of another program', () => {
  const others = [task(2, 'b'), task(3, 'b')];
  expect(kept(2, [task(1, 'a', FAILED, 70), task(1, 'a', RUNNING, 60), ...others])).toEqual([1, 2]);
  expect(kept(2, [task(1, 'a', FAILED), task(1, 'a', FAILED), task(1, 'a'), ...others])).toEqual([1, 2]);
  const corrected = [task(1, 'a', FAILED, 9, 'web:0'), task(1, 'a', FAILED, 5, 'web:0'), task(1, 'a', RUNNING, 2)];
  expect(kept(2, [...corrected, ...others])).toEqual([1, 2]);
});

it('keeps the spread over each placement preference in turn, and then over the nodes', () => {
  const tasks = onNodes('a11', 'a11', 'a12', 'a21', 'b11', 'b11');
  expect(kept(2, tasks)).toEqual([1, 3]);
  expect(kept(2, tasks, { spread: ['zone'] })).toEqual([1, 5]);
  expect(kept(4, tasks, { spread: ['zone'] })).toEqual([1, 3, 5, 6]);
  expect(kept(4, tasks, { spread: ['zone', 'rack'] })).toEqual([1, 4, 5, 6]);
});

it('evens out the spread with those that do not run yet', () => {
  const tasks = [task(1, 'a1'), task(2, 'a2', PREPARING), task(3, 'b1', PREPARING)];
  expect(kept(2, tasks, { spread: ['zone'] })).toEqual([1, 3]);
});

it('keeps the low numbers, even of those that do not work, if each has a volume of its own', () => {
  const how = { source: 'db-{{.Task.Slot}}', spread: ['zone'] };
  expect(kept(2, onNodes('a', 'a', 'b').reverse(), how)).toEqual([1, 2]);
  expect(kept(1, [task(1, 'a', FAILED), ...onNodes('a', 'b')], how)).toEqual([1]);
  expect(kept(1, [...crashing(1, 'a'), task(2, 'a'), task(3, 'b')], how)).toEqual([1]);
  expect(kept(2, [task(1, '', PENDING), task(2, 'a'), task(3, 'b')], how)).toEqual([1, 2]);
});

it("keeps the replica that has the volume of its image's VOLUME, even if it crashes", () => {
  const mounts = [{ source: 'a'.repeat(64), volumeOptions: { labels: { [DATA_KEEP_LABEL]: 'true' } } }];
  const { spec } = create(TaskSchema, { spec: { runtime: { case: 'container', value: { image: 'web:1', mounts } } } });
  expect(kept(1, [...crashing(1, 'a').map((one) => ({ ...one, spec })), task(2, 'b')])).toEqual([1]);
});
