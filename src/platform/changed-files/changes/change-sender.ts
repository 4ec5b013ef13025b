import { randomBytes } from 'node:crypto';
import { constants, fstatSync, readlinkSync, statSync, type Stats } from 'node:fs';

import { Descriptor, hasVanished, LastDirectory, RAW } from '../descriptors.js';
import { isSameVersion, scanFiles, typeOf, versionOf, type FileVersion } from '../file-scan.js';
import { dataBytesOf, isOnReliableFileSystem } from '../holes.js';
import { errorAt, nameOf, parentOf, shownRawPath } from '../paths.js';
import type { SystemCalls } from '../system-calls.js';
import { checksumOf, digestOf, type Change } from './changes.js';
import type { Ledger } from './ledger.js';
import { BlockComparer, NO_BLOCKS, type SentBlocks } from './sent-blocks.js';

/** A younger version is not reliable: file systems may count whole seconds, and direct I/O ends after it sets the time. */
const SETTLED_MS = 5_000;

/** The identity of all directories, which are known only by their paths. */
const DIRECTORY = '';

/** Begins the identity of a file in a foreign ledger, until a file of the same type is found at its path. */
const FOREIGN = 'foreign';

/** A final pass while the writers are only frozen. */
interface Freeze {
  readonly sinceMs: number;
  /** Files that have not changed since are skipped. `areSkippedAsSent` checks them afterwards. */
  readonly coldBeforeMs: number;
}

interface PassOptions {
  readonly freeze?: Freeze;
  /** Chooses files that may stay as the last pass without this option, or a later one, has found them. */
  readonly mayLag?: ((path: string) => boolean) | undefined;
}

export interface ChangeSenderDeps {
  readonly system: SystemCalls;
  readonly nowMs: () => number;
  readonly send: (change: Change, data?: Uint8Array) => void;
  /** Called often, with how much of the changed files this pass has read. */
  readonly progress: (bytes: number, totalBytes: number) => void;
}

/** A file or directory as the receiver has it. */
interface SentFile {
  identity: string;
  ino: number;
  paths: readonly string[];
  blocks: SentBlocks;
  /** Only set if each change since the file was read gives it another version. */
  version: FileVersion | undefined;
  sentInPass: number;
}

/** Sends a directory that is in use, and then what has changed in it. All calls block. README.md has the rules. */
export class ChangeSender implements Disposable {
  readonly #root: Descriptor;
  readonly #key: Buffer;
  readonly #comparer: BlockComparer;
  /** By path. A directory comes before its entries. */
  readonly #entries = new Map<string, { readonly file: SentFile; seenInPass: number }>();
  readonly #byIdentity = new Map<string, SentFile>();
  readonly #reliableDevices = new Map<number, boolean>();
  /** Their metadata are sent last, because each change of an entry changes their time. */
  readonly #changedDirectories = new Set<string>();
  readonly #skipped = new Map<string, FileVersion>();
  #freeze: Freeze | undefined;
  /** The number of the last pass in which no file could lag. */
  #wholePass = Infinity;
  #pass = { number: 0, isFinal: false, bytes: 0, totalBytes: 0 };

  /** @param ledger what the receiver has already. Without one, it is empty. */
  constructor(
    private readonly directory: string,
    private readonly deps: ChangeSenderDeps,
    ledger?: Ledger,
  ) {
    this.#root = Descriptor.directoryAt(directory);
    this.#key = ledger?.key ?? randomBytes(16);
    this.#comparer = new BlockComparer(deps.system, this.#key);
    if (ledger === undefined) this.#add('', DIRECTORY, 0);
    else this.#load(ledger);
  }

  get entryCount(): number {
    return this.#entries.size;
  }

  get paths(): Iterable<string> {
    return this.#entries.keys();
  }

