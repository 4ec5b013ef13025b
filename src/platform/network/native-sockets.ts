import { closeSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { getSystemErrorName } from 'node:util';

import { loadKoffi, type Koffi, type NativeArgument, type NativeCall } from '../system/koffi.js';
import type { Namespace } from './tools.js';

/** Source: Linux, where they are the same on amd64 and arm64. */
const CLONE_NEWNET = 0x4000_0000;
const AF_UNIX = 1;
const AF_INET = 2;
const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_NONBLOCK = 0x800;
const SOCK_CLOEXEC = 0x8_0000;
const SOL_SOCKET = 1;
const TYPES = { tcp: 1, udp: 2 } as const;
const SHARING = { SO_REUSEADDR: 2, SO_REUSEPORT: 15 } as const;

type Name = 'setns' | 'socket' | 'setsockopt' | 'bind' | 'dup3';

/**
 * Opens sockets in other network namespaces, which Node.js alone cannot. A socket stays where it was opened, so this
 * thread enters the namespace for just that call.
 */
export class NativeSockets {
  static #shared: { readonly sockets: NativeSockets | undefined } | undefined;
  readonly #own = openSync('/proc/self/ns/net', 'r');
  readonly #calls: Readonly<Record<Name, NativeCall>>;

  private constructor(private readonly koffi: Koffi) {
    const libc = koffi.load('libc.so.6');
    this.#calls = {
      setns: libc.func('int setns(int, int)'),
      socket: libc.func('int socket(int, int, int)'),
      setsockopt: libc.func('int setsockopt(int, int, int, const void *, uint32_t)'),
      bind: libc.func('int bind(int, const void *, uint32_t)'),
      dup3: libc.func('int dup3(int, int, int)'),
    };
  }

  /** Undefined if the library is not installed beside this program, or is not made for this machine. */
  static load(program = process.argv[1] ?? ''): NativeSockets | undefined {
    try {
      const koffi = loadKoffi(program);
      return koffi && new NativeSockets(koffi);
    } catch {
      return undefined;
    }
  }

  /** The result of {@link load} for this program, which is loaded only once. */
  static shared(): NativeSockets | undefined {
    NativeSockets.#shared ??= { sockets: NativeSockets.load() };
    return NativeSockets.#shared.sockets;
  }

  /** Returns the descriptor of a socket at an IPv4 address. Others can share its port, unless that is 0. */
  bind(namespace: Namespace, type: keyof typeof TYPES, address: string, port: number): number {
    const socket = this.inside(namespace, () => this.#call('socket', AF_INET, TYPES[type] | SOCK_CLOEXEC, 0));
    const place = Buffer.from([AF_INET, 0, port >> 8, port & 0xff, ...address.split('.').map(Number)]);
    // Of UDP sockets with SO_REUSEADDR alone, the latest gets all datagrams.
    const options = type === 'tcp' ? Object.values(SHARING) : [SHARING.SO_REUSEADDR];
    try {
      for (const option of port === 0 ? [] : options) {
        this.#call('setsockopt', socket, SOL_SOCKET, option, Int32Array.of(1), 4);
      }
      this.#call('bind', socket, Buffer.concat([place], 16), 16);
      return socket;
    } catch (error) {
      closeSync(socket);
      throw error;
    }
  }

  /**
   * Returns the descriptor of a netlink socket, whose reads never wait.
   * @param groups the bits of the groups whose reports it receives.
   */
  netlink(namespace: Namespace, protocol: number, groups = 0): number {
    const type = SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC;
    const socket = this.inside(namespace, () => this.#call('socket', AF_NETLINK, type, protocol));
    try {
      if (groups !== 0) this.#call('bind', socket, Int32Array.of(AF_NETLINK, 0, groups), 12);
      return socket;
    } catch (error) {
      closeSync(socket);
      throw error;
    }
  }

  /**
   * Takes over a netlink socket, and emits its datagrams. Node.js refuses that family, so it gets a Unix socket, whose
   * descriptor is redirected before the first read.
   */
  streamOf(socket: number): Socket {
    try {
      const fd = this.#call('socket', AF_UNIX, TYPES.tcp | SOCK_CLOEXEC, 0);
      const stream = new Socket({ fd, readable: true, writable: false });
      this.#call('dup3', socket, fd, SOCK_CLOEXEC);
      return stream;
    } finally {
      closeSync(socket);
    }
  }

  /** Runs synchronous work with this thread in a namespace. */
  inside<T>(namespace: Namespace, work: () => T): T {
    if (namespace === undefined) return work();
    const other = openSync(namespace, 'r');
    try {
      this.#call('setns', other, CLONE_NEWNET);
    } finally {
      closeSync(other);
    }
    try {
      return work();
    } finally {
      // Left there, this process would change the wrong namespace. swarmd starts a new one.
      if (this.#calls.setns(this.#own, CLONE_NEWNET) !== 0) process.abort();
    }
  }

  #call(name: Name, ...args: NativeArgument[]): number {
    const result = this.#calls[name](...args);
    if (result < 0) throw new Error(`${name} ${getSystemErrorName(-this.koffi.errno())}`);
    return result;
  }
}
