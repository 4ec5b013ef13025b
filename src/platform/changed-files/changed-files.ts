import {
  constants,
  fdatasyncSync,
  fstatSync,
  lchownSync,
  linkSync,
  lstatSync,
  lutimesSync,
  readlinkSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
  type Stats,
} from 'node:fs';

import { counted, humanSize, refusal } from '../../base/index.js';
import { Descriptor, hasVanished, RAW } from './descriptors.js';
import { copyContent, copyMetadata, reflink } from './file-copy.js';
import { isSameVersion, scanFiles, typeOf, versionOf, type FileVersion } from './file-scan.js';
import { dataBytesOf, SECTOR_BYTES } from './holes.js';
import { nameOf, parentOf, shownRawPath } from './paths.js';
import { tooSlow, type ChangedFilesOptions, type CopyResult, type Pause } from './protocol.js';
import { ScratchSpace } from './scratch-space.js';
import { isMostlyHoles, SparsePieces } from './sparse-pieces.js';

/** A later write is sure to change a file's time only after this, because some file systems count whole seconds. */
const SETTLED_MS = 1_100;

/** No machine does more in a second. These refuse a hopeless volume before all of it is uploaded. */
const RATES_MAX = { files: 500_000, bytes: 5 * 2 ** 30 };

/** A file that was written so recently will probably be written again. */
const BUSY_MS = 60_000;

interface Copy extends FileVersion {
  readonly usedBytes: number;
  /** Whether each change of the source after this copy gives it another version. */
  readonly isReliable: boolean;
}

/**
 * Keeps copies of the files that have changed since it was created. After an update in a pause, these copies and the
 * unchanged files together are the source as it was at that instant. All calls block, so it has a process of its own.
 */
export class ChangedFiles implements Disposable {
  readonly #source: Descriptor;
  readonly #scratch: Descriptor;
  readonly #space: ScratchSpace;
  readonly #pieces: SparsePieces | undefined;
  readonly #canReflink: boolean;
  readonly #first = new Map<string, FileVersion>();
  /** A directory comes before its entries. */
  readonly #copies = new Map<string, Copy>();
  #unchanged: string[] = [];
  #sparse: string[] = [];
  #pause: Pause | undefined;
  #flushingMs = 0;

