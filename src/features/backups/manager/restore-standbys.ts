// A failover: a restore that gives lost volumes their standby copies instead of snapshots.
import {
  minuteText,
  noteNotice,
  RestoreMethod,
  RestoreMode,
  timestampFromMs,
  warningNotice,
  type RestoredVolume,
  type RestoreRequest,
  type StandbyRound,
} from '../../../api/index.js';
import { argv, commandLine, listOf, MINUTE_MS, refusal } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { hasLostFiles, intactCompanions, nodeName, whatMovesWith } from '../../data/manager/index.js';
import {
  dataRecord,
  majorVersionOf,
  nodeTrouble,
  serverImageOf,
  standbyName,
  usableStandby,
} from '../../data/model/index.js';
import { lastBackups } from '../model/index.js';
import type { RestoreDeps } from './restore-jobs.js';
import type { Planning } from './restore-places.js';
import { placeOf } from './restore-records.js';

/** A backup that only some volumes have must be this much newer than their standby, because it splits their instant. */
const NEWER_MS_MIN = 15 * MINUTE_MS;

/** Finds the standby copies that the restore takes, and notes them in the plan. */
export async function chooseStandbys(
  wanted: readonly string[],
  plan: Planning,
  { store, replacer }: RestoreDeps,
  signal: AbortSignal,
): Promise<void> {
  const { request, notices, standbys } = plan;
  if (!mayFailOver(request)) return;
  const candidates = store.view((tx) => standbysOfLost(tx, wanted));
  for (const [nodeId, own] of Map.groupBy(candidates, (one) => one.nodeId)) {
    const volumes = own.map(({ volume }) => volume);
    const [name, trouble] = store.view((tx) => [nodeName(tx, nodeId), nodeTrouble(tx.get('node', nodeId))] as const);
    const fact = `has a standby copy of ${listOf(volumes, Infinity)}`;
    if (trouble === 'removed') continue;
    if (request.nodeId !== '' && request.nodeId !== nodeId) {
      notices.push(warningNotice(`${name} ${fact}, which is not used: for that, leave out --to`));
    } else if (trouble === 'drained' || trouble === 'paused') {
      throw refusal(
        `${name} ${fact}, and is ${trouble}: first run ${commandLine(argv`swarmctl node activate ${name}`)}`,
      );
    } else if (trouble !== undefined) {
      notices.push(warningNotice(`${name} ${fact}, but is ${trouble}: to use that, bring it back first`));
    } else {
      const rounds = await replacer.standbyRounds(nodeId, volumes, signal);
      const older = store.view((tx) => olderThanBackups(tx, rounds));
      for (const [volume, round] of rounds) {
        const { atMs } = round;
        if (older.includes(volume)) {
          notices.push(noteNotice(`the backup of ${volume} is newer than its standby copy of ${minuteText(atMs)}`));
          continue;
        }
        store.view((tx) => checkMajorVersion(tx, volume, round));
        standbys.set(volume, { nodeId, atMs });
      }
    }
  }
  store.view((tx) => settleIntactVolumes(tx, plan));
}

/**
 * An intact volume takes its standby only to follow a lost one that is mounted with it. That costs its last writes, so
 * the user has to name it.
 */
function settleIntactVolumes(tx: ReadTransaction, { request, standbys }: Planning): void {
  const lost = [...standbys.keys()].filter((volume) => hasLostFiles(tx, volume));
  const following = whatMovesWith(tx, lost);
  for (const volume of standbys.keys()) if (!following.includes(volume)) standbys.delete(volume);
  for (const [volume, { nodeId, atMs }] of standbys) {
    const intact = lost.includes(volume) ? intactCompanions(tx, [volume]) : [];
    if (intact.every((one) => request.volumes.includes(one))) continue;
    const all = commandLine(argv`swarmctl data restore ${whatMovesWith(tx, [volume]).toSorted()}`);
    const home = nodeName(tx, dataRecord(tx, volume)?.nodeId ?? '');
    throw refusal(
      `${nodeName(tx, nodeId)} has a standby copy of ${volume} as of ${minuteText(atMs)}, and ` +
        `${listOf(intact, Infinity)} would have to go there too, without later writes: for that, run ${all}; ` +
        `to do without the standby copy, add --to ${home}`,
    );
  }
}

/** The server may have got another version since the last round. It would not start on these files. */
function checkMajorVersion(tx: ReadTransaction, volume: string, { serverImage }: StandbyRound): void {
  const [ofFiles, ofServer] = [serverImage, serverImageOf(tx, volume)].map(majorVersionOf);
  if (ofFiles === undefined || ofServer === undefined || ofFiles === ofServer) return;
  throw refusal(
    `the standby copy of ${volume} has the files of PostgreSQL ${ofFiles}, which version ${ofServer} cannot open: ` +
      `first deploy ${serverImage} again with --detach, or take a backup with --method dump`,
  );
}

/** The repository is not asked, because a failover must work without it. */
function olderThanBackups(tx: ReadTransaction, rounds: ReadonlyMap<string, StandbyRound>): readonly string[] {
  const backupOf = lastBackups(tx);
  const leads = [...rounds].map(([volume, { atMs }]) => ({
    volume,
    leadMs: (backupOf(volume)?.startedMs ?? 0) - atMs,
  }));
  const leadMsMin = leads.every(({ leadMs }) => leadMs > 0) ? 0 : NEWER_MS_MIN;
  return leads.flatMap(({ volume, leadMs }) => (leadMs > leadMsMin ? volume : []));
}

/** The volume with its standby copy as the source. Undefined if it gets none. */
export function withStandby(restored: RestoredVolume, { standbys }: Planning): RestoredVolume | undefined {
  const place = placeOf(restored);
  const standby = standbys.get(place.volume);
  if (standby?.nodeId !== place.nodeId) return undefined;
  const incoming = standbyName(place.volume);
  return { ...restored, place: { ...place, incoming }, hasScratch: false, standbyAt: timestampFromMs(standby.atMs) };
}

/** Whoever names a snapshot, a repository or a method wants a backup. */
function mayFailOver({ mode, snapshot, from, repository, method }: RestoreRequest): boolean {
  const namesBackup = (snapshot ?? from ?? repository) !== undefined || method !== RestoreMethod.UNSPECIFIED;
  return mode === RestoreMode.REPLACE && !namesBackup;
}

/** The standby copies of the wanted volumes that are lost, and of those that are mounted together with a lost one. */
function standbysOfLost(tx: ReadTransaction, wanted: readonly string[]) {
  const records = wanted
    .filter((volume) => hasLostFiles(tx, volume))
    .flatMap((volume) => whatMovesWith(tx, [volume]))
    .flatMap((volume) => dataRecord(tx, volume) ?? []);
  const byVolume = new Map(records.map((record) => [record.volume, usableStandby(record)]));
  return [...byVolume].flatMap(([volume, standby]) =>
    standby === undefined ? [] : { volume, nodeId: standby.nodeId },
  );
}
