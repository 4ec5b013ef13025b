import { closeSync, constants, fstatSync, mkdirSync, openSync, readSync, writeSync } from 'node:fs';

/** Opens an entry without touching a device or a pipe. Source: Linux, where it is the same on amd64 and arm64. */
const O_PATH = 0o10_000_000;

/** Names need not be UTF-8, so paths in this folder have one character for each byte. */
export const RAW = 'latin1';

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants;

/**
 * An open file or directory. A container can replace any entry of its volume by a link at any time, so root reaches
 * each entry through the descriptor of its directory, and follows no link.
 */
export class Descriptor implements Disposable {
  readonly path: string;

  private constructor(readonly fd: number) {
    this.path = `/proc/self/fd/${fd}`;
  }

  static directoryAt(path: string): Descriptor {
    return new Descriptor(openSync(path, O_RDONLY | O_DIRECTORY));
  }

  /** Only for calls that follow no link at the end of a path. */
  entry(name: string): Buffer {
    return Buffer.from(`${this.path}/${name}`, RAW);
  }

  enter(name: string): Descriptor {
    return new Descriptor(openSync(this.entry(name), O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  }

  /** @param path such as `/base/5`, or empty for this directory. */
  descend(path: string): Descriptor {
    let inner = this.enter('.');
    for (const name of path.split('/').slice(1)) {
      using outer = inner;
      inner = outer.enter(name);
    }
    return inner;
  }

  /** An entry of any type, for its metadata. Calls on the `path` of a symbolic link reach the link itself. */
  find(name: string): Descriptor {
    return new Descriptor(openSync(this.entry(name), O_PATH | O_NOFOLLOW));
  }

  /** Only for a regular file. */
  reopen(flags: 'r' | 'r+'): Descriptor {
    return new Descriptor(openSync(this.path, flags));
  }

  /** Throws ENOENT also if the entry is no regular file. */
  openFile(name: string, flags: 'r' | 'r+'): Descriptor {
    using found = this.find(name);
    if (!fstatSync(found.fd).isFile()) throw Object.assign(new Error('it is no longer a file'), { code: 'ENOENT' });
    return found.reopen(flags);
  }

  createFile(name: string, mode = 0o600): Descriptor {
    return new Descriptor(openSync(this.entry(name), 'wx+', mode));
  }

  createDirectory(name: string): void {
    mkdirSync(this.entry(name), 0o700);
  }

  [Symbol.dispose](): void {
    closeSync(this.fd);
  }
}

/** Keeps a directory open until another one is needed. */
export class LastDirectory implements Disposable {
  #last: { readonly path: string; readonly directory: Descriptor } | undefined;

  constructor(private readonly root: Descriptor) {}

  at(path: string): Descriptor {
    if (this.#last?.path !== path) this[Symbol.dispose]();
    this.#last ??= { path, directory: this.root.descend(path) };
    return this.#last.directory;
  }

  [Symbol.dispose](): void {
    this.#last?.directory[Symbol.dispose]();
    this.#last = undefined;
  }
}

/** Returns less than the length of the buffer only at the end of the file. */
export function readFully(fd: number, buffer: Uint8Array, position: number | null): number {
  let at = 0;
  for (let length = 1; length > 0 && at < buffer.length; at += length) {
    length = readSync(fd, buffer, at, buffer.length - at, position === null ? null : position + at);
  }
  return at;
}

export function writeFully(fd: number, data: Uint8Array, position: number | null): void {
  for (let at = 0; at < data.length; ) {
    at += writeSync(fd, data, at, data.length - at, position === null ? null : position + at);
  }
}

/** Whether an entry was removed, or replaced by one of another type. */
export function hasVanished(error: unknown): boolean {
  const { code = '', syscall } = error as NodeJS.ErrnoException;
  return ['ENOENT', 'ENOTDIR', 'ELOOP'].includes(code) || (code === 'EINVAL' && syscall === 'readlink');
}
