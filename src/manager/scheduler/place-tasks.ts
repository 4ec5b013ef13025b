import {
  isStandingBy,
  TaskState,
  type GenericResource,
  type Service,
  type Task,
  type VolumeAttachment,
} from '../../api/index.js';
import { movedFrom } from '../../specs/labels.js';
import type { ClusterState } from './cluster-state.js';
import { mayOutlastDrain, onDrainingHome } from './draining-homes.js';
import type { Pipeline } from './filters.js';
import { GroupPlacement, type PlacementContext } from './group-placement.js';
import { FAILURES_MAX, type NodeInfo } from './node-info.js';
import type { RefusedGroup } from './refused-tasks.js';
import { mountsPluginVolume, requestKey, type Requirements } from './requirements.js';
import { stackHomes } from './stack-homes.js';

/** Assigns a task to a node, or confirms the node that it was created with. */
export interface Assignment {
  readonly kind: 'assign';
  readonly task: Task;
  readonly nodeId: string;
  /** The cluster state shares these arrays, so nobody may change them. */
  readonly generic: GenericResource[];
  readonly volumes: VolumeAttachment[];
  readonly message: string;
  /** See `onDrainingHome`. */
  readonly isDespiteDrain?: boolean;
}

/** What happens to a task. */
export type Decision =
  | Assignment
  /** No node fits now; `error` says why. */
  | { readonly kind: 'refuse'; readonly task: Task; readonly error: string; readonly needsRoom?: boolean }
  /** It should not run any more and never got a node, so no agent can end it. */
  | { readonly kind: 'shut-down'; readonly task: Task };

export interface PlacingContext extends PlacementContext {
  readonly service: (id: string) => Service | undefined;
}

/** Some decisions, and the effort to make and write them. One unit is the check of one node. */
export interface DecisionChunk {
  readonly decisions: readonly Decision[];
  readonly effort: number;
}

/** Number of decisions after which the caller gets a turn. */
const CHUNK = 250;

/** Effort to decide about a task and write the result. One unit is the check of one node. */
const EFFORT_PER_TASK = 100;

/** Effort to build the filters of a group that then finds no node. */
const EFFORT_PER_REFUSAL = 1_000;

const CHOSEN = 'scheduler assigned task to node';
const CONFIRMED = 'scheduler confirmed task can run on preassigned node';

/**
 * Decides about all queued tasks worth trying, group by group. Each decision builds on the state that the previous ones
 * left. Decisions that do not reach the store must be taken back. Between two chunks the caller may do other work, but
 * must not apply events of the store.
 */
export function* placeTasks(state: ClusterState, context: PlacingContext): Generator<DecisionChunk, void, undefined> {
  const { tasks, refused } = state.takeQueue();
  const wanted = tasks.filter((task) => !isUnwanted(task));
  const own = wanted.filter((task) => task.nodeId !== '');
  yield* inChunks(tasks.filter(isUnwanted), (task) => endUnwanted(state, task));
  const restarted = state.hasStandbys ? wanted.flatMap((task) => assignAsBefore(state, task) ?? []) : [];
  if (restarted.length > 0) yield { decisions: restarted, effort: restarted.length * EFFORT_PER_TASK };
  const placed = new Set(restarted.map(({ task }) => task));
  const unplaced = wanted.filter((task) => task.nodeId === '' && !placed.has(task));
  const returning = [...assignToCopies(state, unplaced, context), ...assignToDisks(state, unplaced, context)];
  if (returning.length > 0) yield { decisions: returning, effort: returning.length * EFFORT_PER_TASK };
  for (const { task } of returning) placed.add(task);
  const others = unplaced.filter((task) => !placed.has(task));
  for (const group of refused) if (group.nodeId !== '') yield* confirmAgain(state, group);
  yield* inChunks(own, (task) => confirm(state, task));
  for (const { nodeId, tasks: group, error } of refused) {
    if (nodeId !== '') continue;
    // Assignments that fail during the loop return to this group if it has no error, so the loop needs a copy.
    yield* placeGroup(state, error === '' ? [...group.values()] : group, context, error);
  }
  const groups = Map.groupBy(others, (task) => requestKey(task, !state.affinities.data.isEmpty));
  for (const group of groups.values()) {
    const withStack = group.slice(0, 1).flatMap((task) => assignToStack(state, task, context));
    if (withStack.length > 0) yield { decisions: withStack, effort: state.nodes.length + EFFORT_PER_TASK };
    yield* placeGroup(state, group.slice(withStack.length), context);
  }
}

