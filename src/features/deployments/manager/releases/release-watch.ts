import {
  Deployment_Origin,
  hasRolledItselfBack,
  NAMESPACE_LABEL,
  Release_Step,
  taskState,
  type Deployment,
  type Release,
  type Service,
} from '../../../../api/index.js';
import type { Isolation, Pace } from '../../../../base/index.js';
import {
  by,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
  type TableName,
  type WriteTransaction,
} from '../../../../store/index.js';
import { hasHostLabel } from '../../../proxy/model/index.js';
import {
  allDeployments,
  deploymentIn,
  deploymentsOf,
  putDeployment,
  releasedServices,
  releasingDeployment,
  UPDATE_RELEASES,
  type ReleasedService,
} from '../../../stacks/model/index.js';
import { isActive } from './effects.js';
import { lookAt, type Followed, type Look, type LookDeps } from './looks.js';
import { stopOldTask } from './old-task.js';
import { resumeWatches } from './resume.js';
import { asksForRelease, isInForce, putUpdateRelease, releaseOfUpdate, rollBackUpdate } from './single-updates.js';
import { isCutShort, isLeaving, isOfRelease, replicaCount, type Subject } from './tasks.js';

const { DOUBT, WITHDRAWN, OVER } = Release_Step;

/** A look at a large stack costs more, so the pause is at least this long for each of its tasks. */
const PAUSE_MS_PER_TASK = 0.5;

export interface ReleaseDeps extends LookDeps {
  readonly store: Store;
}

/** A stack with releases that are not over, or a service whose single update may have one. */
interface Watched {
  readonly reconcile: (tx: WriteTransaction) => Pause;
  dueMs: number;
  /** When a task changes its state, `dueMs` is moved up to this time. */
  earliestMs: number;
}

/** The pause until the next look is infinite once nothing is left to judge. */
interface Pause {
  readonly pauseMs: number;
  readonly tasks: number;
  /** Whether a change of the service needs a look all the same. */
  readonly awaitsChange?: boolean;
}

/** Takes releases through their steps, and stores each step in the record of their deployment or update. */
export class ReleaseWatch implements Reconciler {
  readonly tables: readonly TableName[] = ['resource', 'service', 'task'];
  /** By {@link stackKey} or service id. */
  readonly #watched = new Map<string, Watched>();

  constructor(
    private readonly deps: ReleaseDeps,
    tx: ReadTransaction,
  ) {
    for (const deployment of allDeployments(tx)) this.#followStack(deployment);
    for (const { serviceId } of UPDATE_RELEASES.all(tx)) this.#followUpdate(serviceId);
    for (const { id } of tx.find('service', by.all()).filter(mayNeedRelease)) this.#followUpdate(id);
  }

  readonly filter = (event: ObjectEvent): boolean => {
    if (event.table === 'resource') return deploymentIn(event.object) !== undefined;
    if (event.table === 'service' && mayNeedRelease(event.object)) return true;
    return this.#watched.size > 0 && keysWithNews(event).some((key) => this.#watched.has(key));
  };

  observe(event: ObjectEvent): void {
    const deployment = event.table === 'resource' ? deploymentIn(event.object) : undefined;
    if (deployment !== undefined) this.#followStack(deployment);
    if (event.table === 'service' && mayNeedRelease(event.object)) this.#followUpdate(event.object.id);
    for (const key of deployment ? [stackKey(deployment.stack)] : keysWithNews(event)) {
      const watched = this.#watched.get(key);
      if (watched !== undefined) watched.dueMs = Math.min(watched.dueMs, watched.earliestMs);
    }
  }

