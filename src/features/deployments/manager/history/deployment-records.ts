import { equals } from '@bufbuild/protobuf';

import {
  create,
  Deployment_Origin,
  DeploymentSchema,
  StackStatusSchema,
  type Deployment,
  type Resource,
  type WentBack,
} from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../../store/index.js';
import { deploymentsOf, putDeployment, removeDeployment, revisionsOf } from '../../../stacks/model/index.js';
import { oldRecordOf, withOldRecord } from './old-record.js';
import type { LatestDeployment } from './stack-deployments.js';

/** How many of a stack's newest deployment records are kept. The last record of each stored revision is kept too. */
const NEWEST_KEPT = 10;

/** The most records that one call trims. The limit leaves space for other changes in the same transaction. */
const REMOVALS_MAX = 50;

/**
 * The deployments of a stack, oldest first.
 * @param old the stack's status record from release 0.9.0 or 0.10.0, if it has one. Its content is merged in.
 */
export function historyOf(tx: ReadTransaction, stack: string, old: Resource | undefined): readonly Deployment[] {
  const stored = deploymentsOf(tx, stack);
  return (old && withOldRecord(tx, stored, latestIn(stored, stack), old)) ?? stored;
}

/** The newest deployment of a stack. It has the number 0 if the stack has no history yet. */
export function latestOf(tx: ReadTransaction, stack: string): LatestDeployment {
  return latestIn(historyOf(tx, stack, oldRecordOf(tx, stack)), stack);
}

/**
 * The newest deployment of a history, with the stack's status. A deployment that is still being written has no status,
 * so it gets that of the last deployment that has one.
 */
export function latestIn(history: readonly Deployment[], stack: string): LatestDeployment {
  const newest = history.at(-1) ?? create(DeploymentSchema, { stack });
  const earlier = history.findLast((one) => one.stackStatus)?.stackStatus ?? create(StackStatusSchema);
  return { ...newest, stackStatus: newest.stackStatus ?? { ...earlier, changedMs: 0 } };
}

/**
 * Stores the newest deployment, and any records that `historyOf` has derived from an old status record, in which
 * releases 0.9.0 and 0.10.0 keep a stack's status. Unchanged records are not stored again. A record that `historyOf`
 * has left out as a duplicate is removed.
 *
 * The old status record stays as long as it is up to date, because a manager of those releases can still use it if it
 * becomes the leader again. It is removed once the stack's status differs from it.
 */
export function storeLatest(tx: WriteTransaction, random: Random, latest: LatestDeployment): void {
  const { stack, number } = latest;
  if (number === 0) return;
  const old = oldRecordOf(tx, stack);
  const stored = new Map(deploymentsOf(tx, stack).map((one) => [one.number, one]));
  const history = historyOf(tx, stack, old);
  if (old !== undefined && isOnlyImported(history, stored, latest)) return;
  for (const one of [...history.filter((each) => each.number !== number), latest]) {
    const before = stored.get(one.number);
    stored.delete(one.number);
    if (before === undefined || !equals(DeploymentSchema, before, one)) putDeployment(tx, random, one);
  }
  for (const repeated of stored.values()) removeDeployment(tx, repeated);
  if (old === undefined || equals(StackStatusSchema, latestIn(history, stack).stackStatus, latest.stackStatus)) return;
  tx.remove('resource', old.id);
}

/**
 * Whether the history differs from the stored deployments only by the status that was imported from the old status
 * record. Nothing has happened to the stack then. The old record stays, and each read imports it again, so there is
 * nothing to store.
 */
function isOnlyImported(
  history: readonly Deployment[],
  stored: ReadonlyMap<number, Deployment>,
  latest: LatestDeployment,
): boolean {
  const isSame = (one: Deployment, other: Deployment | undefined): boolean =>
    other !== undefined && equals(DeploymentSchema, one, other);
  const isStored = (one: Deployment): boolean => isSame({ ...one, stackStatus: undefined }, stored.get(one.number));
  return history.length === stored.size && isSame(latest, history.at(-1)) && history.every(isStored);
}

/**
 * Returns the note (`WentBack`) about the stack's last automatic rollback, if that rollback still stands, which means
 * that nobody has deployed since. A rollback that restored only secrets and configs also stops standing when a secret
 * or config gets new data.
 */
export function standingRollback(history: readonly Deployment[]): WentBack | undefined {
  const newest = history.slice(-NEWEST_KEPT);
  const at = newest.findLastIndex(({ wentBack }) => wentBack !== undefined);
  const wentBack = newest[at]?.wentBack;
  const supersedesRollback = ({ origin, order }: Deployment): boolean =>
    origin === Deployment_Origin.NEW_DATA
      ? wentBack?.isData === true
      : origin === Deployment_Origin.UPDATES || order !== undefined;
  return newest.slice(at + 1).some(supersedesRollback) ? undefined : wentBack;
}

/**
 * Removes old deployment records, and the stack's status from all records but the newest.
 *
 * The record of the last `swarmctl stack deploy` always stays. The leader maintains a stack's history only if the stack
 * has such a record, or if a service asks for it with a label such as `com.swarmkit.stack.revisions`. So without that
 * record, a stack that has no such label would get no further revisions.
 */
export function trimDeployments(tx: WriteTransaction, random: Random, stack: string): void {
  const deployments = deploymentsOf(tx, stack);
  const kept = new Set([
    ...deployments.slice(-NEWEST_KEPT),
    ...revisionsOf(tx, stack).map(({ number }) => deployments.findLast(({ revision }) => revision === number)),
    deployments.findLast(({ origin }) => origin === Deployment_Origin.DEPLOY),
  ]);
  const outdated = deployments.filter(({ stackStatus }) => stackStatus !== undefined).slice(0, -1);
  for (const old of deployments.filter((one) => !kept.has(one) || outdated.includes(one)).slice(0, REMOVALS_MAX)) {
    if (kept.has(old)) putDeployment(tx, random, { ...old, stackStatus: undefined });
    else removeDeployment(tx, old);
  }
}