function* inChunks(
  tasks: readonly Task[],
  decideOne: (task: Task) => readonly Decision[],
): Generator<DecisionChunk, void, undefined> {
  for (let at = 0; at < tasks.length; at += CHUNK) {
    const decisions = tasks.slice(at, at + CHUNK).flatMap(decideOne);
    yield { decisions, effort: decisions.length * EFFORT_PER_TASK };
  }
}

function isUnwanted(task: Task): boolean {
  return task.desiredState > TaskState.COMPLETE;
}

/** The reaper deletes tasks whose desired state is REMOVE. */
function endUnwanted(state: ClusterState, task: Task): readonly Decision[] {
  state.drop(task.id);
  return task.desiredState === TaskState.SHUTDOWN ? [{ kind: 'shut-down', task }] : [];
}

/** Confirms the node that the task was created with. While that node is unknown or has no capacity, the task waits. */
function confirm(state: ClusterState, task: Task): readonly Decision[] {
  const info = state.node(task.nodeId);
  const pipeline = state.pipeline(task);
  if (info !== undefined && (pipeline.passes(info) || fullHome(state, task, pipeline) === info)) {
    return [assign(state, task, info, pipeline.required, CONFIRMED)];
  }
  const inPlace = assignInPlace(state, task, pipeline, CONFIRMED);
  if (inPlace !== undefined) return [inPlace];
  const error = info === undefined ? '' : state.inPlaceOf([task], () => pipeline.explain([info]));
  state.refuse(task.id, error);
  return info === undefined
    ? []
    : [{ kind: 'refuse', task, error, ...(mustFreeCapacity(state, task) && { needsRoom: true }) }];
}

/** Checks one of these tasks first. If it would get the same error again, so would the others. */
function* confirmAgain(state: ClusterState, group: RefusedGroup): Generator<DecisionChunk, void, undefined> {
  const info = state.node(group.nodeId);
  const tasks = [...group.tasks.values()];
  const [sample] = tasks;
  if (info === undefined || sample === undefined) return;
  const error = state.pipeline(sample).explain([info]);
  if (error !== '' && error === group.error && !tasks.some((task) => isStandingBy(task) || state.standbyFor(task)))
    yield { decisions: [], effort: 1 };
  else yield* inChunks(tasks, (task) => confirm(state, task));
}

