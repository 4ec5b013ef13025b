import { equals } from '@bufbuild/protobuf';

import {
  create,
  Deployment_Origin,
  DeploymentSchema,
  StackStatusSchema,
  type Deployment,
  type WentBack,
} from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../../store/index.js';
import { deploymentsOf, putDeployment, removeDeployment, revisionsOf } from '../../../stacks/model/index.js';
import type { LatestDeployment } from './stack-deployments.js';

/** How many of a stack's newest deployment records are kept. The last record of each stored revision is kept too. */
const NEWEST_KEPT = 10;

/** The most records that one call trims. The limit leaves space for other changes in the same transaction. */
const REMOVALS_MAX = 50;

/** The newest deployment of a stack. It has the number 0 if the stack has no history yet. */
export function latestOf(tx: ReadTransaction, stack: string): LatestDeployment {
  return latestIn(deploymentsOf(tx, stack), stack);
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

/** Stores the newest deployment, unless it is unchanged. */
export function storeLatest(tx: WriteTransaction, random: Random, latest: LatestDeployment): void {
  if (latest.number === 0) return;
  const before = deploymentsOf(tx, latest.stack).find(({ number }) => number === latest.number);
  if (before === undefined || !equals(DeploymentSchema, before, latest)) putDeployment(tx, random, latest);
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
