// How the swarm's state and its built images are named, framed and listed in the repository.
import { readJson } from '../../../base/index.js';
import { BACKUP_FAILURES } from './backup-failures.js';
import { entrypointWith } from './script.js';
import { SWARM_SH } from './scripts.gen.js';

/** restic's host for the snapshots of the swarm's state and images. No stack has a dot in its name. */
export const STATE_HOST = 'swarm.state';

/** The retention policy for the state. A backup follows each change, so the last ones may all be of one afternoon. */
export const STATE_KEEP = [
  '--keep-last=24',
  '--keep-hourly=24',
  '--keep-daily=7',
  '--keep-weekly=4',
  '--keep-monthly=6',
];

const { unreachable, noRepository } = BACKUP_FAILURES;

/** The command that runs scripts/swarm.sh, which lists its arguments. */
export function swarmProgram(): readonly string[] {
  return entrypointWith(SWARM_SH);
}

/** The swarm's state, or one of its built images. */
export interface SwarmSnapshot {
  readonly id: string;
  readonly timeMs: number;
  readonly path: string;
  /** Undefined for the state. */
  readonly image: string | undefined;
  /** Who has written it. A restored swarm is another writer, so that a rehearsal expires nothing of the original. */
  readonly writer: string;
}

export function swarmFileName(clusterId: string, image?: string): string {
  return image === undefined ? `${clusterId}.state` : `${clusterId}.image.${encodeURIComponent(image)}`;
}

/** The snapshots of one cluster in the output of `list`, oldest first. */
export function swarmSnapshots(listing: string, clusterId: string): readonly SwarmSnapshot[] {
  type Listed = { readonly id: string; readonly time: string; readonly paths?: string[]; readonly tags?: string[] };
  const imageStart = `/${swarmFileName(clusterId, '')}`;
  return ((readJson(listing) ?? []) as readonly Listed[])
    .flatMap(({ id, time, paths: [path = ''] = [], tags: [writer = ''] = [] }) => {
      const image = path.startsWith(imageStart) ? decodeURIComponent(path.slice(imageStart.length)) : undefined;
      const isOwn = image !== undefined || path === `/${swarmFileName(clusterId)}`;
      return isOwn ? [{ id, timeMs: Date.parse(time), path, image, writer }] : [];
    })
    .sort((a, b) => a.timeMs - b.timeMs);
}

/**
 * Frames the input of the script's `store`: each part after its length, and then a length of 0. So the script notices a
 * stream that was cut off.
 */
export async function* framed(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const part of parts) {
    if (part.length > 0) yield Buffer.concat([Buffer.from(`${part.length}\n`), part]);
  }
  yield Buffer.from('0\n');
}

/** Why the program has ended with this code: its own reason, what restic said last, and the remedy. */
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
