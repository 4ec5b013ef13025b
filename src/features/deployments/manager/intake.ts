import {
  create,
  DeployedService_Change,
  Deployment_Origin,
  isJob,
  nameOf,
  OutdatedPlanSchema,
  type Acceptance,
  type DeclaredStack,
  type Deployment,
  type DeployStackRequest,
  type RollbackStackRequest,
  type StackItem,
} from '../../../api/index.js';
import { errorText, orAborted, refusal, WakeUp } from '../../../base/index.js';
import { isStopped, resumed } from '../../../specs/stops.js';
import { isTooLarge, type ReadTransaction, type Store, type WriteTransaction } from '../../../store/index.js';
import { putSources } from '../../variables/model/records.js';
import type { StackAutomation } from './deps.js';
import { TOO_LARGE_REMEDY } from './history/rollback-checks.js';
import { deployedService, digestOf } from './history/stack-deployments.js';
import { RollbackRefused } from './history/stack-rollback.js';
import { recordCurrentRevision, startWriting } from './history/whole-deployments.js';
import {
  deploymentsOf,
  isFinished,
  isInTheWay,
  putDeployment,
  removeDeployment,
  revisionsOf,
  servicesIn,
  servicesOfStack,
  type StackRevision,
} from '../../stacks/model/index.js';
import { basisIn } from './basis.js';
import { rollBackTo } from './history/stack-requests.js';
import { itemsToWrite, removalOf, undeclared } from './items.js';
import { checkTakeOver } from './left-waiting.js';
import { beginToRun, splitIntoParts, storePart, writeItems, type WriteDeps } from './parts.js';
import { writePreview } from './write-item.js';

const { CREATED, UPDATED, UNCHANGED } = DeployedService_Change;
const { DEPLOY, ROLLBACK } = Deployment_Origin;

/** The answer to a request: it is accepted, the stack is busy, or the plan is outdated. */
export type IntakeResult = Acceptance['outcome'];

export interface IntakeDeps extends WriteDeps {
  readonly store: Store;
  readonly automation: StackAutomation;
}

type IntakeRequest = Pick<
  DeployStackRequest,
  'stack' | 'user' | 'order' | 'takeOver' | 'declared' | 'basis' | 'variableSources'
>;

/** Makes the changes of a deployment, and returns its record. `begun` is the record before the first change. */
type Write = (tx: WriteTransaction, begun: Deployment) => Deployment;

/**
 * Accepts deployments and rollbacks, and writes them to a store. Plans of rollbacks use it on the store of a rehearsal.
 */
export class Intake {
  /**
   * The ids (`DeploymentOrder.id`) of the requests whose parts are being stored right now. No record refers to these
   * parts yet, so `DeploymentWatch` would otherwise remove them as leftovers.
   */
  readonly pendingRequestIds = new Set<string>();
  /**
   * Notified when an id leaves `pendingRequestIds`, so that `DeploymentWatch` removes parts that are no longer needed.
   */
  readonly wakeUp = new WakeUp();

  constructor(private readonly deps: IntakeDeps) {}

  /**
   * Returns the answer if the request must not be carried out: it repeats an accepted request, another deployment is
   * still running, or its plan is outdated. Returns undefined otherwise. Throws if the user may not deploy the stack.
   */
  knownAnswer(tx: ReadTransaction, { stack, user, order, takeOver, basis }: IntakeRequest): IntakeResult | undefined {
    this.deps.permitsOf(tx, user, stack);
    const deployments = deploymentsOf(tx, stack);
    // Look for a repeated request before checking the basis, because the original request has changed the basis.
    const repeated = order && deployments.find((deployment) => deployment.order?.id === order.id);
    if (repeated !== undefined) return { case: 'accepted', value: repeated };
    const other = takeOver ? undefined : deployments.findLast(isInTheWay);
    if (other !== undefined) return { case: 'busy', value: other };
    if (basis === '' || basis === basisIn(tx, stack)) return undefined;
    return { case: 'outdated', value: create(OutdatedPlanSchema) };
  }

