import { expect, it } from 'vitest';

import {
  create,
  Mount_Type,
  TaskState,
  timestampFromMs,
  VolumeSchema,
  VolumeSpec_VolumeAvailability as Availability,
  type Task,
} from '../../api/index.js';
import { ClusterState } from './cluster-state.js';
import { NO_CHANCE, node, service, task } from './objects.test-helper.js';
import { placeTasks } from './place-tasks.js';

const MOUNT = { source: 'group:g', target: '/data' };

function replica(slot: bigint, createdMs: number, rest: object = {}): Task {
  const mounts = [{ type: Mount_Type.CLUSTER, ...MOUNT }];
  const meta = { createdAt: timestampFromMs(createdMs) };
  return task(`${slot}@${createdMs}`, {
    slot,
    meta,
    spec: { runtime: { case: 'container', value: { mounts } } },
    ...rest,
  });
}

function holder(slot: bigint, createdMs: number, id: string, state: TaskState, desiredState = TaskState.RUNNING): Task {
  return replica(slot, createdMs, { nodeId: 'n', volumes: [{ id, ...MOUNT }], status: { state }, desiredState });
}

/** The volume that each pending task gets from the group of `a` and `b`; empty if it has to wait. */
function chosen(tasks: readonly Task[], availabilityOfB = Availability.ACTIVE): readonly string[] {
  const state = new ClusterState();
  const object = node('n', { description: { csiInfo: [{ pluginName: 'csi' }] } });
  state.apply({ kind: 'create', table: 'node', object }, 0);
  for (const [id, availability] of [
    ['a', Availability.ACTIVE],
    ['b', availabilityOfB],
  ] as const) {
    const spec = { group: 'g', driver: { name: 'csi' }, availability };
    const volume = create(VolumeSchema, { id, spec, volumeInfo: { volumeId: id } });
    state.apply({ kind: 'create', table: 'volume', object: volume }, 0);
  }
  for (const one of tasks) state.apply({ kind: 'create', table: 'task', object: one }, 0);
  return [...placeTasks(state, { nowMs: 0, random: NO_CHANCE, service: () => service('s') })]
    .flatMap(({ decisions }) => decisions)
    .map((decision) => (decision.kind === 'assign' ? (decision.volumes[0]?.id ?? '') : ''));
}

const FAILED_ON_B = holder(1n, 1, 'b', TaskState.FAILED);

it('gives the replacement in an update the volume of the task that still runs', () => {
  const old = holder(1n, 1, 'b', TaskState.RUNNING);
  expect(chosen([old, replica(1n, 2, { desiredState: TaskState.READY, standby: { taskId: old.id } })])).toEqual(['b']);
});

it.each([
  ['returns to its volume', Availability.ACTIVE, 'b'],
  ['waits for its volume while that is paused', Availability.PAUSE, ''],
  ['takes another volume if its own is drained', Availability.DRAIN, 'a'],
])('a restarted slot %s', (_, availability, volume) => {
  expect(chosen([FAILED_ON_B, replica(1n, 2)], availability)).toEqual([volume]);
});

it('gives a new slot no volume to which another will return, but that of a slot which is gone', () => {
  const others = [holder(2n, 1, 'a', TaskState.RUNNING), replica(3n, 2)];
  expect(chosen([FAILED_ON_B, ...others])).toEqual(['']);
  expect(chosen([holder(1n, 1, 'b', TaskState.SHUTDOWN, TaskState.REMOVE), ...others])).toEqual(['b']);
});

it('gives a slot that returns a free volume, if another slot has got its own meanwhile', () => {
  const removed = holder(1n, 1, 'b', TaskState.SHUTDOWN, TaskState.REMOVE);
  expect(chosen([removed, holder(2n, 2, 'b', TaskState.RUNNING), replica(1n, 3)])).toEqual(['a']);
});
