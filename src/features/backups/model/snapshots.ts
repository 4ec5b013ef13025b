// Parses restic's list of snapshots, and chooses the one for a restore or an export.
import { unescape } from 'node:querystring';

import { argv, Code, commandLine, refusal, SwarmError } from '../../../base/index.js';
import { usualName, type Lineage, type Series } from './series.js';

/**
 * The tags of restic's snapshots. A tag that ends with a colon is followed by a value. A snapshot has the tag
 * `unfinished` until the job has seen that it is whole. A `complete` snapshot can be restored by itself, so one that
 * needs a second snapshot, or that might not fit its database, gets another tag.
 */
export const TAGS = {
  unfinished: 'unfinished',
  complete: 'complete',
  changing: 'changing',
  /** Replaces `complete` on files that are split over two snapshots, if the backup has no dump. */
  instant: 'instant',
  /** Replaces `complete` on the files of a backup that also has a dump. */
  besideDump: 'beside-dump',
  /** This snapshot lacks the files that changed during the backup. The run's snapshot `changes` has them. */
  split: 'split',
  changes: 'changes',
  /** Replaces `changes` if large sparse files are stored in that snapshot as pieces, without their holes. */
  pieces: 'pieces',
  /** An id that all snapshots of one run share. */
  run: 'run:',
  /** No file in this snapshot was being written, so restic may use it as the parent and skip unchanged files. */
  verified: 'verified',
  together: 'together:',
  needs: 'needs:',
  fingerprint: 'fingerprint:',
  otherPasswords: 'other-passwords',
  volume: 'volume:',
  dump: 'dump:',
  /** The disk space that the volume took, in KiB. */
  used: 'used:',
} as const;

/** The program that has made a dump. `custom` is the user's own command. Snapshots store these names in a tag. */
export type DumpKind = 'postgres' | 'mysql' | 'mongo' | 'redis' | 'custom';

/** The files or the dump of one volume at one time, as read from a restic snapshot and its tags. */
export interface Snapshot extends Series {
  readonly id: string;
  /** When the snapshot was begun, in UTC. */
  readonly time: string;
  /** The lineage id of the swarm that took the snapshot. Empty if its host is only the name of a stack. */
  readonly swarm: string;
  /** The name that the volume had when the snapshot was taken. */
  readonly volume: string;
  readonly kind: 'files' | DumpKind;
  /** `changing`: accepted although files changed meanwhile. `unfinished`: files may be missing or half written. */
  readonly state: 'complete' | 'changing' | 'unfinished';
  readonly files: number;
  readonly bytes: number;
  /** The least disk space that a restore needs. It can be below `bytes`, as with sparse files. */
  readonly roomBytes: number;
  /** The id of the run, which the files and the dump of one backup share. Empty if the tag is missing. */
  readonly run: string;
  /** The id of the second snapshot, with the files that changed during the backup. Empty if there is none. */
  readonly changesId: string;
  /**
   * The fingerprint of the database that has written the files: a hash of its version, user, directory and accounts.
   * Empty if it is unknown.
   */
  readonly fingerprint: string;
  /** Whether the database rejected a password from its service's variables at the time of the backup. */
  readonly hasOtherPasswords?: boolean;
  /** An id that the backups of several volumes share if their files show the same instant. Otherwise empty. */
  readonly together: string;
  /** Where PostgreSQL had files outside the volume: the targets of symlinks, or `pg_wal` if that was a mount point. */
  readonly needs: string[];
}

/** Says which snapshot is wanted. */
export interface SnapshotSelector {
  readonly volume: string;
  /** The series of the volume's backup job, if it has a job. */
  readonly series: Series | undefined;
  readonly lineage: Lineage;
  /** A prefix of the snapshot's id. Undefined selects the newest finished snapshot. */
  readonly id?: string | undefined;
  /** The value of `--from`: `STACK`, or `STACK@SWARM` with a prefix of a swarm's id. */
  readonly from?: string | undefined;
  /** Whether the files or the dump are wanted. With `id`, it chooses between the two snapshots of that backup. */
  readonly method?: 'files' | 'dump' | undefined;
}

/** The snapshot that a selector has led to, with what the user should know about that choice. */
export interface ChosenSnapshot {
  readonly snapshot: Snapshot;
  /** Whether the snapshot is of another stack or swarm, which the user must be told. */
  readonly isForeign: boolean;
  /** Whether a newer snapshot was passed over because it is unfinished. */
  readonly skipsUnfinished: boolean;
  /** The other snapshot of the same backup: the dump if `snapshot` has the files, and the reverse. */
  readonly alternative?: Snapshot | undefined;
}

