import {
  hasEnded,
  isDown,
  isDrained,
  isOnNode,
  isStandingBy,
  NodeSpec_Availability,
  statusMs,
  TaskState,
  taskState,
  type Node,
  type Service,
  type Task,
} from '../../../api/index.js';
import { monotonicAt, newId, type Instant, type Logger, type Pace, type Random } from '../../../base/index.js';
import { DRAIN_LABEL, isDrainingSafely, isPreviewTask, movedFrom } from '../../../specs/labels.js';
import { objectsIn, stopsInPlace } from '../../../specs/member-health.js';
import { awaitedByDrain } from '../../../specs/member-waits.js';
import { mayHoldUpDrain } from '../../../specs/preview-tasks.js';
import { isLive } from '../../../specs/replicas.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import { taskWait, updateWait } from '../../../specs/waits.js';
import { by, type Batch, type Index, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { copiesOfTask, dataOfTask } from '../../data/model/index.js';
import { withPortWait } from '../../proxy/model/port-wait.js';
import {
  replacementOf,
  immovableReason,
  isReplacement,
  isStartFirst,
  moveLimit,
  moveStep,
  MOVES_MAX,
  stateTimeoutMs,
  reasonOf,
  type MoveReason,
} from './move-rules.js';

/** Pause before a task is moved again after its move has failed or was given up. */
const BACK_OFF_MS = 60_000;

/** How often a drain checks whether the other members of a replicated group are healthy again. */
const MEMBERS_POLL_MS = 1_000;

const RUNNING_BY_SERVICE: Index<Task> = {
  keys: (task) => (isLive(task) && taskState(task) === TaskState.RUNNING ? task.serviceId : undefined),
  same: (a, b) => a.serviceId === b.serviceId && a.desiredState === b.desiredState && taskState(a) === taskState(b),
};

export interface MoveOptions {
  readonly reason: MoveReason;
  /** Maximum number of moves of the service at the same time; 0: as its update config says. */
  readonly budget: number;
  readonly now: Instant;
}

/** The new task of a move. */
interface Replacement {
  readonly task: Task;
  /** When it entered its state, on the monotonic clock. */
  readonly sinceMs: number;
}

/** The moves in progress, and the nodes to drain. Everything here can be rebuilt from the store at any time. */
export class Moves {
  readonly #random: Random;
  readonly #log: Logger;
  readonly #check = new DirtyCheck();
  /** New tasks of the moves in progress, by id. */
  readonly #replacements = new Map<string, Replacement>();
  /** Id of the new task, by the id of the old one. */
  readonly #leaving = new Map<string, string>();
  readonly #draining = new Set<string>();
  readonly #backOffUntilMs = new Map<string, number>();
  /** Budgets of services with moves in progress. */
  readonly #budgets = new Map<string, number>();
  #awaitsMembers = false;

  constructor({ random, log }: { readonly random: Random; readonly log: Logger }) {
    this.#random = random;
    this.#log = log;
  }

  /** Whether {@link advance} may have something to do. */
  get isBusy(): boolean {
    return this.#replacements.size + this.#draining.size > 0;
  }

  /** Whether a change of the task may matter to a move or a drain. */
  concerns(task: Task): boolean {
    return task.annotations !== undefined || this.#leaving.has(task.id) || this.#draining.has(task.nodeId);
  }

  observeTask(task: Task, now: Instant): void {
    if (isReplacement(task)) return this.#add(task, now);
    // If the new task has failed, another one would probably fail, too, and so on without a pause.
    if (hasEnded(task) && this.#replacements.has(task.id)) this.#backOff(movedFrom(task), now);
    this.#drop(task.id);
  }

  #backOff(taskId: string | undefined, { monotonicMs }: Instant): void {
    if (taskId !== undefined) this.#backOffUntilMs.set(taskId, monotonicMs + BACK_OFF_MS);
  }

  observeNode(node: Node): void {
    if (node.spec?.annotations?.labels[DRAIN_LABEL] === undefined) this.#draining.delete(node.id);
    else this.#draining.add(node.id);
  }

  forgetNode(nodeId: string): void {
    this.#draining.delete(nodeId);
  }

  /** New tasks of the service's moves in progress. */
  ofService(serviceId: string): readonly Task[] {
    return [...this.#replacements.values()].map(({ task }) => task).filter((task) => task.serviceId === serviceId);
  }

  /** When to call {@link advance} even if nothing happens. */
  wakeAtMs({ monotonicMs }: Instant): number | undefined {
    const ends = [...this.#replacements.values()].map(giveUpAtMs).filter((ms) => ms > monotonicMs && ms !== Infinity);
    for (const [key, untilMs] of this.#backOffUntilMs) {
      if (untilMs > monotonicMs) ends.push(untilMs);
      else this.#backOffUntilMs.delete(key);
    }
    if (this.#awaitsMembers && this.isBusy) ends.push(monotonicMs + MEMBERS_POLL_MS);
    return ends.length === 0 ? undefined : Math.min(...ends);
  }

  /** Whether the task could be moved now. */
  isMovable(tx: ReadTransaction, task: Task, service: Service): boolean {
    if (!isLive(task) || this.#leaving.has(task.id) || this.#replacements.has(task.id)) return false;
    if (dataOfTask(tx, task).length > 0 || copiesOfTask(tx, task).length > 0) return false;
    if (waitsForOthers(tx, task)) return false;
    return updateWait(service) !== undefined || !this.#check.isDirty(service, task, tx.get('node', task.nodeId));
  }

  /** Takes the next step of every move, and starts moves away from the nodes to drain. */
  async advance(batch: Batch, now: Instant, pace: Pace): Promise<void> {
    for (const replacementId of this.#replacements.keys()) {
      batch.update((tx) => this.#advanceOne(tx, replacementId, now));
      if (pace.isDue()) await pace.rest();
    }
    this.#awaitsMembers = false;
    for (const nodeId of this.#draining) {
      const tasks = batch.update((tx) => this.#tasksToMove(tx, nodeId));
      for (const task of tasks) {
        batch.update((tx) => {
          const service = tx.get('service', task.serviceId);
          if (service !== undefined) this.begin(tx, task, service, { reason: 'drain', budget: 0, now });
        });
        if (pace.isDue()) await pace.rest();
      }
    }
  }

  /** Creates the new task of a move. Returns false when the task cannot be moved, or too many moves are in progress. */
  begin(tx: WriteTransaction, task: Task, service: Service, { reason, budget, now }: MoveOptions): boolean {
    if (immovableReason(service) !== undefined || !this.isMovable(tx, task, service)) return false;
    if ((this.#backOffUntilMs.get(task.id) ?? 0) > now.monotonicMs || this.#isAtLimit(task)) return false;
    if (this.ofService(service.id).length >= moveLimit(service, budget)) return false;
    const replacement = replacementOf(task, service, { id: newId(this.#random), reason, nowMs: now.nowMs });
    tx.create('task', withPortWait(tx, replacement));
    this.#budgets.set(service.id, budget);
    this.#add(replacement, now);
    this.#log.debug({ 'task.id': task.id, 'node.id': task.nodeId, reason }, 'a task is being moved');
    return true;
  }

  /** The moves of previews are counted apart, or those that make no progress could hold up all others. */
  #isAtLimit({ spec }: Task): boolean {
    if (this.#replacements.size < MOVES_MAX) return false;
    const alike = [...this.#replacements.values()].filter(
      ({ task }) => isPreviewTask(task.spec) === isPreviewTask(spec),
    );
    return alike.length >= MOVES_MAX;
  }

  #advanceOne(tx: WriteTransaction, replacementId: string, now: Instant): void {
    const replacement = tx.get('task', replacementId);
    const known = this.#replacements.get(replacementId);
    if (replacement === undefined || known === undefined) return this.#drop(replacementId);
    const old = tx.get('task', movedFrom(replacement) ?? '');
    const service = tx.get('service', replacement.serviceId);
    const step = moveStep({
      replacement,
      old,
      isOldLost: old !== undefined && isLost(tx.get('node', old.nodeId)),
      isWanted:
        reasonOf(replacement) === 'rebalance' || old === undefined || isBeingEmptied(tx.get('node', old.nodeId)),
      canSpareOne:
        old === undefined ||
        taskState(old) !== TaskState.RUNNING ||
        (service !== undefined && this.#canSpareOne(tx, service) && !awaitsMembers(tx, service, old.nodeId)),
      isLate: now.monotonicMs >= giveUpAtMs(known),
    });
    switch (step) {
      case 'wait':
        return;
      case 'relieve':
        if (old !== undefined) tx.update('task', { ...old, desiredState: TaskState.SHUTDOWN });
        return;
      case 'start':
        tx.update('task', { ...replacement, desiredState: TaskState.RUNNING });
        return;
      case 'give-up':
        tx.update('task', { ...replacement, desiredState: TaskState.REMOVE });
        this.#backOff(old?.id, now);
        return this.#drop(replacementId);
      case 'over':
        return this.#drop(replacementId);
    }
  }

  // If tasks must stop before their replacement starts, no more of them may be down at once than during an update.
  #canSpareOne(tx: ReadTransaction, service: Service): boolean {
    if (isStartFirst(service)) return true;
    const mode = service.spec?.mode;
    const replicas = mode?.case === 'replicated' ? Number(mode.value.replicas) : 0;
    const running = tx.find('task', by.key(RUNNING_BY_SERVICE, service.id)).length;
    return running > replicas - moveLimit(service, this.#budgets.get(service.id) ?? 0);
  }

  /** Tasks that must leave the node and are not being moved yet. When nothing is left, marks the node as drained. */
  #tasksToMove(tx: WriteTransaction, nodeId: string): readonly Task[] {
    const node = tx.get('node', nodeId);
    if (node === undefined) {
      this.#draining.delete(nodeId);
      return [];
    }
    if (!isDrainingSafely(node)) {
      tx.update('node', withoutLabel(node, node.spec?.availability ?? NodeSpec_Availability.ACTIVE));
      return [];
    }
    const staying = tx.find('task', by.node(nodeId)).filter((task) => isToLeave(tx, task));
    const moving = staying.filter((task) => !stopsWithNode(tx, task));
    // A member that has crashed has no task on the node for a moment, so its service is asked.
    if (tx.find('service', by.all()).some((service) => awaitsMembers(tx, service, nodeId))) this.#awaitsMembers = true;
    else if (moving.length === 0) tx.update('node', withoutLabel(node, NodeSpec_Availability.DRAIN));
    return moving.filter((task) => !this.#leaving.has(task.id));
  }

  #add(replacement: Task, now: Instant): void {
    const known = this.#replacements.get(replacement.id);
    const isSame = known !== undefined && taskState(known.task) === taskState(replacement);
    this.#replacements.set(replacement.id, {
      task: replacement,
      sinceMs: isSame ? known.sinceMs : monotonicAt(statusMs(replacement), now),
    });
    const old = movedFrom(replacement);
    if (old !== undefined) this.#leaving.set(old, replacement.id);
  }

  #drop(replacementId: string): void {
    const replacement = this.#replacements.get(replacementId)?.task;
    if (replacement === undefined) return;
    this.#replacements.delete(replacementId);
    const old = movedFrom(replacement);
    if (old !== undefined && this.#leaving.get(old) === replacementId) this.#leaving.delete(old);
    if (this.ofService(replacement.serviceId).length === 0) this.#budgets.delete(replacement.serviceId);
  }
}

/** Whether the task waits for another service, or for an older task of its slot. A replacement would skip that wait. */
function waitsForOthers(tx: ReadTransaction, task: Task): boolean {
  if (taskWait(task) !== undefined || isStandingBy(task)) return true;
  if (task.desiredState >= TaskState.RUNNING) return false;
  const others = tx.find('task', by.slot(task.serviceId, task.slot)).filter(({ id }) => id !== task.id);
  return others.some((other) => isOnNode(other) && !isLost(tx.get('node', other.nodeId)));
}

/** When to give up a move that makes no progress. */
function giveUpAtMs({ task, sinceMs }: Replacement): number {
  return sinceMs + stateTimeoutMs(task);
}

/** Whether the drain waits for the task. Replicas are moved, and tasks of jobs may finish; others just stop. */
function isToLeave(tx: ReadTransaction, task: Task): boolean {
  if (taskWait(task) !== undefined || !mayHoldUpDrain(task)) return false;
  const mode = tx.get('service', task.serviceId)?.spec?.mode.case;
  return (mode === 'replicated' || mode === 'replicatedJob' || mode === 'globalJob') && isLive(task);
}

function stopsWithNode(tx: ReadTransaction, task: Task): boolean {
  const service = tx.get('service', task.serviceId);
  return service?.spec?.mode.case === 'replicated' && stopsInPlace(service, task, objectsIn(tx));
}

function awaitsMembers(tx: ReadTransaction, service: Service, nodeId: string): boolean {
  return awaitedByDrain(service, nodeId, objectsIn(tx)) !== undefined;
}

function isLost(node: Node | undefined): boolean {
  return node === undefined || isDown(node);
}

/** Whether tasks should leave the node, by a safe drain or at once. */
function isBeingEmptied(node: Node | undefined): boolean {
  return node === undefined || isDrainingSafely(node) || isDrained(node);
}

function withoutLabel(node: Node, availability: NodeSpec_Availability): Node {
  const { spec } = node;
  if (spec?.annotations === undefined) return node;
  const { [DRAIN_LABEL]: _, ...labels } = spec.annotations.labels;
  return { ...node, spec: { ...spec, availability, annotations: { ...spec.annotations, labels } } };
}
