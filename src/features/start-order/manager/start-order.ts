import {
  isJob,
  isRunnable,
  NAMESPACE_LABEL,
  stackOf,
  taskState,
  TaskState,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { containBug, contained, type Instant, type Pace } from '../../../base/index.js';
import type { StartGate, StartGateDeps } from '../../../manager/orchestrator/deps.js';
import { jobIteration } from '../../../manager/orchestrator/mode.js';
import { asCopyOf, startedState } from '../../../manager/orchestrator/task.js';
import { isOfCurrentVersion, sameEndpointSpec, sameTaskSpec } from '../../../specs/task-dirty.js';
import {
  DEPLOYMENT_WAIT,
  hasWaitLabel,
  isSameWait,
  taskWait,
  updateWait,
  waitOf,
  type Wait,
} from '../../../specs/waits.js';
import { by, type Batch, type ObjectEvent, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { Quiet, QUIET_MS } from '../../stacks/model/index.js';
import { afterNames, forgetImages, isCleared, leftImages, noteImage, servicesWithImages } from '../model/index.js';
import { nextWait } from './readiness.js';
import { asWaiting, modelTask, withoutWait, withoutWaitLabel, withWait } from './waiting.js';

/** Polling interval for a waiting service. Following events would cost a check for each task of a large job. */
const POLL_MS = 1_000;

/**
 * The first polling interval for a deployment that was submitted in one piece, whose client waits. It grows with the
 * wait.
 */
const FIRST_POLL_MS = 100;
const POLL_MS_PER_MS = 0.05;

/** In a whole deployment, a task that gets ready also causes a check, after at least this part of the interval. */
const EVENT_PAUSE_RATIO = 0.2;

const RETRY_MS_MAX = 60_000;
const AFTER_ERROR: Wait = { ...DEPLOYMENT_WAIT, obstacle: 'busy', text: 'waits after an internal error' };

type TaskEvent = ObjectEvent & { readonly table: 'task' };

/** A service whose current spec may not run yet. */
interface Gate {
  readonly spec: ServiceSpec | undefined;
  readonly sinceMs: number;
  reconcileAtMs: number;
  /** The earliest time to which a task that gets ready may advance `reconcileAtMs`. Undefined if it may not. */
  readonly earliestMs?: number | undefined;
  wait: Wait;
}

export const startGate = (deps: StartGateDeps): StartGate => new StartOrder(deps);

/**
 * Keeps a service's new spec from starting until its dependencies are ready. A new leader needs no state for that, and
 * only waits again until changes have settled.
 */
class StartOrder implements StartGate {
  readonly #gates = new Map<string, Gate>();
  readonly #due = new Set<string>();
  /** Specs that may run. The store shows that only once their first task exists. */
  readonly #cleared = new WeakSet<ServiceSpec>();
  /** The specs that wait, each with the task to copy. Valid for one pass. */
  readonly #models = new Map<ServiceSpec | undefined, Task | undefined>();
  readonly #quiet: Quiet;

  constructor(private readonly deps: StartGateDeps) {
    this.#quiet = new Quiet(deps.clock.monotonicMs(), QUIET_MS.startOrder);
  }

  load(tx: ReadTransaction, services: Iterable<Service>, tasks: readonly Task[]): void {
    for (const { id, spec } of services) {
      try {
        if (afterNames(spec).length > 0) this.#due.add(id);
      } catch (error) {
        this.#fail(id, error);
      }
    }
    for (const task of tasks) if (hasWaitLabel(task)) this.#due.add(task.serviceId);
    for (const id of contained(this.deps.supervisor, 'start-order', () => servicesWithImages(tx)) ?? [])
      this.#due.add(id);
  }

  get isBusy(): boolean {
    return this.#gates.size + this.#due.size + this.#models.size > 0;
  }

  observe(event: ObjectEvent & { readonly table: 'service' }, monotonicMs: number): void {
    const { id, spec } = event.object;
    const before = event.kind === 'update' ? event.oldObject.spec : undefined;
    if (spec === before) return;
    try {
      this.#quiet.observe(event, monotonicMs);
      if (afterNames(spec).length + afterNames(before).length > 0) this.#due.add(id);
      const stack = stackOf(spec);
      if (stack === undefined) return;
      for (const gate of this.#gates.values()) if (stackOf(gate.spec) === stack) gate.reconcileAtMs = monotonicMs;
    } catch (error) {
      this.#fail(id, error);
    }
  }

  concernsTask(event: TaskEvent): boolean {
    return this.#gates.size > 0 && contained(this.deps.supervisor, 'start-order', () => hasBecomeReady(event)) === true;
  }

  /** An error here only delays a service until its next poll. */
  observeTask(event: TaskEvent): void {
    if (this.concernsTask(event)) contained(this.deps.supervisor, 'start-order', () => this.#checkSooner(event.object));
  }

  /** Advances the next check of the services that wait in the task's stack. */
  #checkSooner(task: Task): void {
    const stack = task.serviceAnnotations?.labels[NAMESPACE_LABEL];
    for (const gate of this.#gates.values()) {
      if (stackOf(gate.spec) === stack) gate.reconcileAtMs = Math.min(gate.reconcileAtMs, gate.earliestMs ?? Infinity);
    }
  }

  holds(tx: ReadTransaction, service: Service): boolean {
    try {
      return this.#holds(tx, service);
    } catch (error) {
      this.#fail(service.id, error);
      return true;
    }
  }

  #holds(tx: ReadTransaction, service: Service): boolean {
    const { spec } = service;
    if (spec === undefined || this.#cleared.has(spec) || afterNames(spec).length === 0) return false;
    if (this.#models.has(spec)) return true;
    const tasks = tx.find('task', by.service(service.id));
    if (isCleared(service, () => tasks)) this.#cleared.add(spec);
    else this.#models.set(spec, modelTask(service, tasks));
    return this.#models.has(spec);
  }

  admitted(tx: ReadTransaction, service: Service, made: Task, replaced?: Task): Task {
    if (!this.holds(tx, service)) return made;
    const old = replaced === undefined || hasWaitLabel(replaced) ? this.#models.get(service.spec) : replaced;
    if (old !== undefined) return asCopyOf(old, made, service);
    this.#due.add(service.id);
    return asWaiting(made, this.#gates.get(service.id)?.wait ?? DEPLOYMENT_WAIT);
  }

  async act(batch: Batch, now: Instant, pace: Pace): Promise<void> {
    this.#models.clear();
    for (const [id, { reconcileAtMs }] of this.#gates) if (reconcileAtMs <= now.monotonicMs) this.#due.add(id);
    for (const id of this.#due) {
      this.#due.delete(id);
      try {
        const service = batch.update((tx) => this.#reconcile(tx, id, now));
        if (service !== undefined) await this.#updateTasks(batch, service, pace);
      } catch (error) {
        this.#fail(id, error);
      }
      if (pace.isDue()) await pace.rest();
    }
  }

  get wakeAtMs(): number | undefined {
    if (this.#due.size > 0) return 0;
    if (this.#gates.size === 0) return undefined;
    return [...this.#gates.values()].reduce((ms, { reconcileAtMs }) => Math.min(ms, reconcileAtMs), Infinity);
  }

  /** Updates what a service waits for. Returns the service, unless it is gone or belongs to another orchestrator. */
  #reconcile(tx: WriteTransaction, id: string, now: Instant): Service | undefined {
    const service = tx.get('service', id);
    if (afterNames(service?.spec).length === 0) forgetImages(tx, id);
    const isOwn = service !== undefined && !service.pendingDelete && this.deps.concerns(service);
    if (isOwn && this.#holds(tx, service)) this.#judge(tx, service, now);
    else {
      if (isOwn && this.#gates.get(id)?.wait === AFTER_ERROR) this.deps.reconcile(id);
      this.#gates.delete(id);
    }
    return isOwn ? service : undefined;
  }

  #judge(tx: WriteTransaction, service: Service, { nowMs, monotonicMs }: Instant): void {
    const { id, spec } = service;
    const known = this.#gates.get(id);
    const sinceMs = known !== undefined && known.spec === spec ? known.sinceMs : monotonicMs;
    const quietAtMs = this.#quiet.untilDeployedMs(tx, service);
    const tasks = tx.find('task', by.service(id));
    const found = nextWait({ tx, check: this.deps.check, service, leftImages: leftImages(tx, service, tasks) });
    // In the middle of a deployment, a dependency's success or failure may still be that of the previous one.
    const isCertain = found !== undefined && (found.state === 'waiting' || isSameWait(found, waitOf(service, tasks)));
    const wait = isCertain || monotonicMs >= quietAtMs ? found : DEPLOYMENT_WAIT;
    if (wait === undefined) return this.#clear(tx, service);
    const pauseMs =
      quietAtMs === 0 ? Math.min(POLL_MS, FIRST_POLL_MS + (monotonicMs - sinceMs) * POLL_MS_PER_MS) : POLL_MS;
    const earliestMs = quietAtMs === 0 ? monotonicMs + pauseMs * EVENT_PAUSE_RATIO : undefined;
    this.#gates.set(id, { spec, sinceMs, reconcileAtMs: monotonicMs + pauseMs, earliestMs, wait });
    noteImage(tx, this.deps.random, service);
    if (this.#models.get(spec) === undefined && updateWait(service) === undefined) return;
    const updated = withWait(service, wait, nowMs);
    if (updated !== service) tx.update('service', updated);
  }

  /** Handles an unexpected error: this service waits and is retried, and the others are not affected. */
  #fail(id: string, error: unknown): void {
    containBug(this.deps.supervisor, 'start-order', error);
    const known = this.#gates.get(id);
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = known?.wait === AFTER_ERROR ? known.sinceMs : nowMs;
    const reconcileAtMs = nowMs + Math.min(RETRY_MS_MAX, POLL_MS + nowMs - sinceMs);
    this.#gates.set(id, { spec: undefined, sinceMs, reconcileAtMs, wait: AFTER_ERROR });
  }

  #clear(tx: WriteTransaction, service: Service): void {
    this.#gates.delete(service.id);
    if (service.spec !== undefined) this.#cleared.add(service.spec);
    const updated = withoutWait(service);
    if (updated !== service) tx.update('service', updated);
    this.deps.reconcile(service.id);
  }

  async #updateTasks(batch: Batch, service: Service, pace: Pace): Promise<void> {
    for (const { id } of batch.update((tx) => tx.find('task', by.service(service.id))).filter(hasWaitLabel)) {
      batch.update((tx) => {
        const task = tx.get('task', id);
        if (task !== undefined && isRunnable(task)) this.#updateTask(tx, service, task);
      });
      if (pace.isDue()) await pace.rest();
    }
  }

  #updateTask(tx: WriteTransaction, service: Service, task: Task): void {
    const storedWait = taskWait(task);
    const wait = this.#gates.get(service.id)?.wait;
    if (storedWait !== undefined && isSuperseded(service, task)) {
      tx.update('task', { ...task, desiredState: TaskState.REMOVE });
      this.deps.reconcile(service.id);
    } else if (storedWait === undefined || wait === undefined) {
      const desiredState = this.deps.delays.has(task.id) ? task.desiredState : startedState(task);
      tx.update('task', { ...withoutWaitLabel(task), desiredState });
    } else if (!isSameWait(storedWait, wait)) tx.update('task', asWaiting(task, wait));
  }
}

/** Whether the task has just begun to run or, if it is a job's, has just completed. */
function hasBecomeReady(event: TaskEvent): boolean {
  if (event.kind !== 'update') return false;
  const state = taskState(event.object);
  const readyState = event.object.jobIteration === undefined ? TaskState.RUNNING : TaskState.COMPLETE;
  return state === readyState && state !== taskState(event.oldObject);
}

function isSuperseded(service: Service, task: Task): boolean {
  if (isJob(service)) return task.jobIteration?.index !== jobIteration(service);
  if (isOfCurrentVersion(service, task)) return false;
  return !sameTaskSpec(service.spec?.task, task.spec) || !sameEndpointSpec(service.spec?.endpoint, task.endpoint?.spec);
}
