import {
  create,
  nodeMatches,
  serviceNameOf,
  ServiceSchema,
  type Service,
  type Task,
  type TaskSpec,
} from '../../api/index.js';
import { cached, type Pace, type Random } from '../../base/index.js';
import type { ObjectEvent } from '../../store/index.js';
import { ClusterState } from './cluster-state.js';
import { placeTasks } from './place-tasks.js';
import type { Refusal } from './filters.js';
import { constraintsOf } from './requirements.js';

/** Effort after which the event loop gets a turn: about 5 ms. One unit is the check of one node. */
export const EFFORT_PER_TURN = 50_000;

/** Whether a node suits a task, and if not, why. */
export interface NodeVerdict {
  readonly nodeId: string;
  readonly hostname: string;
  /** Undefined when the node suits the task. */
  readonly refusal: Refusal | undefined;
}

/** What would happen to a task. */
export interface TrialPlacement {
  readonly task: Task;
  /** Undefined when no node fits. */
  readonly nodeId: string | undefined;
  /** SwarmKit's text for the reason; empty when the task is placed. */
  readonly error: string;
}

/** Verdicts of all nodes on a task. */
export function verdictsOn(state: ClusterState, task: Task): readonly NodeVerdict[] {
  const pipeline = state.pipeline(task);
  return state.inPlaceOf([task], () =>
    state.nodes.map((info) => ({
      nodeId: info.node.id,
      hostname: info.node.description?.hostname ?? '',
      refusal: pipeline.refusal(info),
    })),
  );
}

/** Returns a function that checks whether a node would accept one more such task. */
export function fitOf(state: ClusterState, task: Task): (nodeId: string) => boolean {
  const pipeline = state.pipeline(task);
  return (nodeId) => {
    const info = state.node(nodeId);
    return info !== undefined && pipeline.passes(info);
  };
}

export function obstacleOn(state: ClusterState, nodeId: string, task: Task, mayShare = false): string | undefined {
  const info = state.node(nodeId);
  const fellows = mayShare ? undefined : state.affinities.members.fellowsOf(serviceNameOf(task), task.slot);
  return info && state.pipeline(task, { data: { nodeId, why: '' }, fellows }).refusal(info)?.detail;
}

/**
 * A scheduler on a copy of the cluster, to find out what would happen. It changes neither the store nor the real
 * scheduler.
 */
export class PlacementTrial {
  readonly #state = new ClusterState();
  readonly #hasMatchingNode = cached((spec: TaskSpec) => {
    const constraints = constraintsOf(spec);
    return this.#state.nodes.some(({ node }) => nodeMatches(constraints, node));
  });
  readonly #random: Random;
  readonly #nowMs: number;

  constructor(deps: { readonly random: Random; readonly nowMs: number }) {
    this.#random = deps.random;
    this.#nowMs = deps.nowMs;
    this.#state.affinities.data.ignoresStoppingTasks = true;
  }

  /** Adds an object of the cluster. */
  learn(event: ObjectEvent): void {
    this.#state.apply(event, this.#nowMs);
  }

  /** Copies the failures that the real scheduler knows, since the store does not have them. */
  copyFailures(from: ClusterState): void {
    for (const info of from.nodes) this.#state.node(info.node.id)?.copyFailures(info);
  }

  /** Removes the task as if it had stopped. */
  remove(taskId: string): void {
    this.#state.removeTask(taskId);
  }

  /** Binds the tasks of a local volume to a node, unless the volume has one already. */
  keepVolume(volume: string, nodeId: string): void {
    this.#state.affinities.data.assume(volume, nodeId);
  }

  /** Tells which group the service will be in, and what it will need, before any of its tasks is placed. */
  foresee(service: Service, isGone = false): void {
    this.#state.affinities.groups.updateService(service, isGone);
    this.#state.affinities.members.updateService(service, isGone);
    if (!isGone) this.#state.affinities.data.foresee(service);
  }

  /** The node of the service's group, if it has one. */
  groupNodeOf(serviceName: string): string | undefined {
    return this.#state.affinities.groups.nodeOf(serviceName);
  }

  /** Changes the task, for example its desired state. */
  change(task: Task): void {
    this.#state.updateTask(task, this.#nowMs);
  }

  /**
   * Places these PENDING tasks as if they had just been created, together with those that already wait. Tasks that find
   * a node keep it in later trials.
   */
  async place(tasks: readonly Task[], pace: Pace): Promise<readonly TrialPlacement[]> {
    const wanted = new Set<string>();
    for (const task of tasks) {
      wanted.add(task.id);
      this.#state.updateTask(task, this.#nowMs);
      if (pace.isDue()) await pace.rest();
    }
    const placed = new Map<string, TrialPlacement>();
    const context = { nowMs: this.#nowMs, random: this.#random, service: anyService };
    let effort = 0;
    for (const chunk of placeTasks(this.#state, context)) {
      for (const decision of chunk.decisions) {
        if (decision.kind === 'assign') this.#state.confirm(decision.task.id);
        // Nodes do not change in a trial. Otherwise each removal would have this task checked against all of them again.
        if (decision.kind === 'refuse' && decision.task.spec && !this.#hasMatchingNode(decision.task.spec))
          this.#state.drop(decision.task.id);
        if (!wanted.has(decision.task.id)) continue;
        const nodeId = decision.kind === 'assign' ? decision.nodeId : undefined;
        const error = decision.kind === 'refuse' ? decision.error : '';
        placed.set(decision.task.id, { task: decision.task, nodeId, error });
      }
      effort += chunk.effort;
      if (effort < EFFORT_PER_TURN) continue;
      effort = 0;
      await pace.rest();
    }
    return tasks.map((task) => placed.get(task.id) ?? { task, nodeId: undefined, error: 'its node is not known' });
  }

  /** Returns a function that checks whether a node would accept one more such task now. */
  fitOf(task: Task): (nodeId: string) => boolean {
    return fitOf(this.#state, task);
  }

  obstacleOn(nodeId: string, task: Task): string | undefined {
    return obstacleOn(this.#state, nodeId, task);
  }

  /** Current verdicts of all nodes on a task. */
  verdicts(task: Task): readonly NodeVerdict[] {
    return verdictsOn(this.#state, task);
  }
}

/** Pretends that every service exists, as tasks of missing services would be dropped. */
function anyService(id: string): Service {
  return create(ServiceSchema, { id });
}
