import { posix } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

import type { ContainerAside, LocalVolumes } from '../../../agent/exec/index.js';
import { create, OwnFilesSchema, type ContainerDetails } from '../../../api/index.js';
import { argv, commandLine, errorText, humanSize, isSwarmError, NEVER, refusal } from '../../../base/index.js';
import { isData, likeliestDataFirst } from '../../../features/adoption/model/data-files.js';
import {
  isDiscarded,
  pathsToDiscard,
  totalOf,
  type SizedFile,
} from '../../../features/adoption/model/discarded-files.js';
import { LARGE_BYTES, LAST_LOG_LINES, LOG_FILE, spaceFor } from '../../../features/adoption/model/own-files.js';
import {
  firstFilesOf,
  isBelowMount,
  isDispensable,
  writtenDirectories,
  writtenPaths,
  type PathChange,
} from '../../../features/adoption/model/written-directories.js';
import { judgeDeletion } from '../../../features/data/model/index.js';
import { OLD_COPY_LABEL } from '../../../features/data/model/old-copies.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { measureDisk } from '../../../platform/system/machine-usage.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { lengthOf, logSize, logText, type LoggingContainer } from './saved-log.js';
import { filterTar, type TarEntry } from './tar-filter.js';

/** The directory of a container's files in the volume that keeps them. */
const FILES_DIRECTORY = 'files';
/** Lists what the user has chosen to discard. */
const DISCARDED_FILE = 'discarded.txt';

/** The kinds of changes, indexed by the engine's numbers. Source: Docker Engine API, changes of a container. */
const CHANGE_KINDS = ['modified', 'added', 'deleted'] as const;

/** The bit of a directory in a mode. Source: Go's `fs.FileMode`. */
const DIRECTORY_MODE = 2 ** 31;

/** A plan asks the engine about this many changed paths. The others count as files. */
const LOOKUPS_MAX = 50;

/** A plan names the files that it would discard if the container has at most this many. Each costs a request. */
const MEASURED_FILES_MAX = 200;

/** A sparse file takes its full size in the copy, so the free space is checked again before a file of this size. */
const CHECKED_FILE_BYTES = 16 * 2 ** 20;