  #followStack({ stack, services }: Deployment): void {
    if (services.some(isActive)) this.#follow(stackKey(stack), (tx, known) => this.#reconcileStack(tx, stack, known));
  }

  #followUpdate(serviceId: string): void {
    this.#follow(serviceId, (tx, known) => this.#reconcileUpdate(tx, serviceId, known));
  }

  #follow(key: string, reconcile: (tx: WriteTransaction, followed: Map<string, Followed>) => Pause): void {
    if (this.#watched.has(key)) return;
    const followed = new Map<string, Followed>();
    this.#watched.set(key, { dueMs: 0, earliestMs: 0, reconcile: (tx) => reconcile(tx, followed) });
  }

  async act(pace: Pace, isolation: Isolation): Promise<number | undefined> {
    const { store, clock } = this.deps;
    for (const [key, watched] of this.#watched) {
      if (watched.dueMs > clock.monotonicMs()) continue;
      await isolation.run(key, async () => {
        const { pauseMs, tasks, awaitsChange = false } = await store.update(watched.reconcile);
        if (pauseMs === Infinity && !awaitsChange) this.#watched.delete(key);
        const sizeMs = tasks * PAUSE_MS_PER_TASK;
        watched.earliestMs = clock.monotonicMs() + sizeMs;
        watched.dueMs = clock.monotonicMs() + Math.max(pauseMs, sizeMs);
      });
      if (pace.isDue()) await pace.rest();
    }
    const times = [...this.#watched].map(([key, { dueMs }]) => (isolation.hasFailed(key) ? Infinity : dueMs));
    const wakeAtMs = Math.min(...times);
    return wakeAtMs === Infinity ? undefined : wakeAtMs;
  }

  #reconcileUpdate(tx: WriteTransaction, serviceId: string, followed: Map<string, Followed>): Pause {
    const { clock, random, traffic } = this.deps;
    const service = tx.get('service', serviceId);
    const stored = UPDATE_RELEASES.get(tx, serviceId)?.release;
    const kept = service && stored && isInForce(tx, service, stored) ? stored : undefined;
    // A release that has failed gives way to that of the correction.
    const mayBegin = service !== undefined && (kept === undefined || kept.step === WITHDRAWN);
    const beginning = { replaced: stored, traffic: traffic?.(), nowMs: clock.nowMs() };
    const current = (mayBegin ? releaseOfUpdate(tx, service, beginning) : undefined) ?? kept;
    // The finding about the rollback quotes the release that has failed.
    if (service !== undefined && current === undefined && stored?.failedMs && hasRolledItselfBack(service)) {
      if (stored.step !== OVER) putUpdateRelease(tx, random, serviceId, { ...stored, step: OVER });
      return { pauseMs: Infinity, tasks: 0, awaitsChange: true };
    }
    if (stored !== undefined && current !== stored) {
      if (stored.step === DOUBT) stopOldTask(tx, stored);
      UPDATE_RELEASES.remove(tx, serviceId);
      followed.clear();
    }
    if (service === undefined || current === undefined) return { pauseMs: Infinity, tasks: 0 };
    const { release, pauseMs } = lookAt(tx, { service, release: current }, followed, this.deps);
    if (release.step === OVER) UPDATE_RELEASES.remove(tx, serviceId);
    else if (release !== stored) putUpdateRelease(tx, random, serviceId, release);
    if (release.step === WITHDRAWN && current.step !== WITHDRAWN) rollBackUpdate(tx, service, release, clock.nowMs());
    return { pauseMs, tasks: replicaCount(tx, service) };
  }

  #reconcileStack(tx: WriteTransaction, stack: string, followed: Map<string, Followed>): Pause {
    const history = deploymentsOf(tx, stack);
    let pauseMs = Infinity;
    let tasks = 0;
    for (const deployment of history.filter(({ services }) => services.some(isActive))) {
      const changed = new Map<string, Release>();
      for (const entry of releasedServices(deployment).filter(isActive)) {
        const subject = subjectOf(tx, history, deployment, entry);
        const look = subject === undefined ? end(tx, history, entry.release) : lookAt(tx, subject, followed, this.deps);
        if (look.release !== entry.release) changed.set(entry.serviceId, look.release);
        pauseMs = Math.min(pauseMs, look.pauseMs);
        tasks += entry.wanted;
      }
      if (changed.size === 0) continue;
      const services = deployment.services.map((one) => ({
        ...one,
        release: changed.get(one.serviceId) ?? one.release,
      }));
      putDeployment(tx, this.deps.random, { ...deployment, services });
    }
    const hasResumed = resumeWatches(tx, stack, this.deps.clock.nowMs(), this.deps.random);
    return { pauseMs: hasResumed ? 0 : pauseMs, tasks };
  }
}

/**
 * Undefined once the release has nothing left to judge: its service is gone or has another version, or somebody has
 * deployed, rolled back or forced the update since. One that has failed lasts through its rollback, to keep requests from its tasks.
 */
function subjectOf(
  tx: ReadTransaction,
  history: readonly Deployment[],
  deployment: Deployment,
  { serviceId, release }: ReleasedService,
): Subject | undefined {
  const service = tx.get('service', serviceId);
  if (service === undefined || isCutShort(service, release) || releasingDeployment(history) !== deployment)
    return undefined;
  const isRolledBack = history.some(
    ({ number, origin }) => number > deployment.number && origin === Deployment_Origin.ROLLBACK,
  );
  const isForced = release.step === WITHDRAWN && service.spec?.task?.forceUpdate !== release.forceUpdate;
  const lasts = isOfRelease(release, service.spec?.task) ? !isRolledBack && !isForced : isLeaving(tx, service, release);
  return lasts ? { deployment, service, release } : undefined;
}

/** Ends a release. Its old task stays if the release has failed, or if the next deployment continues its doubt. */
function end(tx: WriteTransaction, history: readonly Deployment[], release: Release): Look {
  const isContinued = releasedServices(releasingDeployment(history)).some(
    (next) => next.release !== release && next.release.oldTaskId === release.oldTaskId,
  );
  if (release.step === DOUBT && !isContinued) stopOldTask(tx, release);
  return { release: { ...release, step: OVER, isHeld: false, admittedTaskIds: [], workerIds: [] }, pauseMs: Infinity };
}

function mayNeedRelease(service: Service): boolean {
  return hasHostLabel(service.spec) && asksForRelease(service);
}

function stackKey(stack: string): string {
  return `stack ${stack}`;
}

/** What to look at again for a change of a service, or of the state or desired state of a task. */
function keysWithNews(event: ObjectEvent): readonly string[] {
  if (event.table === 'service') return [event.object.id];
  if (event.table !== 'task' || event.kind !== 'update') return [];
  const { object, oldObject } = event;
  const hasChanged = taskState(object) !== taskState(oldObject) || object.desiredState !== oldObject.desiredState;
  return hasChanged ? [object.serviceId, stackKey(object.serviceAnnotations?.labels[NAMESPACE_LABEL] ?? '')] : [];
}
