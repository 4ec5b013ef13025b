// How the swarm's state and its built images are named, framed and listed in the repository.
import { Code, readJson, SwarmError } from '../../../base/index.js';
import { BACKUP_FAILURES } from './backup-failures.js';
import { entrypointWith } from './script.js';
import { SWARM_SH } from './scripts.gen.js';

/** restic's host name for the snapshots of the swarm's state and images. The dot keeps it apart from stack names. */
export const STATE_HOST = 'swarm.state';

/**
 * The retention policy for the state. A backup follows each change, so the last 24 may all be from one afternoon, and
 * the rules by time are needed too.
 */
export const STATE_KEEP = [
  '--keep-last=24',
  '--keep-hourly=24',
  '--keep-daily=7',
  '--keep-weekly=4',
  '--keep-monthly=6',
];

const { unreachable, noRepository } = BACKUP_FAILURES;

/** The command that runs scripts/swarm.sh. That file describes its arguments. */
export function swarmProgram(): readonly string[] {
  return entrypointWith(SWARM_SH);
}

/** A snapshot of the swarm's state, or of one of its built images. */
export interface SwarmSnapshot {
  readonly id: string;
  readonly timeMs: number;
  readonly path: string;
  /** The name of the image. Undefined for a snapshot of the state. */
  readonly image: string | undefined;
  /**
   * The lineage id of the swarm that has written the snapshot. A restored swarm has a new id, so that a rehearsal
   * expires no snapshot of the original.
   */
  readonly writer: string;
}

/** The file name under which restic stores the swarm's state, or else the given image. */
export function swarmFileName(clusterId: string, image?: string): string {
  return image === undefined ? `${clusterId}.state` : `${clusterId}.image.${encodeURIComponent(image)}`;
}

/** Parses the output of the script's `list`, and returns the snapshots of one cluster, oldest first. */
export function swarmSnapshots(listing: string, clusterId: string): readonly SwarmSnapshot[] {
  type Listed = { readonly id: string; readonly time: string; readonly paths?: string[]; readonly tags?: string[] };
  const imageStart = `/${swarmFileName(clusterId, '')}`;
  const listed = readJson(listing);
  if (!Array.isArray(listed)) throw new SwarmError(Code.DATA_LOSS, 'the list of snapshots is incomplete: try again');
  return (listed as readonly Listed[])
    .flatMap(({ id, time, paths: [path = ''] = [], tags: [writer = ''] = [] }) => {
      const image = path.startsWith(imageStart) ? decodeURIComponent(path.slice(imageStart.length)) : undefined;
      const isOwn = image !== undefined || path === `/${swarmFileName(clusterId)}`;
      return isOwn ? [{ id, timeMs: Date.parse(time), path, image, writer }] : [];
    })
    .sort((a, b) => a.timeMs - b.timeMs);
}

/**
 * Encodes the input for the script's `store`: each part follows a line with its length, and a length of 0 ends the
 * stream. That lets the script notice a stream that was cut off.
 */
export async function* framed(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const part of parts) {
    if (part.length > 0) yield Buffer.concat([Buffer.from(`${part.length}\n`), part]);
  }
  yield Buffer.from('0\n');
}

/** The message for a failure of scripts/swarm.sh: the script's reason, restic's last error, and the remedy. */
export function swarmFailure(exitCode: number | undefined, errors: string, keysFile: string): string {
  const known = Object.values(BACKUP_FAILURES).find((failure) => failure.exitCode === exitCode);
  const lines = errors.split('\n').flatMap((line) => line.trim() || []);
  const own = lines.findLast((line) => known !== undefined && line.startsWith(known.why));
  const resticLine = lines.findLast(
    (line) => line !== own && !/^(s3|rest):|^Is there a repository|context canceled|^signal terminated/.test(line),
  );
  const why = own ?? known?.why ?? (exitCode === undefined ? 'restic was cut off' : `exit code ${exitCode}`);
  const remedies = new Map<unknown, string>([
    [BACKUP_FAILURES.password, `correct RESTIC_PASSWORD in ${keysFile}`],
    [unreachable, `check that the node reaches it, or correct RESTIC_REPOSITORY and the keys in ${keysFile}`],
    [BACKUP_FAILURES.keys, `correct the storage's keys in ${keysFile}`],
    [noRepository, `correct RESTIC_REPOSITORY in ${keysFile}`],
    [BACKUP_FAILURES.unmounted, 'name storage outside the swarm, such as s3:https://HOST/BUCKET'],
  ]);
  const remedy = remedies.get(known) ?? known?.remedy;
  return `${why}${resticLine === undefined ? '' : ` (${resticLine.slice(0, 300)})`}${remedy === undefined ? '' : `: ${remedy}`}`;
}