export interface AsideVolumes extends Pick<LocalVolumes, 'inspect' | 'create' | 'remove'> {
  unpack(name: string, directory: string, archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
}

interface AsideDeps {
  readonly engine: Engine;
  readonly volumes: AsideVolumes;
  readonly signal: AbortSignal;
}

interface Container extends LoggingContainer, Pick<ContainerInspect, 'Name' | 'Created' | 'State'> {
  readonly Mounts?: readonly { readonly Destination: string }[] | null;
}

/**
 * For a plan: where a container has files outside its mounts, and how large they and its log are. The container runs, so
 * the engine may fail to tell: with the containerd image store, it gives up if a file vanishes while it counts.
 */
export async function describeOwnFiles(
  engine: Engine,
  id: string,
  signal: AbortSignal,
): Promise<Pick<ContainerDetails, 'writtenDirectories' | 'writtenFiles' | 'dataFiles' | 'ownFiles'>> {
  const container = await findIntact(engine, id, signal);
  if (container === undefined)
    return { writtenDirectories: [], writtenFiles: [], dataFiles: [], ownFiles: create(OwnFilesSchema) };
  const changes = await changesOf(engine, id, signal).catch(unknownAfter(signal));
  const written = writtenOutside(changes ?? [], targetsOf(container));
  const files = await lastingFiles(engine, id, written, signal);
  const toldBytes = await filesSize(engine, id, signal);
  const isMeasurable = changes !== undefined && written.length <= MEASURED_FILES_MAX;
  const needsMeasuring = toldBytes === undefined || toldBytes > LARGE_BYTES;
  const measured: SizedFile[] = [];
  for (const { path } of isMeasurable && needsMeasuring ? written : []) {
    const stat = await statOf(engine, id, path, signal);
    if (stat?.isDirectory === false) measured.push({ path, bytes: stat.bytes });
  }
  const ownFiles = create(OwnFilesSchema, {
    filesBytes: toldBytes ?? totalOf(measured),
    isSizeUnknown: toldBytes === undefined && !isMeasurable,
    isListUnknown: changes === undefined,
    discardablePaths: [...pathsToDiscard(measured)],
    logBytes: await logSize(engine, container, signal),
    freeBytes: await freeSpace(engine),
  });
  const dataFiles = await dataAmong(files, container, { engine, id, signal });
  return { writtenDirectories: writtenDirectories(files), writtenFiles: firstFilesOf(files), dataFiles, ownFiles };
}

/** One file with data from each directory that has some. Each file costs a request, so only the first ones are tried. */
async function dataAmong(
  files: readonly string[],
  { Created = '', State: { StartedAt = '' } }: Container,
  { engine, id, signal }: { readonly engine: Engine; readonly id: string; readonly signal: AbortSignal },
): Promise<string[]> {
  const starts = { createdMs: Date.parse(Created), startedMs: Date.parse(StartedAt) };
  const byDirectory = new Map<string, string>();
  for (const path of firstFilesOf(likeliestDataFirst(files))) {
    if (byDirectory.has(posix.dirname(path))) continue;
    const stat = await statOf(engine, id, path, signal);
    if (stat?.isDirectory === false && isData({ ...stat, path }, starts)) byDirectory.set(posix.dirname(path), path);
  }
  return [...byDirectory.values()];
}

/** Whether a container has files outside its mounts that programs do not create again at each start. */
export async function hasOwnFiles(engine: Engine, id: string, signal: AbortSignal): Promise<boolean> {
  const container = await findIntact(engine, id, signal);
  if (container === undefined) return false;
  const written = writtenOutside(await changesOf(engine, id, signal), targetsOf(container));
  return (await lastingFiles(engine, id, written, signal)).length > 0;
}

function writtenOutside(changes: readonly PathChange[], targets: readonly string[]): readonly PathChange[] {
  return writtenPaths(changes, targets).filter(({ path }) => !isBelowMount(path, targets));
}

async function lastingFiles(engine: Engine, id: string, written: readonly PathChange[], signal: AbortSignal) {
  const files: string[] = [];
  let lookups = 0;
  for (const { path, kind } of written.filter((change) => !isDispensable(change.path))) {
    // A directory counts as modified if a file has come and gone in it.
    const mayBeDirectory = kind === 'modified' && lookups++ < LOOKUPS_MAX;
    if (!mayBeDirectory || (await statOf(engine, id, path, signal))?.isDirectory !== true) files.push(path);
  }
  return files;
}

/**
 * As `ComposeProjects.setAside` describes. It works through the engine's API, and so with any image store. A repetition
 * writes all files again, because an earlier attempt may have ended anywhere.
 */
export async function setAside(aside: ContainerAside, deps: AsideDeps): Promise<boolean> {
  const { engine, volumes, signal } = deps;
  const { id, volume } = aside;
  const earlier = await volumes.inspect(volume, signal);
  const container = await findIntact(engine, id, signal);
  if (container === undefined) return earlier !== undefined;
  if (earlier !== undefined && earlier.labels[OLD_COPY_LABEL] !== aside.labels[OLD_COPY_LABEL])
    throw refusal(`the volume ${volume} exists already, and is no copy of this container: remove that volume`);
  try {
    return await copy(container, aside, deps);
  } catch (error) {
    // A partial copy would only fill the disk, so it is removed, unless the container is gone by now.
    if ((await findIntact(engine, id, NEVER)) !== undefined) await volumes.remove(volume, NEVER);
    const discard = commandLine(argv`docker rm ${container.Name?.slice(1) ?? id}`);
    throw refusal(`cannot set its files and log aside: ${errorText(error)}; to discard them, run ${discard} there`);
  }
}

/** Returns whether there was anything to copy. */
async function copy(container: Container, aside: ContainerAside, deps: AsideDeps): Promise<boolean> {
  const { engine, volumes, signal } = deps;
  const { id, volume, labels, discardsFiles, discardsLog } = aside;
  const changes = await changesOf(engine, id, signal);
  const hasFiles = writtenPaths(changes, targetsOf(container)).length > 0;
  const toldBytes = hasFiles ? await filesSize(engine, id, signal) : 0;
  const allBytes = toldBytes ?? totalOf(await measureFiles(id, changes, deps));
  const filesBytes = Math.min(allBytes, discardsFiles ? LARGE_BYTES : Infinity);
  // The leader keeps trying, so a full disk must be found without reading a large log.
  await checkSpace(engine, filesBytes + (discardsLog ? 0 : await logSize(engine, container, signal)));
  const readLog = () => logText(engine, container, discardsLog ? LAST_LOG_LINES : 'all', signal);
  const logBytes = await lengthOf(readLog());
  const otherWrites = hasFiles || logBytes > 0 ? 'some' : 'none';
  if (judgeDeletion({ origin: 'given', otherWrites }).action === 'delete') return false;
  const discarded = discardsFiles ? pathsToDiscard(await measureFiles(id, changes, deps)) : [];
  await volumes.create(volume, labels, signal);
  await volumes.unpack(volume, '', topArchive(readLog(), logBytes, discarded, engine.clock.nowMs()), signal);
  if (hasFiles) await volumes.unpack(volume, FILES_DIRECTORY, changedFiles(id, changes, discarded, deps), signal);
  return true;
}

/** An archive with the log, the list of discarded paths, and an empty directory for the files. */
async function* topArchive(
  log: AsyncIterable<Buffer>,
  size: number,
  discarded: readonly string[],
  nowMs: number,
): AsyncGenerator<Uint8Array> {
  const archive = (await import('tar-stream')).pack();
  const mtime = new Date(nowMs);
  archive.entry({ name: FILES_DIRECTORY, type: 'directory', mode: 0o755, mtime });
  if (discarded.length > 0) archive.entry({ name: DISCARDED_FILE, mode: 0o600, mtime }, `${discarded.join('\n')}\n`);
  const entry = archive.entry({ name: LOG_FILE, size, mode: 0o600, mtime });
  const writing = pipeline(Readable.from(log), entry as unknown as NodeJS.WritableStream).then(
    () => archive.finalize(),
    (error: Error) => archive.destroy(error),
  );
  try {
    yield* archive as AsyncIterable<Uint8Array>;
  } finally {
    archive.destroy();
    await writing;
  }
}

/** An archive of the files that the container has changed, without the discarded ones. */
function changedFiles(id: string, changes: readonly PathChange[], discarded: readonly string[], deps: AsideDeps) {
  const discardedPaths = new Set(discarded);
  return exportChanges(id, changes, deps, async ({ path, linkedPath, size }) => {
    if (isDiscarded(path, discardedPaths) || isDiscarded(linkedPath ?? path, discardedPaths)) return false;
    if (size >= CHECKED_FILE_BYTES) await checkSpace(deps.engine, size);
    return true;
  });
}

/** The engine tells the sizes of many files only in an archive, so this reads one to its end. */
async function measureFiles(id: string, changes: readonly PathChange[], deps: AsideDeps): Promise<SizedFile[]> {
  const files: SizedFile[] = [];
  const measure = async ({ path, size }: TarEntry): Promise<boolean> => {
    if (size > 0) files.push({ path, bytes: size });
    return false;
  };
  await lengthOf(exportChanges(id, changes, deps, measure));
  return files;
}

/** An archive of the chosen changes. The engine's export has no mounts, but all files of the image. */
function exportChanges(
  id: string,
  changes: readonly PathChange[],
  { engine, signal }: AsideDeps,
  isChosen: (entry: TarEntry) => Promise<boolean>,
) {
  const paths = new Set(changes.map(({ path }) => comparable(path)));
  // A hard link to an unchanged file has nothing that the image lacks.
  const isChanged = ({ path, linkedPath }: TarEntry): boolean =>
    paths.has(comparable(path)) && paths.has(comparable(linkedPath ?? path));
  const exported = engine.client.stream({ method: 'GET', path: `${containerPath(id)}/export` }, signal);
  return filterTar(exported, async (entry) => isChanged(entry) && isChosen(entry));
}

/** The engine and Node.js put different numbers of replacement characters for bytes that are no UTF-8. */
function comparable(path: string): string {
  return path.replaceAll(/\uFFFD+/g, '\uFFFD');
}

/** Inspects the container. Undefined if it is gone, or if its removal has begun. */
async function findIntact(engine: Engine, id: string, signal: AbortSignal): Promise<Container | undefined> {
  const container = await engine.find<Container>(`${containerPath(id)}/json`, signal);
  const isBeingRemoved = container?.State.Status === 'removing' || container?.State.Status === 'dead';
  return isBeingRemoved ? undefined : container;
}

function targetsOf({ Mounts }: Container): string[] {
  return (Mounts ?? []).map(({ Destination }) => Destination);
}

async function changesOf(engine: Engine, id: string, signal: AbortSignal): Promise<PathChange[]> {
  type Changes = readonly { readonly Path: string; readonly Kind: number }[] | null;
  const changes = await engine.call<Changes>({ method: 'GET', path: `${containerPath(id)}/changes` }, signal);
  return (changes ?? []).map(({ Path, Kind }) => ({ path: Path, kind: CHANGE_KINDS[Kind] ?? 'modified' }));
}

/** Undefined if the engine cannot tell. */
async function filesSize(engine: Engine, id: string, signal: AbortSignal): Promise<number | undefined> {
  const request = { method: 'GET', path: `${containerPath(id)}/json`, query: { size: true } } as const;
  const answer = await engine.call<{ readonly SizeRw?: number }>(request, signal).catch(unknownAfter(signal));
  if (answer === undefined) return undefined;
  // With a storage driver, the engine answers -1 if it has failed to count.
  const { SizeRw = 0 } = answer;
  return SizeRw < 0 ? undefined : SizeRw;
}

/** For `catch`: undefined after an error of the engine. */
function unknownAfter(signal: AbortSignal): (error: unknown) => undefined {
  return (error) => {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return undefined;
  };
}

/** Undefined if the engine cannot tell. */
async function statOf(
  engine: Engine,
  id: string,
  path: string,
  signal: AbortSignal,
): Promise<{ readonly isDirectory: boolean; readonly bytes: number; readonly changedMs: number } | undefined> {
  try {
    const request = { method: 'HEAD', path: `${containerPath(id)}/archive`, query: { path } } as const;
    const { headers, chunks } = await engine.client.response(request, signal);
    await lengthOf(chunks);
    const answer = Buffer.from(String(headers['x-docker-container-path-stat']), 'base64').toString();
    const { mode, size, mtime } = JSON.parse(answer) as { mode: number; size: number; mtime: string };
    return { isDirectory: mode >= DIRECTORY_MODE, bytes: size, changedMs: Date.parse(mtime) };
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

async function checkSpace(engine: Engine, bytes: number): Promise<void> {
  const freeBytes = await freeSpace(engine);
  if (freeBytes === undefined || freeBytes >= spaceFor(bytes)) return;
  const needed = humanSize(BigInt(spaceFor(bytes)));
  throw refusal(`that needs ${needed} of disk space, and ${humanSize(BigInt(freeBytes))} are free`);
}

async function freeSpace(engine: Engine): Promise<number | undefined> {
  const directory = await engine.localPath(`${engine.dataDir}/volumes`);
  const disk = directory === undefined ? undefined : await measureDisk(directory).catch(() => undefined);
  return disk?.freeBytes;
}