  /** Of the files that the receiver has. */
  get digest(): string {
    const bytes = [...this.#entries.values()].reduce((sum, { file }) => sum + file.blocks.size, 0);
    return digestOf(this.#entries.size, bytes);
  }

  /** @param isFinal whether all writers have stopped. The receiver then ends up with an exact copy. */
  pass(isFinal: boolean, options: PassOptions = {}): void {
    this.#pass = { number: this.#pass.number + 1, isFinal, bytes: 0, totalBytes: 0 };
    this.#freeze = options.freeze;
    if (options.mayLag === undefined) this.#wholePass = this.#pass.number;
    const { changed, inodes } = this.#scan(options);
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
      throw new Error('its directory was removed during the copy');
    }
  }

  /** Whether nothing has changed since it was sent, so that the receiver has the files as they are now. */
  isAsSent(): boolean {
    const found = { same: 0, all: 0 };
    scanFiles(this.#root, undefined, (path, stats) => {
      found.all++;
      if (isSameVersion(this.#entries.get(path)?.file.version, stats)) found.same++;
    });
    return found.same === found.all && found.all === this.#entries.size;
  }

  /** Whether the files that the last freeze has skipped are still unchanged. The next one does not skip the others. */
  areSkippedAsSent(): boolean {
    if (this.#skipped.size === 0) return true;
    scanFiles(this.#root, undefined, (path, stats) => {
      if (isSameVersion(this.#skipped.get(path), stats)) this.#skipped.delete(path);
    });
    for (const path of this.#skipped.keys()) this.#forgetVersion(path);
    return this.#skipped.size === 0;
  }

  ledger(): Ledger {
    const indexes = new Map<SentFile, number>();
    const paths = [...this.#entries].map(([path, { file }]) => {
      if (!indexes.has(file)) indexes.set(file, indexes.size);
      return [path, indexes.get(file) ?? 0] as const;
    });
    return { key: this.#key, isForeign: false, files: [...indexes.keys()], paths };
  }

  [Symbol.dispose](): void {
    this.#root[Symbol.dispose]();
  }

  #load({ files, paths, isForeign }: Ledger): void {
    const loaded = files.map((file): SentFile => {
      const identity = file.identity === DIRECTORY ? DIRECTORY : FOREIGN + file.identity;
      return { ...file, ...(isForeign && { identity, ino: 0, version: undefined }), paths: [], sentInPass: 0 };
    });
    for (const [path, index] of paths) {
      const file = loaded[index];
      if (file === undefined) continue;
      file.paths = file.paths.concat(path);
      if (file.identity !== DIRECTORY) this.#byIdentity.set(file.identity, file);
      this.#entries.set(path, { file, seenInPass: 0 });
    }
  }

  /** Takes a file of a foreign ledger for the one at its path, so that only the blocks that differ are sent. */
  #adopt(file: SentFile, identity: string, ino: number): void {
    const kindOf = (text: string): string => text.split(',').slice(2).join();
    const fits = file.identity.startsWith(FOREIGN) && kindOf(file.identity) === kindOf(identity);
    if (!fits || this.#byIdentity.has(identity)) return;
    this.#byIdentity.delete(file.identity);
    this.#byIdentity.set(identity, Object.assign(file, { identity, ino }));
  }

  /** Finds a writer that is not frozen, such as a container that has just started. Later times are from a wrong clock. */
  #checkFrozen(path: string, { ctimeMs }: Stats): void {
    if (this.#freeze !== undefined && ctimeMs >= this.#freeze.sinceMs && ctimeMs < this.deps.nowMs() + 1)
      throw new Error(`${shownRawPath(path)} changed while its containers were paused`);
  }

  #skipIfCold(path: string, { coldBeforeMs }: Freeze): boolean {
    const entry = this.#entries.get(path);
    const version = entry?.file.identity === DIRECTORY ? undefined : entry?.file.version;
    if (entry === undefined || version === undefined || version.ctimeMs >= coldBeforeMs) return false;
    entry.seenInPass = this.#pass.number;
    this.#skipped.set(path, version);
    return true;
  }

  /** Whether the receiver has the file as it was during the last whole pass, or later. */
  #isRecent(file: SentFile | undefined, stats: Stats): boolean {
    if (file?.ino !== stats.ino || !stats.isFile() || this.#wholePass > this.#pass.number) return false;
    return file.version !== undefined || file.sentInPass >= this.#wholePass;
  }

  #scan({ freeze, mayLag }: PassOptions): {
    readonly changed: string[];
    readonly inodes: ReadonlySet<number>;
  } {
    const changed = new Array<string>();
    const inodes = new Set<number>();
    this.#skipped.clear();
    scanFiles(this.#root, freeze && ((path) => this.#skipIfCold(path, freeze)), (path, stats) => {
      this.#checkFrozen(path, stats);
      const entry = this.#entries.get(path);
      this.deps.progress(0, 0);
      if (entry !== undefined) entry.seenInPass = this.#pass.number;
      if (isSameVersion(entry?.file.version, stats)) return;
      if (mayLag?.(path) === true && this.#isRecent(entry?.file, stats)) return;
      if (stats.isFile() && !inodes.has(stats.ino)) this.#pass.totalBytes += dataBytesOf(stats);
      changed.push(path);
      inodes.add(stats.ino);
    });
    return { changed, inodes };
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
    if (file !== undefined) this.#adopt(file, identity, Number(ino));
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
    if (!this.#pass.isFinal) return;
    const after = fstatSync(found.fd);
    if (!isSameVersion(stats, after)) throw otherWriter(path);
    this.#checkFrozen(path, after);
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
    this.#forgetVersion(path);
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
    this.#forgetVersion(path);
  }

  #forgetVersion(path: string): void {
    const file = this.#entries.get(path)?.file;
    if (file !== undefined) file.version = undefined;
  }
}

function otherWriter(path: string): Error {
  return new Error(`${shownRawPath(path)} changed after the tasks had stopped: stop the program that writes to it`);
}
