import { readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';

import { errorText } from '../../base/index.js';
import { itemsOf, namesOf, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { relayConnections, relayDatagrams, type StopRelay } from './relay-sockets.js';
import { runAll } from './tools.js';

/** After a handover: the time for the successor to listen, and the longest wait for open connections. */
const SHARED_MS = 10_000;
const DRAIN_MS = 10 * 60_000;

/** Without this setting of Linux 5.14, closing a listener resets the connections that it has not accepted yet. */
const MIGRATION = '/proc/sys/net/ipv4/tcp_migrate_req';
/** A connection migrates only when its handshake goes on. */
const HANDSHAKE_MS = 1_500;

/** The machine has no IPv6, or the address is new and not confirmed yet, or gone. */
const NO_ADDRESS = new Set(['EAFNOSUPPORT', 'EADDRNOTAVAIL']);

interface Open {
  readonly item: ItemOf<'relay'>;
  /** By the address that is listened on. */
  readonly sockets: Map<string, StopRelay>;
}

/** The published ports that answer over IPv6. */
export class Relays {
  readonly #open = new Map<string, Open>();

  async read(): Promise<readonly FoundItem[]> {
    return [...this.#open.values()].map(({ item, sockets }) => {
      const addresses = addressesFor(item);
      const isWhole = addresses.length === sockets.size && addresses.every((address) => sockets.has(address));
      return isWhole ? item : { kind: item.kind, name: item.name, isUnknown: true };
    });
  }

  async apply({ put, remove }: Changes): Promise<void> {
    for (const name of namesOf(remove, 'relay')) void this.#close(name);
    await runAll(itemsOf(put, 'relay').map((item) => () => this.#put(item)));
  }

  /** Serves beside a successor for a moment, and resolves when the connections have ended or the signal aborts. */
  async drain(signal: AbortSignal): Promise<void> {
    if (this.#open.size === 0) return;
    const pause = (ms: number): Promise<void> => delay(ms, undefined, { signal, ref: false }).catch(() => undefined);
    await pause(SHARED_MS);
    const isSwitched = !signal.aborted && switchMigration('1');
    const closed = this.close();
    // The setting affects all programs on the machine, so it does not stay.
    if (isSwitched) await delay(HANDSHAKE_MS).then(() => switchMigration('0'));
    await Promise.race([closed, pause(DRAIN_MS)]);
  }

  /** Stops listening. Resolves when the last connection has ended. */
  async close(): Promise<void> {
    await Promise.all([...this.#open.keys()].map((name) => this.#close(name)));
  }

  async #put(item: ItemOf<'relay'>): Promise<void> {
    const before = this.#open.get(item.name)?.item;
    if (before?.address !== item.address || before.way !== item.way) void this.#close(item.name);
    const sockets = this.#open.get(item.name)?.sockets ?? new Map<string, StopRelay>();
    this.#open.set(item.name, { item, sockets });
    const addresses = addressesFor(item);
    for (const [address, stop] of sockets) {
      if (!addresses.includes(address) && sockets.delete(address)) void stop();
    }
    const listen = async (address: string): Promise<void> => {
      try {
        sockets.set(address, await (item.protocol === 'tcp' ? relayConnections(item) : relayDatagrams(item, address)));
      } catch (error) {
        const { code = '' } = error as NodeJS.ErrnoException;
        if (NO_ADDRESS.has(code)) return;
        const reason = code === 'EADDRINUSE' ? 'another program listens there' : errorText(error);
        throw new Error(`port ${item.name}: ${reason}`, { cause: error });
      }
    };
    await runAll(addresses.filter((address) => !sockets.has(address)).map((address) => () => listen(address)));
  }

  async #close(name: string): Promise<void> {
    const stops = [...(this.#open.get(name)?.sockets.values() ?? [])];
    this.#open.delete(name);
    await Promise.all(stops.map((stop) => stop()));
  }
}

/** @returns false if the setting has this value already, or the kernel lacks it or refuses. */
function switchMigration(value: '0' | '1'): boolean {
  try {
    if (readFileSync(MIGRATION, 'utf8').trim() === value) return false;
    writeFileSync(MIGRATION, value);
    return true;
  } catch {
    return false;
  }
}

function addressesFor({ protocol }: ItemOf<'relay'>): readonly string[] {
  if (protocol === 'tcp') return ['::'];
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return [...new Set(all.flatMap(({ family, scopeid, address }) => (family === 'IPv6' && !scopeid ? address : [])))];
}
