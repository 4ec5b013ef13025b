// After a move, the files that it has left are one instant of the volumes. So they become the standbys, and no copy is due.
import { CopyRole, StandbyOrder_Step, type Copy, type DataRecord } from '../../../../api/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import {
  copyAt,
  dataRecord,
  DIRECTORY_LABEL,
  isWithinLimits,
  mayKeepStandby,
  serverImageOf,
  standbyName,
  volumeUsers,
  wishFor,
  withCopy,
  withoutVolume,
  withStandbyOn,
} from '../../model/index.js';
import type { DataDeps } from '../deps.js';
import type { CopyPair } from '../readiness.js';
import { changeRecords } from './records.js';
import { RemoteStandby } from './remote-standby.js';
import { followersOf, whyNoStandby } from './units.js';

/**
 * Does nothing for a volume that should have no standby there, or to which something may have written.
 * @param stoppedMs a time before which the files have all writes.
 */
export async function makeOldSideStandby(
  pair: CopyPair,
  { moveId, stoppedMs }: { readonly moveId: string; readonly stoppedMs: number },
  deps: DataDeps,
  signal: AbortSignal,
): Promise<void> {
  const { from, to } = pair;
  const { volume, nodeId } = from;
  const record = deps.store.view((tx) => dataRecord(tx, volume));
  const left = record && copyAt(record, { nodeId, name: volume });
  if (record === undefined || left === undefined) return;
  if (deps.store.view((tx) => !isDue(tx, record, pair) || isWhereComposeLooks(tx, record, left, pair, deps))) return;
  if ((await from.named(standbyName(volume)).ask({ case: 'inspect', value: true })).exists) return;
  await from.stamp(to.nodeName, left.departure);
  if ((await from.ask({ case: 'findChanges', value: true })).isChanged !== false) return;
  // The list is changed first, so that it never offers files which are partly gone.
  await changeRecords(deps, [record], (now) =>
    withStandbyOn({ ...withoutVolume(now, left), keepsStandby: true }, nodeId, standbyName(volume)),
  );
  const serverImage = deps.store.view((tx) => serverImageOf(tx, volume));
  const volumes = [{ name: volume, next: { id: moveId, atMs: stoppedMs, copyId: left.id, serverImage } }];
  await new RemoteStandby(nodeId, deps, signal).ask(StandbyOrder_Step.STAND_BY, { stack: record.stack, volumes });
  await changeRecords(deps, [record], (now) =>
    withCopy(now, copyAt(now, { nodeId, name: standbyName(volume) }), { role: CopyRole.STANDBY }),
  );
}

/** Such a copy keeps its name and its stamp. Otherwise `docker compose up` would start a database on an empty volume. */
function isWhereComposeLooks(
  tx: ReadTransaction,
  { stack }: DataRecord,
  left: Copy,
  { source: { labels } }: CopyPair,
  { adopted }: DataDeps,
): boolean {
  const hasFolder = left.directory !== '' || labels[DIRECTORY_LABEL]?.startsWith('/') === true;
  return hasFolder || adopted?.nodeOf(tx, stack, { name: left.name, labels }) === left.nodeId;
}

function isDue(tx: ReadTransaction, record: DataRecord, { from, source }: CopyPair): boolean {
  const users = volumeUsers(tx);
  const declaring = users.declaring(record.volume);
  const node = tx.get('node', from.nodeId);
  return (
    whyNoStandby(tx, record, users) === undefined &&
    (isWithinLimits(source) || wishFor(declaring, record.volume) !== 'default') &&
    node !== undefined &&
    mayKeepStandby(node, followersOf(tx, declaring))
  );
}