  /** Flush the source afterwards, and wait a second before you read it. */
  constructor(private readonly options: ChangedFilesOptions) {
    this.#source = Descriptor.directoryAt(options.source);
    this.#scratch = Descriptor.directoryAt(options.scratch);
    this.#space = new ScratchSpace(options.scratch);
    this.#pieces = SparsePieces.ifRequested(this.#source, this.#scratch, this.#space);
    this.#canReflink = this.#tryReflink();
    const seconds = options.limitMs / 1_000;
    const busySinceMs = Date.now() - BUSY_MS;
    const filesMax = Math.ceil(seconds * RATES_MAX.files);
    let busyBytes = 0;
    scanFiles(this.#source, options.skippedSuffix, (path, stats) => {
      if (stats.ctimeMs > busySinceMs) busyBytes += dataBytesOf(stats);
      if (this.#pieces !== undefined && isMostlyHoles(stats)) this.#sparse.push(path);
      else this.#first.set(path, versionOf(stats));
      if (this.#first.size <= filesMax) return;
      throw refusal(`a pause of ${seconds} s is too short to check over ${counted(filesMax, 'file')}`);
    });
    this.#pieces?.announce(this.#sparse);
    if (this.#canReflink || busyBytes <= seconds * RATES_MAX.bytes) return;
    throw refusal(`a pause of ${seconds} s is too short to copy ${humanSize(BigInt(busyBytes))} of changing files`);
  }

  get rootInode(): string {
    return `${fstatSync(this.#source.fd, { bigint: true }).ino}`;
  }

  /** Brings the copies up to date. In a pause, it throws if a file changes, or the time is up. */
  update(pause?: Pause): CopyResult {
    const startMs = performance.now();
    [this.#pause, this.#flushingMs] = [pause, 0];
    const changed = this.#scan();
    this.#removeOthers(changed);
    const files = [...changed].filter(([, stats]) => stats.isFile());
    const growth = ([path, { blocks }]: [string, Stats]): number =>
      Math.max(0, blocks * SECTOR_BYTES - (this.#copies.get(path)?.usedBytes ?? 0));
    this.#space.check(
      files.reduce((sum, file) => sum + growth(file), 0),
      changed.size - this.#copies.size,
    );
    const firstNames = new Map<number, string>();
    for (const [parent, entries] of Map.groupBy([...changed].reverse().slice(1), ([path]) => parentOf(path))) {
      this.#unlessVanished(parent, () => this.#copyEntries(parent, entries, firstNames));
    }
    if (pause !== undefined) this.#finishDirectories(changed);
    this.#sparse = files.filter(([, stats]) => isMostlyHoles(stats)).map(([path]) => path);
    const bytes = files.reduce((sum, [, stats]) => sum + dataBytesOf(stats), 0);
    return { files: files.length, bytes, durationMs: performance.now() - startMs - this.#flushingMs };
  }

  /**
   * Writes the paths of the entries that need no copy into a file of the scratch space, one in each line. No update may
   * follow, because it also cuts up the copies of sparse files.
   */
  listUnchanged(name: string): void {
    this.#pieces?.cutUp(this.#sparse);
    const { atime, mtime } = fstatSync(this.#scratch.fd);
    using list = this.#scratch.createFile(name, 0o644);
    writeFileSync(list.fd, `${this.#unchanged.join('\n')}\n`, RAW);
    lutimesSync(this.#scratch.entry('.'), atime, mtime);
  }

  [Symbol.dispose](): void {
    this.#source[Symbol.dispose]();
    this.#scratch[Symbol.dispose]();
  }

  #tryReflink(): boolean {
    using source = this.#scratch.createFile('a');
    using copy = this.#scratch.createFile('b');
    for (const name of ['a', 'b']) unlinkSync(this.#scratch.entry(name));
    writeFileSync(source.fd, 'a');
    return fstatSync(this.#source.fd).dev === fstatSync(copy.fd).dev && reflink(source, copy);
  }

  /** The changed entries, each before its directory. Pipes and devices have no content, and are never copied. */
  #scan(): ReadonlyMap<string, Stats> {
    const changed = new Map<string, Stats>();
    const withChanged = new Set(['']);
    const withUnchanged = new Set(['']);
    this.#unchanged = [];
    scanFiles(this.#source, this.options.skippedSuffix, (path, stats) => {
      const first = this.#first.get(path);
      const isDirectory = stats.isDirectory();
      const isCopyable = isDirectory || stats.isFile() || stats.isSymbolicLink();
      const isSame = isCopyable ? isSameVersion(first, stats) : first?.ino === stats.ino && first.mode === stats.mode;
      this.#checkTime();
      if (isSame || (isDirectory && withUnchanged.has(path))) {
        this.#unchanged.push(path);
        withUnchanged.add(parentOf(path));
      }
      if (!isCopyable || (isSame && !(isDirectory && withChanged.has(path)))) return;
      if (!isSame) this.#checkStill(path, stats);
      changed.set(path, stats);
      withChanged.add(parentOf(path));
    });
    return changed;
  }

  #removeOthers(changed: ReadonlyMap<string, Stats>): void {
    for (const [path, { mode }] of [...this.#copies].reverse()) {
      if (typeOf(changed.get(path)?.mode ?? 0) === typeOf(mode)) continue;
      using parent = this.#scratch.descend(parentOf(path));
      (typeOf(mode) === constants.S_IFDIR ? rmdirSync : unlinkSync)(parent.entry(nameOf(path)));
      this.#copies.delete(path);
    }
  }

  /** @param firstNames by inode: the copy to which the other names of a file are linked. */
  #copyEntries(parent: string, entries: readonly [string, Stats][], firstNames: Map<number, string>): void {
    using from = this.#source.descend(parent);
    using to = this.#scratch.descend(parent);
    for (const [path, stats] of entries) {
      const copy = this.#copies.get(path);
      const name = nameOf(path);
      const firstName = firstNames.get(stats.ino);
      const isCurrent = stats.isDirectory() ? copy !== undefined : copy?.isReliable && isSameVersion(copy, stats);
      this.#unlessVanished(path, () => {
        if (stats.isFile() && stats.nlink > 1 && firstName !== undefined) {
          using other = this.#scratch.descend(parentOf(firstName));
          return this.#replace(to, path, stats, () => linkSync(other.entry(nameOf(firstName)), to.entry(name)));
        }
        if (!isCurrent) {
          if (stats.isFile()) this.#copyFile(from, to, path);
          else if (stats.isDirectory()) this.#replace(to, path, stats, () => to.createDirectory(name));
          else this.#copyLink(from, to, path, stats);
        }
        if (stats.isFile() && stats.nlink > 1) firstNames.set(stats.ino, path);
      });
    }
  }

  #copyFile(from: Descriptor, to: Descriptor, path: string): void {
    const name = nameOf(path);
    using source = from.openFile(name, 'r');
    const settledMs = Date.now() - SETTLED_MS;
    const stats = fstatSync(source.fd);
    const isReliable = this.#pause === undefined && stats.ctimeMs < settledMs;
    if (isReliable) this.#flush(source);
    const isReusable = this.#copies.has(path) && lstatSync(to.entry(name)).nlink === 1;
    using copy = isReusable ? to.openFile(name, 'r+') : this.#replace(to, path, stats, () => to.createFile(name));
    if (!this.#canReflink || !reflink(source, copy)) {
      copyContent(source, copy, stats, (bytes) => {
        this.#checkTime();
        this.#space.use(bytes);
      });
    }
    copyMetadata(source, copy);
    this.#checkStill(path, fstatSync(source.fd));
    this.#copies.set(path, copyOf(stats, isReliable));
  }

  #copyLink(from: Descriptor, to: Descriptor, path: string, stats: Stats): void {
    const target = readlinkSync(from.entry(nameOf(path)), 'buffer');
    const copy = to.entry(nameOf(path));
    this.#replace(to, path, stats, () => symlinkSync(target, copy));
    lchownSync(copy, stats.uid, stats.gid);
    lutimesSync(copy, stats.atime, stats.mtime);
  }

  #replace<T>(parent: Descriptor, path: string, stats: Stats, create: () => T): T {
    this.#checkTime();
    if (this.#copies.delete(path)) unlinkSync(parent.entry(nameOf(path)));
    const created = create();
    this.#copies.set(path, copyOf(stats, false));
    return created;
  }

  /** The kernel notices only the first write through `mmap` to a page since that page was flushed. */
  #flush({ fd }: Descriptor): void {
    const startMs = performance.now();
    fdatasyncSync(fd);
    this.#flushingMs += performance.now() - startMs;
  }