  /** Writes a deployment in one transaction. If it is too large for that, it is accepted in parts. */
  async deploy(
    request: IntakeRequest & { readonly declared: DeclaredStack },
    signal: AbortSignal,
  ): Promise<IntakeResult> {
    const itemsIn = (tx: ReadTransaction) => itemsToWrite(tx, request.stack, request.declared);
    await this.#forgetRemovedStack(request, signal);
    try {
      return await this.#accept(request, DEPLOY, signal, (tx, begun) =>
        beginToRun(tx, writeItems(tx, begun, itemsIn(tx), this.deps), this.deps),
      );
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      const laterItems = this.deps.store.view(itemsIn);
      return await this.#acceptInParts(request, DEPLOY, signal, { writeFirst: (_tx, begun) => begun, laterItems });
    }
  }

  /**
   * Removes the history of a stack that has no services left. The leader does that only after a quiet time, so a
   * deployment that follows `stack rm` at once would inherit it. Together, the revisions may not fit one transaction.
   */
  async #forgetRemovedStack(request: IntakeRequest, signal: AbortSignal): Promise<void> {
    const { store } = this.deps;
    const { stack } = request;
    const isRemoved = (tx: ReadTransaction): boolean =>
      servicesOfStack(tx, stack).length === 0 && deploymentsOf(tx, stack).every(isFinished);
    const revisions = store.view((tx) =>
      isRemoved(tx) && this.knownAnswer(tx, request) === undefined ? revisionsOf(tx, stack) : [],
    );
    if (revisions.length === 0) return;
    const removing = store.batch((batch) => {
      if (!batch.update(isRemoved)) return;
      for (const deployment of batch.update((tx) => deploymentsOf(tx, stack)))
        batch.update((tx) => removeDeployment(tx, deployment));
      for (const { resource } of batch.update((tx) => revisionsOf(tx, stack)))
        batch.update((tx) => tx.remove('resource', resource.id));
    });
    await orAborted(removing, signal);
  }

  async rollBack(request: RollbackStackRequest, signal: AbortSignal): Promise<IntakeResult> {
    let removals: readonly StackItem[] = [];
    try {
      return await this.#accept({ ...request, takeOver: true }, ROLLBACK, signal, (tx, begun) => {
        const restored = this.#writeRollback(tx, begun, request, (items) => {
          removals = items;
          return writeItems(tx, begun, items, this.deps);
        });
        return beginToRun(tx, restored, this.deps);
      });
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      return await this.#rollBackInSteps(request, removals, signal);
    }
  }

  /**
   * Makes a rollback that is too large for one transaction. All services are still restored in one transaction. The
   * current revision is recorded before it, and the removals of `--prune` (`laterItems`) follow as parts.
   */
  async #rollBackInSteps(
    request: RollbackStackRequest,
    laterItems: readonly StackItem[],
    signal: AbortSignal,
  ): Promise<IntakeResult> {
    const { store, random, clock } = this.deps;
    const { stack, revision } = request;
    const writeFirst: Write = (tx, begun) => this.#writeRollback(tx, begun, request, () => begun);
    await orAborted(
      store.update((tx) => recordCurrentRevision(tx, stack, { random, nowMs: clock.nowMs() })),
      signal,
    );
    try {
      return await this.#acceptInParts({ ...request, takeOver: true }, ROLLBACK, signal, { writeFirst, laterItems });
    } catch (error) {
      if (error instanceof RollbackRefused && laterItems.length > 0) {
        const remedy = 'a rollback of this size removes services last: remove that one first, with swarmctl service rm';
        throw refusal(`${error.message}. But ${remedy}`);
      }
      if (!isTooLarge(error)) throw error;
      throw refusal(
        `stack ${stack} cannot roll back to revision ${revision}: ${errorText(error)}: ${TOO_LARGE_REMEDY}`,
      );
    }
  }

  /**
   * Restores the revision's services, and returns the record with their entries.
   * @param prune is called with the removals for `--prune` before any service is restored. It may make them or postpone
   * them, and returns the record with the entries of those that it has made.
   */
  #writeRollback(
    tx: WriteTransaction,
    begun: Deployment,
    request: RollbackStackRequest,
    prune: (removals: readonly StackItem[]) => Deployment,
  ): Deployment {
    const { stack, user, revision } = request;
    this.deps.permitsOf(tx, user, stack)?.rollback(revision);
    const before = new Map(servicesOfStack(tx, stack).map((service) => [service.id, digestOf(service)]));
    let pruned = begun;
    let names = new Set<string>();
    const removeConflicting = (target: StackRevision): void => {
      names = new Set(servicesIn(target).map(nameOf));
      const notInRevision = undeclared(tx, stack, []).filter((name) => !names.has(name));
      if (request.prune) pruned = prune(notInRevision.map(removalOf));
    };
    rollBackTo(tx, { stack, toRevision: String(revision), removeConflicting }, this.deps.automation.rollbackDeps);
    for (const service of servicesOfStack(tx, stack)) {
      if (names.has(nameOf(service)) && isStopped(service)) tx.update('service', resumed(service));
    }
    // Jobs get no entry: they are not rolled back, so the result of their last run must not decide the rollback's
    // success.
    const services = servicesOfStack(tx, stack)
      .filter((service) => names.has(nameOf(service)) && !isJob(service))
      .map((service) => {
        const digest = before.get(service.id);
        if (digest === undefined) return deployedService(service, CREATED);
        return deployedService(service, digest === digestOf(service) ? UNCHANGED : UPDATED);
      });
    return { ...pruned, services: [...pruned.services, ...services] };
  }

  /**
   * Stores `laterItems` as parts, and only then accepts the deployment, so that any later leader can finish writing it.
   * `writeFirst` runs in the transaction that accepts the deployment.
   */
  async #acceptInParts(
    request: IntakeRequest,
    origin: Deployment_Origin,
    signal: AbortSignal,
    { writeFirst, laterItems }: { readonly writeFirst: Write; readonly laterItems: readonly StackItem[] },
  ): Promise<IntakeResult> {
    const { store, random } = this.deps;
    const id = request.order?.id ?? '';
    const parts = store.view((tx) => splitIntoParts(tx, laterItems));
    this.pendingRequestIds.add(id);
    try {
      for (const [at, items] of parts.entries()) {
        await orAborted(
          store.update((tx) => storePart(tx, random, { id, at, items })),
          signal,
        );
      }
      return await this.#accept(request, origin, signal, (tx, begun) => {
        const deployment = { ...writeFirst(tx, begun), parts: parts.length };
        putDeployment(tx, random, deployment);
        return deployment;
      });
    } finally {
      this.pendingRequestIds.delete(id);
      this.wakeUp.notify();
    }
  }

  /**
   * In one transaction: checks that no other deployment is in the way and the plan is still valid, and then calls
   * `write`.
   */
  #accept(request: IntakeRequest, origin: Deployment_Origin, signal: AbortSignal, write: Write): Promise<IntakeResult> {
    const { store, random, clock } = this.deps;
    const { stack, user, order } = request;
    const decided = store.update((tx): IntakeResult => {
      const known = this.knownAnswer(tx, request);
      if (known !== undefined) return known;
      if (request.declared !== undefined) {
        checkTakeOver(tx, stack, request.declared);
        writePreview(tx, request.declared, {
          stack,
          context: this.deps,
          permits: this.deps.permitsOf(tx, user, stack),
        });
      }
      if (request.variableSources !== undefined) putSources(tx, random, stack, request.variableSources);
      const begun = startWriting(tx, { stack, origin, user, order }, { random, nowMs: clock.nowMs() });
      return { case: 'accepted', value: write(tx, begun) };
    });
    return orAborted(decided, signal);
  }
}
