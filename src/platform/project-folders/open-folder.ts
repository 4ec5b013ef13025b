import { execFile } from 'node:child_process';
import { constants, type Stats } from 'node:fs';
import {
  chmod,
  lchown,
  lstat,
  lutimes,
  mkdir,
  open,
  readdir,
  readlink,
  realpath,
  rename,
  rm,
  symlink,
  type FileHandle,
} from 'node:fs/promises';
import { promisify } from 'node:util';

import { digestOfContent, SENT_BYTES_MAX, type SentFile } from '../../features/data/model/sent-files.js';

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;

/** The name of a file until it is whole. A crash leaves it behind. */
export const FRESH = '.swarmkit-partial';

type Visitor = (parent: OpenFolder, name: string, path: string) => Promise<void>;

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * A directory of a volume. Containers may put a link in the place of anything in it at any time, so root reaches each
 * entry through the descriptor of its directory, and follows no link.
 */
export class OpenFolder implements AsyncDisposable {
  private constructor(private readonly handle: FileHandle) {}

  static async at(path: string): Promise<OpenFolder> {
    return new OpenFolder(await open(path, O_RDONLY | O_DIRECTORY));
  }

  /** Only for calls that follow no link at the end of a path. */
  pathOf(name: string): string {
    return `/proc/self/fd/${this.handle.fd}/${name}`;
  }

  names(): Promise<readonly string[]> {
    return readdir(this.pathOf('.'));
  }

  stat(name = '.'): Promise<Stats | undefined> {
    return lstat(this.pathOf(name)).catch(unlessMissing);
  }

  async owner(): Promise<Owner> {
    const { uid, gid } = await this.handle.stat();
    return { uid, gid };
  }

  async enter(name: string): Promise<OpenFolder> {
    return new OpenFolder(await open(this.pathOf(name), O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  }

  /** Works in the directory that has this path, and makes the directories on the way. */
  async withParentOf<T>(path: string, work: (parent: OpenFolder, name: string) => Promise<T>): Promise<T> {
    const [first = '', ...rest] = path.split('/');
    if (rest.length === 0) return work(this, first || '.');
    if ((await this.stat(first)) === undefined) await this.makeFolder(first, 0o755, await this.owner());
    await using inner = await this.enter(first);
    return await inner.withParentOf(rest.join('/'), work);
  }

  /** The same, but it makes nothing. Undefined if one of the directories on the way is missing, or is none. */
  async inParentOf<T>(path: string, work: (parent: OpenFolder, name: string) => Promise<T>): Promise<T | undefined> {
    const [first = '', ...rest] = path.split('/');
    if (rest.length === 0) return work(this, first || '.');
    if ((await this.stat(first))?.isDirectory() !== true) return undefined;
    await using inner = await this.enter(first);
    return await inner.inParentOf(rest.join('/'), work);
  }

  /** Visits what a directory holds before the directory. */
  async walk(visit: Visitor, prefix = ''): Promise<void> {
    for (const name of await this.names()) await this.walkFrom(name, visit, prefix);
  }

  /** The same for one entry. */
  async walkFrom(name: string, visit: Visitor, prefix = ''): Promise<void> {
    if ((await this.stat(name))?.isDirectory() === true) {
      await using inner = await this.enter(name).catch(unlessMissing);
      await inner?.walk(visit, `${prefix}${name}/`);
    }
    await visit(this, name, prefix + name);
  }

  /** Undefined unless it is a plain file of at most this size. */
  async read(name: string, bytesMax: number): Promise<Buffer | undefined> {
    if ((await this.stat(name))?.isFile() !== true) return undefined;
    await using file = await open(this.pathOf(name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const stats = await file.stat();
    return stats.isFile() && stats.size <= bytesMax ? await file.readFile() : undefined;
  }

  /** Of a file's content or a link's target. Undefined for anything that cannot have been sent. */
  async digestOf(name: string): Promise<string | undefined> {
    const isLink = (await this.stat(name))?.isSymbolicLink() === true;
    const content = await (isLink ? readlink(this.pathOf(name), 'buffer') : this.read(name, SENT_BYTES_MAX));
    return content && digestOfContent(content);
  }

  /**
   * Opens a file to change it in place, because a container that mounts it by its name would not see another one.
   * Undefined unless it is a plain file with one name, which fits into memory and which no process executes.
   */
  async edit(name: string): Promise<FileHandle | undefined> {
    if ((await this.stat(name))?.isFile() !== true) return undefined;
    const file = await open(this.pathOf(name), O_RDWR | O_NOFOLLOW | O_NONBLOCK).catch(() => undefined);
    const stats = await file?.stat();
    if (stats?.isFile() === true && stats.nlink === 1 && stats.size <= SENT_BYTES_MAX) return file;
    await file?.close();
    return undefined;
  }

  /** For a file or a directory. */
  async chmod(name: string, mode: number): Promise<void> {
    await using file = await open(this.pathOf(name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    await file.chmod(mode);
  }

  /** Puts all that was written to its file system on the disk. */
  async flush(): Promise<void> {
    await promisify(execFile)('sync', ['-f', await realpath(this.pathOf('.'))]);
  }

  async makeFolder(name: string, mode: number, { uid, gid }: Owner): Promise<void> {
    if ((await this.stat(name)) === undefined) await mkdir(this.pathOf(name), 0o700);
    await using inner = await this.enter(name);
    await inner.handle.chown(uid, gid);
    await chmod(inner.pathOf('.'), mode);
  }

  /** A file or link appears whole or not at all. */
  async write(name: string, { kind, mode, content, changedMs }: Omit<SentFile, 'path'>, owner: Owner): Promise<void> {
    if (kind === 'folder') return this.makeFolder(name, mode, owner);
    const fresh = this.pathOf(FRESH);
    await rm(fresh, { force: true });
    if (kind === 'link') await symlink(Buffer.from(content), fresh);
    else {
      await using file = await open(fresh, 'wx', 0o600);
      await file.writeFile(content);
      await file.chmod(mode);
    }
    await lchown(fresh, owner.uid, owner.gid);
    if (changedMs !== undefined) await lutimes(fresh, changedMs / 1_000, changedMs / 1_000);
    await rename(fresh, this.pathOf(name));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.handle.close();
  }
}

/** Gives a file that {@link OpenFolder.edit} has opened other content. */
export async function overwrite(file: FileHandle, content: Uint8Array): Promise<void> {
  for (let at = 0; at < content.length; ) at += (await file.write(content, at, content.length - at, at)).bytesWritten;
  await file.truncate(content.length);
}

export function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
  return undefined;
}
