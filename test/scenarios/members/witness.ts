import {
  imageOfSpec,
  NodeStatus_State,
  TaskState,
  taskState,
  type Node,
  type Service,
  type Task,
} from '../../../src/api/index.js';
import { MEMBER_OF_LABEL } from '../../../src/specs/labels.js';
import { by, type StoreEvent } from '../../../src/store/index.js';
import type { ServiceWorld } from '../harness/service-world.js';
import type { Containers, Run } from './containers.js';

/** The swarm's decision to stop a container that runs. */
export interface Stop {
  readonly atMs: number;
  /** The user has scaled or stopped the service, has taken it out of its group, or has drained the node at once. */
  readonly isOwnDeed: boolean;
}

/** The image of a service, and since when it has that. */
export interface Wish {
  readonly image: string;
  readonly sinceMs: number;
}

/**
 * What the rules take from the store: what the user has asked for, when the swarm has learned of a failure, and when it
 * has decided to stop a task. It asks none of the product's deciders.
 */
export class Witness {
  /** The nodes that the user has drained without `--wait`. */
  readonly drainedAtOnce = new Set<string>();
  /** Called just before a stop is noted. */
  onStop: (run: Run, stop: Stop) => void = () => undefined;
  readonly #stops = new Map<Run, Stop>();
  /** The runs that the leader has seen healthy. */
  readonly #reported = new Set<Run>();
  readonly #wishes = new Map<string, Wish>();

  constructor(
    private readonly world: ServiceWorld,
    private readonly containers: Containers,
  ) {}

  event(event: StoreEvent): void {
    if (event.kind === 'commit') return;
    if (event.table === 'task') this.#taskChanged(event.object, event.kind === 'remove');
    if (event.table === 'service') this.#serviceChanged(event.object);
  }

  stopOf(run: Run): Stop | undefined {
    return this.#stops.get(run);
  }

  wishFor({ task }: Run): Wish | undefined {
    return this.#wishes.get(task.serviceId);
  }

  hasCrashed(run: Run): boolean {
    return run.endMs !== undefined && !this.#stops.has(run);
  }

  lastHealthy(member: string): Run | undefined {
    return this.containers.runsOf(member).findLast((run) => this.#reported.has(run));
  }

  /** The containers of these members that are healthy, or of whose end the swarm cannot know yet. */
  countedOn(members: readonly string[]): readonly Run[] {
    const runs = members.flatMap((member) => this.containers.lastOf(member) ?? []);
    const healthy = runs.filter((run) => this.#reported.has(run) && !this.#stops.has(run));
    return healthy.filter((run) => run.endMs === undefined || this.#seemsToRun(run));
  }

  /** Whether the user wants its member to run. */
  isWanted(run: Run): boolean {
    const service = this.#serviceOf(run);
    const isStopped = service === undefined || Boolean(service.stopPhase) || replicasOf(service) === 0;
    return !isStopped && this.tasksOf(run).some(({ desiredState }) => desiredState !== TaskState.REMOVE);
  }

  /** Those of its slot. */
  tasksOf({ task }: Run): readonly Task[] {
    return this.world.store.view((tx) => tx.find('task', by.slot(task.serviceId, task.slot)));
  }

  nodeOf({ node }: Run): Node | undefined {
    return this.world.store.view((tx) => tx.get('node', node));
  }

  #taskChanged(task: Task, isRemoved: boolean): void {
    const run = this.containers.ofTask(task.id);
    if (run === undefined || this.#stops.has(run)) return;
    const shouldRun = task.desiredState <= TaskState.RUNNING && !isRemoved;
    if (shouldRun && taskState(task) === TaskState.RUNNING) this.#reported.add(run);
    if (shouldRun || run.endMs !== undefined) return;
    const isMember = this.#serviceOf(run)?.spec?.annotations?.labels[MEMBER_OF_LABEL] !== undefined;
    const isOwnDeed = !isMember || !this.isWanted(run) || this.drainedAtOnce.has(run.node);
    const stop = { atMs: this.world.clock.monotonicMs(), isOwnDeed };
    this.onStop(run, stop);
    this.#stops.set(run, stop);
  }

  #serviceChanged({ id, spec }: Service): void {
    const image = imageOfSpec(spec?.task);
    if (this.#wishes.get(id)?.image !== image) this.#wishes.set(id, { image, sinceMs: this.world.clock.monotonicMs() });
  }

  #seemsToRun(run: Run): boolean {
    const task = this.world.store.view((tx) => tx.get('task', run.task.id));
    const isConnected = this.nodeOf(run)?.status?.state === NodeStatus_State.READY;
    return task !== undefined && taskState(task) === TaskState.RUNNING && isConnected;
  }

  #serviceOf({ task }: Run): Service | undefined {
    return this.world.store.view((tx) => tx.get('service', task.serviceId));
  }
}

export function replicasOf(service: Service | undefined): number {
  const mode = service?.spec?.mode;
  return mode?.case === 'replicated' ? Number(mode.value.replicas) : 0;
}