/** Whether a listing fails at a snapshot that cannot be read (`all`), or leaves it out. */
export type WantedSnapshots = 'all' | 'readable';

/** The listing for a choice by this id. Only a list of all snapshots tells which is the newest, or that there is none. */
export function wantedFor(id: string | undefined): WantedSnapshots {
  return id === undefined || id === 'latest' ? 'all' : 'readable';
}

/** One entry in the output of `restic snapshots --json`. */
interface ResticSnapshot {
  readonly id: string;
  readonly time: string;
  readonly hostname: string;
  readonly paths: readonly string[];
  readonly tags?: readonly string[] | null;
  readonly summary?: { readonly total_files_processed: number; readonly total_bytes_processed: number };
}

/** The length of a short id, as restic prints it. */
const ID_DIGITS = 8;

export function shortId({ id }: Snapshot): string {
  return id.slice(0, ID_DIGITS);
}

/** The stack and the swarm that took a snapshot, as `--from` takes them, such as `shop@k2j4h5g6`. */
export function originOf({ host, swarm }: Snapshot): string {
  return swarm === '' ? host : `${host}@${swarm.slice(0, ID_DIGITS)}`;
}

/**
 * Reads the output of `restic snapshots --json`, oldest first. Snapshots of other programs have no tag for the volume,
 * and are left out.
 */
export function parseSnapshots(log: string): readonly Snapshot[] {
  let printed: readonly ResticSnapshot[];
  try {
    // The engine splits long log lines, so the line breaks are removed first.
    printed = JSON.parse(log.replaceAll('\n', '')) as readonly ResticSnapshot[];
  } catch (cause) {
    throw new SwarmError(Code.DATA_LOSS, 'the list of snapshots is incomplete: try again', { cause });
  }
  const changes = new Map(
    printed
      .filter(({ tags }) => tags?.some((tag) => tag === TAGS.changes || tag === TAGS.pieces))
      .map((listed) => [tagValue(listed, TAGS.run), listed]),
  );
  return printed
    .flatMap((listed) => snapshotIn(listed, changes.get(tagValue(listed, TAGS.run))) ?? [])
    .sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
}

/** The snapshots of a volume in any swarm, including those from before the volume or its stack was renamed. */
export function snapshotsOf(all: readonly Snapshot[], volume: string, ofJob: Series | undefined): readonly Snapshot[] {
  const named = all.filter((snapshot) => snapshot.volume === volume || usualName(snapshot) === volume);
  const series = [...named, ...(ofJob === undefined ? [] : [ofJob])];
  return all.filter((snapshot) => series.some(({ host, path }) => snapshot.host === host && snapshot.path === path));
}

/**
 * Whether the snapshot was taken by this swarm, or by a swarm from which this one was restored. Snapshots that name
 * no swarm count too.
 */
export function isOfSwarm({ swarm }: Snapshot, lineage: Lineage): boolean {
  return swarm === '' || lineage.includes(swarm);
}

/**
 * Returns the selected snapshot, and as `alternative` the other snapshot of the same backup. A snapshot of another
 * stack or swarm is taken only if the selector names it.
 * @throws SwarmError NotFound if there is none, and FailedPrecondition if the backup lacks the selected method.
 */
export function chooseSnapshot(all: readonly Snapshot[], selector: SnapshotSelector): ChosenSnapshot {
  const chosen = chooseBackup(all, selector);
  const { snapshot } = chosen;
  const other = all.find(
    ({ run, kind, state }) => run !== '' && run === snapshot.run && kind !== snapshot.kind && state === 'complete',
  );
  if (hasMethod(snapshot, selector)) return { ...chosen, alternative: other };
  if (other !== undefined) return { ...chosen, snapshot: other, alternative: snapshot };
  const copy = `copy them into a volume with ${commandLine(argv`swarmctl data restore ${selector.volume} --as NAME`)}`;
  const fact =
    snapshot.kind === 'files'
      ? `files, and no dump: restore them without --method, or ${copy}`
      : 'a dump, and no files: leave out --method, or the path of an export';
  throw refusal(`snapshot ${shortId(snapshot)} holds ${fact}`);
}

/**
 * The selector for a dump of one of these other volumes, if that is the dump which this selector asks for: by its id, or
 * as the newest of all. Otherwise the selector itself.
 */
