// Standby copies that a node has, and that no list names. Dropping its entry is the only way to delete a standby.
import { CopyRole, type DataRecord } from '../../../../api/index.js';
import { refusal } from '../../../../base/index.js';
import {
  dataRecord,
  isStandbyName,
  judgeStandby,
  nodeTrouble,
  STANDBY_OF_LABEL,
  standbyName,
  standbyOf,
  takesPartInRounds,
  usableStandby,
  withStandbyOn,
} from '../../model/index.js';
import { askNodes } from '../ask-nodes.js';
import { checkHome } from '../checks.js';
import type { DataDeps } from '../deps.js';
import type { VolumeLocks } from '../volume-locks.js';
import { changeRecords } from './records.js';
import { RemoteStandby } from './remote-standby.js';

interface SweepDeps extends DataDeps {
  readonly locks: VolumeLocks;
  /** By volume, the records that were removed while they had a standby. Each is dropped when that one's node is swept. */
  readonly removed: Map<string, DataRecord>;
}

/** @throws if one has to be looked at again later. */
export async function sweepNode(nodeId: string, deps: SweepDeps, signal: AbortSignal): Promise<void> {
  const node = deps.store.view((tx) => tx.get('node', nodeId));
  if (node === undefined || !takesPartInRounds(node) || nodeTrouble(node) === 'down') return;
  const known = [...deps.removed];
  const { byName, failures } = await askNodes([nodeId], deps, signal);
  const errors: unknown[] = [...failures.values()].map((text) => refusal(text));
  for (const [volume, instances] of byName) {
    const stack = instances.find(({ name }) => isStandbyName(name))?.labels[STANDBY_OF_LABEL];
    if (stack === undefined) continue;
    await deps.locks
      .whileFree(volume, signal, (inner) => sweepVolume({ nodeId, volume, stack }, deps, inner))
      .catch((error: unknown) => errors.push(error));
  }
  if (errors.length > 0) throw errors[0];
  for (const [volume, record] of known) if (standbyOf(record)?.nodeId === nodeId) deps.removed.delete(volume);
}

async function sweepVolume(
  { nodeId, volume, stack }: Readonly<Record<'nodeId' | 'volume' | 'stack', string>>,
  deps: SweepDeps,
  signal: AbortSignal,
): Promise<void> {
  const { store, log, removed } = deps;
  const read = () => store.view((tx) => dataRecord(tx, volume));
  const isListed = (): boolean => standbyOf(read())?.nodeId === nodeId;
  if (isListed()) return;
  const remote = new RemoteStandby(nodeId, deps, signal);
  const round = (await remote.look([volume])).held[0]?.round;
  const judge = () =>
    round
      ? store.view((tx) => judgeStandby(tx, dataRecord(tx, volume) ?? removed.get(volume), round.copyId))
      : 'disposable';
  const record = read();
  if (record?.restoreId) throw refusal(`volume ${volume} is being restored`);
  // The record may not know yet that the source has lost its files.
  if (record !== undefined && round !== undefined && judge() === 'disposable') await checkHome(record, deps, signal);
  const verdict = judge();
  if (isListed()) return;
  if (record !== undefined && verdict === 'needed') {
    // As after a restore of the swarm, or after the standby's node has joined again.
    await changeRecords(deps, [record], (now, tx) => {
      const hasOther = tx.get('node', usableStandby(now)?.nodeId ?? '') !== undefined;
      return hasOther ? now : withStandbyOn(now, nodeId, standbyName(volume), CopyRole.STANDBY);
    });
    if (!isListed()) throw refusal(`the source of the standby copy of ${volume} does not answer`);
    return;
  }
  const isKept = verdict !== 'disposable';
  await remote.retire(volume, stack, isKept ? round : undefined);
  log.info({ volume, 'node.id': nodeId }, isKept ? 'set a standby copy aside' : 'deleted a standby copy');
}
