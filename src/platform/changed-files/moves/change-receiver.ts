import {
  chmodSync,
  chownSync,
  constants,
  fstatSync,
  ftruncateSync,
  linkSync,
  lstatSync,
  readlinkSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  type Stats,
} from 'node:fs';

import { Descriptor, hasVanished, LastDirectory, RAW, readFully, writeFully } from '../descriptors.js';
import { scanFiles, typeOf } from '../file-scan.js';
import { errorAt, nameOf, parentOf, shownRawPath } from '../paths.js';
import { SECOND_NS, type SystemCalls } from '../system-calls.js';
import { checksumOf, DATA_BYTES_MAX, digestOf, type Change, type FileChange, type Metadata } from './changes.js';

/** The last time that all file systems can store, in 2038. */
const SECONDS_MAX = 2 ** 31 - 1;

/** The disk begins to write after so many bytes, so that it works at the same time as the network. */
const UNFLUSHED_BYTES_MAX = 8 * 2 ** 20;

/** A program may not run without it. Other attributes are dropped if the file system cannot store them. */
const REQUIRED_ATTRIBUTE = 'security.capability';

const { S_IFDIR, S_IFLNK, S_IFREG } = constants;

/** A file as this process has left it. All its names share the object. */
type FileState = Record<'mode' | 'uid' | 'gid' | 'size' | 'mtimeMs', number>;

export interface ChangeReceiverDeps {
  readonly system: SystemCalls;
  /** Called often while the work continues. */
  readonly progress: () => void;
  /** Called at the end of a pass, when the files are on the disk. */
  readonly onEnd: (digest: string) => void;
}

/** Applies changes to a directory, and reads each one back. No change reaches outside the directory. */
export class ChangeReceiver implements Disposable {
  readonly #root: Descriptor;
  readonly #directories: LastDirectory;
  readonly #entries = new Map<string, FileState>();
  readonly #buffer = Buffer.alloc(DATA_BYTES_MAX);
  #open: { readonly path: string; readonly file: Descriptor } | undefined;
  #unflushedBytes = 0;

  /**
   * @param start with `resumed`, the directory has files already, perhaps those of an earlier attempt at the same
   * changes. They are taken as they are, so the caller must know that no other program has changed them.
   */
  constructor(
    directory: string,
    private readonly deps: ChangeReceiverDeps,
    private readonly start: 'empty' | 'resumed' = 'empty',
  ) {
    this.#root = Descriptor.directoryAt(directory);
    this.#directories = new LastDirectory(this.#root);
    this.#entries.set('', stateOf(fstatSync(this.#root.fd)));
  }

  apply(change: Change, data: Uint8Array): void {
    try {
      if (change.kind === 'verify') this.#verify();
      else if (change.kind === 'end') this.#end();
      else this.#change(change, data);
    } catch (error) {
      if (this.start === 'resumed' && change.kind === 'remove' && hasVanished(error)) return;
      throw errorAt('write', 'path' in change ? change.path : '', error);
    }
  }

  [Symbol.dispose](): void {
    this.#close();
    this.#directories[Symbol.dispose]();
    this.#root[Symbol.dispose]();
  }

  #change(change: FileChange, data: Uint8Array): void {
    const { path } = change;
    checkPath(path);
    const parent = this.#directories.at(parentOf(path));
    this.deps.progress();
    if (this.start === 'resumed' && (change.kind === 'create' || change.kind === 'link')) {
      const earlier = lstatSync(parent.entry(nameOf(path)), { throwIfNoEntry: false });
      if (earlier?.isDirectory() === true) return;
      if (earlier !== undefined) unlinkSync(parent.entry(nameOf(path)));
    }
    switch (change.kind) {
      case 'create':
        return this.#create(parent, change);
      case 'link':
        return this.#link(parent, path, change.existing);
      case 'write':
        return this.#write(this.#openEntry(parent, path), change, data);
      case 'metadata':
        this.#setMetadata(this.#openEntry(parent, path), path, change);
        return this.#close();
      case 'remove':
        this.#close();
        (typeOf(this.#stateAt(path).mode) === S_IFDIR ? rmdirSync : unlinkSync)(parent.entry(nameOf(path)));
        return void this.#entries.delete(path);
    }
  }

  #create(parent: Descriptor, { path, type, target, device }: FileChange & { kind: 'create' }): void {
    const name = nameOf(path);
    this.#close();
    if (type === S_IFDIR) parent.createDirectory(name);
    else if (type === S_IFLNK) symlinkSync(Buffer.from(target, RAW), parent.entry(name));
    else if (type !== S_IFREG) this.deps.system.createSpecialFile(parent, name, typeOf(type), device);
    this.#open = { path, file: type === S_IFREG ? parent.createFile(name) : parent.find(name) };
    const stats = fstatSync(this.#open.file.fd);
    if ((stats.isBlockDevice() || stats.isCharacterDevice()) && stats.rdev !== device) {
      throw differs(path, 'is a different device');
    }
    if (type === S_IFLNK && readlinkSync(parent.entry(name), RAW) !== target)
      throw differs(path, 'has a different target');
    this.#entries.set(path, stateOf(stats));
  }

  #link(parent: Descriptor, path: string, existing: string): void {
    if (this.start === 'resumed') checkPath(existing);
    const state = this.#stateAt(existing);
    using directory = this.#root.descend(parentOf(existing));
    linkSync(directory.entry(nameOf(existing)), parent.entry(nameOf(path)));
    this.#entries.set(path, state);
  }

