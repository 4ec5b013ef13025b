import { constants, fstatSync, readlinkSync, statSync, type Stats } from 'node:fs';

import { Descriptor, hasVanished, LastDirectory, RAW } from '../descriptors.js';
import { isSameVersion, scanFiles, typeOf, versionOf, type FileVersion } from '../file-scan.js';
import { dataBytesOf, isOnReliableFileSystem } from '../holes.js';
import { errorAt, nameOf, parentOf, shownRawPath } from '../paths.js';
import type { SystemCalls } from '../system-calls.js';
import { checksumOf, digestOf, type Change } from './changes.js';
import { BlockComparer, NO_BLOCKS, type SentBlocks } from './sent-blocks.js';

/** A younger version is not reliable: file systems may count whole seconds, and direct I/O ends after it sets the time. */
const SETTLED_MS = 5_000;

/** The identity of all directories, which are known only by their paths. */
const DIRECTORY = '';

export interface ChangeSenderDeps {
  readonly system: SystemCalls;
  readonly nowMs: () => number;
  readonly send: (change: Change, data?: Uint8Array) => void;
  /** Called often, with how much of the changed files this pass has read. */
  readonly progress: (bytes: number, totalBytes: number) => void;
}

/** A file or directory as the receiver has it. */
interface SentFile {
  readonly identity: string;
  readonly ino: number;
  paths: readonly string[];
  blocks: SentBlocks;
  /** Only set if each change since the file was read gives it another version. */
  version: FileVersion | undefined;
  sentInPass: number;
}

/** Sends a directory that is in use, and then what has changed in it. All calls block. README.md has the rules. */
export class ChangeSender implements Disposable {
  readonly #root: Descriptor;
  readonly #comparer: BlockComparer;
  /** By path. A directory comes before its entries. */
  readonly #entries = new Map<string, { readonly file: SentFile; seenInPass: number }>();
  readonly #byIdentity = new Map<string, SentFile>();
  readonly #reliableDevices = new Map<number, boolean>();
  /** Their metadata are sent last, because each change of an entry changes their time. */
  readonly #changedDirectories = new Set<string>();
  #pass = { number: 0, isFinal: false, bytes: 0, totalBytes: 0 };

  constructor(
    private readonly directory: string,
    private readonly deps: ChangeSenderDeps,
  ) {
    this.#root = Descriptor.directoryAt(directory);
    this.#comparer = new BlockComparer(deps.system);
    this.#add('', DIRECTORY, 0);
  }

