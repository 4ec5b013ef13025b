import {
  create,
  TaskState,
  taskState,
  VolumeAccessMode_Scope,
  VolumeAccessMode_Sharing,
  VolumePublishStatus_State as State,
  VolumePublishStatusSchema,
  type Task,
  type Volume,
  type VolumePublishStatus,
} from '../../api/index.js';

/** What the publish statuses of a volume depend on, besides the volume itself. */
export interface Surroundings {
  /** Sorted ids of the nodes with an active task that uses the volume. */
  readonly users: readonly string[];
  readonly nodeExists: (nodeId: string) => boolean;
}

/** Nodes with tasks that use the volume. A task uses its volumes from its assignment until it ends. */
export function usersOf(tasks: readonly Task[]): readonly string[] {
  const holding = tasks.filter((task) => {
    const state = taskState(task);
    return task.nodeId !== '' && state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
  });
  return [...new Set(holding.map((task) => task.nodeId))].sort();
}

/**
 * Updates the publish statuses without calling the plugin. Nodes that need the volume request it, nodes that no longer
 * need it unpublish it, and removed nodes count as having unpublished it. Returns the same array if nothing changes.
 */
export function settle(volume: Volume, { users, nodeExists }: Surroundings): VolumePublishStatus[] {
  let changed = false;
  const used = new Set(users);
  const statuses = volume.publishStatus.map((status) => {
    const state = settledState(status, used.has(status.nodeId), nodeExists(status.nodeId));
    if (state === status.state) return status;
    changed = true;
    return { ...status, state, message: '' };
  });
  for (const nodeId of users) {
    if (volume.publishStatus.some((status) => status.nodeId === nodeId)) continue;
    changed = true;
    statuses.push(create(VolumePublishStatusSchema, { nodeId, state: State.PENDING_PUBLISH }));
  }
  return changed ? statuses : volume.publishStatus;
}

function settledState({ state }: VolumePublishStatus, isUsed: boolean, nodeExists: boolean): State {
  switch (state) {
    case State.PENDING_PUBLISH:
      // A publish call may have succeeded although its response was lost, so always unpublish.
      return isUsed ? state : State.PENDING_UNPUBLISH;
    case State.PUBLISHED:
      if (!nodeExists) return State.PENDING_UNPUBLISH;
      return isUsed ? state : State.PENDING_NODE_UNPUBLISH;
    case State.PENDING_NODE_UNPUBLISH:
      return nodeExists ? state : State.PENDING_UNPUBLISH;
    case State.PENDING_UNPUBLISH:
      return state;
  }
}

/** The plugin's next publish and unpublish calls for a volume, by node id. */
export interface PublishWork {
  readonly publish: readonly string[];
  readonly unpublish: readonly string[];
  /** Nodes that wait until another node has unpublished the volume. */
  readonly waiting: readonly string[];
}

/**
 * Decides from the statuses alone. A single-node volume is published to the next node only after the previous one has
 * unpublished it.
 */
export function publishWork(volume: Volume): PublishWork {
  const nodesIn = (state: State): string[] =>
    volume.publishStatus.filter((status) => status.state === state).map(({ nodeId }) => nodeId);
  const pending = nodesIn(State.PENDING_PUBLISH);
  const unpublish = nodesIn(State.PENDING_UNPUBLISH);
  if (!isExclusive(volume)) return { publish: pending, unpublish, waiting: [] };
  const isFree = pending.length === volume.publishStatus.length;
  const publish = isFree ? pending.slice(0, 1) : [];
  return { publish, unpublish, waiting: pending.slice(publish.length) };
}

/** Whether no node has the volume, and none gets it by the next calls. */
export function isOnNoNode(volume: Volume): boolean {
  const { PENDING_PUBLISH, PENDING_UNPUBLISH } = State;
  return (
    publishWork(volume).publish.length === 0 &&
    volume.publishStatus.every(({ state }) => state === PENDING_PUBLISH || state === PENDING_UNPUBLISH)
  );
}

/** Whether only one node at a time may use the volume. */
export function isExclusive({ spec }: Volume): boolean {
  const { scope = VolumeAccessMode_Scope.SINGLE_NODE, sharing } = spec?.accessMode ?? {};
  return scope === VolumeAccessMode_Scope.SINGLE_NODE || sharing === VolumeAccessMode_Sharing.NONE;
}

/** Whether two versions of a volume need the same plugin calls. Messages are ignored. */
export function sameWork(a: Volume, b: Volume): boolean {
  return (
    a.volumeInfo === b.volumeInfo &&
    a.pendingDelete === b.pendingDelete &&
    a.publishStatus.length === b.publishStatus.length &&
    a.publishStatus.every((status, index) => {
      const other = b.publishStatus[index];
      return status.nodeId === other?.nodeId && status.state === other.state;
    })
  );
}
