import {
  Code,
  type Disk,
  type DiskEntry,
  type DiskFile,
  type DiskLock,
  type OpenOptions,
  SwarmError,
} from '../base/index.js';
import { dataOf, firstPart, SimDirectoryNode, SimFileNode, type SimNode, type Unsynced } from './disk-tree.js';

export type { Unsynced } from './disk-tree.js';

/** A single disk operation. An atomic write consists of several. */
export interface DiskOperation {
  readonly kind:
    | 'read'
    | 'open'
    | 'write'
    | 'truncate'
    | 'sync'
    | 'rename'
    | 'remove'
    | 'makeDirectory'
    | 'syncDirectory';
  readonly path: string;
}

/** The error code of an injected failure. */
export type DiskFailure = 'ENOSPC' | 'EIO';

/** State shared by a disk and its open files. */
interface DiskState {
  root: SimDirectoryNode;
  readonly locks: Set<string>;
  crashed: boolean;
}

/**
 * A disk in memory that can crash. {@link crash} returns the disk as it is after the next boot. All further operations
 * on the old disk fail.
 */
export class SimDisk implements Disk {
  readonly #state: DiskState = { root: new SimDirectoryNode(), locks: new Set(), crashed: false };
  readonly #failures: { readonly kind: DiskOperation['kind']; readonly failure: DiskFailure }[] = [];

  /**
   * Called before every operation. It can count operations, delay one with a promise (or block it forever, like a
   * killed process), or throw to make it fail. A failed write writes half of its data.
   */
  intercept: ((operation: DiskOperation) => void | Promise<void>) | undefined;

  /** Whether there is no space left. Files can then be overwritten and removed, but not grow. It survives crashes. */
  isFull = false;

  /** Whether an operation has failed because the disk was full. */
  hasLackedSpace = false;

  /** The result of {@link freeBytes} while the disk is not full. */
  free = 100n * 2n ** 30n;

  /** The size of a small disk, whose free space follows its files and replaces {@link free}. It survives crashes. */
  capacityBytes: number | undefined;

  get usedBytes(): number {
    return this.#state.root.usedBytes;
  }

  /** How much files can grow. */
  get roomBytes(): number {
    if (this.isFull) return 0;
    return this.capacityBytes === undefined ? Infinity : Math.max(0, this.capacityBytes - this.usedBytes);
  }

  /** Makes the next operation of this kind fail once. Several calls add up. */
  failNext(kind: DiskOperation['kind'], failure: DiskFailure): void {
    this.#failures.push({ kind, failure });
  }

  /** Crashes this disk, and returns the disk after the next boot. */
  crash(unsynced: Unsynced = { kind: 'lost' }): SimDisk {
    this.#state.crashed = true;
    const next = new SimDisk();
    next.#state.root = this.#state.root.afterCrash(unsynced);
    next.isFull = this.isFull;
    next.capacityBytes = this.capacityBytes;
    return next;
  }

  /** A copy of this disk, which stays usable. */
  copy(): SimDisk {
    const copy = new SimDisk();
    copy.#state.root = this.#state.root.afterCrash({ kind: 'kept' });
    return copy;
  }

  async readFile(path: string): Promise<Uint8Array> {
    await this.begin({ kind: 'read', path });
    const node = this.#fileAt(path);
    return node.read(0, node.length);
  }

  async writeFileAtomic(path: string, data: Uint8Array, mode: number): Promise<void> {
    const replacement = `${path}.tmp`;
    await this.remove(replacement);
    const file = await this.open(replacement, { create: true, mode });
    try {
      await file.write(0, [data]);
      await file.sync();
    } finally {
      await file.close();
    }
    await this.rename(replacement, path);
    await this.syncDirectory(splitPath(path).parent);
  }