  /**
   * Returns the digest.
   * @param isFinal whether all writers have stopped. The receiver then ends up with an exact copy.
   */
  pass(isFinal: boolean): string {
    this.#pass = { number: this.#pass.number + 1, isFinal, bytes: 0, totalBytes: 0 };
    if (isFinal) this.deps.send({ kind: 'verify' });
    const { changed, inodes, digest } = this.#scan();
    // This frees space first. Renamed files keep their old names until they have the new ones.
    this.#removeUnseen(({ identity, ino }) => identity !== DIRECTORY && !inodes.has(ino));
    this.#forEach(changed.reverse(), (path, found, parent) => this.#sendEntry(path, found, parent));
    this.#removeUnseen(() => true);
    this.#forEach(this.#changedDirectories, (path, found) => {
      const file = this.#entries.get(path)?.file;
      if (file !== undefined && fstatSync(found.fd).isDirectory()) this.#sendFile(path, found, file);
      else this.#tolerateChange(path);
    });
    this.#changedDirectories.clear();
    if (statSync(this.directory, { throwIfNoEntry: false })?.ino !== fstatSync(this.#root.fd).ino) {
      throw new Error('its directory was removed during the move');
    }
    this.deps.send({ kind: 'end' });
    return digest;
  }

  [Symbol.dispose](): void {
    this.#root[Symbol.dispose]();
  }

  #scan(): { readonly changed: string[]; readonly inodes: ReadonlySet<number>; readonly digest: string } {
    const changed = new Array<string>();
    const inodes = new Set<number>();
    let entries = 0;
    let bytes = 0;
    scanFiles(this.#root, undefined, (path, stats) => {
      const entry = this.#entries.get(path);
      const size = stats.isFile() ? stats.size : 0;
      entries++;
      bytes += size;
      this.deps.progress(0, 0);
      if (entry !== undefined) entry.seenInPass = this.#pass.number;
      if (isSameVersion(entry?.file.version, stats)) return;
      if (stats.isFile() && !inodes.has(stats.ino)) this.#pass.totalBytes += dataBytesOf(stats);
      changed.push(path);
      inodes.add(stats.ino);
    });
    return { changed, inodes, digest: digestOf(entries, bytes) };
  }

  #forEach(paths: Iterable<string>, work: (path: string, found: Descriptor, parent: Descriptor) => void): void {
    using directories = new LastDirectory(this.#root);
    for (const path of paths) {
      try {
        const parent = directories.at(parentOf(path));
        using found = parent.find(nameOf(path));
        work(path, found, parent);
      } catch (error) {
        if (!hasVanished(error)) throw errorAt('read', path, error);
        this.#tolerateChange(path);
      }
      this.#count(0);
    }
  }

  #sendEntry(path: string, found: Descriptor, parent: Descriptor): void {
    const { dev, ino, mode, rdev } = fstatSync(found.fd, { bigint: true });
    const type = typeOf(Number(mode));
    const hasParent = this.#entries.get(parentOf(path))?.file.identity === DIRECTORY;
    if (!hasParent || type === constants.S_IFSOCK) return this.#tolerateChange(path);
    const target = type === constants.S_IFLNK ? readlinkSync(parent.entry(nameOf(path)), RAW) : '';
    // Inode numbers are reused, so the identity has all that the receiver cannot change in place.
    const identity = type === constants.S_IFDIR ? DIRECTORY : [dev, ino, type, rdev, target].join();
    let file = this.#entries.get(path)?.file;
    if (file?.identity !== identity) {
      this.#removeTree(path);
      const existing = this.#byIdentity.get(identity)?.paths[0];
      if (existing === undefined) this.deps.send({ kind: 'create', path, type, target, device: Number(rdev) });
      else this.deps.send({ kind: 'link', path, existing });
      file = this.#add(path, identity, Number(ino));
    }
    if (identity === DIRECTORY) this.#markDirectory(path);
    else if (file.sentInPass !== this.#pass.number) this.#sendFile(path, found, file);
  }

  #sendFile(path: string, found: Descriptor, file: SentFile): void {
    const { system, send, nowMs } = this.deps;
    const settledMs = nowMs() - SETTLED_MS;
    const stats = fstatSync(found.fd);
    // A directory above it was renamed.
    if (isSameVersion(file.version, stats)) return this.#count(stats.isFile() ? dataBytesOf(stats) : 0);
    const isReliable = !this.#pass.isFinal && stats.ctimeMs < settledMs && this.#hasReliableTimes(found, stats);
    const attributes = system.attributesOf(found);
    const { mtimeNs } = fstatSync(found.fd, { bigint: true });
    if (stats.isFile()) {
      using content = found.reopen('r');
      if (isReliable) system.finishWrites(content);
      file.blocks = this.#comparer.sendChanged(content, stats, file.blocks, {
        write: (position, data) =>
          send({ kind: 'write', path, position, checksum: checksumOf(data).toString('base64') }, data),
        onRead: (bytes) => this.#count(bytes),
      });
    }
    const { mode, uid, gid } = stats;
    send({ kind: 'metadata', path, mode, uid, gid, size: file.blocks.size, mtimeNs: `${mtimeNs}`, attributes });
    file.version = isReliable ? versionOf(stats) : undefined;
    file.sentInPass = this.#pass.number;
    if (this.#pass.isFinal && !isSameVersion(stats, fstatSync(found.fd))) throw otherWriter(path);
  }

  #add(path: string, identity: string, ino: number): SentFile {
    const known = this.#byIdentity.get(identity);
    const file = known ?? { identity, ino, paths: [], blocks: NO_BLOCKS, version: undefined, sentInPass: 0 };
    file.paths = file.paths.concat(path);
    if (identity !== DIRECTORY) this.#byIdentity.set(identity, file);
    this.#entries.set(path, { file, seenInPass: this.#pass.number });
    this.#markDirectory(parentOf(path));
    return file;
  }

  #removeUnseen(isDue: (file: SentFile) => boolean): void {
    const paths: string[] = [];
    this.#entries.forEach(({ file, seenInPass }, path) => {
      if (seenInPass !== this.#pass.number && isDue(file)) paths.push(path);
    });
    for (const path of paths.reverse()) this.#remove(path);
  }

  #removeTree(path: string): void {
    const candidates = this.#entries.get(path)?.file.identity === DIRECTORY ? [...this.#entries.keys()] : [];
    for (const inner of candidates.reverse()) if (inner.startsWith(`${path}/`)) this.#remove(inner);
    this.#remove(path);
  }

  #remove(path: string): void {
    const file = this.#entries.get(path)?.file;
    if (file === undefined) return;
    this.deps.send({ kind: 'remove', path });
    this.#entries.delete(path);
    this.#changedDirectories.delete(path);
    this.#markDirectory(parentOf(path));
    file.paths = file.paths.filter((other) => other !== path);
    if (file.paths.length === 0) this.#byIdentity.delete(file.identity);
  }

  #markDirectory(path: string): void {
    const file = this.#entries.get(path)?.file;
    if (file !== undefined) file.version = undefined;
    this.#changedDirectories.add(path);
  }

  #hasReliableTimes({ path }: Descriptor, { dev }: Stats): boolean {
    const isReliable = this.#reliableDevices.get(dev) ?? isOnReliableFileSystem(path);
    this.#reliableDevices.set(dev, isReliable);
    return isReliable;
  }

  #count(bytes: number): void {
    this.#pass.bytes += bytes;
    this.deps.progress(this.#pass.bytes, Math.max(this.#pass.bytes, this.#pass.totalBytes));
  }

  /** An entry has changed since the scan. The next pass will find it, if there is one. */
  #tolerateChange(path: string): void {
    if (this.#pass.isFinal) throw otherWriter(path);
  }
}

function otherWriter(path: string): Error {
  return new Error(`${shownRawPath(path)} changed after the tasks had stopped: stop the program that writes to it`);
}
