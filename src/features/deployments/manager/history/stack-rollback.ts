import {
  create,
  isJob,
  nameOf,
  serviceNetworks,
  ServiceSchema,
  VersionSchema,
  withLabels,
  withKeptLogin,
  type Deployment,
  type Service,
  type ServiceSpec,
} from '../../../../api/index.js';
import { argv, Code, commandLine, errorText, newId, SwarmError } from '../../../../base/index.js';
import {
  keepsPreviousSpec,
  storeService,
  withPreviousSpecOf,
  type ServiceDraft,
} from '../../../../manager/control-api/index.js';
import { replicaCountOf, withRaisedCount } from '../../../../specs/scaling.js';
import { by, isTooLarge, type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';
import { looksRenamed, DATA_KIND, dataRecordIn, servedFiles, withKeptVolumes } from '../../../data/model/index.js';
import { REQUEST_LABELS } from '../../../labels/manager/index.js';
import { withProxyNetwork } from '../../../proxy/model/index.js';
import { asFallback, referencedIds, referencesOf, withCurrentNames } from '../../../secret-versions/manager/index.js';
import {
  failedUpdateMs,
  revisionsOf,
  servicesIn,
  servicesOfStack,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { changedByItself } from '../../../automation/model/index.js';
import type { RollbackDeps } from '../deps.js';
import { restoresFailedVersion } from '../way-back.js';
import { checkRollback, volumeFactsIn } from './rollback-checks.js';
import { causeFor, withCause } from './start-order.js';
import {
  matchesServices,
  matchesVersion,
  isSameService,
  markRevision,
  recordRevision,
  revisionsOfVersion,
  type RollbackChanges,
} from './stack-revision.js';

/** Compares a revision with the current services. Jobs are left unchanged, because a changed job would run again. */
export function rollbackChanges(revision: StackRevision, services: readonly Service[]): RollbackChanges {
  const now = new Map(services.map((service) => [nameOf(service), service]));
  const wanted = servicesIn(revision).filter((service) => !isJob(service));
  const names = new Set(servicesIn(revision).map(nameOf));
  return {
    changed: wanted.flatMap((service) => {
      const current = now.get(nameOf(service));
      if (current === undefined) return [];
      const earlier = withCountOf(current, service);
      return isSameService(earlier, current) ? [] : [{ earlier, now: current }];
    }),
    created: wanted.filter((service) => !now.has(nameOf(service))),
    kept: services.filter((service) => !names.has(nameOf(service))),
  };
}

/** A service of a revision, with the replica count to which somebody has raised it since. */
function withCountOf(now: Service, earlier: Service): Service {
  const spec = earlier.spec && withRaisedCount(earlier.spec, now);
  if (spec === earlier.spec) return earlier;
  return { ...earlier, spec, scaledFrom: earlier.scaledFrom ?? replicaCountOf(earlier.spec) };
}

/**
 * The revision to which a stack is rolled back by default: the newest one that ran before the current one, and that
 * differs from it by more than scaling.
 */
export function defaultTarget(
  revisions: readonly StackRevision[],
  services: readonly Service[],
): StackRevision | undefined {
  const newest = beforeScaling(revisions, services);
  let before = newest?.number ?? Infinity;
  // If the current revision came from a rollback, search before that rollback's target: after 5 to 3, the next leads to
  // 2.
  for (let at = newest; at !== undefined && at.number === before && at.from !== undefined; ) {
    const { from } = at;
    before = from;
    at = revisions.find(({ number }) => number === from);
  }
  return revisions.findLast(
    (revision) => revision.number < before && revision.hasRun && !matchesVersion(revision, services),
  );
}

/** The revision with which the stack got its current version. Later ones only scale it. */
function beforeScaling(revisions: readonly StackRevision[], services: readonly Service[]): StackRevision | undefined {
  const since = revisionsOfVersion(revisions, services);
  return since.findLast(({ from }) => from !== undefined) ?? since[0];
}

/**
 * Returns the revision that undoes the last deployment (0 if there is none), and whether a rollback to it needs
 * `--prune`. It does if the stack has services that the revision lacks, because they could hold a port or volume that a
 * restored service needs. `--prune` is not advised if it would remove a database. There is no such revision if it would
 * bring back a version that has failed since.
 */
export function undoTarget(
  tx: ReadTransaction,
  stack: string,
  services: readonly Service[],
  nowMs: number,
): Pick<Deployment, 'wayBack' | 'wayBackPrunes'> {
  const revisions = revisionsOf(tx, stack);
  const newest = revisions.at(-1);
  // If the last deployment was itself a rollback, the revision that ran before it undoes it. `defaultTarget` would lead
  // even further back.
  const isRollback = newest?.from !== undefined && matchesServices(newest, services);
  const last = isRollback
    ? revisions.slice(0, -1).findLast(({ hasRun }) => hasRun)
    : defaultTarget(revisions, services);
  const isUseless =
    last === undefined ||
    matchesServices(last, services) ||
    usesRemovedObject(tx, last) ||
    services.some((service) => !isJob(service) && restoresFailedVersion(tx, last, service, nowMs));
  const target = isUseless ? undefined : last;
  const kept = target === undefined ? [] : rollbackChanges(target, services).kept;
  const needsPrune =
    target !== undefined && kept.some((service) => !isJob(service)) && !losesDatabase(kept, target, revisions);
  return { wayBack: target?.number ?? 0, wayBackPrunes: needsPrune };
}

/**
 * Whether a rollback to the revision would be refused because a network, secret or config has been removed since. That
 * is so for all earlier revisions if a stack is removed, and deployed again before its history is deleted.
 */
function usesRemovedObject(tx: ReadTransaction, revision: StackRevision): boolean {
  const specs = servicesIn(revision).flatMap((service) => (isJob(service) ? [] : (service.spec ?? [])));
  return specs.some(
    (spec) =>
      serviceNetworks(spec).some(({ target }) => tx.get('network', target) === undefined) ||
      referencesOf(spec).some(({ table, id }) => tx.get(table, id) === undefined),
  );
}

/**
 * Whether `--prune` would remove a database server whose volume no database server of the target revision uses. The
 * versions of the service in other revisions are checked too, because the failed deployment may have broken its command
 * or mount, so that it no longer looks like a database.
 */
function losesDatabase(kept: readonly Service[], target: StackRevision, revisions: readonly StackRevision[]): boolean {
  const names = new Set(kept.map(nameOf));
  const earlier = revisions.flatMap(servicesIn).filter((service) => names.has(nameOf(service)));
  return [...kept, ...earlier].some((service) => {
    const volume = isJob(service) ? undefined : servedFiles(service.spec)?.source;
    return volume !== undefined && !servicesIn(target).some(({ spec }) => servedFiles(spec)?.source === volume);
  });
}

/** Thrown if a rollback is impossible, so that retrying it is pointless. */
export class RollbackRefused extends SwarmError {
  constructor(message: string) {
    super(Code.FAILED_PRECONDITION, message);
  }
}

/** A refusal whose message already advises `--prune`. */
export class PruneNeeded extends RollbackRefused {}

/** A request to roll a stack back to a revision. */
export interface Rollback {
  readonly stack: string;
  readonly target: StackRevision;
  /** Why the stack is rolled back. The text is noted on the restored services. */
  readonly reason: string;
  /** If a service update asks for the rollback with the rollback label: that service as it was before the update. */
  readonly before?: Service | undefined;
  /**
   * For an automatic rollback: the changes that undo the failed deployment. If absent, the whole stack is rolled back.
   */
  readonly failure?: RollbackChanges;
  /**
   * Called before any service is restored, to remove services that may hold ports or volumes that the revision needs.
   */
  readonly removeConflicting?: ((target: StackRevision) => void) | undefined;
}

/**
 * Rolls a stack back in one transaction. Returns a warning for each volume that a service now mounts instead of
 * another.
 * @throws RollbackRefused if any service cannot be restored.
 */
export function writeRollback(tx: WriteTransaction, wanted: Rollback, deps: RollbackDeps): readonly string[] {
  const { stack, target, failure } = wanted;
  const services = servicesOfStack(tx, stack);
  const plan = failure ?? rollbackChanges(target, services);
  const { changed, created } = plan;
  const { switches, obstacle } = checkRollback(plan, volumeFactsIn(tx, plan));
  if (obstacle !== undefined) throw cannotGoBack(stack, target, obstacle);
  const newest = revisionsOf(tx, stack).at(-1);
  if (newest === undefined || !matchesServices(newest, services)) {
    recordRevision(tx, deps.random, { stack, services, state: failure === undefined ? 'new' : 'failed' });
  } else if (failure !== undefined) markRevision(tx, newest, 'failed');
  wanted.removeConflicting?.(target);
  const updates = changed.map((change) => draftUpdate(tx, change, wanted, deps));
  const creations = created.map((earlier) => draftCreation(tx, earlier, wanted, deps));
  storeRestored(tx, [...updates, ...creations], services, wanted);
  const after = servicesOfStack(tx, stack);
  checkNoSecondWriter(tx, creations, after, wanted);
  if (failure === undefined && newest !== undefined && [services, after].every((all) => matchesServices(newest, all)))
    return switches;
  const remaining = failure && rollbackChanges(target, after);
  const isComplete = remaining === undefined || remaining.changed.length + remaining.created.length === 0;
  recordRevision(tx, deps.random, { stack, services: after, ...(isComplete && { from: target.number }) });
  return switches;
}

/**
 * The spec to restore from a revision. Its secrets and configs get their current names, because old versions are
 * renamed. After a failure, the spec also notes which new data have failed, so that the swarm does not hand them out
 * again.
 */
function restoredSpec(
  tx: WriteTransaction,
  earlier: Service,
  now: Service | undefined,
  { failure }: Rollback,
): ServiceSpec {
  const spec = earlier.spec as ServiceSpec;
  if (failure === undefined) return withCurrentNames(tx, spec);
  return asFallback(tx, spec, now?.spec, {
    unrelatedIds: referencedIds(now?.previousSpec ?? now?.spec),
    isCause: now !== undefined && failedUpdateMs(now) !== undefined,
  });
}

/** Prepares the update that gives an existing service its earlier spec. */
function draftUpdate(
  tx: WriteTransaction,
  { earlier, now }: RollbackChanges['changed'][number],
  wanted: Rollback,
  deps: RollbackDeps,
): ServiceDraft {
  const { stack, target, before } = wanted;
  if (earlier.spec?.mode.case !== now.spec?.mode.case) {
    throw cannotGoBack(stack, target, `service ${nameOf(now)} has a different mode now: remove it first`);
  }
  // Revisions store no registry login.
  const withCredentials = withKeptLogin(restoredSpec(tx, earlier, now, wanted), now);
  const prepared = deps.prepare(withProxyNetwork(tx, withCredentials), now);
  const spec = withStoredRequests(withKeptVolumes(tx, prepared), now);
  // If this service's own update asked for the rollback, the transaction has written the service once already. Start
  // from the service as it was before that. Otherwise the restored spec would get the same version as the next update's
  // spec, and the two would be taken for the same spec.
  const old = before?.id === now.id ? before : now;
  const cause = causeFor(tx, old, spec, wanted);
  const next = changedByItself(old, spec, cause, old.spec && asFallback(tx, old.spec, spec));
  const keeps = keepsPreviousSpec(old, spec, () => tx.find('task', by.service(old.id)), deps.clock.nowMs());
  const restored = keeps ? withPreviousSpecOf(old, next) : next;
  return {
    before: now,
    after: { ...restored, meta: now.meta, scaledFrom: earlier.scaledFrom },
    spec,
    isRollback: true,
  };
}

/** Prepares the creation of a service that was removed after the revision. */
function draftCreation(tx: WriteTransaction, earlier: Service, wanted: Rollback, deps: RollbackDeps): ServiceDraft {
  if (tx.find('service', by.name(nameOf(earlier))).length > 0) {
    throw cannotGoBack(wanted.stack, wanted.target, `service ${nameOf(earlier)} belongs to something else now`);
  }
  const withVolumes = withKeptVolumes(tx, restoredSpec(tx, earlier, undefined, wanted));
  const spec = deps.prepare(withProxyNetwork(tx, withVolumes), undefined);
  const service = create(ServiceSchema, { id: newId(deps.random), spec, specVersion: create(VersionSchema) });
  return { before: undefined, after: withCause(tx, service, wanted), spec, isRollback: true };
}

function storeRestored(
  tx: WriteTransaction,
  drafts: readonly ServiceDraft[],
  stackBefore: readonly Service[],
  { stack, target }: Rollback,
): void {
  // Services may exchange ports, but the allocator releases the old ones only after this transaction. So the check for
  // port conflicts gets each service's restored spec through `successorOf`.
  const specs = new Map(drafts.map(({ after, spec }) => [after.id, spec]));
  const successorOf = ({ id, spec }: Service) => specs.get(id) ?? spec;
  for (const draft of drafts) {
    try {
      storeService(tx, { successorOf, stackBefore }, draft);
    } catch (error) {
      // Pass this error on unchanged, so that the caller can try again with several transactions.
      if (isTooLarge(error)) throw error;
      throw cannotGoBack(stack, target, `service ${nameOf(draft.after)}: ${errorText(error)}`);
    }
  }
}

/** Refuses to restore a database under its old name while the renamed service writes to the same volume. */
function checkNoSecondWriter(
  tx: ReadTransaction,
  creations: readonly ServiceDraft[],
  services: readonly Service[],
  { stack, target }: Rollback,
): void {
  if (creations.length === 0) return;
  const names = new Set(servicesIn(target).map(nameOf));
  const kept = services.filter((service) => !names.has(nameOf(service)));
  for (const { volume } of tx.find('resource', by.resourceKind(DATA_KIND)).map(dataRecordIn)) {
    for (const { after: service } of creations) {
      const otherWriter = kept.find((other) => looksRenamed(service, other, volume));
      if (otherWriter === undefined) continue;
      const remedy = `${commandLine(argv`swarmctl stack rollback ${stack} --to ${target.number} --prune`)} removes ${nameOf(otherWriter)} first`;
      const why = `${nameOf(service)} would write to volume ${volume} beside ${nameOf(otherWriter)}: ${remedy}`;
      throw new PruneNeeded(cannotGoBack(stack, target, why).message);
    }
  }
}

/** Makes the `RollbackRefused` error that says why the stack cannot roll back to the revision. */
function cannotGoBack(stack: string, { number }: StackRevision, why: string): SwarmError {
  return new RollbackRefused(`stack ${stack} cannot roll back to revision ${number}: ${why}`);
}

/**
 * Copies the labels that request a one-time action, such as a rollback, from the stored service to the restored spec. A
 * client that has read such a label may send it back in a later update. It is ignored only while it is still stored,
 * and would otherwise count as a new request.
 */
function withStoredRequests(spec: ServiceSpec, now: Service): ServiceSpec {
  const labels = now.spec?.annotations?.labels ?? {};
  return withLabels(spec, Object.fromEntries(REQUEST_LABELS.map((label) => [label, labels[label]])));
}
