import { constants } from 'node:os';
import { getSystemErrorMessage, getSystemErrorName } from 'node:util';

import { loadKoffi, type Koffi, type NativeArgument, type NativeCall } from '../system/koffi.js';
import { RAW, type Descriptor } from './descriptors.js';

/** The limit of Linux for a value, and for the list of names. */
const ATTRIBUTE_BYTES_MAX = 65_536;

/** Source: Linux. Before version 2.33, glibc exports no `mknod`. */
const SYS_MKNODAT = process.arch === 'arm64' ? 33 : 259;
const AT_FDCWD = -100;
const UTIME_OMIT = 2n ** 30n - 2n;
const LOCK_EX = 2;
const SEEK = { data: 3, hole: 4 };
const SYNC_FILE_RANGE = { write: 2, writeAndWait: 7 };

/** The SELinux label belongs to the location. XFS shows each ACL a second time, in a format of its own. */
const SKIPPED_ATTRIBUTE = /^(security\.selinux$|trusted\.SGI_ACL_)/;

export const SECOND_NS = 1_000_000_000n;

/** The calls on files that Node.js lacks. They throw errors with a `code`, as Node.js does. */
export class SystemCalls {
  readonly #libc: ReturnType<Koffi['load']>;
  readonly #functions = new Map<string, NativeCall>();
  readonly #buffer = Buffer.alloc(ATTRIBUTE_BYTES_MAX);

  private constructor(private readonly koffi: Koffi) {
    this.#libc = koffi.load('libc.so.6');
  }

  static load(): SystemCalls | undefined {
    const koffi = loadKoffi();
    return koffi && new SystemCalls(koffi);
  }

  /** The extended attributes, which hold ACLs too. */
  attributesOf({ path }: Descriptor): [name: string, value: string][] {
    const buffer = this.#buffer;
    const read = (declaration: string, ...args: NativeArgument[]): string | undefined => {
      const length = this.#call(declaration, [text(path), ...args, buffer, buffer.length], ['ENOTSUP', 'ENODATA']);
      return length < 0 ? undefined : buffer.toString(RAW, 0, length);
    };
    return (read('long listxattr(void *, void *, size_t)') ?? '')
      .split('\0')
      .filter((name) => name !== '' && !SKIPPED_ATTRIBUTE.test(name))
      .flatMap((name): [string, string][] => {
        const value = read('long getxattr(void *, void *, void *, size_t)', text(name));
        return value === undefined ? [] : [[name, value]];
      });
  }

  /** Returns the names of those that the file system or the rights of this process do not allow. */
  replaceAttributes(file: Descriptor, attributes: readonly (readonly [string, string])[]): readonly string[] {
    const path = text(file.path);
    const refusals = ['ENOTSUP', 'EPERM', 'EACCES'] as const;
    for (const [name] of this.attributesOf(file)) {
      this.#call('int removexattr(void *, void *)', [path, text(name)], [...refusals, 'ENODATA']);
    }
    return attributes.flatMap(([name, value]) => {
      // Earlier releases send them.
      if (SKIPPED_ATTRIBUTE.test(name)) return name;
      const args = [path, text(name), text(value), value.length, 0];
      return this.#call('int setxattr(void *, void *, void *, size_t, int)', args, refusals) < 0 ? name : [];
    });
  }

  /** Node.js rounds times, and takes those before 1970 for the current time. */
  setModificationTime({ path }: Descriptor, timeNs: bigint): void {
    const fractionNs = ((timeNs % SECOND_NS) + SECOND_NS) % SECOND_NS;
    const times = BigInt64Array.of(0n, UTIME_OMIT, (timeNs - fractionNs) / SECOND_NS, fractionNs);
    this.#call('int utimensat(int, void *, void *, int)', [AT_FDCWD, text(path), new Uint8Array(times.buffer), 0]);
  }

  createSpecialFile({ fd }: Descriptor, name: string, mode: number, device: number): void {
    this.#call('long syscall(long, long, void *, long, long)', [SYS_MKNODAT, fd, text(name), mode, device]);
  }

  /**
   * Ensures that each later change of the content also changes the file's time. A `write` sets the time when it begins,
   * so the seek waits for its lock. A write through `mmap` sets it only if the page is clean, so all pages are flushed.
   */
  finishWrites(file: Descriptor): void {
    this.seek(file, 'data', 0);
    this.#flushRange(file, SYNC_FILE_RANGE.writeAndWait);
  }

  /** Where the next data or the next hole begin. Infinity if the file ends first. */
  seek({ fd }: Descriptor, what: keyof typeof SEEK, from: number): number {
    const position = this.#call('long lseek(int, long, int)', [fd, from, SEEK[what]], ['ENXIO']);
    return position < 0 ? Infinity : position;
  }

  /** Waits for a lock that lasts until the descriptor is closed. */
  lock({ fd }: Descriptor): void {
    this.#call('int flock(int, int)', [fd, LOCK_EX]);
  }

  startFlush(file: Descriptor): void {
    this.#flushRange(file, SYNC_FILE_RANGE.write);
  }

  flushFileSystem({ fd }: Descriptor): void {
    this.#call('int syncfs(int)', [fd]);
  }

  #flushRange({ fd }: Descriptor, flags: number): void {
    this.#call('int sync_file_range(int, long, long, unsigned int)', [fd, 0, 0, flags]);
  }

  #call(
    declaration: string,
    args: readonly NativeArgument[],
    tolerated: readonly (keyof typeof constants.errno)[] = [],
  ): number {
    const call = this.#functions.get(declaration) ?? this.#libc.func(declaration);
    this.#functions.set(declaration, call);
    const result = call(...args);
    if (result >= 0) return result;
    const errno = this.koffi.errno();
    if (tolerated.some((name) => constants.errno[name] === errno)) return result;
    throw Object.assign(new Error(getSystemErrorMessage(-errno)), { code: getSystemErrorName(-errno), errno: -errno });
  }
}

function text(value: string): Buffer {
  return Buffer.from(`${value}\0`, RAW);
}
