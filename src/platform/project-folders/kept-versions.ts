import { randomBytes } from 'node:crypto';
import { rename, rmdir, unlink, type FileHandle } from 'node:fs/promises';

import { fromJsonString, toJsonString } from '@bufbuild/protobuf';

import {
  create,
  FileConflict_Kept,
  FileConflictSchema,
  type ConflictChoice,
  type FileConflict,
  type ListedFile,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { isBelowRoot, SENT_BYTES_MAX, type SentFile } from '../../features/data/model/sent-files.js';
import { wouldReplace } from '../../features/folders/model/merge.js';
import { OpenFolder, overwrite, unlessMissing, type Owner } from './open-folder.js';
import { SentList } from './sent-list.js';

const { SERVICE, PROJECT, DELETION } = FileConflict_Kept;

/** The directory lies in the volume, so moves and backups carry it. A random suffix hides it from a site's visitors. */
export const KEPT_PREFIX = '.swarmkit-kept-';

const RECORD = /^([\da-f]{10})\.json$/;
const RECORD_BYTES_MAX = 8192;

/** They fit into one message. */
const LISTED_MAX = 500;

/** The conflicts in a volume, after the chosen one is resolved. If there are too many, settled ones are left out first. */
export async function conflictsIn(directory: string, choice: ConflictChoice, nowMs: number): Promise<FileConflict[]> {
  await using root = await OpenFolder.at(directory);
  await using versions = await KeptVersions.of(root, nowMs);
  if (choice.id !== '') await versions.resolve(choice);
  const all = versions.all().sort((a, b) => Number(b.isSettled) - Number(a.isSettled) || a.atMs - b.atMs);
  return [...all, ...(await foreseenIn(root, choice.planned))].slice(-LISTED_MAX);
}

async function foreseenIn(root: OpenFolder, planned: readonly ListedFile[]): Promise<FileConflict[]> {
  if (planned.length === 0) return [];
  const list = await SentList.of(root);
  const conflicts: FileConflict[] = [];
  for (const { path, digest } of planned.filter((file) => isBelowRoot(file.path))) {
    const known = list.get(path);
    const live = await root.inParentOf(path, (parent, name) => parent.digestOf(name));
    if (known !== undefined && wouldReplace(known, digest, live)) conflicts.push(create(FileConflictSchema, { path }));
  }
  return conflicts;
}

/** The versions of files that are not in use after a conflict. Each has the name of its id, beside a record. */
export class KeptVersions implements AsyncDisposable {
  readonly #byPath = new Map<string, readonly FileConflict[]>();
  #folder: OpenFolder | undefined;

  private constructor(
    private readonly root: OpenFolder,
    private readonly name: string,
    private readonly nowMs: number,
  ) {}

  static async of(root: OpenFolder, nowMs: number): Promise<KeptVersions> {
    const name = (await root.names()).find((one) => one.startsWith(KEPT_PREFIX));
    const versions = new KeptVersions(root, name ?? KEPT_PREFIX + randomBytes(12).toString('hex'), nowMs);
    if (name === undefined) return versions;
    const folder = await versions.#open();
    for (const one of await folder.names()) {
      const conflict = await recordIn(folder, one);
      if (conflict !== undefined) versions.#byPath.set(conflict.path, [...versions.#of(conflict.path), conflict]);
    }
    return versions;
  }

  all(): FileConflict[] {
    return [...this.#byPath.values()].flat();
  }

  /** The project has another version now. What a service wrote stays until the user discards it. */
  async dropSent(path: string): Promise<void> {
    for (const conflict of this.#of(path)) if (conflict.kept !== SERVICE) await this.#remove(conflict);
  }

  async keepSent(file: SentFile, owner: Owner): Promise<void> {
    const id = await this.#add(file.path, PROJECT);
    await (await this.#open()).write(id, file, owner);
  }

  async keepDeletion(path: string): Promise<void> {
    await this.#add(path, DELETION);
  }

  /** @param edited the live file, if it is going to be changed in place. */
  async keepLive(parent: OpenFolder, name: string, path: string, edited: FileHandle | undefined): Promise<void> {
    await this.#putAside(parent, name, await this.#add(path, SERVICE), edited);
  }

  async resolve({ id, discard }: ConflictChoice): Promise<void> {
    const conflict = this.all().find((one) => one.id === id);
    if (conflict === undefined) throw new SwarmError(Code.NOT_FOUND, `conflict ${id} is already resolved`);
    if (!discard) await this.root.withParentOf(conflict.path, (parent, name) => this.#take(conflict, parent, name));
    await this.#remove(conflict);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#folder === undefined) return;
    await this.#folder[Symbol.asyncDispose]();
    await rmdir(this.root.pathOf(this.name)).catch(() => undefined);
  }

  async #take({ id, path, kept }: FileConflict, parent: OpenFolder, name: string): Promise<void> {
    const folder = await this.#open();
    const list = await SentList.of(this.root);
    const content = await folder.read(id, SENT_BYTES_MAX);
    const digest = await folder.digestOf(id);
    await using edited = content && (await parent.edit(name));
    if ((await parent.stat(name)) !== undefined) {
      const written = list.get(path)?.written;
      const isSent = written !== undefined && written === (await parent.digestOf(name));
      await this.#putAside(parent, name, await this.#add(path, isSent ? PROJECT : SERVICE, true), edited);
    }
    if (content !== undefined && edited !== undefined) await overwrite(edited, content);
    else if (kept !== DELETION) await rename(folder.pathOf(id), parent.pathOf(name));
    list.set(path, {
      ...list.get(path),
      ...(kept === PROJECT ? { written: digest, isData: false } : { written: undefined }),
    });
    await list.save();
  }

  async #putAside(parent: OpenFolder, name: string, id: string, edited: FileHandle | undefined): Promise<void> {
    const folder = await this.#open();
    if (edited === undefined) return rename(parent.pathOf(name), folder.pathOf(id));
    const stats = await edited.stat();
    await folder.write(id, { kind: 'file', mode: stats.mode & 0o777, content: await edited.readFile() }, stats);
    await folder.flush();
  }

  /** The record comes first, so that a crash leaves no version without its path. Returns the new id. */
  async #add(path: string, kept: FileConflict_Kept, isSettled = false): Promise<string> {
    const id = randomBytes(5).toString('hex');
    for (const earlier of this.#of(path))
      if (!earlier.isSettled && earlier.kept === kept) await this.#put({ ...earlier, isSettled: true });
    await this.#put(create(FileConflictSchema, { id, path, kept, isSettled, atMs: this.nowMs }));
    return id;
  }

  async #put(conflict: FileConflict): Promise<void> {
    const folder = await this.#open();
    const content = Buffer.from(toJsonString(FileConflictSchema, conflict));
    await folder.write(`${conflict.id}.json`, { kind: 'file', mode: 0o600, content }, await folder.owner());
    this.#byPath.set(conflict.path, [...this.#others(conflict), conflict]);
  }

  async #remove(conflict: FileConflict): Promise<void> {
    const folder = await this.#open();
    const remove = async (parent: OpenFolder, name: string): Promise<void> =>
      ((await parent.stat(name))?.isDirectory() ? rmdir : unlink)(parent.pathOf(name)).catch(unlessMissing);
    await folder.walkFrom(conflict.id, remove);
    await remove(folder, `${conflict.id}.json`);
    this.#byPath.set(conflict.path, this.#others(conflict));
  }

  #of(path: string): readonly FileConflict[] {
    return this.#byPath.get(path) ?? [];
  }

  #others({ path, id }: FileConflict): readonly FileConflict[] {
    return this.#of(path).filter((other) => other.id !== id);
  }

  async #open(): Promise<OpenFolder> {
    const { root, name } = this;
    if ((await root.stat(name)) === undefined) await root.makeFolder(name, 0o700, await root.owner());
    return (this.#folder ??= await root.enter(name));
  }
}

/** Services can write to the directory, so a record may be anything. */
async function recordIn(folder: OpenFolder, name: string): Promise<FileConflict | undefined> {
  const id = RECORD.exec(name)?.[1];
  if (id === undefined) return undefined;
  try {
    const text = String(await folder.read(name, RECORD_BYTES_MAX));
    const conflict = { ...fromJsonString(FileConflictSchema, text, { ignoreUnknownFields: true }), id };
    const isWhole = conflict.kept === DELETION || (await folder.stat(id)) !== undefined;
    return isWhole && isBelowRoot(conflict.path) && Number.isFinite(conflict.atMs) ? conflict : undefined;
  } catch {
    return undefined;
  }
}
