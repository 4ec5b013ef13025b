import {
  chmodSync,
  closeSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

import type { Header } from 'tar-stream';

import { Code, SwarmError } from '../../base/index.js';
import type { Report } from '../../features/connection.js';
import { entriesOf, type Entry } from '../../features/images/model/archive.js';
import type { CopyEvent, UnpackTarget } from '../../features/tunnels/client/copy.js';

/** Unpacks an archive from a task, which is not trusted. Writes nothing outside the root, and follows no link. */
export async function unpack(
  archive: AsyncIterable<Uint8Array>,
  target: UnpackTarget,
  report: Report<CopyEvent>,
): Promise<void> {
  const tree = new Tree(target);
  for await (const entry of entriesOf(archive)) {
    const { header } = entry;
    const path = tree.pathOf(header.name);
    if (header.type === 'file') {
      await replace(path, (fresh) => writeFile(fresh, entry));
      continue;
    }
    const linked = header.linkname ?? '';
    if (header.type === 'directory') tree.addFolder(path, header);
    else if (header.type === 'symlink') await replace(path, (fresh) => symlinkSync(linked, fresh));
    else if (header.type === 'link') await replace(path, (fresh) => linkSync(tree.pathOf(linked), fresh));
    else await report({ kind: 'skipped', path: header.name });
    for await (const _ of entry);
  }
  tree.finish();
}

/** The real folders of the copy. Nothing replaces a folder, so a path through them stays inside. */
class Tree {
  /** With their headers if they are new. */
  readonly #folders = new Map<string, Header | undefined>();

  constructor(private readonly target: UnpackTarget) {}

  pathOf(name: string): string {
    const { root, hasTop } = this.target;
    const steps = name.split('/').filter((step) => step !== '' && step !== '.');
    const path = join(root, ...steps.slice(hasTop ? 1 : 0));
    if (!steps.includes('..') && (path === root || this.#folders.has(dirname(path)))) return path;
    const text = `the task sent ${JSON.stringify(name)}, which is not in a folder of the copy: the copy was stopped`;
    throw new SwarmError(Code.PERMISSION_DENIED, text);
  }

  addFolder(path: string, header: Header): void {
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (found === undefined) mkdirSync(path, 0o700);
    else if (!found.isDirectory()) throw inTheWay(path, 'folder');
    if (!this.#folders.has(path)) this.#folders.set(path, found === undefined ? header : undefined);
  }

  /** Comes last, because a folder's mode may forbid writing into it. */
  finish(): void {
    for (const [path, header] of [...this.#folders].reverse()) if (header !== undefined) setAttributes(path, header);
  }
}

/** Makes a file under another name first, so that a broken copy leaves the old one. */
async function replace(path: string, make: (fresh: string) => Promise<void> | void): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found !== undefined && !found.isFile() && !found.isSymbolicLink()) throw inTheWay(path, 'file');
  const fresh = found === undefined ? path : join(dirname(path), `.swarmctl-${process.pid}`);
  try {
    await make(fresh);
    if (fresh !== path) renameSync(fresh, path);
  } catch (error) {
    rmSync(fresh, { force: true });
    throw error;
  }
}

async function writeFile(path: string, entry: Entry): Promise<void> {
  const file = openSync(path, 'wx', 0o600);
  try {
    for await (const data of entry) writeFileSync(file, data);
  } finally {
    closeSync(file);
  }
  setAttributes(path, entry.header);
}

/** Without set-user-id and set-group-id: the copy belongs to the user, who is often root. */
function setAttributes(path: string, { mode, mtime }: Header): void {
  chmodSync(path, mode & 0o1777);
  utimesSync(path, mtime, mtime);
}

function inTheWay(path: string, kind: 'file' | 'folder'): SwarmError {
  return new SwarmError(Code.ALREADY_EXISTS, `${path} exists and is not a ${kind}: name another target`);
}
