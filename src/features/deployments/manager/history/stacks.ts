import {
  Deployment_Origin,
  Deployment_State,
  hasOwnLabels,
  stackOf,
  TaskState,
  taskState,
  type Deployment,
} from '../../../../api/index.js';
import { errorText, MINUTE_MS, SECOND_MS, type Component, type Isolation, type Pace } from '../../../../base/index.js';
import {
  by,
  isTooLarge,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type TableName,
} from '../../../../store/index.js';
import {
  isSingleRequest,
  DEPLOYED_SETTINGS,
  DEPLOYMENT_KIND,
  deploymentIn,
  deploymentsOf,
  hasReleaseFailed,
  isFinished,
  isSuspect,
  Quiet,
  QUIET_MS,
  releasedServices,
  removeDeployment,
  REVISION_KIND,
  revisionsOf,
  servicesOfStack,
  stackSettings,
} from '../../../stacks/model/index.js';
import type { Acts, AutomationDeps } from '../../../automation/manager/index.js';
import { isHeld } from '../../../automation/model/index.js';
import { SITES_KIND } from '../../../proxy/model/site-states.js';
import type { NodeQuestions, RollbackDeps } from '../deps.js';
import { RollbackRefused } from './stack-rollback.js';
import {
  intendedRollback,
  recordRefusal,
  judgeRevision,
  recordUpdates,
  updateRevisions,
  rollBackFailedUpdate,
  type StackPass,
} from './stack-steps.js';
import { questionsAbout, type NodeAnswers } from './unsafe-rollback.js';

/**
 * The polling interval for a stack whose current revision is not marked as `good` yet. A revision gets that mark when
 * all its services have run for 30 seconds without a failure. The interval grows with the number of tasks in the swarm,
 * because each poll then costs more.
 */
const POLL_MS = 5 * SECOND_MS;
const POLL_MS_PER_TASK = 0.5;
const POLL_MS_MAX = MINUTE_MS;

/** The delay between a task's failure or a service's removal and the check of the stack, so that a burst causes one. */
const BURST_MS = SECOND_MS;

/** A stack that has lost this share of its services is checked without that delay, and so is one that is gone. */
const REMOVED_SHARE = 1 / 10;

type HistoryDeps = AutomationDeps & RollbackDeps & NodeQuestions;

/** Records revisions of stacks, marks those that have run steadily as `good`, and rolls failed deployments back. */
export class StackRevisions implements Component {
  constructor(
    private readonly deps: HistoryDeps,
    private readonly acts: Acts,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    return runReconciler((tx) => new StackReconciler(this.deps, this.acts, tx, signal), this.deps, signal);
  }
}

class StackReconciler implements Reconciler {
  readonly tables: readonly TableName[] = ['service', 'task', 'secret', 'config', 'cluster', 'resource'];
  /**
   * For each stack that has or should have revisions: when to reconcile it next. Infinity means only after an event.
   */
  readonly #dueMs = new Map<string, number>();
  /** For each of those stacks: the removals of services that are left until it is reconciled at once. */
  readonly #removalsLeft = new Map<string, number>();
  readonly #quiet: Quiet;

  constructor(
    private readonly deps: HistoryDeps,
    private readonly acts: Acts,
    tx: ReadTransaction,
    private readonly signal: AbortSignal,
  ) {
    this.#quiet = new Quiet(deps.clock.monotonicMs(), QUIET_MS.deployment);
    for (const { spec } of tx.find('service', by.all()))
      this.#schedule(stackOf(spec), 0, hasOwnLabels(spec?.annotations));
    for (const kind of [REVISION_KIND, DEPLOYMENT_KIND]) {
      for (const resource of tx.find('resource', by.resourceKind(kind))) this.#schedule(stackOf(resource), 0, true);
    }
  }

