import { equals } from '@bufbuild/protobuf';

import {
  Deployment_Origin,
  NAMESPACE_LABEL,
  Release_Step,
  Release_Symptom,
  ReleaseSchema,
  taskState,
  type Deployment,
  type Release,
} from '../../../../api/index.js';
import {
  instantOf,
  MINUTE_MS,
  type Clock,
  type Isolation,
  type Logger,
  type Pace,
  type Random,
} from '../../../../base/index.js';
import { isHalted } from '../../../../specs/stops.js';
import {
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
  type TableName,
  type WriteTransaction,
} from '../../../../store/index.js';
import {
  allDeployments,
  deploymentIn,
  deploymentsOf,
  putDeployment,
  releasedServices,
  releasingDeployment,
  type ReleasedService,
} from '../../../stacks/model/index.js';
import type { Traffic } from './begin.js';
import { isActive } from './effects.js';
import { factsOf } from './facts.js';
import { startOldTask, stopOldTask } from './old-task.js';
import { isSplit } from './shares.js';
import { advance, newMemory, type Facts, type Progress } from './steps.js';
import { failedTasks, isLeaving, isOfRelease, type Subject } from './tasks.js';

const { START, WATCH, DOUBT, WITHDRAWN, OVER } = Release_Step;

/**
 * The pause between two looks at a release: while it waits for a task's first URL check, while two versions are
 * compared, until it starts, and at other times.
 */
const PAUSE_MS = { joining: 50, compared: 250, starting: 1_000, other: 2_500 };

/** A look at a large stack costs more, so the pause is at least this long for each of its tasks. */
const PAUSE_MS_PER_TASK = 0.5;

/** Tallies that have changed are stored this often, and with every other change of their release. */
const TALLY_PERIOD_MS = MINUTE_MS;

export interface ReleaseDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly traffic?: () => Traffic;
}

/** What this leader knows about a release, beyond its record. */
interface Followed {
  readonly number: number;
  readonly progress: Progress;
  readonly failureIds: ReadonlySet<string>;
  readonly storedMs: number;
}

/** A stack with releases that are not over. */
interface WatchedStack {
  dueMs: number;
  /** When a task changes its state, `dueMs` is moved up to this time. */
  earliestMs: number;
  /** By service id. */
  readonly followed: Map<string, Followed>;
}

/** Takes the releases of deployments through their steps, and stores each step in the deployment's record. */
export class ReleaseWatch implements Reconciler {
  readonly tables: readonly TableName[] = ['resource', 'task'];
  readonly #stacks = new Map<string, WatchedStack>();

  constructor(
    private readonly deps: ReleaseDeps,
    tx: ReadTransaction,
  ) {
    for (const deployment of allDeployments(tx)) this.#follow(deployment);
  }

  readonly filter = (event: ObjectEvent): boolean =>
    event.table === 'resource' ? deploymentIn(event.object) !== undefined : this.#stacks.has(stackWithNews(event));

  observe(event: ObjectEvent): void {
    const deployment = event.table === 'resource' ? deploymentIn(event.object) : undefined;
    if (deployment !== undefined) this.#follow(deployment);
    const watched = this.#stacks.get(deployment?.stack ?? stackWithNews(event));
    if (watched !== undefined) watched.dueMs = Math.min(watched.dueMs, watched.earliestMs);
  }

  #follow({ stack, services }: Deployment): void {
    if (services.some(isActive) && !this.#stacks.has(stack))
      this.#stacks.set(stack, { dueMs: 0, earliestMs: 0, followed: new Map() });
  }

