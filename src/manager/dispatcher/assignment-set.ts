import {
  hasEnded,
  TaskState,
  VolumePublishStatus_State as PublishState,
  taskState,
  type AssignmentChange,
  type Config,
  type Secret,
  type SecretAnswer,
  type Task,
  type Volume,
  type VolumePublishStatus,
} from '../../api/index.js';
import { by, type ReadTransaction } from '../../store/index.js';
import {
  removeDependency,
  removeTask,
  removeVolume,
  updateDependency,
  updateTask,
  updateVolume,
} from './assignment-change.js';
import { findDependency, type Dependency, type DependencyIndex } from './dependencies.js';
import { DriverSecrets, type SecretRequest } from './driver-secrets.js';
import type { TaskEditor } from './options.js';
import { forAgent, isEcho } from './task-equality.js';

/** Limits of one message. Remaining changes go into the next one. */
export interface MessageLimits {
  readonly changesMax: number;
  readonly bytesMax: number;
}

/** No limit, because the agent drops everything that a complete message does not contain. */
const UNLIMITED: MessageLimits = { changesMax: Number.POSITIVE_INFINITY, bytesMax: Number.POSITIVE_INFINITY };

interface HeldDependency {
  readonly dependency: Dependency;
  users: number;
  sent: boolean;
}

/** An unfinished message. Its items are in the order in which the agent must apply them. */
interface Draft {
  readonly items: AssignmentChange[];
  readonly touched: Set<HeldDependency>;
  bytes: number;
}

/**
 * What a node should have, compared with what its agent was sent. Events only mark what to check. A message is the
 * difference between the current store and what was sent, so several changes of a task cost one update, and late events
 * do no harm. However slowly the agent reads, memory is bounded by what the node has and had.
 */
export class AssignmentSet {
  readonly #sentTasks = new Map<string, Task>();
  readonly #sentVolumes = new Map<string, 'update' | 'remove'>();
  /** Dependencies that each task or volume needs, by its id. */
  readonly #holdings = new Map<string, readonly Dependency[]>();
  readonly #dependencies = new Map<string, HeldDependency>();
  readonly #drivers = new DriverSecrets();
  readonly #dirtyTasks = new Set<string>();
  /** Dirty tasks whose secrets may still have to be requested from a driver. */
  readonly #unexamined = new Set<string>();
  readonly #dirtyVolumes = new Set<string>();
  #resync = true;

  constructor(
    readonly nodeId: string,
    readonly index: DependencyIndex,
    private readonly editor?: TaskEditor,
    private readonly isForTasks?: (secret: Secret) => boolean,
  ) {}

  /** Records a new version of a task that is or was on this node. Returns whether there may be something to send. */
  observeTask(task: Task): boolean {
    const sent = this.#sentTasks.get(task.id);
    const releases = hasEnded(task) && this.#holdings.has(task.id);
    if (sent !== undefined && !releases && !this.#dirtyTasks.has(task.id) && this.#isEcho(sent, task)) {
      // Drop the reference to the older version, which would otherwise stay in memory.
      this.#sentTasks.set(task.id, task);
      return false;
    }
    this.#markTask(task.id);
    return true;
  }

  /** Records that a task was removed or has left this node. */
  touchTask(taskId: string): void {
    this.#markTask(taskId);
  }

  /** Records that a volume was changed or removed. */
  touchVolume(volumeId: string): void {
    this.#dirtyVolumes.add(volumeId);
  }

  /** Compares everything for the next message, because events may have been missed. */
  touchAll(): void {
    this.#resync = true;
  }

  /**
   * Whether there may be something to send, for example because the last message was full. The next message may still
   * be empty.
   */
  get pending(): boolean {
    return this.#resync || this.#dirtyTasks.size > 0 || this.#dirtyVolumes.size > 0;
  }