export function withDumpOfOthers(
  all: readonly Snapshot[],
  selector: SnapshotSelector,
  others: readonly string[],
): SnapshotSelector {
  const { volume, lineage, method, from, id = 'latest' } = selector;
  if (from !== undefined || method === 'files' || (id === 'latest' && method !== 'dump')) return selector;
  const candidates = all.filter((one) => [volume, ...others].includes(one.volume) && isOfSwarm(one, lineage));
  const chosen =
    id === 'latest'
      ? candidates.findLast(({ kind, state }) => kind !== 'files' && state === 'complete')
      : candidates.find((one) => one.id.startsWith(id.toLowerCase()));
  if (chosen === undefined || chosen.volume === volume) return selector;
  return { ...selector, volume: chosen.volume, series: chosen, method: 'dump' };
}

function hasMethod({ kind }: Snapshot, { method }: SnapshotSelector): boolean {
  return method === undefined || (method === 'files') === (kind === 'files');
}

function chooseBackup(all: readonly Snapshot[], selector: SnapshotSelector): ChosenSnapshot {
  const { volume, series, lineage, from } = selector;
  const id = selector.id === 'latest' ? undefined : selector.id;
  const related = snapshotsOf(all, volume, series);
  // A snapshot of another stack is the volume's own if it has the volume's exact name, as after the stack was renamed.
  // It is not enough that `STACK_KEY` gives the same text, as for `a_b` + `c` and `a` + `b_c`.
  const isOfStack = (snapshot: Snapshot): boolean =>
    series === undefined || snapshot.host === series.host || snapshot.volume === volume;
  const own = related.filter((snapshot) => isOfSwarm(snapshot, lineage) && isOfStack(snapshot));
  const see = `see ${commandLine(argv`swarmctl data snapshots ${volume}`)}`;
  if (id !== undefined) {
    const [snapshot, ...others] = all.filter((candidate) => id !== '' && candidate.id.startsWith(id.toLowerCase()));
    if (snapshot !== undefined && others.length === 0 && isOfSameKey(snapshot, related, selector)) {
      return { snapshot, isForeign: !own.includes(snapshot), skipsUnfinished: false };
    }
    const count = others.length === 0 ? 'no snapshot' : 'several snapshots';
    throw notFound(`--snapshot ${id}: volume ${volume} has ${count} with such an id: ${see}`);
  }
  const candidates = from === undefined ? own : takenBy(from, all, related, selector);
  if (candidates.length === 0) throw notFound(noSnapshots(volume, all, related));
  // Snapshots are ranked by lineage before time. The swarm from which this one was restored may still run, and its
  // later snapshots must not win over this swarm's.
  const rank = ({ swarm }: Snapshot): number => (from === undefined ? lineage.indexOf(swarm) : 0);
  const ranked = candidates.toSorted((a, b) => rank(a) - rank(b));
  const finished = ranked.filter(({ state }) => state !== 'unfinished');
  const snapshot = finished.findLast((candidate) => hasMethod(candidate, selector)) ?? finished.at(-1);
  if (snapshot === undefined) {
    throw notFound(`volume ${volume} has only unfinished snapshots: ${see}, and name one with --snapshot`);
  }
  return { snapshot, isForeign: !own.includes(snapshot), skipsUnfinished: finished.at(-1) !== ranked.at(-1) };
}

/**
 * The message for a volume without snapshots.
 * @param foreign the snapshots of the same volume in other swarms.
 */
export function noSnapshots(volume: string, all: readonly Snapshot[], foreign: readonly Snapshot[] = []): string {
  if (foreign.length > 0) {
    return `this swarm has taken no snapshot of volume ${volume}: to take another swarm's, add ${fromFlags(foreign)}`;
  }
  const others = [...new Set(all.map((snapshot) => snapshot.volume))].sort();
  const hint = others.length === 0 ? '' : `, only of ${others.join(', ')}`;
  return `the repository has no snapshot of volume ${volume}${hint}`;
}

function tagValue({ tags }: ResticSnapshot, start: string): string | undefined {
  return tags?.find((tag) => tag.startsWith(start))?.slice(start.length);
}