/** Assigns the tasks of a group with equal requests, as long as a node fits. `told` is their previous error. */
function* placeGroup(
  state: ClusterState,
  group: Pick<ReadonlyMap<unknown, Task>, 'values'>,
  context: PlacingContext,
  told?: string,
): Generator<DecisionChunk, void, undefined> {
  const [sample] = group.values();
  if (sample === undefined) return;
  const pipeline = state.pipeline(sample);
  const { nodes } = state;
  const placement = new GroupPlacement(pipeline, state, sample, context);
  let decisions: Decision[] = [];
  const rest = group.values();
  for (const task of rest) {
    const take = (info: NodeInfo): void => {
      decisions.push(assign(state, task, info, pipeline.required, CHOSEN));
    };
    if (!placement.place(take)) {
      const error = state.inPlaceOf([task], () => noSuitableNode(pipeline, nodes));
      const effort = EFFORT_PER_REFUSAL + placement.takeLooks() + nodes.length + decisions.length * EFFORT_PER_TASK;
      yield { decisions, effort };
      const hasExceptions = state.hasStandbys || nodes.some(({ isFull }) => isFull) || mayOutlastDrain(state, task);
      if (error === told && !hasExceptions) return;
      let hasAsked = false;
      yield* inChunks([task, ...rest], (each) => {
        const inPlace = assignInPlace(state, each, pipeline, CHOSEN);
        if (inPlace !== undefined) return [inPlace];
        const home = fullHome(state, each, pipeline) ?? fullNodeForBackup(state, pipeline);
        if (home !== undefined) return [assign(state, each, home, pipeline.required, CHOSEN)];
        const atHome = onDrainingHome(state, each, (info, required) => assign(state, each, info, required, CHOSEN));
        if (atHome !== undefined) return [{ ...atHome, isDespiteDrain: true }];
        // One answer holds for the group, and the capacity that one old task leaves may be enough.
        const needsRoom = !hasAsked && mustFreeCapacity(state, each);
        hasAsked ||= isStandingBy(each);
        return error === told && !needsRoom ? [] : refuse(state, each, { error, needsRoom }, context);
      });
      return;
    }
    if (pipeline.required.mates !== undefined && state.pipeline(task).required.mates === undefined) {
      // This task has chosen the node for the services that run together, and the others follow it.
      yield { decisions, effort: placement.takeLooks() * pipeline.required.mates.length + EFFORT_PER_TASK };
      return yield* placeGroup(state, [...rest], context, told);
    }
    if (decisions.length < CHUNK) continue;
    yield { decisions, effort: placement.takeLooks() + decisions.length * EFFORT_PER_TASK };
    decisions = [];
  }
  yield { decisions, effort: placement.takeLooks() + decisions.length * EFFORT_PER_TASK };
}

/** Gives an old version that restarts during an update the node that has its image. */
function assignAsBefore(state: ClusterState, task: Task): Assignment | undefined {
  const nodeId = task.nodeId === '' ? state.standbyFor(task)?.standby?.lastNodeId : undefined;
  return nodeId === undefined ? undefined : assignInPlace(state, task, state.pipeline(task), CHOSEN, nodeId);
}

/**
 * Gives replicas that have their own copy of a volume on each node the nodes that have such a copy. Each gets the node of
 * its slot's last task if it can. Those that are left then get the copies that no replica uses.
 */
function assignToCopies(state: ClusterState, tasks: readonly Task[], { nowMs }: PlacingContext): readonly Assignment[] {
  const { affinities } = state;
  const replicas = tasks.filter((task) => affinities.nodesWithCopies(task).length > 0);
  const toUnusedCopy = (task: Task, nodeIds: readonly string[]) => {
    const pipeline = state.pipeline(task);
    const suits = (info: NodeInfo): boolean =>
      info.activeTasksOf(task.serviceId) === 0 &&
      info.recentFailures(task, nowMs) < FAILURES_MAX &&
      pipeline.passes(info);
    return state.inPlaceOf([task], () => {
      const info = nodeIds.flatMap((id) => state.node(id) ?? []).find(suits);
      return info === undefined ? [] : assign(state, task, info, pipeline.required, CHOSEN);
    });
  };
  const asBefore = replicas.flatMap((task) => toUnusedCopy(task, [state.homes.of(task) ?? '']));
  const placed = new Set(asBefore.map(({ task }) => task));
  const others = replicas.filter((task) => !placed.has(task));
  return [...asBefore, ...others.flatMap((task) => toUnusedCopy(task, affinities.nodesWithCopies(task)))];
}

/** Gives a task with a new volume the first of {@link stackHomes} that fits. */
function assignToStack(state: ClusterState, task: Task, { random }: PlacingContext): readonly Assignment[] {
  let pipeline: Pipeline | undefined;
  for (const info of stackHomes(state, task, random)) {
    pipeline ??= state.pipeline(task);
    if (pipeline.passes(info)) return [assign(state, task, info, pipeline.required, CHOSEN)];
  }
  return [];
}

/**
 * Gives tasks with the volume of a plugin the node of their slot's last task if it fits, because their disk is attached
 * there. A task that is being moved away is left out.
 */