  /**
   * Secrets to request from drivers. Call this before each message until it returns none. If a driver has no value,
   * answer with undefined.
   */
  wantedSecrets(view: ReadTransaction): readonly SecretRequest[] {
    if (this.#resync) this.#markAll(view);
    for (const taskId of this.#unexamined) {
      const task = assignedTask(view.get('task', taskId), this.nodeId);
      if (task === undefined || hasEnded(task) || this.#hasSecrets(task, view)) {
        this.#unexamined.delete(taskId);
      }
    }
    return this.#drivers.takeRequests();
  }

  /** Stores a driver's answer to a request of {@link wantedSecrets}. */
  answerSecret(request: SecretRequest, answer: SecretAnswer | undefined): void {
    this.#drivers.answer(request, answer);
  }

  /** What {@link complete} has to wait for. It cannot leave a task for later: the agent would drop it. */
  awaited(view: ReadTransaction): Promise<void> | undefined {
    return this.editor?.awaited(view, view.find('task', by.node(this.nodeId)));
  }

  /** Everything that the node should have: the first message of a stream. */
  complete(view: ReadTransaction): AssignmentChange[] {
    return this.incremental(view, UNLIMITED);
  }

  /**
   * The changes since the last message, in the order in which the agent must apply them: new dependencies, tasks,
   * volumes, and dependencies that are no longer needed. Empty when nothing changed.
   */
  incremental(view: ReadTransaction, limits: MessageLimits): AssignmentChange[] {
    if (this.#resync) this.#markAll(view);
    const draft: Draft = { items: [], touched: new Set(), bytes: 0 };
    for (const taskId of this.#dirtyTasks) {
      if (isFull(draft, limits)) break;
      this.#dirtyTasks.delete(taskId);
      this.#reconcileTask(taskId, view, draft);
    }
    for (const volumeId of this.#dirtyVolumes) {
      if (isFull(draft, limits)) break;
      this.#dirtyVolumes.delete(volumeId);
      this.#reconcileVolume(volumeId, view, draft);
    }
    return this.#settleDependencies(view, draft);
  }

  #markAll(view: ReadTransaction): void {
    this.#resync = false;
    for (const id of this.#sentTasks.keys()) this.#markTask(id);
    for (const task of view.find('task', by.node(this.nodeId))) this.#markTask(task.id);
    for (const id of this.#sentVolumes.keys()) this.#dirtyVolumes.add(id);
    for (const volume of view.find('volume', by.all())) {
      if (publishStatus(volume, this.nodeId) !== undefined) this.#dirtyVolumes.add(volume.id);
    }
  }

  #markTask(taskId: string): void {
    this.#dirtyTasks.add(taskId);
    this.#unexamined.add(taskId);
  }

  /** Whether the drivers have answered for all secrets that the task needs. Queues missing requests. */
  #hasSecrets(task: Task, view: ReadTransaction): boolean {
    return this.index
      .ofTaskSpec(task.spec)
      .map((dependency) => {
        const secret = dependency.kind === 'secret' ? view.get('secret', dependency.id) : undefined;
        return secret?.spec?.driver === undefined || this.#drivers.settled(secret, task);
      })
      .every((settled) => settled);
  }

  /**
   * The task's dependencies. If a driver provides a separate value of a secret for each task, that value has its own
   * id.
   */
  #neededBy(task: Task): readonly Dependency[] {
    const needed = this.index.ofTaskSpec(task.spec);
    if (needed.every(({ id }) => this.#drivers.idFor(id, task.id) === id)) return needed;
    return needed.map((dependency) => {
      const id = this.#drivers.idFor(dependency.id, task.id);
      return id === dependency.id ? dependency : { ...dependency, id, key: `${dependency.kind}:${id}` };
    });
  }

  #find(view: ReadTransaction, dependency: Dependency): Secret | Config | undefined {
    const given = dependency.kind === 'secret' ? this.#drivers.value(dependency.id) : undefined;
    return given ?? findDependency(view, dependency, this.isForTasks);
  }

  #reconcileTask(taskId: string, view: ReadTransaction, draft: Draft): void {
    const sent = this.#sentTasks.get(taskId);
    const task = assignedTask(view.get('task', taskId), this.nodeId);
    if (task === undefined) {
      this.#hold(taskId, [], view, draft);
      this.#drivers.forgetTask(taskId);
      this.editor?.forget(taskId);
      if (this.#sentTasks.delete(taskId)) draft.items.push(removeTask(taskId));
      return;
    }
    const ended = hasEnded(task);
    const needed = ended ? [] : this.#neededBy(task);
    if (ended) this.#drivers.forgetTask(taskId);
    this.#hold(taskId, needed, view, draft);
    if (sent === undefined || !this.#isEcho(sent, task)) {
      const copy = this.editor === undefined ? task : this.editor.toSend(view, task, sent !== undefined);
      if (copy === undefined) return;
      draft.items.push(updateTask(forAgent(copy)));
    }
    this.#sentTasks.set(taskId, task);
  }

  #isEcho(sent: Task, task: Task): boolean {
    return isEcho(sent, task) && this.editor?.isOver(task) !== true;
  }

