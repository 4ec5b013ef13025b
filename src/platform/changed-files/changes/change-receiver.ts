import {
  chmodSync,
  chownSync,
  constants,
  fstatSync,
  ftruncateSync,
  linkSync,
  lstatSync,
  readdirSync,
  readlinkSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  type Stats,
} from 'node:fs';

import { Descriptor, hasVanished, LastDirectory, RAW, readFully, writeFully } from '../descriptors.js';
import { typeOf } from '../file-scan.js';
import { errorAt, nameOf, parentOf, shownRawPath } from '../paths.js';
import { SECOND_NS, type SystemCalls } from '../system-calls.js';
import { checksumOf, DATA_BYTES_MAX, type Change, type Metadata } from './changes.js';

/** The last time that all file systems can store, in 2038. */
const SECONDS_MAX = 2 ** 31 - 1;

/** The disk begins to write after so many bytes, so that it works at the same time as the network. */
const UNFLUSHED_BYTES_MAX = 8 * 2 ** 20;

/** A program may not run without it. Other attributes are dropped if the file system cannot store them. */
const REQUIRED_ATTRIBUTE = 'security.capability';

const { S_IFDIR, S_IFLNK, S_IFREG } = constants;

export interface ChangeReceiverDeps {
  readonly system: SystemCalls;
  /** Called often while the work continues. */
  readonly progress: () => void;
}

/**
 * Applies changes to a directory, and reads each one back. No change reaches outside the directory. It may have the
 * files of an earlier attempt at the same changes.
 */
export class ChangeReceiver implements Disposable {
  readonly #root: Descriptor;
  readonly #directories: LastDirectory;
  readonly #buffer = Buffer.alloc(DATA_BYTES_MAX);
  #open: { readonly path: string; readonly file: Descriptor } | undefined;
  #unflushedBytes = 0;

  constructor(
    directory: string,
    private readonly deps: ChangeReceiverDeps,
  ) {
    this.#root = Descriptor.directoryAt(directory);
    this.#directories = new LastDirectory(this.#root);
  }

  apply(change: Change, data: Uint8Array): void {
    try {
      this.#change(change, data);
    } catch (error) {
      if (change.kind !== 'remove' || !hasVanished(error)) throw errorAt('write', change.path, error);
    }
  }

  /** Puts all changes so far on the disk. */
  flush(): void {
    this.deps.system.flushFileSystem(this.#root);
    this.deps.progress();
  }

  [Symbol.dispose](): void {
    this.#close();
    this.#directories[Symbol.dispose]();
    this.#root[Symbol.dispose]();
  }

  #change(change: Change, data: Uint8Array): void {
    const { path } = change;
    checkPath(path);
    const parent = this.#directories.at(parentOf(path));
    this.deps.progress();
    if (change.kind === 'create' || change.kind === 'link') {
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
        return removeEntry(parent, nameOf(path));
    }
  }

  #create(parent: Descriptor, { path, type, target, device }: Change & { kind: 'create' }): void {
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
  }

  #link(parent: Descriptor, path: string, existing: string): void {
    checkPath(existing);
    using directory = this.#root.descend(parentOf(existing));
    linkSync(directory.entry(nameOf(existing)), parent.entry(nameOf(path)));
  }

  #write(file: Descriptor, { path, position, checksum }: Change & { kind: 'write' }, data: Uint8Array): void {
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
    const before = fstatSync(file.fd);
    const mtimeNs = BigInt(wanted.mtimeNs);
    if (before.isFile() && before.size !== wanted.size) ftruncateSync(file.fd, wanted.size);
    chownSync(file.path, wanted.uid, wanted.gid);
    const dropped = system.replaceAttributes(file, wanted.attributes).filter((name) => name !== REQUIRED_ATTRIBUTE);
    if (!before.isSymbolicLink()) chmodSync(file.path, wanted.mode & 0o7777);
    system.setModificationTime(file, mtimeNs);

    const stats = fstatSync(file.fd);
    compare(path, wanted, stats);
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
    const isFile = lstatSync(parent.entry(nameOf(path))).isFile();
    const file = isFile ? parent.openFile(nameOf(path), 'r+') : parent.find(nameOf(path));
    this.#open = { path, file };
    return file;
  }

  #close(): void {
    this.#open?.file[Symbol.dispose]();
    this.#open = undefined;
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

/** A directory that a container has used may have sockets, which no sender knows. */
function removeEntry(parent: Descriptor, name: string): void {
  if (!lstatSync(parent.entry(name)).isDirectory()) return unlinkSync(parent.entry(name));
  using directory = parent.enter(name);
  for (const inner of readdirSync(directory.path, RAW))
    if (lstatSync(directory.entry(inner)).isSocket()) unlinkSync(directory.entry(inner));
  rmdirSync(parent.entry(name));
}

function compare(path: string, wanted: Metadata, stats: Stats): void {
  const { mode, uid, gid } = stats;
  const size = stats.isFile() ? stats.size : 0;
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