  async act(pace: Pace, isolation: Isolation): Promise<number | undefined> {
    const { store, clock } = this.deps;
    for (const [stack, watched] of this.#stacks) {
      if (watched.dueMs > clock.monotonicMs()) continue;
      await isolation.run(stack, async () => {
        const { pauseMs, sizeMs } = await store.update((tx) => this.#reconcile(tx, stack, watched));
        if (pauseMs === Infinity) this.#stacks.delete(stack);
        watched.earliestMs = clock.monotonicMs() + sizeMs;
        watched.dueMs = clock.monotonicMs() + Math.max(pauseMs, sizeMs);
      });
      if (pace.isDue()) await pace.rest();
    }
    const times = [...this.#stacks].flatMap(([stack, { dueMs }]) => (isolation.hasFailed(stack) ? [] : dueMs));
    return times.length === 0 ? undefined : Math.min(...times);
  }

  /** Looks at the stack's releases. The pause until the next look is infinite once all are over. */
  #reconcile(tx: WriteTransaction, stack: string, { followed }: WatchedStack) {
    const history = deploymentsOf(tx, stack);
    let pauseMs = Infinity;
    let tasks = 0;
    for (const deployment of history.filter(({ services }) => services.some(isActive))) {
      const changed = new Map<string, Release>();
      for (const entry of releasedServices(deployment).filter(isActive)) {
        const subject = subjectOf(tx, history, deployment, entry);
        const look = subject === undefined ? end(tx, history, entry.release) : this.#look(tx, subject, followed);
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
    return { pauseMs, sizeMs: tasks * PAUSE_MS_PER_TASK };
  }

  #look(tx: WriteTransaction, subject: Subject, followed: Map<string, Followed>): Look {
    const { clock, random, log, traffic } = this.deps;
    const { deployment, service, release: stored } = subject;
    if (stored.step === WITHDRAWN) return { release: stored, pauseMs: PAUSE_MS.other };
    const now = instantOf(clock);
    const failureIds = new Set(failedTasks(tx, subject).map(({ id }) => id));
    const first = {
      progress: { release: stored, memory: newMemory(now.monotonicMs) },
      failureIds,
      storedMs: now.monotonicMs,
    };
    const last = followed.get(service.id);
    const known = last?.number === deployment.number ? last : first;
    const facts = factsOf(tx, subject, { traffic: traffic?.(), now, knownFailureIds: known.failureIds });
    const before = { release: withTalliesOf(known.progress.release, stored), memory: known.progress.memory };
    const progress = advance(before, facts);
    let { release } = progress;
    if (release.step === DOUBT && stored.step !== DOUBT)
      release = { ...release, oldTaskId: startOldTask(tx, subject, now.nowMs, random) };
    if (release.step === WATCH && stored.step === DOUBT) stopOldTask(tx, release);
    if (release.step === WITHDRAWN) {
      release = { ...release, forceUpdate: service.spec?.task?.forceUpdate ?? 0n };
      log.warn({ 'service.id': service.id, symptom: Release_Symptom[release.failure] }, 'a release has failed');
    }
    const isTallyDue = now.monotonicMs - known.storedMs >= TALLY_PERIOD_MS;
    const isStored = !equals(ReleaseSchema, isTallyDue ? release : withTalliesOf(stored, release), stored);
    const storedMs = isStored ? now.monotonicMs : known.storedMs;
    followed.set(service.id, { number: deployment.number, progress, failureIds, storedMs });
    return { release: isStored ? release : stored, pauseMs: pauseAfter(release, facts) };
  }
}

/** The release to store, and when to look at it again. */
interface Look {
  readonly release: Release;
  readonly pauseMs: number;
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
  if (service === undefined || isHalted(service) || releasingDeployment(history) !== deployment) return undefined;
  const isRolledBack = history.some(
    ({ number, origin }) => number > deployment.number && origin === Deployment_Origin.ROLLBACK,
  );
  const isForced = release.step === WITHDRAWN && service.spec?.task?.forceUpdate !== release.forceUpdate;
  const isInForce = isOfRelease(release, service.spec?.task)
    ? !isRolledBack && !isForced
    : isLeaving(tx, service, release);
  return isInForce ? { deployment, service, release } : undefined;
}

/** Ends a release. Its old task stays if the release has failed, or if the next deployment continues its doubt. */
function end(tx: WriteTransaction, history: readonly Deployment[], release: Release): Look {
  const isContinued = releasedServices(releasingDeployment(history)).some(
    (next) => next.release !== release && next.release.oldTaskId === release.oldTaskId,
  );
  if (release.step === DOUBT && !isContinued) stopOldTask(tx, release);
  return { release: { ...release, step: OVER, isHeld: false, admittedTaskIds: [], workerIds: [] }, pauseMs: Infinity };
}

/** Takes the fields that change with every look from `source`. */
function withTalliesOf(source: Release, release: Release): Release {
  return { ...release, newVersion: source.newVersion, oldVersion: source.oldVersion, heldMs: source.heldMs };
}

function pauseAfter(release: Release, { tasks }: Facts): number {
  if (release.step === OVER) return Infinity;
  if (tasks.some(({ admission }) => admission?.state === 'pending')) return PAUSE_MS.joining;
  if (release.step === START) return PAUSE_MS.starting;
  return isSplit(release) ? PAUSE_MS.compared : PAUSE_MS.other;
}

/** The stack of a task whose state or desired state has changed. Empty for other events. */
function stackWithNews(event: ObjectEvent): string {
  if (event.table !== 'task' || event.kind !== 'update') return '';
  const { object, oldObject } = event;
  const hasChanged = taskState(object) !== taskState(oldObject) || object.desiredState !== oldObject.desiredState;
  return (hasChanged && object.serviceAnnotations?.labels[NAMESPACE_LABEL]) || '';
}