  #finishDirectories(changed: ReadonlyMap<string, Stats>): void {
    for (const [path, stats] of changed) {
      if (!stats.isDirectory()) continue;
      this.#unlessVanished(path, () => {
        using source = this.#source.descend(path);
        using copy = this.#scratch.descend(path);
        copyMetadata(source, copy);
        if (!isSameVersion(stats, fstatSync(source.fd))) throw otherWriter(path);
      });
    }
  }

  #unlessVanished(path: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!hasVanished(error)) throw error;
      if (this.#pause !== undefined) throw otherWriter(path);
    }
  }

  #checkStill(path: string, { ctimeMs }: Stats): void {
    if (this.#pause !== undefined && ctimeMs > this.#pause.sinceMs) throw otherWriter(path);
  }

  #checkTime(): void {
    if (this.#pause !== undefined && Date.now() > this.#pause.untilMs) throw tooSlow(this.options.limitMs);
  }
}

function otherWriter(path: string): Error {
  const shown = shownRawPath(path);
  return refusal(`${shown} changed during the pause, so a program outside the volume's containers writes to it`);
}

function copyOf(stats: Stats, isReliable: boolean): Copy {
  return { ...versionOf(stats), usedBytes: stats.blocks * SECTOR_BYTES, isReliable };
}