function assignToDisks(state: ClusterState, tasks: readonly Task[], { nowMs }: PlacingContext): readonly Assignment[] {
  return tasks.flatMap((task) => {
    if (!mountsPluginVolume(task) || movedFrom(task) !== undefined || state.task(task.id)?.nodeId !== '') return [];
    const info = state.node(state.homes.of(task) ?? '');
    if (info === undefined || info.recentFailures(task, nowMs) >= FAILURES_MAX) return [];
    return assignInPlace(state, task, state.pipeline(task), CHOSEN, info.node.id) ?? [];
  });
}

/**
 * An old task and the one that stands by for it never run together, so each may have the other's ports, capacity and
 * volumes.
 */
function assignInPlace(
  state: ClusterState,
  task: Task,
  pipeline: Pipeline,
  message: string,
  nodeId = (state.incumbentFor(task) ?? state.standbyFor(task))?.nodeId,
): Assignment | undefined {
  const info = state.node(nodeId ?? '');
  if (info === undefined) return undefined;
  return state.inPlaceOf([task], () =>
    pipeline.passes(info) || pipeline.lacksOnlyDisk(info)
      ? assign(state, task, info, pipeline.required, message)
      : undefined,
  );
}

/**
 * Whether the old task has to stop first, because its replacement would wait forever. That one may need a cluster
 * volume on another node. Or it and replacements of other services each need what the old task of another one holds, as
 * when two services exchange their ports.
 */
function mustFreeCapacity(state: ClusterState, task: Task): boolean {
  if (!isStandingBy(task) || task.standby?.needsRoom === true) return false;
  const waiting = state.refusedStandbys().filter(({ serviceId }) => serviceId !== task.serviceId);
  const fits = (one: Task): boolean => {
    const pipeline = state.pipeline(one);
    return state.nodes.some((info) => (one.nodeId === '' || one.nodeId === info.node.id) && pipeline.passes(info));
  };
  if (state.inPlaceOf([task], () => fits(task))) return true;
  if (waiting.length === 0) return false;
  const partners = state.inPlaceOf([task, ...waiting], () => waiting.filter(fits));
  return partners.length > 0 && state.inPlaceOf([task, ...partners], () => fits(task));
}

/** The node of the task that this one replaces, if only its full disk speaks against it. */
function fullHome(state: ClusterState, task: Task, pipeline: Pipeline): NodeInfo | undefined {
  const info = state.node(state.homes.of(task) ?? '');
  return info !== undefined && pipeline.lacksOnlyDisk(info) ? info : undefined;
}

function fullNodeForBackup({ nodes }: ClusterState, pipeline: Pipeline): NodeInfo | undefined {
  return pipeline.required.suitsFullDisk ? nodes.find((info) => pipeline.lacksOnlyDisk(info)) : undefined;
}

function noSuitableNode(pipeline: Pipeline, nodes: readonly NodeInfo[]): string {
  const explanation = pipeline.explain(nodes);
  return explanation === '' ? 'no suitable node' : `no suitable node (${explanation})`;
}

/**
 * Lets the task wait for capacity, unless its service is gone, as it will then soon be removed. A task of an older
 * version waits too: scaling also creates a new version, and then no update replaces the task. (SwarmKit forgets it,
 * and it stays PENDING forever.)
 */
function refuse(
  state: ClusterState,
  task: Task,
  why: { readonly error: string; readonly needsRoom: boolean },
  context: PlacingContext,
): readonly Decision[] {
  if (context.service(task.serviceId) === undefined) {
    state.drop(task.id);
    return [];
  }
  state.refuse(task.id, why.error);
  return [{ kind: 'refuse', task, error: why.error, ...(why.needsRoom && { needsRoom: true }) }];
}

function assign(state: ClusterState, task: Task, info: NodeInfo, required: Requirements, message: string): Assignment {
  const generic = [...info.chooseGeneric(required.generic)];
  const volumes =
    required.clusterMounts.length === 0
      ? []
      : [...(state.volumes.choose(required.clusterMounts, info.node, required.volumeChoice) ?? [])];
  const nodeId = info.node.id;
  state.assign({ ...task, nodeId, assignedGenericResources: generic, volumes });
  return { kind: 'assign', task, nodeId, generic, volumes, message };
}