  #write(file: Descriptor, { path, position, checksum }: FileChange & { kind: 'write' }, data: Uint8Array): void {
    writeFully(file.fd, data, position);
    const length = readFully(file.fd, this.#buffer.subarray(0, data.length), position);
    if (checksumOf(this.#buffer.subarray(0, length)).toString('base64') !== checksum) {
      throw differs(path, 'has different content');
    }
    this.#unflushedBytes += length;
    if (this.#unflushedBytes < UNFLUSHED_BYTES_MAX) return;
    this.#unflushedBytes = 0;
    this.deps.system.startFlush(file);
  }

  /** The order matters: a change of the owner clears capabilities and the setuid bit. */
  #setMetadata(file: Descriptor, path: string, wanted: Metadata): void {
    const { system } = this.deps;
    const state = this.#stateAt(path);
    const mtimeNs = BigInt(wanted.mtimeNs);
    if (typeOf(state.mode) === S_IFREG && fstatSync(file.fd).size !== wanted.size) ftruncateSync(file.fd, wanted.size);
    chownSync(file.path, wanted.uid, wanted.gid);
    const dropped = system.replaceAttributes(file, wanted.attributes).filter((name) => name !== REQUIRED_ATTRIBUTE);
    if (typeOf(state.mode) !== S_IFLNK) chmodSync(file.path, wanted.mode & 0o7777);
    system.setModificationTime(file, mtimeNs);

    const stats = fstatSync(file.fd);
    compare(path, wanted, Object.assign(state, stateOf(stats)));
    const seconds = Number(mtimeNs / SECOND_NS);
    if (seconds > 0 && seconds <= SECONDS_MAX && Math.abs(stats.mtimeMs / 1_000 - seconds) > 1) {
      throw differs(path, 'has a different modification time');
    }
    // While the source is in use, an ACL may be newer than the mode, which then changes its value here.
    const stored = new Map(wanted.attributes.length > 0 ? system.attributesOf(file) : []);
    const isKept = ([name, value]: readonly [string, string]): boolean =>
      dropped.includes(name) || (name.startsWith('system.') ? stored.has(name) : stored.get(name) === value);
    if (!wanted.attributes.every(isKept)) throw differs(path, 'has different extended attributes');
  }

  /** Only regular files are opened for writing. */
  #openEntry(parent: Descriptor, path: string): Descriptor {
    if (this.#open?.path === path) return this.#open.file;
    this.#close();
    const isFile = typeOf(this.#stateAt(path).mode) === S_IFREG;
    const file = isFile ? parent.openFile(nameOf(path), 'r+') : parent.find(nameOf(path));
    this.#open = { path, file };
    this.#checkUntouched(path, fstatSync(file.fd));
    return file;
  }

  #close(): void {
    this.#open?.file[Symbol.dispose]();
    this.#open = undefined;
  }

  /** Finds what other programs have done to the copy. The sender scans its own files meanwhile. */
  #verify(): void {
    let count = 0;
    scanFiles(this.#root, undefined, (path, stats) => {
      this.#checkUntouched(path, stats);
      this.deps.progress();
      count++;
    });
    if (count === this.#entries.size) return;
    const missing = new Set(this.#entries.keys());
    scanFiles(this.#root, undefined, (path) => missing.delete(path));
    throw differs([...missing][0] ?? '', 'is missing');
  }

  #checkUntouched(path: string, stats: Stats): void {
    const left = this.#stateAt(path);
    const found = stateOf(stats);
    if (left.mtimeMs !== found.mtimeMs) throw differs(path, 'was changed by another program');
    compare(path, left, found);
  }

  #stateAt(path: string): FileState {
    if (this.start === 'resumed') {
      using parent = this.#root.descend(parentOf(path));
      return stateOf(lstatSync(parent.entry(nameOf(path))));
    }
    const state = this.#entries.get(path);
    if (state === undefined) throw differs(path, 'should not be there');
    return state;
  }

  #end(): void {
    this.deps.system.flushFileSystem(this.#root);
    const bytes = [...this.#entries.values()].reduce((sum, { size }) => sum + size, 0);
    this.deps.onEnd(digestOf(this.#entries.size, bytes));
  }
}

function checkPath(path: string): void {
  const [first, ...names] = path.split('/');
  if (first !== '' || names.some((name) => ['', '.', '..'].includes(name) || !isRaw(name))) {
    throw new Error(`the source sent the invalid path ${shownRawPath(path)}`);
  }
}

/** A wider character would be cut to one byte, which could be a slash or a dot. */
function isRaw(name: string): boolean {
  return !name.includes('\0') && !/[\u0100-\uffff]/.test(name);
}

function stateOf({ mode, uid, gid, size, mtimeMs }: Stats): FileState {
  return typeOf(mode) === S_IFREG ? { mode, uid, gid, size, mtimeMs } : { mode, uid, gid, size: 0, mtimeMs: 0 };
}

function compare(path: string, wanted: Omit<FileState, 'mtimeMs'>, { mode, uid, gid, size }: FileState): void {
  if (mode !== wanted.mode)
    throw differs(path, `has the mode ${mode.toString(8)} instead of ${wanted.mode.toString(8)}`);
  if (size !== wanted.size) throw differs(path, `has the size ${size} instead of ${wanted.size}`);
  if (uid !== wanted.uid || gid !== wanted.gid) {
    throw differs(path, `has the owner ${uid}:${gid} instead of ${wanted.uid}:${wanted.gid}`);
  }
}

function differs(path: string, how: string): Error {
  return new Error(`the copy differs from its source: ${shownRawPath(path)} ${how}`);
}
