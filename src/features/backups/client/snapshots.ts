import { isComplete, LogStream } from '../../../api/index.js';
import { argv, Code, commandLine, SwarmError } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';
import { usualName, type Series } from './job.js';
import type { Repository } from './repository.js';
import { explainFailure, logOf, runScript, type ScriptEvent } from './run-script.js';
import { TAGS } from './script.js';

export interface Snapshot extends Series {
  readonly id: string;
  /** When it began, in UTC. */
  readonly time: string;
  /** The name that the volume had then. */
  readonly volume: string;
  /** `changing`: accepted although files changed meanwhile. `unfinished`: files may be missing or half written. */
  readonly state: 'complete' | 'changing' | 'unfinished';
  readonly files: number;
  readonly bytes: number;
}

/** What `restic snapshots --json` prints of one. */
interface ResticSnapshot {
  readonly id: string;
  readonly time: string;
  readonly hostname: string;
  readonly paths: readonly string[];
  readonly tags?: readonly string[] | null;
  readonly summary?: { readonly total_files_processed: number; readonly total_bytes_processed: number };
}

/** As many as restic shows of an id. */
const ID_DIGITS = 8;

export function shortId({ id }: Snapshot): string {
  return id.slice(0, ID_DIGITS);
}

/** All that backup jobs have stored in the repository. */
export function readSnapshots(
  connection: Connection,
  { task }: Repository,
  nodeId: string | undefined,
  report: Report<ScriptEvent>,
): Promise<readonly Snapshot[]> {
  const name = `swarmctl-snapshots-${Math.floor(connection.clock.nowMs())}`;
  return runScript(connection, { name, task, args: ['snapshots'], nodeId }, report, async (ended) => {
    if (isComplete(ended)) return parseSnapshots(await logOf(connection, ended.id, [LogStream.STDOUT]));
    throw new SwarmError(Code.ABORTED, `cannot read the snapshots: ${await explainFailure(connection, ended, report)}`);
  });
}

/** Oldest first. Snapshots of other programs have no tag for the volume, and are left out. */
export function parseSnapshots(log: string): readonly Snapshot[] {
  let printed: readonly ResticSnapshot[];
  try {
    // Engines break long lines.
    printed = JSON.parse(log.replaceAll('\n', '')) as readonly ResticSnapshot[];
  } catch (cause) {
    throw new SwarmError(Code.DATA_LOSS, 'the list of snapshots did not arrive whole: try again', { cause });
  }
  return printed
    .flatMap(({ id, time, hostname: host, paths: [path = ''], tags, summary }): Snapshot[] => {
      const volume = tags?.find((tag) => tag.startsWith(TAGS.volume))?.slice(TAGS.volume.length);
      if (volume === undefined) return [];
      const state = ([TAGS.changing, TAGS.complete] as const).find((tag) => tags?.includes(tag)) ?? TAGS.unfinished;
      const { total_files_processed: files = 0, total_bytes_processed: bytes = 0 } = summary ?? {};
      return [{ id, time: new Date(time).toISOString(), volume, host, path, state, files, bytes }];
    })
    .sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
}

/** Those of a volume, also from before it was restored under another name, or its stack was renamed. */
export function snapshotsOf(all: readonly Snapshot[], volume: string, ofJob: Series | undefined): readonly Snapshot[] {
  const named = all.filter((one) => one.volume === volume || usualName(one) === volume);
  const series = [...named, ...(ofJob === undefined ? [] : [ofJob])];
  return all.filter((one) => series.some(({ host, path }) => one.host === host && one.path === path));
}

/** The snapshot whose id begins with `given`, or else the newest that is finished. */
export function chooseSnapshot(snapshots: readonly Snapshot[], volume: string, given: string | undefined): Snapshot {
  const see = `see ${commandLine(argv`swarmctl data snapshots ${volume}`)}`;
  if (given === undefined || given === 'latest') {
    const newest = snapshots.findLast(({ state }) => state !== 'unfinished');
    if (newest !== undefined) return newest;
    throw new SwarmError(
      Code.NOT_FOUND,
      `volume ${volume} has only unfinished snapshots: ${see}, and name one with --snapshot`,
    );
  }
  const [found, ...others] = snapshots.filter(({ id }) => id.startsWith(given.toLowerCase()));
  if (found !== undefined && others.length === 0 && given !== '') return found;
  const count = found === undefined ? 'no snapshot' : 'several snapshots';
  throw new SwarmError(Code.NOT_FOUND, `--snapshot ${given}: volume ${volume} has ${count} with such an id: ${see}`);
}

export function noSnapshots(volume: string, all: readonly Snapshot[]): string {
  const others = [...new Set(all.map((one) => one.volume))].sort();
  const hint = others.length === 0 ? '' : `, only of ${others.join(', ')}`;
  return `the repository has no snapshot of volume ${volume}${hint}`;
}
