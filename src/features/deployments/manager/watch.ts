import { equals } from '@bufbuild/protobuf';

import {
  Deployment_State,
  NAMESPACE_LABEL,
  taskState,
  TaskState,
  DeploymentSchema,
  timestampFromMs,
  type Deployment,
} from '../../../api/index.js';
import {
  errorText,
  isSwarmError,
  isTransient,
  SECOND_MS,
  type Isolation,
  type Logger,
  type Pace,
} from '../../../base/index.js';
import {
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
  type TableName,
  type WriteTransaction,
} from '../../../store/index.js';
import { storeLatest } from './history/deployment-records.js';
import { markRevision } from './history/stack-revision.js';
import { viewOf } from './history/stack-steps.js';
import {
  allDeployments,
  isSingleRequest,
  deploymentIn,
  deploymentsOf,
  isFinished,
  putDeployment,
  revisionsOf,
  runningMs,
  servicesOfStack,
} from '../../stacks/model/index.js';
import { judgeUrls, type CheckUrls } from './judge-urls.js';
import { judgeIn, readAhead, type TasksRead } from './judge.js';
import { orphanedParts, writeNextPart, type WriteDeps } from './parts.js';
import { resumeWatches } from './releases/resume.js';

/**
 * The interval at which a running deployment is judged. It grows with the deployment's age (`POLL_MS_PER_MS`) and with
 * its number of tasks (`POLL_MS_PER_TASK`).
 */
const POLL_MS_MIN = 100;
const POLL_MS_MAX = 5 * SECOND_MS;
const POLL_MS_PER_MS = 0.05;
const POLL_MS_PER_TASK = 0.5;

/**
 * A small deployment is also judged whenever one of its tasks runs or ends, but with at least this pause in between.
 */
const EVENT_PAUSE_MS = 10;

/**
 * The task states that have a deployment judged early. FAILED is not among them: it waits for the next poll, by which
 * time the orchestrator has decided whether to restart the task.
 */
const PROGRESS_STATES = [TaskState.RUNNING, TaskState.COMPLETE, TaskState.SHUTDOWN];

/** The pause between writing two parts. A part may have half a megabyte, so other writes get a turn in between. */
const PART_PAUSE_MS = 1;

export interface WatchDeps extends WriteDeps {
  readonly store: Store;
  readonly log: Logger;
  /**
   * The ids (`DeploymentOrder.id`) of the requests whose parts are still being stored. These parts must not be removed.
   */
  readonly pendingRequestIds: ReadonlySet<string>;
  readonly checkUrls?: CheckUrls;
}

/** A deployment that has not ended, and when to judge it next. The times are on the monotonic clock. */
interface Watched {
  readonly stack: string;
  readonly number: number;
  readonly sinceMs: number;
  /**
   * When the checks of the deployment's URLs began. The polling interval starts again from its minimum at that time,
   * because URLs usually answer at once.
   */
  checkedSinceMs?: number;
  dueMs: number;
  /**
   * When a task runs or ends, `dueMs` is moved up to this time. Infinity for a large deployment, which is only polled.
   */
  earliestMs: number;
}

/** Finishes the writing of large deployments, and keeps the records of running ones up to date until they end. */
export class DeploymentWatch implements Reconciler {
  readonly tables: readonly TableName[] = ['resource', 'task'];
  readonly #watched = new Map<string, Watched>();

  constructor(
    private readonly deps: WatchDeps,
    tx: ReadTransaction,
  ) {
    for (const deployment of allDeployments(tx)) this.#follow(deployment);
  }

  readonly filter = (event: ObjectEvent): boolean =>
    event.table === 'resource'
      ? deploymentIn(event.object) !== undefined
      : this.#watched.size > 0 && stackWithProgress(event) !== undefined;

  observe(event: ObjectEvent): void {
    const deployment = event.table === 'resource' ? deploymentIn(event.object) : undefined;
    if (deployment !== undefined) this.#follow(deployment);
    const stack = stackWithProgress(event);
    for (const watched of this.#watched.values()) {
      if (watched.stack === stack) watched.dueMs = Math.min(watched.dueMs, watched.earliestMs);
    }
  }

  #follow(deployment: Deployment): void {
    const { stack, number } = deployment;
    const key = `${number} ${stack}`;
    const sinceMs = this.deps.clock.monotonicMs();
    if (isFinished(deployment) || this.#watched.has(key)) return;
    const dueMs = sinceMs + POLL_MS_MIN;
    this.#watched.set(key, { stack, number, sinceMs, dueMs, earliestMs: dueMs });
  }