  #reconcileVolume(volumeId: string, view: ReadTransaction, draft: Draft): void {
    const volume = view.get('volume', volumeId);
    const status = volume && publishStatus(volume, this.nodeId);
    const action = volumeAction(volume, status);
    this.#hold(volumeId, volume === undefined || action === undefined ? [] : this.index.ofVolume(volume), view, draft);
    const sent = this.#sentVolumes.get(volumeId);
    if (action === undefined) {
      this.#sentVolumes.delete(volumeId);
      if (sent === 'update') draft.items.push(removeVolume(volumeId, volume, status));
      return;
    }
    this.#sentVolumes.set(volumeId, action);
    if (action === sent || volume === undefined || status === undefined) return;
    draft.items.push(action === 'update' ? updateVolume(volume, status) : removeVolume(volumeId, volume, status));
  }

  /** Makes `userId` hold exactly these dependencies. */
  #hold(userId: string, needed: readonly Dependency[], view: ReadTransaction, draft: Draft): void {
    const held = this.#holdings.get(userId) ?? [];
    if (held === needed || (held.length === 0 && needed.length === 0)) return;
    for (const dependency of needed) this.#acquire(dependency, view, draft);
    for (const dependency of held) this.#release(dependency, draft);
    if (needed.length === 0) this.#holdings.delete(userId);
    else this.#holdings.set(userId, needed);
  }

  #acquire(dependency: Dependency, view: ReadTransaction, draft: Draft): void {
    let held = this.#dependencies.get(dependency.key);
    if (held === undefined) {
      held = { dependency, users: 0, sent: false };
      this.#dependencies.set(dependency.key, held);
      draft.bytes += this.#find(view, dependency)?.spec?.data.length ?? 0;
    }
    held.users++;
    draft.touched.add(held);
  }

  #release(dependency: Dependency, draft: Draft): void {
    const held = this.#dependencies.get(dependency.key);
    if (held === undefined) return;
    held.users--;
    draft.touched.add(held);
  }

  /** Tasks that wait for a later message may need the value, so their secrets are checked again. */
  #forgetDriven({ kind, id }: Dependency): void {
    if (kind !== 'secret' || !this.#drivers.forget(id)) return;
    for (const taskId of this.#dirtyTasks) this.#unexamined.add(taskId);
  }

  /** Puts new dependencies before the tasks that need them, and unused ones at the end. Sends each at most once. */
  #settleDependencies(view: ReadTransaction, draft: Draft): AssignmentChange[] {
    const first: AssignmentChange[] = [];
    const last: AssignmentChange[] = [];
    for (const held of draft.touched) {
      if (held.users === 0) {
        this.#dependencies.delete(held.dependency.key);
        this.#forgetDriven(held.dependency);
        if (held.sent) last.push(removeDependency(held.dependency));
      } else if (!held.sent) {
        const found = this.#find(view, held.dependency);
        if (found === undefined) continue;
        held.sent = true;
        first.push(updateDependency(held.dependency, found));
      }
    }
    return first.length === 0 && last.length === 0 ? draft.items : [...first, ...draft.items, ...last];
  }
}

/** The task, if it is assigned to this node and has reached ASSIGNED. */
function assignedTask(task: Task | undefined, nodeId: string): Task | undefined {
  return task !== undefined && task.nodeId === nodeId && taskState(task) >= TaskState.ASSIGNED ? task : undefined;
}

function publishStatus(volume: Volume, nodeId: string): VolumePublishStatus | undefined {
  return volume.publishStatus.find((status) => status.nodeId === nodeId);
}

function volumeAction(
  volume: Volume | undefined,
  status: VolumePublishStatus | undefined,
): 'update' | 'remove' | undefined {
  if (volume?.volumeInfo === undefined || status === undefined) return undefined;
  switch (status.state) {
    case PublishState.PUBLISHED:
      return 'update';
    case PublishState.PENDING_NODE_UNPUBLISH:
      return 'remove';
    case PublishState.PENDING_PUBLISH:
    case PublishState.PENDING_UNPUBLISH:
      return undefined;
  }
}

function isFull(draft: Draft, limits: MessageLimits): boolean {
  return draft.items.length >= limits.changesMax || draft.bytes >= limits.bytesMax;
}