  async open(path: string, options: OpenOptions): Promise<DiskFile> {
    await this.begin({ kind: 'open', path });
    const node = this.#find(path);
    if (node === undefined && options.create) {
      const created = new SimFileNode();
      this.#parentOf(path).entries.set(splitPath(path).name, created);
      return new SimFile(this, path, created, options.writeThrough);
    }
    return new SimFile(this, path, this.#fileAt(path), options.writeThrough);
  }

  async exists(path: string): Promise<boolean> {
    await this.begin({ kind: 'read', path });
    return this.#find(path) !== undefined;
  }

  async list(path: string): Promise<readonly DiskEntry[]> {
    await this.begin({ kind: 'read', path });
    return [...this.#directoryAt(path).entries]
      .map(([name, node]): DiskEntry => ({ name, kind: node.kind }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async makeDirectory(path: string, _mode: number): Promise<void> {
    await this.begin({ kind: 'makeDirectory', path });
    let directory = this.#state.root;
    for (const name of namesOf(path)) {
      const child: SimNode = directory.entries.get(name) ?? new SimDirectoryNode();
      if (child.kind === 'file') throw wrongKind(path, 'a file is in the way of the directory');
      directory.entries.set(name, child);
      directory = child;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await this.begin({ kind: 'rename', path: from });
    const node = this.#find(from);
    if (node === undefined) throw notFound(from);
    const target = this.#parentOf(to);
    this.#parentOf(from).entries.delete(splitPath(from).name);
    target.entries.set(splitPath(to).name, node);
  }

  async remove(path: string): Promise<void> {
    await this.begin({ kind: 'remove', path });
    const { parent, name } = splitPath(path);
    const directory = this.#find(parent);
    if (directory?.kind === 'directory') directory.entries.delete(name);
  }

  async syncDirectory(path: string): Promise<void> {
    await this.begin({ kind: 'syncDirectory', path });
    this.#directoryAt(path).sync();
  }

  async lock(path: string): Promise<DiskLock> {
    await this.begin({ kind: 'open', path });
    this.#directoryAt(path);
    const { locks } = this.#state;
    if (locks.has(path)) {
      const text = `${path} is in use by another process: stop it first, or choose another directory`;
      throw new SwarmError(Code.FAILED_PRECONDITION, text, { details: { path } });
    }
    locks.add(path);
    return {
      release: () => {
        locks.delete(path);
        return Promise.resolve();
      },
    };
  }

  async freeBytes(path: string): Promise<bigint> {
    await this.begin({ kind: 'read', path });
    return this.roomBytes === Infinity ? this.free : BigInt(this.roomBytes);
  }

  async punchHole(path: string, position: number, length: number): Promise<void> {
    await this.begin({ kind: 'truncate', path });
    this.#fileAt(path).punchHole(position, length);
  }

  /** Runs the interceptor and injected failures for an operation. Only for files of this disk. */
  async begin(operation: DiskOperation): Promise<void> {
    this.#assertAlive(operation);
    await this.intercept?.(operation);
    this.#assertAlive(operation);
    const at = this.#failures.findIndex((failure) => failure.kind === operation.kind);
    if (at < 0) return;
    const [injected] = this.#failures.splice(at, 1);
    throw failed(operation, injected?.failure ?? 'EIO');
  }

  #assertAlive(operation: DiskOperation): void {
    if (this.#state.crashed) throw failed(operation, 'the machine has crashed');
  }

  #find(path: string): SimNode | undefined {
    let node: SimNode | undefined = this.#state.root;
    for (const name of namesOf(path)) node = node?.kind === 'directory' ? node.entries.get(name) : undefined;
    return node;
  }

  #fileAt(path: string): SimFileNode {
    const node = this.#find(path);
    if (node === undefined) throw notFound(path);
    if (node.kind === 'directory') throw wrongKind(path, 'it is a directory');
    return node;
  }

  #directoryAt(path: string): SimDirectoryNode {
    const node = this.#find(path);
    if (node === undefined) throw notFound(path);
    if (node.kind === 'file') throw wrongKind(path, 'it is not a directory');
    return node;
  }

  #parentOf(path: string): SimDirectoryNode {
    return this.#directoryAt(splitPath(path).parent);
  }
}

class SimFile implements DiskFile {
  #closed = false;

  constructor(
    readonly disk: SimDisk,
    readonly path: string,
    readonly node: SimFileNode,
    readonly writeThrough = false,
  ) {}

  async size(): Promise<number> {
    await this.#begin('read');
    return this.node.length;
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    await this.#begin('read');
    return this.node.read(position, position + length);
  }

  async write(position: number, chunks: readonly Uint8Array[], zeroBytes = 0): Promise<void> {
    const data = dataOf(zeroBytes === 0 ? chunks : [...chunks, new Uint8Array(zeroBytes)]);
    try {
      await this.#begin('write');
    } catch (error) {
      this.node.write(position, firstPart(data, data.length >> 1));
      throw error;
    }
    const lengthMax = this.node.length + this.disk.roomBytes;
    if (position + data.length > lengthMax) {
      this.node.write(position, firstPart(data, Math.max(0, lengthMax - position)));
      this.disk.hasLackedSpace = true;
      throw failed({ kind: 'write', path: this.path }, 'ENOSPC');
    }
    this.node.write(position, data);
    if (this.writeThrough) await this.sync();
  }

  async truncate(length: number): Promise<void> {
    await this.#begin('truncate');
    this.node.truncate(length);
  }

  async sync(): Promise<void> {
    try {
      await this.#begin('sync');
    } catch (error) {
      this.node.failSync();
      throw error;
    }
    this.node.sync();
  }

  async close(): Promise<void> {
    this.#closed = true;
    return Promise.resolve();
  }

  async #begin(kind: DiskOperation['kind']): Promise<void> {
    if (this.#closed) throw wrongKind(this.path, 'the file is closed');
    await this.disk.begin({ kind, path: this.path });
  }
}

function namesOf(path: string): readonly string[] {
  return path.split('/').filter((name) => name !== '');
}

function splitPath(path: string): { readonly parent: string; readonly name: string } {
  const names = namesOf(path);
  return { parent: `/${names.slice(0, -1).join('/')}`, name: names.at(-1) ?? '' };
}

function notFound(path: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `could not find ${path}`, { details: { path } });
}

function wrongKind(path: string, why: string): SwarmError {
  return new SwarmError(Code.INTERNAL, `could not use ${path}: ${why}`, { details: { path } });
}

function failed(operation: DiskOperation, reason: string): SwarmError {
  const code = reason === 'ENOSPC' ? Code.RESOURCE_EXHAUSTED : Code.INTERNAL;
  const text = `could not ${operation.kind} ${operation.path}: ${reason}`;
  return new SwarmError(code, text, { details: { path: operation.path, reason } });
}
