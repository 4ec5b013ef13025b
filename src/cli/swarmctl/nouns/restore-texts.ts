import {
  minuteText,
  msFromTimestamp,
  noteNotice,
  plainNotice,
  Restore_State,
  RestoredVolume_Refill,
  RestoredVolume_Start,
  RestoreMode,
  warningNotice,
  type BackupSnapshot,
  type Notice,
  type Restore,
  type RestoredVolume,
} from '../../../api/index.js';
import { argv, commandLine, counted, humanSize, listOf } from '../../../base/index.js';
import { originOf, shortId, type Snapshot } from '../../../features/backups/model/index.js';
import type { Advice } from '../render/report.js';

const CAUTIONS: Readonly<Record<string, string>> = {
  changing: 'was taken while files changed, so some may be half written',
  unfinished: 'is unfinished, so files may be missing or half written',
};

interface Choice {
  readonly snapshot: Snapshot | BackupSnapshot;
  readonly isForeign: boolean;
  readonly skipsUnfinished: boolean;
}

export function kindText(kind: string): string {
  return kind === 'files' ? kind : `${kind} dump`;
}

/** What the user must know of a snapshot. `what` follows a verb. */
export function describeSnapshot({ snapshot, isForeign, skipsUnfinished }: Choice, name = snapshot.volume) {
  const { time, state, kind, files, bytes } = snapshot;
  const size = `${kind === 'files' ? counted(files, 'file') : kindText(kind)}, ${humanSize(BigInt(bytes))}`;
  const id = shortId(snapshot as Snapshot);
  const origin = originOf(snapshot as Snapshot);
  const cautions = [
    ...(isForeign ? [noteNotice(`this snapshot is from another stack or swarm: ${origin}`)] : []),
    ...(state in CAUTIONS ? [warningNotice(`snapshot ${id} ${CAUTIONS[state]}`)] : []),
    ...(skipsUnfinished ? [noteNotice('later snapshots are unfinished')] : []),
  ];
  return { what: `snapshot ${id}${name === '' ? '' : ` of ${name}`}, taken at ${time}: ${size}`, cautions };
}

/** What is about to happen to one volume. */
export function planNotices(one: RestoredVolume, mode: RestoreMode, shownName: (volume: string) => string): Notice[] {
  const { place, snapshot, nodeName } = one;
  const name = shownName(place?.volume ?? '');
  const isOwn = mode === RestoreMode.REPLACE && snapshot?.volume === place?.volume;
  const { what, cautions = [] } = snapshot
    ? describeSnapshot({ ...one, snapshot }, isOwn ? '' : shownName(snapshot.volume))
    : {};
  if (one.loadedWith !== '') {
    const loaded = `${name} on ${nodeName} gets only what the load of the dump of ${shownName(one.loadedWith)} writes there`;
    return mode === RestoreMode.TEST ? [] : [plainNotice(loaded)];
  }
  if (mode === RestoreMode.COPY) return [plainNotice(`restoring ${what}`), ...cautions];
  if (mode === RestoreMode.TEST) return [plainNotice(`testing on ${nodeName}: ${what}`), ...cautions];
  if (one.standbyAt !== undefined)
    return [
      plainNotice(
        `${name} on ${nodeName} gets its standby copy, which lacks what was written after ${standbyTime(one)}`,
      ),
    ];
  if (one.lack !== '') return [(losesData(one) ? warningNotice : plainNotice)(`${name} ${withoutSnapshot(one)}`)];
  return [plainNotice(`${name} on ${nodeName} gets ${what ?? earlierFiles(one)}`), ...cautions];
}

/** In whole seconds, rounded down. */
function standbyTime({ standbyAt }: RestoredVolume): string {
  return `${new Date(msFromTimestamp(standbyAt)).toISOString().slice(0, 19)}Z`;
}

/** What an undo brings back. */
function earlierFiles({ replacedAt }: RestoredVolume): string {
  const files = 'back the files that its last restore has replaced';
  return replacedAt === undefined ? files : `${files} at ${minuteText(msFromTimestamp(replacedAt))}`;
}

/** Whether the user has to agree to continue without the volume's files. */
export function losesData({ lack, refill }: RestoredVolume): boolean {
  return lack !== '' && refill !== RestoredVolume_Refill.SETTING && refill !== RestoredVolume_Refill.GROUP;
}

function withoutSnapshot(one: RestoredVolume): string {
  const { nodeName, lack, refill } = one;
  const hasFiles = one.hasFiles && one.place?.incoming === '';
  const kept = `continues with the files that ${nodeName} has under that name`;
  if (refill === RestoredVolume_Refill.GROUP) return `${hasFiles ? kept : `starts empty on ${nodeName}`}: ${lack}`;
  if (!losesData(one)) {
    return `${hasFiles ? kept : `gets the deployed file again on ${nodeName}`}; what a service has changed in it has no backup`;
  }
  const start = refill === RestoredVolume_Refill.SENT_FILES ? 'with ONLY the deployed files' : 'EMPTY';
  return `has NO BACKUP, and ${hasFiles ? kept : `starts ${start} on ${nodeName}`} (${lack})`;
}

