import { resolve } from 'node:path';
import { buffer, text } from 'node:stream/consumers';

import { minuteText } from '../../api/index.js';
import { Code, invalid, isSwarmError, oneLine, refusal, SwarmError, type Disk } from '../../base/index.js';
import {
  BACKUP_FAILURES,
  parseRecoveryFile,
  RECOVERY_FILE_BYTES_MAX,
  wantedFor,
  type RecoveryFile,
  type WantedSnapshots,
} from '../../features/backups/model/index.js';
import {
  swarmFailure,
  swarmProgram,
  swarmSnapshots,
  type SwarmSnapshot,
} from '../../features/backups/model/swarm-series.js';
import { isBackupFile, openingSecrets } from '../../features/operator/manager/index.js';
import { dockerOutput } from '../../platform/machines/docker-command.js';

/** The keys come as input, so that neither the list of processes nor the engine's disk has them. */
const TAKE_KEYS = ['-c', 'cat >/run/secrets/restic.env && exec "$@"', 'sh'];

/** What docker itself ends with, as when it cannot pull the image. */
const DOCKER_FAILURES: readonly unknown[] = [1, 125, 126, 127];

const LISTED_MAX = 10;

/** A backup file on this machine, and what else its origin has. */
export interface BackupSource {
  readonly path: string;
  readonly secret: readonly Uint8Array[];
  /** Resolves with false if the origin lacks the image. */
  readonly loadImage: (image: string) => Promise<boolean>;
}

export interface SourceRequest {
  /** A recovery file, or a backup. */
  readonly file: string;
  /** What messages call it. */
  readonly name: string;
  readonly keyFile?: string | undefined;
  readonly snapshot?: string | undefined;
  /** Takes what is fetched. */
  readonly scratch: string;
}

export async function openSource(request: SourceRequest, disk: Disk): Promise<BackupSource> {
  const { name, keyFile, snapshot } = request;
  const path = resolve(request.file);
  const start = await startOf(path, disk);
  if (!isBackupFile(start)) {
    if (keyFile !== undefined)
      throw invalid(`--key-file: ${name} is not a backup file, and a recovery file has its key`);
    return fetchState(parseRecoveryFile(start, name), request, disk);
  }
  if (snapshot !== undefined) throw invalid(`--snapshot: ${name} is a single backup, not a recovery file`);
  if (keyFile === undefined) throw invalid(`${name} is a backup file: name the file with its key, with --key-file`);
  const secret = openingSecrets(await disk.readFile(resolve(keyFile)), '--key-file');
  return { path, secret, loadImage: async () => false };
}

async function startOf(path: string, disk: Disk): Promise<Uint8Array> {
  const file = await disk.open(path, { create: false, mode: 0o600 });
  try {
    return await file.read(0, RECOVERY_FILE_BYTES_MAX);
  } finally {
    await file.close();
  }
}

async function fetchState(recovery: RecoveryFile, request: SourceRequest, disk: Disk): Promise<BackupSource> {
  const secret = openingSecrets(recovery.backupKey, `SWARMKIT_KEY in ${request.name}`);
  const restic = (...args: readonly string[]) => runRestic(recovery, request.name, args);
  const list = async (wanted: WantedSnapshots) =>
    swarmSnapshots(await text(restic('list', wanted)), recovery.clusterId);
  const all = await list(wantedFor(request.snapshot)).catch(async (error: unknown) => {
    if (!isSwarmError(error, Code.DATA_LOSS)) throw error;
    throw refusal(`${error.message}. The newest that can be read are ${newestOf(await list('readable'))}`);
  });
  const state = chosenState(all, recovery, request.snapshot);
  const path = `${request.scratch}/backup ${state.id.slice(0, 8)}`;
  await disk.writeFileAtomic(path, await buffer(restic('fetch', state.id, state.path)), 0o600);
  const loadImage = async (image: string): Promise<boolean> => {
    const found = all.findLast((one) => one.image === image);
    if (found === undefined) return false;
    const failed = (_: unknown, errors: string): Error => refusal(`docker cannot load ${image}: ${oneLine(errors)}`);
    await text(dockerOutput(['load', '--quiet'], restic('fetch', found.id, found.path), failed));
    return true;
  };
  return { path, secret, loadImage };
}

function chosenState(all: readonly SwarmSnapshot[], { clusterId }: RecoveryFile, selector = ''): SwarmSnapshot {
  const states = all.filter(({ image }) => image === undefined);
  const chosen = states.findLast(({ id }) => id.startsWith(selector));
  if (chosen !== undefined) return chosen;
  const text =
    states.length === 0
      ? `the repository has no backup of the swarm ${clusterId}: check RESTIC_REPOSITORY, or take a newer recovery file`
      : `--snapshot: the swarm has no backup ${selector}; its newest are ${newestOf(all)}`;
  throw new SwarmError(Code.NOT_FOUND, text);
}

function newestOf(all: readonly SwarmSnapshot[]): string {
  const newest = all.filter(({ image }) => image === undefined).slice(-LISTED_MAX);
  return newest.map(({ id, timeMs }) => `${id.slice(0, 8)} of ${minuteText(timeMs)}`).join(', ') || 'none';
}

function runRestic({ image, keys }: RecoveryFile, name: string, args: readonly string[]): AsyncIterable<Uint8Array> {
  const run = ['run', '--rm', '--interactive', '--log-driver=none', '--tmpfs=/run/secrets', '--entrypoint=sh'];
  return dockerOutput(
    [...run, '--', image, ...TAKE_KEYS, ...swarmProgram(), ...args],
    `${keys}\n`,
    (code, errors) =>
      new SwarmError(
        code === BACKUP_FAILURES.unlisted.exitCode ? Code.DATA_LOSS : Code.FAILED_PRECONDITION,
        DOCKER_FAILURES.includes(code)
          ? `docker cannot run ${image} (${oneLine(errors).slice(-300)}): let this machine pull it, or correct SWARMKIT_IMAGE in ${name}`
          : swarmFailure(code, errors, name),
      ),
  );
}
