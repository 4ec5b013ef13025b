import { existsSync, fstatSync, ftruncateSync, futimesSync, symlinkSync, writeFileSync, type Stats } from 'node:fs';

import { RAW, readFully, writeFully, type Descriptor } from './descriptors.js';
import { dataBytesOf, dataRanges, isOnReliableFileSystem, mergeRanges, splitRanges, type Range } from './holes.js';
import { nameOf, parentOf } from './paths.js';
import type { ScratchSpace } from './scratch-space.js';
import { SystemCalls } from './system-calls.js';

/** The job's script creates it in the scratch space if it can store pieces. See `parts/sparse.sh` of the backups. */
const DIRECTORY = 'sparse.swarmkit-partial';

/** With fewer holes, restic reads them in less time than a copy of the data is worth. */
const HOLES_MIN = { bytes: 2 ** 30, share: 0.9 };

/** The unit of the position in a piece's name. Snapshots depend on it. */
const BLOCK_BYTES = 4_096;

/** So much is on the disk twice while a file is cut up or put together. */
const PIECE_BYTES_MAX = 16 * 2 ** 20;

export function isMostlyHoles(stats: Stats): boolean {
  return stats.isFile() && stats.size - dataBytesOf(stats) >= Math.max(HOLES_MIN.bytes, HOLES_MIN.share * stats.size);
}

/**
 * Hides the holes of large sparse files from restic, which would read them. Such a file stays in its place, but empty.
 * The directory has a symbolic link `N` to it, and its data in the files `N.BLOCK`.
 */
export class SparsePieces {
  private constructor(
    private readonly system: SystemCalls,
    private readonly scratch: Descriptor,
    private readonly space: ScratchSpace,
  ) {}

  static ifRequested(source: Descriptor, scratch: Descriptor, space: ScratchSpace): SparsePieces | undefined {
    const system = existsSync(scratch.entry(DIRECTORY)) ? SystemCalls.load() : undefined;
    const isReliable = [source, scratch].every(({ path }) => isOnReliableFileSystem(path));
    return system !== undefined && isReliable ? new SparsePieces(system, scratch, space) : undefined;
  }

  /** Tells the script which files restic need not read in place. */
  announce(paths: readonly string[]): void {
    using directory = this.scratch.enter(DIRECTORY);
    using list = directory.createFile('paths', 0o644);
    writeFileSync(list.fd, paths.flatMap((path) => (path.includes('\n') ? [] : `${path}\n`)).join(''), RAW);
  }

  /** @param paths of copies in the scratch space. */
  cutUp(paths: readonly string[]): void {
    using directory = this.scratch.enter(DIRECTORY);
    for (const [number, path] of paths.entries()) {
      using parent = this.scratch.descend(parentOf(path));
      using file = parent.openFile(nameOf(path), 'r+');
      symlinkSync(Buffer.from(`..${path}`, RAW), directory.entry(`${number}`));
      this.#moveData(file, (block) => directory.createFile(`${number}.${block}`, 0o644));
    }
  }

  #moveData(file: Descriptor, createPiece: (block: number) => Descriptor): void {
    const { size, atimeMs, mtimeMs } = fstatSync(file.fd);
    // It was cut up under another of its names.
    if (size === 0) return;
    // The last piece gives the file its size.
    const ranges: Range[] = [...dataRanges(this.system, file), [size - 1, size]];
    const aligned = mergeRanges(ranges.map(([start, end]) => [start - (start % BLOCK_BYTES), end]));
    const pieces = [...splitRanges(aligned, PIECE_BYTES_MAX)];
    const buffer = Buffer.allocUnsafe(PIECE_BYTES_MAX);
    this.space.check(0, pieces.length);
    for (const [start, end] of pieces.reverse()) {
      using piece = createPiece(start / BLOCK_BYTES);
      const length = readFully(file.fd, buffer.subarray(0, end - start), start);
      ftruncateSync(file.fd, start);
      this.space.use(length);
      writeFully(piece.fd, buffer.subarray(0, length), 0);
    }
    ftruncateSync(file.fd, 0);
    futimesSync(file.fd, atimeMs / 1_000, mtimeMs / 1_000);
  }
}