  /**
   * Has a stack reconciled at `atMs` or earlier. A stack that is not in `#dueMs` yet is added only if `mayBeNew` is
   * set.
   */
  #schedule(stack: string | undefined, atMs: number, mayBeNew = false): void {
    if (stack === undefined || !(mayBeNew || this.#dueMs.has(stack))) return;
    this.#dueMs.set(stack, Math.min(atMs, this.#dueMs.get(stack) ?? Infinity));
  }

  readonly filter = (event: ObjectEvent): boolean => {
    if (event.table === 'task') return this.#dueMs.size > 0 && taskState(event.object) === TaskState.FAILED;
    if (event.table === 'resource') return event.kind !== 'remove' && (isAboutSites(event) || hasNewState(event));
    // Ignore removals of secrets and configs: the swarm removes their old versions by itself, and that is no
    // deployment.
    if (event.table !== 'service') return event.kind !== 'remove';
    if (event.kind !== 'update') return stackOf(event.object.spec) !== undefined;
    const { object, oldObject } = event;
    if ((stackOf(object.spec) ?? stackOf(oldObject.spec)) === undefined) return false;
    return object.spec !== oldObject.spec || object.updateStatus !== oldObject.updateStatus;
  };

  observe(event: ObjectEvent): void {
    const monotonicMs = this.deps.clock.monotonicMs();
    this.#quiet.observe(event, monotonicMs);
    if (event.table === 'cluster' || isAboutSites(event)) {
      for (const stack of this.#dueMs.keys()) this.#schedule(stack, 0);
    } else if (event.table === 'resource') {
      this.#schedule(stackOf(event.object), 0, true);
    } else if (event.table === 'task') {
      this.#schedule(stackOf({ annotations: event.object.serviceAnnotations }), monotonicMs + BURST_MS);
    } else if (event.table === 'service') {
      const stack = stackOf(event.object.spec);
      const mayWait = event.kind === 'remove' && stack !== undefined && this.#countRemoval(stack) > 0;
      this.#schedule(stack, mayWait ? monotonicMs + BURST_MS : 0, hasOwnLabels(event.object.spec?.annotations));
      if (event.kind === 'update') this.#schedule(stackOf(event.oldObject.spec), 0);
    }
  }

  /** Returns the removals that are left. */
  #countRemoval(stack: string): number {
    const left = (this.#removalsLeft.get(stack) ?? 0) - 1;
    if (this.#removalsLeft.has(stack)) this.#removalsLeft.set(stack, left);
    return left;
  }

  async act(pace: Pace, isolation: Isolation): Promise<number | undefined> {
    for (const [stack, dueMs] of this.#dueMs) {
      if (dueMs > this.deps.clock.monotonicMs()) continue;
      await isolation.run(stack, async () => {
        const nextMs = await this.#reconcile(stack);
        if (nextMs !== undefined) return void this.#dueMs.set(stack, nextMs);
        this.#dueMs.delete(stack);
        this.#removalsLeft.delete(stack);
      });
      if (pace.isDue()) await pace.rest();
    }
    const wakeAtMs = Math.min(...[...this.#dueMs].map(([stack, ms]) => (isolation.hasFailed(stack) ? Infinity : ms)));
    return wakeAtMs === Infinity ? undefined : wakeAtMs;
  }

  /**
   * Records a stack's updates, rolls failed ones back, stores its current revision, and marks that revision as `ran`,
   * `good` or `failed`. Returns when to do all this next, or undefined if the stack has no history to maintain.
   */
  async #reconcile(stack: string): Promise<number | undefined> {
    const { store, clock, log } = this.deps;
    const services = store.view((tx) => servicesOfStack(tx, stack));
    this.#removalsLeft.set(stack, services.length * REMOVED_SHARE);
    const deployments = store.view((tx) => deploymentsOf(tx, stack));
    if (deployments.at(-1)?.state === Deployment_State.WRITING) return Infinity;
    const isDeployed = services.length > 0 && deployments.some(({ origin }) => origin === Deployment_Origin.DEPLOY);
    const settings = stackSettings(services) ?? (isDeployed ? DEPLOYED_SETTINGS : undefined);
    const pass = settings && { stack, settings, nowMs: clock.nowMs(), deps: this.deps };
    const noted = pass && (await store.update((tx) => recordUpdates(tx, pass)));
    const tasks = store.view((tx) => tx.count('task'));
    const nextPollMs = clock.monotonicMs() + Math.min(POLL_MS_MAX, Math.max(POLL_MS, tasks * POLL_MS_PER_TASK));
    // While `swarmctl cluster hold` suspends automatic changes, updates are recorded, but nothing else is done.
    if (store.view((tx) => isHeld(tx.find('cluster', by.all())[0]))) return nextPollMs;
    const newest = store.view((tx) => deploymentsOf(tx, stack).at(-1));
    const wholeDeployment = pass !== undefined && newest !== undefined && isSingleRequest(newest) ? newest : undefined;
    // Do not roll back before `DeploymentWatch` has ended the deployment, so that its record names the cause of the
    // failure.
    if (wholeDeployment?.origin === Deployment_Origin.DEPLOY && !isFinished(wholeDeployment)) return nextPollMs;
    const quietAtMs = wholeDeployment === undefined ? this.#quiet.untilStackMs(stack) : 0;
    if (quietAtMs > clock.monotonicMs()) return Math.min(quietAtMs, nextPollMs);
    if (pass === undefined || noted === undefined) return this.#forget(stack, services.length === 0);
    // A service was just updated, but its event has not arrived yet. That event will restart the quiet time, so wait.
    if (noted.isUpdated) return nextPollMs;
    let wentBack = false;
    for (const name of noted.failed) if (await this.#handleFailedUpdate(pass, name)) wentBack = true;
    if (wentBack) return nextPollMs;
    const recorded = await store.update((tx) => updateRevisions(tx, pass));
    if (recorded === 'too large') {
      log.warn({ stack }, 'a stack has no revisions: even one is too large');
      return noted.failed.length === 0 ? Infinity : nextPollMs;
    }
    if (recorded === 'new') this.acts.done('stack-revision', { stack });
    return (await store.update((tx) => judgeRevision(tx, pass))) ? Infinity : nextPollMs;
  }

  /**
   * Removes the history of a stack that has no services left (`isGone`), or that has no record of a deployment as a
   * whole and no service whose labels ask for revisions. The revisions are removed only if `isGone` is set.
   */
  async #forget(stack: string, isGone: boolean): Promise<number | undefined> {
    const { store } = this.deps;
    const revisions = store.view((tx) => revisionsOf(tx, stack));
    await store.batch((batch) => {
      for (const deployment of batch.update((tx) => deploymentsOf(tx, stack))) {
        batch.update((tx) => removeDeployment(tx, deployment));
      }
      if (isGone) for (const { resource } of revisions) batch.update((tx) => tx.remove('resource', resource.id));
    });
    return isGone || revisions.length === 0 ? undefined : Infinity;
  }

  async #askNodes(pass: StackPass, name: string): Promise<NodeAnswers> {
    const { store, askForChanges, lossesOnNodes } = this.deps;
    const asked = store.view((tx) => {
      const rollback = intendedRollback(tx, pass, name);
      return rollback && { revision: String(rollback.target.number), questions: questionsAbout(rollback) };
    });
    if (asked === undefined) return { changed: new Map(), losses: [] };
    const [changed = new Map(), losses = []] = await Promise.all([
      askForChanges?.(asked.questions, this.signal),
      lossesOnNodes?.(pass.stack, asked.revision, this.signal),
    ]);
    return { changed, losses };
  }

  async #handleFailedUpdate(pass: StackPass, name: string): Promise<boolean> {
    const { store, log } = this.deps;
    try {
      const answers = await this.#askNodes(pass, name);
      const revision = await store.update((tx) => rollBackFailedUpdate(tx, pass, name, answers));
      if (revision !== undefined) this.acts.done('stack-rollback', { stack: pass.stack, revision });
      return revision !== undefined;
    } catch (error) {
      if (!(error instanceof RollbackRefused) && !isTooLarge(error)) throw error;
      const reason = errorText(error);
      await store.update((tx) => recordRefusal(tx, pass, name, reason));
      log.warn({ stack: pass.stack, reason }, 'a failed stack cannot roll back automatically');
      return false;
    }
  }
}

function isAboutSites({ table, object }: ObjectEvent): boolean {
  return table === 'resource' && object.kind === SITES_KIND.name;
}

/** Whether a deployment has begun, has written all its items, or has ended, or one of its releases is in trouble. */
function hasNewState(event: ObjectEvent & { readonly table: 'resource' }): boolean {
  const before = event.kind === 'update' ? deploymentIn(event.oldObject) : undefined;
  const after = deploymentIn(event.object);
  const failures = (one: Deployment | undefined): number => releasedServices(one).filter(hasReleaseFailed).length;
  const isDoubted = (one: Deployment | undefined): boolean =>
    releasedServices(one).some(({ release }) => isSuspect(release));
  return (
    after?.state !== before?.state || failures(after) !== failures(before) || isDoubted(after) !== isDoubted(before)
  );
}
