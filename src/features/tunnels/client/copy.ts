import { lstatSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

import { Code, isSwarmError, SwarmError, refusal } from '../../../base/index.js';
import { openTask, outputData, tunnelEnd, type TaskAction, type Tunnel } from '../../../rpc/index.js';
import { withProgress } from '../../../cli/swarmctl/byte-progress.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import { resolveTask } from '../../../cli/swarmctl/resolve.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { UsageError } from '../../../cli/swarmctl/usage-error.js';
import { packFiles } from '../../../platform/local-files/pack.js';
import { unpack } from '../../../platform/local-files/unpack.js';

/** The bit of directories in a mode. Source: Go's `fs.FileMode`, which the Engine API uses. */
const DIRECTORY_MODE = 2 ** 31;

/** A path that must be a folder, and one that means the content of a folder. */
const AS_FOLDER = /\/\.?$/;
const AS_CONTENT = /(^|\/)\.\.?\/*$|^\/+$/;

export interface CopyFlags {
  readonly followLink?: boolean;
  readonly asTaskUser?: boolean;
  readonly quiet?: boolean;
}

interface PathStat {
  readonly mode: number;
  /** Absolute; empty unless the path is a link. */
  readonly linkTarget: string;
}

interface Copy {
  readonly session: Session;
  readonly flags: CopyFlags;
  readonly open: (action: TaskAction) => Promise<Tunnel>;
  readonly counted: (archive: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>;
  readonly onSkipped: (path: string) => Promise<void>;
}

/** Copies by the rules of `docker cp`. */
export async function copy(session: Session, operands: readonly string[], flags: CopyFlags): Promise<void> {
  const [from, to] = [placeOf(operands[0] ?? ''), placeOf(operands[1] ?? '')];
  const given = from.task ?? to.task;
  if (given === undefined || (from.task !== undefined && to.task !== undefined)) {
    const example = 'as in web.1:/etc/app.conf; write a local name with a colon as ./a:b';
    throw new UsageError(`exactly one of source and target must be in a task, ${example}`);
  }
  const { id } = await resolveTask(session, given);
  const job: Copy = {
    session,
    flags,
    open: (action) => openTask(session.tunnels, id, action, session.signal),
    counted: (archive) => (flags.quiet === true ? archive : withProgress(session, archive, 'copied')),
    onSkipped: (path) => session.note(`skipped ${oneLine(path)}: it is no file, folder or link`),
  };
  await (from.task === undefined ? copyIn : copyOut)(job, from.path, to.path);
}

function placeOf(operand: string): { readonly task: string | undefined; readonly path: string } {
  const [, task, path = operand] = /^([^./:][^/:]*):(.*)$/s.exec(operand) ?? [];
  if (path === '') throw new UsageError(`${JSON.stringify(operand)}: the path is missing, as in web.1:/tmp or .`);
  return { task, path };
}

async function copyOut(job: Copy, source: string, target: string): Promise<void> {
  const { terminal } = job.session;
  if (target === '-' && terminal.columns !== undefined) {
    throw new UsageError('-: a tar archive is not for a terminal: redirect the output, or name a path');
  }
  const path = job.flags.followLink === true ? (await follow(job, source)).path : source;
  if (target === '-') {
    using whole = await job.open({ case: 'readArchive', value: path });
    for await (const data of job.counted(outputData(whole))) await terminal.write(data);
    return;
  }
  const hasTop = !AS_FOLDER.test(path) && !AS_CONTENT.test(path);
  using tunnel = await job.open({ case: 'readArchive', value: hasTop ? path : `${resolve('/', path)}/.` });
  const found = lstatSync(target, { throwIfNoEntry: false });
  // An earlier copy from the task may have made it.
  if (found?.isSymbolicLink() === true) {
    throw refusal(`${target} is a link: remove it, or name what it points to`);
  }
  const there = { path: found === undefined ? resolve(target) : realpathSync(target), isFolder: found?.isDirectory() };
  const root = rootOf({ source, target }, statIn(tunnel).mode >= DIRECTORY_MODE, there);
  if (statSync(dirname(root), { throwIfNoEntry: false }) === undefined) throw noFolder(dirname(root));
  await unpack(job.counted(outputData(tunnel)), { root, hasTop }, job.onSkipped);
}

async function copyIn(job: Copy, source: string, target: string): Promise<void> {
  const { terminal } = job.session;
  const there = await follow(job, target);
  if (source === '-') {
    if (terminal.isInputTyped) throw new UsageError('-: pipe a tar archive into this command, or name a path');
    using input = terminal.openInput(false);
    return await send(job, input, there.path);
  }
  if (lstatSync(source, { throwIfNoEntry: false }) === undefined) {
    throw new SwarmError(Code.NOT_FOUND, `no such file or directory on this machine: ${source}`);
  }
  const path = job.flags.followLink === true ? realpathSync(source) : source;
  const root = rootOf({ source, target }, lstatSync(path).isDirectory(), there);
  // A folder that only gets content keeps its own mode and owner.
  const [directory, top] =
    there.isFolder === true && root === there.path ? [root, ''] : [dirname(root), basename(root)];
  await send(job, packFiles(path, top, job.onSkipped), directory);
}

async function send(job: Copy, archive: AsyncIterable<Uint8Array>, directory: string): Promise<void> {
  const value = { directory, keepsKinds: true, asTaskUser: job.flags.asTaskUser === true };
  using tunnel = await job.open({ case: 'writeArchive', value });
  tunnel.feed(job.counted(archive));
  await tunnelEnd(tunnel);
}

/** A path after its links. `isFolder` is undefined if nothing is there. */
interface Found {
  readonly path: string;
  readonly isFolder: boolean | undefined;
}

/** The path that the copy gets. Only the user's words decide it, never a name from the task. */
function rootOf({ source, target }: Record<'source' | 'target', string>, isFolder: boolean, there: Found): string {
  if (there.isFolder === true) return AS_CONTENT.test(source) ? there.path : join(there.path, basename(source));
  if (isFolder && there.isFolder === false) {
    throw refusal(`${target} is a file, and ${source} a folder: name another target`);
  }
  if (!isFolder && AS_FOLDER.test(target)) throw noFolder(target);
  return there.path;
}

async function follow(job: Copy, given: string): Promise<Found> {
  const path = resolve('/', given);
  const own = await statOf(job, path);
  const stat = own?.linkTarget ? await statOf(job, own.linkTarget) : own;
  return { path: own?.linkTarget || path, isFolder: stat && stat.mode >= DIRECTORY_MODE };
}

async function statOf({ open }: Copy, path: string): Promise<PathStat | undefined> {
  try {
    using tunnel = await open({ case: 'statPath', value: path });
    return statIn(tunnel);
  } catch (error) {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    throw error;
  }
}

function statIn({ ready }: Tunnel): PathStat {
  return JSON.parse(ready.answer) as PathStat;
}

function noFolder(path: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `the target has no folder ${path}: make it first`);
}
