import { hasFailed, nameOf, taskReason } from '../../../../api/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';
import { deploymentsOf, revisionsOf, servicesOfStack } from '../../model/index.js';
import type { RestoreDeps, StackSettings } from '../../../automation/manager/index.js';
import { failedWait, STACK_ROLLBACK_REASON } from '../../../start-order/model/index.js';
import { recordSeries, trimDeployments, noteRevision } from './deployment-records.js';
import { followed } from './stack-deployments.js';
import { isOnlyData, isOpen, markFor, remedyFor, type StackView } from './stack-plan.js';
import { handled, recordIn, recordResource, storeRecord } from './stack-record.js';
import { CannotGoBack, restoreStack } from './stack-restore.js';
import { isPresent, markRevision, recordRevision, REVISIONS_BYTES_MAX } from './stack-revision.js';

/** One look at one stack. Each step below is one transaction, and decides from what that reads. */
export interface Look {
  readonly stack: string;
  readonly settings: StackSettings;
  readonly nowMs: number;
  readonly deps: RestoreDeps;
}

export function viewOf(tx: ReadTransaction, { stack, nowMs }: Pick<Look, 'stack' | 'nowMs'>): StackView {
  const services = servicesOfStack(tx, stack);
  const revisions = revisionsOf(tx, stack);
  const newest = revisions.at(-1);
  const present = newest !== undefined && isPresent(tx, newest, services) ? newest : undefined;
  const record = followed(tx, recordIn(recordResource(tx, stack)), { stack, services, nowMs });
  return { tx, services, revisions, present, record, nowMs };
}

/** Notes deployments and crashes. Returns the services whose failed updates need a decision. */
export function note(
  tx: WriteTransaction,
  look: Look,
): { readonly failed: readonly string[]; readonly isUpdated: boolean } {
  const view = viewOf(tx, look);
  const isUpdated = hasNews(view, look);
  const record = look.settings.goesBack ? view.record : handled(view.record, () => true);
  recordSeries(tx, look.deps.random, look.stack, view);
  storeRecord(tx, look.deps.random, look.stack, record);
  if (view.present !== undefined && markFor(view) === 'failed') markRevision(tx, view.present, 'failed');
  return { failed: record.members.filter(isOpen).map(({ name }) => name), isUpdated };
}

function hasNews({ tx, record }: StackView, { stack }: Look): boolean {
  return record.lastMs !== recordIn(recordResource(tx, stack)).lastMs;
}

/** Records the stack if it has changed, and removes the oldest revisions above the limits. */
export function remember(tx: WriteTransaction, look: Look): 'known' | 'new' | 'too large' {
  const { stack, settings, deps, nowMs } = look;
  const { services, present, record } = viewOf(tx, look);
  const made = present ?? recordRevision(tx, deps.random, { stack, services });
  const tooLargeSinceMs = made.bytes > REVISIONS_BYTES_MAX ? (record.tooLargeSinceMs ?? nowMs) : undefined;
  storeRecord(tx, deps.random, stack, { ...record, tooLargeSinceMs });
  trimDeployments(tx, stack);
  if (tooLargeSinceMs !== undefined) return 'too large';
  noteRevision(tx, deps.random, stack, made.number);
  const revisions = revisionsOf(tx, stack);
  const lastGood = revisions.findLast(({ state }) => state === 'good');
  const wayBack = deploymentsOf(tx, stack).at(-1)?.wayBack;
  let bytes = revisions.reduce((sum, revision) => sum + revision.bytes, 0);
  let count = revisions.length;
  for (const revision of revisions) {
    if (count <= settings.kept && bytes <= REVISIONS_BYTES_MAX) break;
    const isNeeded = revision === lastGood || revision.number === wayBack;
    if (revision.number === made.number || (isNeeded && bytes <= REVISIONS_BYTES_MAX)) continue;
    tx.remove('resource', revision.resource.id);
    count--;
    bytes -= revision.bytes;
  }
  return present === undefined ? 'new' : 'known';
}

/** Marks the present revision. Returns whether only a change or a crash can alter anything now. */
export function judge(tx: WriteTransaction, look: Look): boolean {
  const view = viewOf(tx, look);
  const mark = markFor(view);
  if (view.present !== undefined && mark !== undefined) markRevision(tx, view.present, mark);
  if ((mark ?? view.present?.state) !== 'good' || view.record.members.some(isOpen)) return false;
  // A good stack no longer needs to go back.
  const members = view.record.members.map((member) => ({
    ...member,
    failure: member.failure && { ...member.failure, refusal: undefined },
  }));
  storeRecord(tx, look.deps.random, look.stack, { ...view.record, members });
  return true;
}

/**
 * Deals with the failed update of a service. Returns the revision that its deployment went back to, if it did.
 * @throws CannotGoBack
 */
export function takeBack(tx: WriteTransaction, look: Look, name: string): number | undefined {
  const { stack, deps, nowMs } = look;
  const view = viewOf(tx, look);
  const failed = view.record.members.find((member) => member.name === name && isOpen(member));
  // A user may have begun to correct it since the stack was found quiet.
  if (failed === undefined || hasNews(view, look)) return undefined;
  const remedy = remedyFor(view, failed);
  if (remedy.kind === 'wait') return undefined;
  if (remedy.kind === 'refuse') throw new CannotGoBack(remedy.why);
  const record = handled(view.record, ({ changedIn }) => changedIn.number === failed.changedIn.number);
  if (remedy.kind !== 'go-back') {
    storeRecord(tx, deps.random, stack, record);
    return undefined;
  }
  const { target, plan } = remedy;
  const reason = `stack ${stack} went ${STACK_ROLLBACK_REASON} ${target.number}, as the update of ${name} failed`;
  const switches = restoreStack(tx, { stack, target, reason, failure: plan }, deps);
  // Services that are made again must not count as the next deployment.
  const after = followed(tx, record, { stack, services: servicesOfStack(tx, stack), nowMs });
  const wentBack = {
    revision: target.number,
    deployment: after.last.number,
    why: [whyFailed(view, name), ...switches].join('; '),
    atMs: nowMs,
    isData: isOnlyData(tx, plan),
  };
  storeRecord(tx, deps.random, stack, { ...after, wentBack });
  return target.number;
}

/** Notes why the failed update of a service cannot be taken back. It is not tried again. */
export function giveUp(tx: WriteTransaction, { stack, deps }: Look, name: string, why: string): void {
  const record = handled(recordIn(recordResource(tx, stack)), (member) => member.name === name, why);
  storeRecord(tx, deps.random, stack, record);
}

function whyFailed({ tx, services }: StackView, name: string): string {
  const service = services.find((each) => nameOf(each) === name);
  const [task] = tx
    .find('task', by.service(service?.id ?? ''))
    .filter(hasFailed)
    .sort((a, b) => Number((b.meta?.version?.index ?? 0n) - (a.meta?.version?.index ?? 0n)));
  const cause = (service && failedWait(service)) ?? (task && taskReason(task));
  return `the update of ${name} failed${cause === undefined ? '' : `: ${cause}`}`;
}
