import { basename, dirname, join, resolve } from 'node:path';

import { Code, isSwarmError, SwarmError, refusal } from '../../../base/index.js';
import { openTask, outputData, tunnelEnd, type TaskAction, type Tunnel } from '../../../rpc/index.js';
import type { Connection, Report } from '../../connection.js';
import { reportingBytes, type TransferEvent } from '../../transfer.js';

/** The bit of directories in a mode. Source: Go's `fs.FileMode`, which the Engine API uses. */
const DIRECTORY_MODE = 2 ** 31;

/** The first matches a path that must be a folder, and the second one that means a folder's content. */
const AS_FOLDER = /\/\.?$/;
const AS_CONTENT = /(^|\/)\.\.?\/*$|^\/+$/;

interface PathStat {
  readonly mode: number;
  /** Absolute; empty unless the path is a link. */
  readonly linkTarget: string;
}

type Bytes = AsyncIterable<Uint8Array>;

/** `skipped`: it is not a file, folder or link. */
export type CopyEvent = TransferEvent | { readonly kind: 'skipped'; readonly path: string };

export interface UnpackTarget {
  /** The path of the copy. */
  readonly root: string;
  /** Whether names in the archive begin with that of the source, for which `root` stands. */
  readonly hasTop: boolean;
}

/** The files of the user's machine. */
export interface LocalFiles {
  /** Does not follow a link. Undefined if nothing is there. */
  kindOf(path: string): 'link' | 'folder' | 'file' | undefined;
  /** Follows links. */
  exists(path: string): boolean;
  /** The absolute path, after its links if it exists. */
  realPath(path: string): string;
  pack(path: string, top: string, report: Report<CopyEvent>): Bytes;
  unpack(archive: Bytes, target: UnpackTarget, report: Report<CopyEvent>): Promise<void>;
}

/** A copy from or to a task. It follows the rules of `docker cp`. */
export interface Copy {
  readonly connection: Connection;
  readonly taskId: string;
  readonly followsLink: boolean;
  readonly asTaskUser: boolean;
  readonly files: LocalFiles;
  readonly report: Report<CopyEvent>;
}

/** A tar archive of a path in the task. */
export async function* readArchive(job: Copy, source: string): Bytes {
  const value = job.followsLink ? (await follow(job, source)).path : source;
  using tunnel = await open(job, { case: 'readArchive', value });
  yield* reportingBytes(outputData(tunnel), job.report);
}

/** Unpacks a tar archive in a folder of the task. */
export async function writeArchive(job: Copy, archive: Bytes, target: string): Promise<void> {
  await send(job, archive, (await follow(job, target)).path);
}

export async function copyFromTask(job: Copy, source: string, target: string): Promise<void> {
  const { files, report } = job;
  const path = job.followsLink ? (await follow(job, source)).path : source;
  const hasTop = !AS_FOLDER.test(path) && !AS_CONTENT.test(path);
  using tunnel = await open(job, { case: 'readArchive', value: hasTop ? path : `${resolve('/', path)}/.` });
  const kind = files.kindOf(target);
  // An earlier copy from the task may have created the link, so it is not followed.
  if (kind === 'link') throw refusal(`${target} is a link: remove it, or name what it points to`);
  const there = { path: files.realPath(target), isFolder: kind && kind === 'folder' };
  const root = rootOf({ source, target }, statIn(tunnel).mode >= DIRECTORY_MODE, there);
  if (!files.exists(dirname(root))) throw noFolder(dirname(root));
  await files.unpack(reportingBytes(outputData(tunnel), report), { root, hasTop }, report);
}

export async function copyToTask(job: Copy, source: string, target: string): Promise<void> {
  const { files, report } = job;
  const there = await follow(job, target);
  if (files.kindOf(source) === undefined) {
    throw new SwarmError(Code.NOT_FOUND, `no such file or directory on this machine: ${source}`);
  }
  if (job.followsLink && !files.exists(source))
    throw new SwarmError(Code.NOT_FOUND, `${source} is a broken symbolic link`);
  const path = job.followsLink ? files.realPath(source) : source;
  const root = rootOf({ source, target }, files.kindOf(path) === 'folder', there);
  // A folder that only gets content keeps its own mode and owner.
  const [directory, top] =
    there.isFolder === true && root === there.path ? [root, ''] : [dirname(root), basename(root)];
  await send(job, files.pack(path, top, report), directory);
}

async function send(job: Copy, archive: Bytes, directory: string): Promise<void> {
  const value = { directory, keepsKinds: true, asTaskUser: job.asTaskUser };
  using tunnel = await open(job, { case: 'writeArchive', value });
  tunnel.feed(reportingBytes(archive, job.report));
  await tunnelEnd(tunnel);
}

/** A path after its links. `isFolder` is undefined if nothing is there. */
interface ResolvedPath {
  readonly path: string;
  readonly isFolder: boolean | undefined;
}

/** The path of the copy. It depends only on the user's arguments, never on a name from the task. */
function rootOf(
  { source, target }: Record<'source' | 'target', string>,
  isFolder: boolean,
  there: ResolvedPath,
): string {
  if (there.isFolder === true) return AS_CONTENT.test(source) ? there.path : join(there.path, basename(source));
  if (isFolder && there.isFolder === false) {
    throw refusal(`${target} is a file, and ${source} a folder: name another target`);
  }
  if (!isFolder && AS_FOLDER.test(target)) throw noFolder(target);
  return there.path;
}

async function follow(job: Copy, given: string): Promise<ResolvedPath> {
  const path = resolve('/', given);
  const own = await statOf(job, path);
  const stat = own?.linkTarget ? await statOf(job, own.linkTarget) : own;
  return { path: own?.linkTarget || path, isFolder: stat && stat.mode >= DIRECTORY_MODE };
}

async function statOf(job: Copy, path: string): Promise<PathStat | undefined> {
  try {
    using tunnel = await open(job, { case: 'statPath', value: path });
    return statIn(tunnel);
  } catch (error) {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    throw error;
  }
}

function open({ connection, taskId }: Copy, action: TaskAction): Promise<Tunnel> {
  return openTask(connection.tunnels, taskId, action, connection.signal);
}

function statIn({ ready }: Tunnel): PathStat {
  return JSON.parse(ready.answer) as PathStat;
}

function noFolder(path: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `the target has no folder ${path}: create it first`);
}