function snapshotIn(printed: ResticSnapshot, changesOfRun: ResticSnapshot | undefined): Snapshot | undefined {
  const volume = tagValue(printed, TAGS.volume);
  if (volume === undefined) return undefined;
  const has = (tag: string): boolean => printed.tags?.includes(tag) === true;
  const [host = '', swarm = ''] = printed.hostname.split('@');
  const changes = has(TAGS.split) ? changesOfRun : undefined;
  const isWhole =
    [TAGS.complete, TAGS.instant, TAGS.besideDump].some(has) && (!has(TAGS.split) || changes !== undefined);
  const total = (key: keyof NonNullable<ResticSnapshot['summary']>): number =>
    (printed.summary?.[key] ?? 0) + (changes?.summary?.[key] ?? 0);
  const bytes = total('total_bytes_processed');
  return {
    id: printed.id,
    time: new Date(printed.time).toISOString(),
    volume,
    host,
    swarm,
    path: printed.paths[0] ?? '',
    kind: (tagValue(printed, TAGS.dump) ?? 'files') as Snapshot['kind'],
    state: has(TAGS.changing) ? 'changing' : isWhole ? 'complete' : 'unfinished',
    files: total('total_files_processed'),
    bytes,
    roomBytes: Math.min(bytes, Number(tagValue(printed, TAGS.used)) * 1024 || bytes),
    run: tagValue(printed, TAGS.run) ?? '',
    changesId: changes?.id ?? '',
    fingerprint: tagValue(printed, TAGS.fingerprint) ?? '',
    ...(has(TAGS.otherPasswords) && { hasOtherPasswords: true }),
    together: tagValue(printed, TAGS.together) ?? '',
    needs: (printed.tags ?? []).flatMap((tag) =>
      tag.startsWith(TAGS.needs) ? unescape(tag.slice(TAGS.needs.length)) : [],
    ),
  };
}

/** Whether the snapshot is of a volume with the same key in the Compose file, in this or any other stack. */
export function isOfSameKey(
  snapshot: Snapshot,
  related: readonly Snapshot[],
  { volume, series }: SnapshotSelector,
): boolean {
  if (series === undefined && volume.endsWith(usualName({ ...snapshot, host: '' }))) return true;
  return [series, ...related].some((known) => known?.path === snapshot.path);
}

/** The snapshots that `--from` names. Throws if there are none, or if they are of several swarms. */
function takenBy(
  from: string,
  all: readonly Snapshot[],
  related: readonly Snapshot[],
  selector: SnapshotSelector,
): Snapshot[] {
  const [stack, swarm] = from.split('@');
  const possible = all.filter((snapshot) => isOfSameKey(snapshot, related, selector));
  const named = possible.filter((snapshot) => snapshot.host === stack && snapshot.swarm.startsWith(swarm ?? ''));
  const swarms = new Set(named.map((snapshot) => snapshot.swarm));
  swarms.delete('');
  if (named.length > 0 && swarms.size <= 1) return named;
  if (possible.length === 0) throw notFound(noSnapshots(selector.volume, all));
  const problem = named.length === 0 ? 'it has no snapshot' : 'several swarms have snapshots';
  // The suggestions leave out the volume's own snapshots. A user who has mixed up `--from` and `--stack` must not be
  // led to overwrite the volume with its own backup.
  const choices = named[0]
    ? named
    : possible.filter((snapshot) => !related.includes(snapshot) || !isOfSwarm(snapshot, selector.lineage));
  const remedy =
    choices.length === 0
      ? 'name the stack that has the data with --from, and the one that gets them with --stack'
      : `write ${fromFlags(choices, (snapshot) => originAmong(snapshot, possible, selector.lineage))}`;
  throw notFound(`--from ${from}: ${problem} for volume ${selector.volume}: ${remedy}`);
}

/**
 * The shortest value of `--from` for a snapshot. A stack of this swarm needs no id, unless another swarm has a stack of
 * that name.
 */
function originAmong(snapshot: Snapshot, all: readonly Snapshot[], lineage: Lineage): string {
  const hasNamesake = all.some(({ host, swarm }) => host === snapshot.host && swarm !== '' && swarm !== snapshot.swarm);
  return isOfSwarm(snapshot, lineage) && !hasNamesake ? snapshot.host : originOf(snapshot);
}

/** The possible `--from` flags, each with the time of its last snapshot, by which users tell them apart. */
function fromFlags(snapshots: readonly Snapshot[], nameOf = originOf): string {
  const lasts = new Map(snapshots.map((snapshot) => [nameOf(snapshot), snapshot.time.slice(0, 16).replace('T', ' ')]));
  return [...lasts].map(([origin, time]) => `--from ${origin} (last at ${time} UTC)`).join(' or ');
}

function notFound(text: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, text);
}