/** Undefined unless a volume can get back what it had before the restore. */
export function undoAdvice({ volumes, request }: Restore): Advice | undefined {
  if (request?.mode === RestoreMode.COPY || request?.mode === RestoreMode.TEST) return undefined;
  const kept = volumes.filter(({ place, hasFiles, isHomeLost }) =>
    staysOnMachine(place) ? hasFiles && place?.incoming !== '' : place?.homeId && !isHomeLost && !place.isHomeEmpty,
  );
  const command = commandLine(argv`swarmctl data restore ${kept.flatMap(({ place }) => place?.volume ?? [])} --undo`);
  return kept.length === 0
    ? undefined
    : { text: 'the replaced files are kept until swarmctl data prune; to get them back', command };
}

/** Where the files are that the volume had before the restore. */
export function keptLines({ place, nodeName, homeName, isHomeLost, hasFiles }: RestoredVolume): readonly string[] {
  const { volume = '', homeId = '', incoming, aside } = place ?? {};
  const hasLeft = homeId !== '' && !staysOnMachine(place);
  const whose =
    hasLeft || homeId === ''
      ? `what ${nodeName} had under the name ${volume} is`
      : `the earlier files of ${volume} are`;
  return [
    ...(hasLeft && place?.isHomeEmpty !== true
      ? [`the files of ${volume} on ${homeName} stay there${isHomeLost ? ', if that machine still has them' : ''}`]
      : []),
    ...(hasFiles && incoming !== '' ? [`${whose} kept in volume ${aside} on ${nodeName}`] : []),
  ];
}

function staysOnMachine(place: RestoredVolume['place']): boolean {
  return place?.homeId === place?.nodeId || place?.isHomeRejoined === true;
}

export function stepText({ state, volumes }: Restore, shownName: (volume: string) => string): string {
  const names = (some: readonly RestoredVolume[]) => listOf(some.map(({ place }) => shownName(place?.volume ?? '')));
  if (state === Restore_State.SWITCHING) return `stopping the tasks of ${names(volumes)}, and switching the files`;
  const filling = state === Restore_State.FILLING ? volumes.filter(({ jobId }) => jobId !== '') : [];
  if (filling.some(({ start }) => start === RestoredVolume_Start.RUNNING)) {
    return `starting the service of ${names(filling)} on the restored files, without a network`;
  }
  if (filling.some(({ start }) => start !== RestoredVolume_Start.NOT_BEGUN)) {
    return `taking back what that start has written to ${names(filling)}`;
  }
  return filling.length === 0 ? '' : `filling a new volume from the backup of ${names(filling)}`;
}

/**
 * What a restore may be waiting for while it loads a dump. A server that needs its peers to start, as Redis may need a
 * Sentinel, never answers in the scratch container. Empty if no dump is being loaded.
 */
export function slowLoadText({ state, volumes }: Restore): string {
  const loading = volumes.filter(
    ({ jobId, snapshot }) => jobId !== '' && snapshot !== undefined && snapshot.kind !== 'files',
  );
  const [first] = loading;
  if (state !== Restore_State.FILLING || first === undefined) return '';
  const text =
    'the dump is loaded into a copy of the server, which has no network, and never answers if it waits for another service';
  if (!loading.every(({ alternative }) => alternative?.kind === 'files')) return text;
  const cancel = commandLine(argv`swarmctl data restore ${first.place?.volume ?? ''} --cancel`);
  return `${text}: in that case run ${cancel}, and restore with --method files`;
}

export function obstacleText({ volumes, obstacle }: Restore): string {
  const cancel = commandLine(argv`swarmctl data restore ${volumes[0]?.place?.volume ?? ''} --cancel`);
  return obstacle && `waiting: ${obstacle}; the swarm keeps trying, unless you run ${cancel}`;
}

/** One line for each volume of a restore that has succeeded. */
export function resultLines({ volumes, request }: Restore): readonly string[] {
  return volumes.map((one) => resultLine(one, request?.mode ?? RestoreMode.REPLACE));
}

function resultLine(one: RestoredVolume, mode: RestoreMode): string {
  const { place, snapshot, nodeName, lack, hasFiles, refill } = one;
  const { volume, incoming } = place ?? {};
  if (mode === RestoreMode.COPY) return `${incoming} is on ${nodeName}`;
  if (mode === RestoreMode.UNDO) return `${volume} has its earlier files again on ${nodeName}`;
  if (one.standbyAt !== undefined) return `${volume} is restored on ${nodeName}, as of ${standbyTime(one)}`;
  if (refill === RestoredVolume_Refill.GROUP) return `${volume} is on ${nodeName}, for its group to refill`;
  if (snapshot === undefined) {
    const fresh = refill === RestoredVolume_Refill.NOTHING ? 'and EMPTY' : 'as it was deployed';
    return `${volume} is on ${nodeName}, ${hasFiles ? 'with what that node had' : fresh}${losesData(one) ? `: ${lack}, so it is NOT restored` : ''}`;
  }
  if (mode === RestoreMode.REPLACE) return `${volume} is restored on ${nodeName}, as of ${snapshot.time}`;
  const seen = snapshot.kind === 'files' ? 'its files were written and verified' : 'the database has loaded it';
  return `snapshot ${shortId(snapshot as Snapshot)} of ${volume} can be restored: ${seen}`;
}

/** After a failure: the other way back, for each volume whose backup has one. */
export function alternativeLines({ volumes, isCancelled }: Restore): readonly string[] {
  return volumes.flatMap(({ place, alternative }) => {
    if (alternative === undefined || isCancelled) return [];
    const [what, method] = alternative.kind === 'files' ? ['its files', 'files'] : ['a dump', 'dump'];
    return `the backup of ${place?.volume} also has ${what}: to try that, restore this volume with --method ${method}`;
  });
}