  async act(pace: Pace, isolation: Isolation): Promise<number | undefined> {
    const { clock } = this.deps;
    for (const [key, watched] of this.#watched) {
      if (watched.dueMs > clock.monotonicMs()) continue;
      await isolation.run(key, async () => {
        const pauseMs = await this.#reconcile(watched, pace);
        if (pauseMs === undefined) this.#watched.delete(key);
        else watched.dueMs = clock.monotonicMs() + pauseMs;
      });
      if (pace.isDue()) await pace.rest();
    }
    await isolation.run('spare parts', () => this.#removeOrphanedParts());
    const times = [...this.#watched].flatMap(([key, { dueMs }]) => (isolation.hasFailed(key) ? [] : dueMs));
    return times.length === 0 ? undefined : Math.min(...times);
  }

  /**
   * Writes the deployment's next part, or judges it. Returns the pause until the next call, or undefined once it has
   * ended.
   */
  async #reconcile(watched: Watched, pace: Pace): Promise<number | undefined> {
    const { store, clock, log } = this.deps;
    const stored = store.view((tx) => recordOf(tx, watched));
    if (stored?.state === Deployment_State.WRITING) {
      await this.#write(watched);
      return PART_PAUSE_MS;
    }
    const read = stored && (await readAhead(store, stored, pace));
    const deployment = await store.update((tx) => this.#judge(tx, watched, read));
    if (deployment === undefined) return undefined;
    const { stack, state, services, urls } = deployment;
    if (isFinished(deployment)) {
      log.info({ stack, result: Deployment_State[state].toLowerCase() }, 'a deployment has ended');
      return undefined;
    }
    if (urls.length > 0) watched.checkedSinceMs ??= clock.monotonicMs();
    const sinceMs = watched.checkedSinceMs ?? watched.sinceMs;
    const ageMs = Math.min(POLL_MS_MAX, (clock.monotonicMs() - sinceMs) * POLL_MS_PER_MS);
    const sizeMs = services.reduce((sum, { wanted }) => sum + wanted, 0) * POLL_MS_PER_TASK;
    const isSmall = sizeMs < POLL_MS_MIN;
    watched.earliestMs = isSmall ? clock.monotonicMs() + Math.max(EVENT_PAUSE_MS, sizeMs) : Infinity;
    return Math.max(POLL_MS_MIN, ageMs, sizeMs);
  }

  #judge(tx: WriteTransaction, watched: Watched, read: TasksRead | undefined): Deployment | undefined {
    const stored = recordOf(tx, watched);
    if (stored?.state !== Deployment_State.RUNNING) return undefined;
    const judged = judgeUrls(tx, judgeIn(tx, stored, this.deps.clock.nowMs(), read), this.deps.checkUrls);
    if (!equals(DeploymentSchema, stored, judged)) putDeployment(tx, this.deps.random, judged);
    if (judged.state === Deployment_State.FAILED) noteFailures(tx, judged, this.deps);
    if (judged.state === Deployment_State.SUCCEEDED && isSingleRequest(judged)) {
      const revision = revisionsOf(tx, judged.stack).find(({ number }) => number === judged.revision);
      if (revision?.hasRun === false && doOthersRun(tx, judged, this.deps.clock.nowMs()))
        markRevision(tx, revision, 'ran');
    }
    if (isFinished(judged)) resumeWatches(tx, judged.stack, this.deps.clock.nowMs(), this.deps.random);
    return judged;
  }

  async #write(watched: Watched): Promise<void> {
    const { store, random, clock } = this.deps;
    const whileWriting = (change: (tx: WriteTransaction, deployment: Deployment) => void): Promise<void> =>
      store.update((tx) => {
        const deployment = recordOf(tx, watched);
        if (deployment?.state === Deployment_State.WRITING) change(tx, deployment);
      });
    try {
      await whileWriting((tx, deployment) => writeNextPart(tx, deployment, this.deps));
    } catch (error) {
      // A transient error, such as a lost leadership, does not fail the deployment. This or the next leader tries
      // again.
      if (!isSwarmError(error) || isTransient(error)) throw error;
      const reason = `it is only partly applied, because the swarm has changed since its check: ${errorText(error)}`;
      const endedAt = timestampFromMs(clock.nowMs());
      await whileWriting((tx, one) =>
        putDeployment(tx, random, { ...one, state: Deployment_State.FAILED, reason, endedAt }),
      );
    }
  }

  async #removeOrphanedParts(): Promise<void> {
    const { store, pendingRequestIds } = this.deps;
    if (store.view((tx) => orphanedParts(tx, pendingRequestIds)).length === 0) return;
    await store.batch((batch) => {
      const orphans = batch.update((tx) => {
        const writing = allDeployments(tx).filter(({ state }) => state === Deployment_State.WRITING);
        return orphanedParts(tx, new Set([...pendingRequestIds, ...writing.map(({ order }) => order?.id ?? '')]));
      });
      for (const { id } of orphans) batch.update((tx) => tx.remove('secret', id));
    });
  }
}

/**
 * Notes the causes of a failed deployment in the stack's status, in the transaction that ends it. So a client that sees
 * the failure also sees that the decision about a rollback is still open.
 */
function noteFailures(tx: WriteTransaction, { stack, number }: Deployment, { clock, random }: WatchDeps): void {
  const { latest, isUpdated } = viewOf(tx, { stack, nowMs: clock.nowMs() });
  if (latest.number === number && !isUpdated) storeLatest(tx, random, latest);
}

/**
 * Whether the stack's services that have no entry in the deployment run too. Only then may the revision be marked as
 * having run. That mark matters: a rollback to such a revision starts its services without waiting for the start order.
 */
function doOthersRun(tx: ReadTransaction, { stack, services }: Deployment, nowMs: number): boolean {
  const deployedIds = new Set(services.map(({ serviceId }) => serviceId));
  return servicesOfStack(tx, stack).every(
    (service) => deployedIds.has(service.id) || runningMs(tx, service, nowMs) >= 0,
  );
}

/** The stack of a task that has just started, completed or stopped. Undefined for other events. */
function stackWithProgress(event: ObjectEvent): string | undefined {
  if (event.table !== 'task' || event.kind !== 'update') return undefined;
  const state = taskState(event.object);
  const hasProgressed = PROGRESS_STATES.includes(state) && state !== taskState(event.oldObject);
  return hasProgressed ? event.object.serviceAnnotations?.labels[NAMESPACE_LABEL] : undefined;
}

function recordOf(tx: ReadTransaction, { stack, number }: Watched): Deployment | undefined {
  return deploymentsOf(tx, stack).find((deployment) => deployment.number === number);
}
