import { create, OldCopiesSchema, type OldCopies, type PruneDataRequest } from '../../../api/index.js';
import { Code, compareTexts, invalid, refusal, SwarmError } from '../../../base/index.js';
import { by, removeResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  baseName,
  copiesOf,
  dataRecord,
  dataRecords,
  dataResourceName,
  earlierNodesOf,
  isAt,
  isVolumeName,
  leftCopies,
  putStoredRecord,
  storedRecord,
  withoutVolume,
  type CopyPlace,
} from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import type { VolumeLocks } from './volume-locks.js';
import { FULL_SEARCH, type FoundCopies } from './copy-finder.js';
import type { DataDeps } from './deps.js';
import { oldCopiesAmong } from './old-copy-rules.js';
import { askForDetails } from './old-copy-survey.js';
import { RemoteVolume } from './remote-volume.js';

/**
 * The old copies among all copies.
 * @param onlyNodeId limits the list to one node, unless it is empty.
 */
export function oldCopiesIn(tx: ReadTransaction, found: FoundCopies, onlyNodeId: string): OldCopies {
  const isWanted = ({ nodeId }: { readonly nodeId: string }): boolean => onlyNodeId === '' || nodeId === onlyNodeId;
  const earlierNodeIds = new Set(dataRecords(tx).flatMap(earlierNodesOf));
  return create(OldCopiesSchema, {
    copies: [...Map.groupBy(found.copies, ({ volume }) => volume).values()]
      .flatMap((copies) => oldCopiesAmong(tx, copies))
      .filter(isWanted)
      .sort((a, b) => compareTexts(a.name, b.name) || compareTexts(a.hostname, b.hostname)),
    failures: found.failures
      .filter(isWanted)
      .map(({ nodeId, hostname, reason }) => ({ hostname, reason, isEarlierNode: earlierNodeIds.has(nodeId) })),
  });
}

/**
 * The copies that records remember, and that their nodes no longer list. Only `data prune` needs them.
 * @param onlyNodeId limits the list to one node, unless it is empty.
 */
export function goneCopies(tx: ReadTransaction, { copies, failures }: FoundCopies, onlyNodeId: string) {
  const byVolume = Map.groupBy(copies, ({ volume }) => volume);
  const hasAnswered = (nodeId: string): boolean =>
    tx.get('node', nodeId) !== undefined && !failures.some((failure) => failure.nodeId === nodeId);
  return dataRecords(tx).flatMap((record) =>
    leftCopies(record)
      .filter(({ nodeId }) => onlyNodeId === '' || nodeId === onlyNodeId)
      .filter(({ name, nodeId }) => name !== '' && hasAnswered(nodeId))
      .filter((left) => byVolume.get(record.volume)?.some((copy) => isAt(copy, left)) !== true)
      .map(({ name, nodeId, hostname }) => ({ name, nodeId, hostname })),
  );
}

/** Deletes an old copy. All checks are repeated, because anything may have changed while the user read the list. */
export async function deleteOldCopy(
  { volume: name, nodeId, acceptedWarning, copyId }: PruneDataRequest,
  deps: DataDeps & { readonly locks: VolumeLocks },
  signal: AbortSignal,
): Promise<void> {
  const { store, locks, log } = deps;
  if (!isVolumeName(name)) throw invalid('volume: must be a name, not a path');
  const place = { name, nodeId };
  const volume = baseName(place);
  const nodeIds = store.view((tx) => tx.find('node', by.all())).map(({ id }) => id);
  const names = store.view((tx) => namesThatDecide(tx, name));
  const answers = await askNodes(nodeIds, deps, signal, { timeoutMs: FULL_SEARCH.listMs, names });
  const failure = answers.failures.get(nodeId);
  if (failure !== undefined) throw refusal(failure);
  const listed = answers.byName.get(volume) ?? [];
  const instance = listed.find((one) => isAt(one, place));
  // Locks the copy and the volume that it came from, so that no move or restore can begin to use the copy.
  using _ = locks.lock([...new Set([name, volume])]);
  if (instance === undefined) return await store.update((tx) => forgetGoneCopy(tx, place, deps));
  const details = await askForDetails(instance, deps, signal);
  const instances = listed.map((one) => (one === instance ? { ...one, details } : one));
  store.view((tx) => {
    const copies = copiesOf(tx, volume, { instances, answeredNodeIds: answers.answeredNodeIds });
    const copy = oldCopiesAmong(tx, copies).find((one) => isAt(one, place));
    if (copy === undefined) throw refusal('it is not an old copy');
    if (copyId !== '' && copy.copyId !== copyId) throw refusal('another copy has taken its place: list them again');
    if (copy.keepReason !== '') throw refusal(copy.keepReason);
    if (copy.warning !== '' && copy.warning !== acceptedWarning) throw refusal(copy.warning);
  });
  await new RemoteVolume(name, nodeId, deps, signal).ask({ case: 'remove', value: true });
  await store.update((tx) => noteDeletion(tx, place, deps));
  log.info({ volume: name, 'node.id': nodeId }, 'deleted an old copy');
}

/**
 * The volumes on which the standing of a copy depends: itself, the current one, and those that may contain it. Asking
 * for all volumes before each deletion would take quadratic time.
 */
function namesThatDecide(tx: ReadTransaction, name: string): readonly string[] {
  const volume = baseName({ name });
  const record = name === volume ? storedRecord(tx, volume) : undefined;
  const heirs = (record ? leftCopies(record) : []).filter((copy) => copy.name !== '' && copy.isComplete);
  return [...new Set([name, volume, ...heirs.map((heir) => heir.name)])];
}

/** Otherwise the doctor would go on reporting a copy that somebody has removed at its engine. */
function forgetGoneCopy(tx: WriteTransaction, place: CopyPlace, deps: DataDeps): void {
  const record = dataRecord(tx, baseName(place));
  const isRemembered = record !== undefined && leftCopies(record).some((copy) => isAt(copy, place));
  if (!isRemembered) throw new SwarmError(Code.NOT_FOUND, 'its node has no such volume');
  noteDeletion(tx, place, deps);
}

function noteDeletion(tx: WriteTransaction, place: CopyPlace, { random }: DataDeps): void {
  const volume = baseName(place);
  const record = storedRecord(tx, volume);
  const copy = record && leftCopies(record).find((one) => isAt(one, place));
  if (record !== undefined && copy !== undefined) putStoredRecord(tx, random, withoutVolume(record, copy));
  // A volume that was set aside has a record of its own if a service has mounted it.
  const hasOwnRecord = place.name !== volume && dataRecord(tx, place.name)?.nodeId === place.nodeId;
  if (hasOwnRecord) removeResource(tx, dataResourceName(place.name));
}
