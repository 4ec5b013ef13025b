import {
  DataLoss_Kind,
  msFromTimestamp,
  nameOf,
  stackOf,
  UpdateStatus_UpdateState,
  type DataLoss,
  type Service,
} from '../../../../api/index.js';
import { withLossId } from '../../../../specs/losses.js';
import { declinesToKeep } from '../../../data/model/index.js';
import { isPreview } from '../../../previews/model/records.js';
import type { Change } from './change.js';

const { ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_UpdateState;

/**
 * Gives the loss of a service its id, which holds until that service changes. Some losses need no id: a request for
 * fewer replicas asks to leave their copies, a cache says that its files may go, and a preview is made to be thrown away.
 */
export function identified({ tx, stack, before, after }: Change, service: string, loss: DataLoss): DataLoss {
  if (loss.kind === DataLoss_Kind.REPLICA) return loss;
  if (loss.kind !== DataLoss_Kind.SETTING && isPreview(tx, stack)) return loss;
  const isCache = [...before, ...after].some(
    (one) => nameOf(one) === service && declinesToKeep(one.spec?.annotations?.labels),
  );
  if (loss.kind === DataLoss_Kind.DATA && isCache) return loss;
  const own = before.filter((one) => nameOf(one) === service);
  const deciding = own.length > 0 ? own : before.filter(({ spec }) => stack !== undefined && stackOf(spec) === stack);
  return withLossId(loss, deciding.map(versionOf).sort().join());
}

/** A rollback brings an earlier version of the spec back, so its time tells the two apart. */
function versionOf({ id, specVersion, previousSpecVersion, updateStatus }: Service): string {
  const isRolledBack = [ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED].some(
    (one) => one === updateStatus?.state,
  );
  const rolledBackMs = isRolledBack ? msFromTimestamp(updateStatus?.startedAt) : 0;
  return [id, specVersion?.index, previousSpecVersion?.index, rolledBackMs].join(' ');
}
