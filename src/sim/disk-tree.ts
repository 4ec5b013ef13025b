import type { SeededRandom } from './random.js';

/** What happens to unsynced file contents and directory entries in a crash. */
export type Unsynced =
  | { readonly kind: 'lost' }
  | { readonly kind: 'kept' }
  /** Keeps all directory entries, and the first `bytes` unsynced bytes of each file, in write order. */
  | { readonly kind: 'torn'; readonly bytes: number }
  /** Each write is lost, kept or cut at a random byte. Each directory keeps its new entries or loses them. */
  | { readonly kind: 'random'; readonly random: SeededRandom };

/** What is written at once: bytes, then zeros up to `length`. Logs grow by many zeros at a time. */
interface Data {
  readonly bytes: Uint8Array;
  readonly length: number;
}

type Change =
  | { readonly kind: 'write'; readonly position: number; readonly data: Data }
  | { readonly kind: 'truncate'; readonly length: number }
  | { readonly kind: 'hole'; readonly position: number; readonly length: number };

/** Lengths from which a chunk is checked for being nothing but zeros. */
const MANY = 4096;
const ZEROS = new Uint8Array(2 ** 20);

/** Copies the chunks of a write. */
export function dataOf(chunks: readonly Uint8Array[]): Data {
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const last = chunks.at(-1);
  const isZeros =
    last !== undefined &&
    last.length >= MANY &&
    last.length <= ZEROS.length &&
    Buffer.compare(last, ZEROS.subarray(0, last.length)) === 0;
  return { bytes: Buffer.concat(isZeros ? chunks.slice(0, -1) : chunks), length };
}

export function firstPart({ bytes, length }: Data, part: number): Data {
  return { bytes: bytes.subarray(0, part), length: Math.min(length, part) };
}

/** A growing buffer. What lies beyond it, up to the length, is zeros. */
class Content {
  #buffer = new Uint8Array(0);
  #length = 0;
  #holeBytes = 0;

  get length(): number {
    return this.#length;
  }

  /** Assumes that holes do not overlap, and are never written to or cut off. */
  get usedBytes(): number {
    return this.#length - this.#holeBytes;
  }

  read(from: number, to: number): Uint8Array {
    const end = Math.min(to, this.#length);
    const bytes = new Uint8Array(Math.max(0, end - from));
    bytes.set(this.#buffer.subarray(from, Math.max(from, end)));
    return bytes;
  }

  apply(change: Change): void {
    if (change.kind === 'truncate') {
      this.#buffer.fill(0, change.length, this.#length);
      this.#length = change.length;
      return;
    }
    if (change.kind === 'hole') {
      this.#buffer.fill(0, change.position, change.position + change.length);
      this.#holeBytes += change.length;
      return;
    }
    const { position, data } = change;
    const zerosFrom = position + data.bytes.length;
    const end = position + data.length;
    this.#reserve(zerosFrom);
    this.#buffer.set(data.bytes, position);
    this.#buffer.fill(0, zerosFrom, end);
    this.#length = Math.max(this.#length, end);
  }

  copy(): Content {
    const copy = new Content();
    copy.#buffer = this.#buffer.slice(0, this.#length);
    copy.#length = this.#length;
    copy.#holeBytes = this.#holeBytes;
    return copy;
  }

  #reserve(length: number): void {
    if (length <= this.#buffer.length) return;
    const larger = new Uint8Array(Math.max(length, this.#buffer.length * 2));
    larger.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = larger;
  }
}

/** A file: its current content, its content on disk, and the unsynced changes. */
export class SimFileNode {
  readonly kind = 'file';
  readonly #current: Content;
  readonly #durable: Content;
  #unsynced: Change[] = [];

  constructor(content = new Content()) {
    this.#current = content;
    this.#durable = content.copy();
  }

  get length(): number {
    return this.#current.length;
  }

  get usedBytes(): number {
    return this.#current.usedBytes;
  }

  read(from: number, to: number): Uint8Array {
    return this.#current.read(from, to);
  }

  write(position: number, data: Data): void {
    this.#change({ kind: 'write', position, data });
  }

  truncate(length: number): void {
    this.#change({ kind: 'truncate', length });
  }

  punchHole(position: number, length: number): void {
    this.#change({ kind: 'hole', position, length });
  }

  sync(): void {
    for (const change of this.#unsynced) this.#durable.apply(change);
    this.#unsynced = [];
  }

  /** A failed sync on Linux marks the pages as clean, so no later sync writes them. */
  failSync(): void {
    this.#unsynced = [];
  }

  /** The file after the next boot. */
  afterCrash(unsynced: Unsynced): SimFileNode {
    const content = this.#durable.copy();
    for (const change of survivors(this.#unsynced, unsynced)) content.apply(change);
    return new SimFileNode(content);
  }

  #change(change: Change): void {
    this.#current.apply(change);
    this.#unsynced.push(change);
  }
}

/** A directory: its current entries, and those on disk. */
export class SimDirectoryNode {
  readonly kind = 'directory';
  readonly entries = new Map<string, SimNode>();
  #durableEntries: ReadonlyMap<string, SimNode> = new Map();

  get usedBytes(): number {
    return [...this.entries.values()].reduce((total, child) => total + child.usedBytes, 0);
  }

  sync(): void {
    this.#durableEntries = new Map(this.entries);
  }

  /** The directory after the next boot. */
  afterCrash(unsynced: Unsynced): SimDirectoryNode {
    const lost = unsynced.kind === 'lost' || (unsynced.kind === 'random' && unsynced.random.float() < 0.5);
    const node = new SimDirectoryNode();
    const entries = lost ? this.#durableEntries : this.entries;
    for (const [name, child] of entries) node.entries.set(name, child.afterCrash(unsynced));
    node.sync();
    return node;
  }
}

/** A file or directory. */
export type SimNode = SimFileNode | SimDirectoryNode;

function survivors(changes: readonly Change[], unsynced: Unsynced): readonly Change[] {
  switch (unsynced.kind) {
    case 'lost':
      return [];
    case 'kept':
      return changes;
    case 'torn':
      return firstBytes(changes, unsynced.bytes);
    case 'random':
      return changes.flatMap((change) => randomPart(change, unsynced.random));
  }
}

function firstBytes(changes: readonly Change[], bytes: number): readonly Change[] {
  const kept: Change[] = [];
  let rest = bytes;
  for (const change of changes) {
    if (change.kind !== 'write') kept.push(change);
    else {
      if (rest > 0) kept.push({ ...change, data: firstPart(change.data, rest) });
      rest -= change.data.length;
      if (rest < 0) break;
    }
  }
  return kept;
}

function randomPart(change: Change, random: SeededRandom): readonly Change[] {
  const fate = random.float();
  if (fate < 1 / 3) return [];
  if (fate < 2 / 3 || change.kind !== 'write') return [change];
  return [{ ...change, data: firstPart(change.data, Math.floor(random.float() * change.data.length)) }];
}
