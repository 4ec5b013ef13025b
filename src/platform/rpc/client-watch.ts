import { writeSync } from 'node:fs';
import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';

import type { Clock, Timer } from '../../base/index.js';

/** Polling interval for the clients of the control socket. They are few, and may hold the lock of a container. */
const LOCAL_PERIOD_MS = 1_000;

/** The same for other nodes, which may be thousands. */
const REMOTE_PERIOD_MS = 5_000;

/** Looks that find a node silent before it is pinged, and before it counts as gone: 30 and 60 seconds. */
const SILENT_POLLS_BEFORE_PING = 6;
const SILENT_POLLS_MAX = 12;

const NOTHING = new Uint8Array(0);

/** How much a connection had received at the last check, and at how many checks in a row that was so. */
interface Silence {
  readonly bytesRead: number;
  checks: number;
}

/** The open connections of a server. */
export interface Clients {
  readonly sockets: () => Iterable<Socket>;
  readonly sessions: () => Iterable<ServerHttp2Session>;
}

/**
 * Closes the connections of clients that are gone, which ends their calls. Node.js misses two kinds:
 *
 * - A client that leaves while data flow to it. HTTP/2 ignores a failed write, and leaves it to the next read to notice
 *   the end. But it reads nothing while a write is in progress, and TLS never completes a write after one has failed.
 * - A machine that vanishes while data flow to it. The kernel's keep-alive covers only idle connections, and it repeats
 *   data for a quarter of an hour.
 *
 * A local client may stay silent forever: it may be suspended, or wait for the reader of its output.
 */
export class ClientWatch {
  readonly #silences = new WeakMap<Socket | ServerHttp2Session, Silence>();
  #timer: Timer;

  constructor(kind: 'local' | 'remote', clients: Clients, clock: Clock) {
    const periodMs = kind === 'local' ? LOCAL_PERIOD_MS : REMOTE_PERIOD_MS;
    const check = (): void => {
      this.#timer = clock.setTimer(periodMs, check);
      for (const socket of clients.sockets()) {
        if (this.#silentChecks(socket, socket.bytesRead) > 0 && isBroken(socket)) socket.destroy();
      }
      if (kind === 'remote') for (const session of clients.sessions()) this.#expectAnswer(session);
    };
    this.#timer = clock.setTimer(periodMs, check);
  }

  stop(): void {
    this.#timer.cancel();
  }

  #expectAnswer(session: ServerHttp2Session): void {
    if (session.destroyed) return;
    const checks = this.#silentChecks(session, session.socket.bytesRead);
    if (checks === SILENT_POLLS_BEFORE_PING) session.ping(() => undefined);
    if (checks >= SILENT_POLLS_MAX) session.destroy(new Error('the client did not answer a ping'));
  }

  #silentChecks(connection: Socket | ServerHttp2Session, bytesRead: number): number {
    const silence = this.#silences.get(connection);
    if (silence?.bytesRead === bytesRead) return ++silence.checks;
    this.#silences.set(connection, { bytesRead, checks: 0 });
    return 0;
  }
}

/** Asks the kernel by an empty write, which sends nothing. It bypasses the stream, whose writes belong to TLS. */
function isBroken(socket: Socket): boolean {
  const descriptor = (Reflect.get(socket, '_handle') as { readonly fd?: number } | null)?.fd ?? -1;
  if (descriptor < 0) return false;
  try {
    writeSync(descriptor, NOTHING);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EAGAIN';
  }
}
