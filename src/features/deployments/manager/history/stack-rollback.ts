import {
  containerOfSpec,
  create,
  isJob,
  nameOf,
  ServiceSchema,
  VersionSchema,
  withLabels,
  withPullOptions,
  type ContainerSpec_PullOptions,
  type Deployment,
  type Service,
  type ServiceSpec,
} from '../../../../api/index.js';
import { argv, Code, commandLine, errorText, newId, SwarmError } from '../../../../base/index.js';
import { storeService, type ServiceDraft } from '../../../../manager/control-api/index.js';
import { by, isTooLarge, type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';
import { areTwins, DATA_KIND, dataRecordIn, servedFiles, withKeptVolumes } from '../../../data/model/index.js';
import { REQUEST_LABELS } from '../../../labels/manager/index.js';
import { withProxyNetwork } from '../../../proxy/model/index.js';
import { asFallback, referencedIds, withPresentNames } from '../../../secret-versions/manager/index.js';
import {
  failedUpdateMs,
  revisionsOf,
  servicesIn,
  servicesOfStack,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { keepingWayBack } from '../../../start-order/model/index.js';
import { changedByItself } from '../../../automation/model/index.js';
import type { RollbackDeps } from '../deps.js';
import { checkRollback, volumeFactsIn } from './rollback-checks.js';
import { causeFor, withCause } from './stack-order.js';
import { isPresent, isSameService, markRevision, recordRevision, type RollbackChanges } from './stack-revision.js';

/** Compares a revision with the current services. Jobs are left unchanged, because a changed job would run again. */
export function rollbackChanges(revision: StackRevision, services: readonly Service[]): RollbackChanges {
  const now = new Map(services.map((service) => [nameOf(service), service]));
  const wanted = servicesIn(revision).filter((service) => !isJob(service));
  const names = new Set(servicesIn(revision).map(nameOf));
  return {
    changed: wanted.flatMap((service) => {
      const present = now.get(nameOf(service));
      return present === undefined || isSameService(service, present) ? [] : [{ earlier: service, now: present }];
    }),
    created: wanted.filter((service) => !now.has(nameOf(service))),
    kept: services.filter((service) => !names.has(nameOf(service))),
  };
}

/** The revision to which a stack is rolled back by default: the newest one that ran before the current one. */
export function defaultTarget(
  revisions: readonly StackRevision[],
  services: readonly Service[],
): StackRevision | undefined {
  const newest = revisions.at(-1);
  let before = newest === undefined || !isPresent(newest, services) ? Infinity : newest.number;
  // After a rollback from 5 to 3, the next rollback leads to 2.
  for (let at = newest; at !== undefined && at.number === before && at.from !== undefined; ) {
    const { from } = at;
    before = from;
    at = revisions.find(({ number }) => number === from);
  }
  return revisions.findLast(
    (revision) => revision.number < before && revision.hasRun && !isPresent(revision, services),
  );
}

/** What a rollback needs to undo the last deployment. A service that stayed could hold a port or a volume of the old one. */
export function wayBackTarget(
  revisions: readonly StackRevision[],
  services: readonly Service[],
): Pick<Deployment, 'wayBack' | 'wayBackPrunes'> {
  const newest = revisions.at(-1);
  // A rollback is undone by the revision that ran last. Its default target would lead even further back.
  const isRollback = newest?.from !== undefined && isPresent(newest, services);
  const last = isRollback
    ? revisions.slice(0, -1).findLast(({ hasRun }) => hasRun)
    : defaultTarget(revisions, services);
  const target = last === undefined || isPresent(last, services) ? undefined : last;
  const kept = target === undefined ? [] : rollbackChanges(target, services).kept;
  const prunes =
    target !== undefined && kept.some((service) => !isJob(service)) && !losesDatabase(kept, target, revisions);
  return { wayBack: target?.number ?? 0, wayBackPrunes: prunes };
}

/**
 * The last revision that ran may be older than a database. Advice must not remove that, unless it was only renamed.
 * A wrong command or mount may be the very mistake, so a service's earlier versions count too.
 */
function losesDatabase(kept: readonly Service[], target: StackRevision, revisions: readonly StackRevision[]): boolean {
  const names = new Set(kept.map(nameOf));
  const earlier = revisions.flatMap(servicesIn).filter((service) => names.has(nameOf(service)));
  return [...kept, ...earlier].some((service) => {
    const volume = isJob(service) ? undefined : servedFiles(service.spec)?.source;
    return volume !== undefined && !servicesIn(target).some(({ spec }) => servedFiles(spec)?.source === volume);
  });
}

/** A refusal that trying again does not change. */
export class CannotGoBack extends SwarmError {
  constructor(message: string) {
    super(Code.FAILED_PRECONDITION, message);
  }
}

export interface Rollback {
  readonly stack: string;
  readonly target: StackRevision;
  readonly reason: string;
  /** The service whose update asks for this, as it was before that update. */
  readonly before?: Service | undefined;
  /** What takes a failed deployment back. Without it, the whole stack goes back. */
  readonly failure?: RollbackChanges;
  /** Removes services, before those of the revision need their ports and volumes. */
  readonly removeConflicting?: ((target: StackRevision) => void) | undefined;
}

/**
 * Rolls a stack back in one transaction. Returns one sentence for each volume that takes the place of another.
 * @throws CannotGoBack if it cannot be restored completely.
 */
export function writeRollback(tx: WriteTransaction, wanted: Rollback, deps: RollbackDeps): readonly string[] {
  const { stack, target, before, failure } = wanted;
  const services = servicesOfStack(tx, stack);
  const plan = failure ?? rollbackChanges(target, services);
  const { changed, created } = plan;
  const { switches, obstacle } = checkRollback(plan, volumeFactsIn(tx, plan), failure !== undefined);
  if (obstacle !== undefined) throw cannotGoBack(stack, target, obstacle);
  const newest = revisionsOf(tx, stack).at(-1);
  if (newest === undefined || !isPresent(newest, services)) {
    recordRevision(tx, deps.random, { stack, services, state: failure === undefined ? 'new' : 'failed' });
  } else if (failure !== undefined) markRevision(tx, newest, 'failed');
  wanted.removeConflicting?.(target);
  const specOf = ({ spec }: Service, now?: Service): ServiceSpec =>
    failure === undefined
      ? withPresentNames(tx, spec as ServiceSpec)
      : asFallback(tx, spec as ServiceSpec, now?.spec, {
          innocent: referencedIds(now?.previousSpec ?? now?.spec),
          isCause: now !== undefined && failedUpdateMs(now) !== undefined,
        });
  const updates = changed.map(({ earlier, now }) => {
    if (earlier.spec?.mode.case !== now.spec?.mode.case) {
      throw cannotGoBack(stack, target, `service ${nameOf(now)} has a different mode now: remove it first`);
    }
    const prepared = deps.prepare(withProxyNetwork(tx, withPullOptions(specOf(earlier, now), credentialsOf(now))), now);
    const spec = withStoredRequests(withKeptVolumes(tx, prepared, now.spec), now);
    // An object that is written twice in a transaction already has its new version, which the next change uses for its
    // own spec. Two specs with the same version would count as one.
    const old = before?.id === now.id ? before : now;
    const next = changedByItself(
      old,
      spec,
      causeFor(tx, old, spec, wanted),
      old.spec && asFallback(tx, old.spec, spec),
    );
    const restored = keepingWayBack(old, next, () => tx.find('task', by.service(old.id)));
    return { before: now, after: { ...restored, meta: now.meta }, spec, isRollback: true };
  });
  const made = created.map((earlier) => {
    if (tx.find('service', by.name(nameOf(earlier))).length > 0) {
      throw cannotGoBack(stack, target, `service ${nameOf(earlier)} belongs to something else now`);
    }
    const spec = deps.prepare(withProxyNetwork(tx, withKeptVolumes(tx, specOf(earlier), undefined)), undefined);
    const service = create(ServiceSchema, { id: newId(deps.random), spec, specVersion: create(VersionSchema) });
    return { before: undefined, after: withCause(service, wanted), spec, isRollback: true };
  });
  storeRestored(tx, [...updates, ...made], services, wanted);
  const after = servicesOfStack(tx, stack);
  checkNoTwins(tx, made, after, wanted);
  const left = failure && rollbackChanges(target, after);
  const isWhole = left === undefined || left.changed.length + left.created.length === 0;
  recordRevision(tx, deps.random, { stack, services: after, ...(isWhole && { from: target.number }) });
  return switches;
}

function storeRestored(
  tx: WriteTransaction,
  drafts: readonly ServiceDraft[],
  stackBefore: readonly Service[],
  { stack, target }: Rollback,
): void {
  // Services may exchange ports, which the allocator takes from them only after this transaction.
  const specs = new Map(drafts.map(({ after, spec }) => [after.id, spec]));
  const successorOf = ({ id, spec }: Service) => specs.get(id) ?? spec;
  for (const draft of drafts) {
    try {
      storeService(tx, { successorOf, stackBefore }, draft);
    } catch (error) {
      // The caller may repeat a rollback that is too large in several parts.
      if (isTooLarge(error)) throw error;
      throw cannotGoBack(stack, target, `service ${nameOf(draft.after)}: ${errorText(error)}`);
    }
  }
}

/** A database that comes back under its old name must not write beside the one with the new name. */
function checkNoTwins(
  tx: ReadTransaction,
  made: readonly ServiceDraft[],
  services: readonly Service[],
  { stack, target }: Rollback,
): void {
  if (made.length === 0) return;
  const names = new Set(servicesIn(target).map(nameOf));
  const kept = services.filter((service) => !names.has(nameOf(service)));
  for (const { volume } of tx.find('resource', by.resourceKind(DATA_KIND)).map(dataRecordIn)) {
    for (const { after: service } of made) {
      const twin = kept.find((other) => areTwins(service, other, volume));
      if (twin === undefined) continue;
      const remedy = `${commandLine(argv`swarmctl stack rollback ${stack} --to ${target.number} --prune`)} removes ${nameOf(twin)} first`;
      throw cannotGoBack(
        stack,
        target,
        `${nameOf(service)} would write to volume ${volume} beside ${nameOf(twin)}: ${remedy}`,
      );
    }
  }
}

export function cannotGoBack(stack: string, { number }: StackRevision, why: string): SwarmError {
  return new CannotGoBack(`stack ${stack} cannot roll back to revision ${number}: ${why}`);
}

/**
 * Somebody who has read the service may still update it after this change. Labels that they have read must not become
 * requests then.
 */
function withStoredRequests(spec: ServiceSpec, now: Service): ServiceSpec {
  const labels = now.spec?.annotations?.labels ?? {};
  return withLabels(spec, Object.fromEntries(REQUEST_LABELS.map((label) => [label, labels[label]])));
}

/** Revisions contain no registry credentials, so the current ones are kept. */
function credentialsOf({ spec }: Service): ContainerSpec_PullOptions | undefined {
  return containerOfSpec(spec?.task)?.pullOptions;
}
