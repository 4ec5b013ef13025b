import { lookup } from 'node:dns/promises';
import { dirname } from 'node:path';

import { Code, decodeText, isSwarmError, makeDurableDirectory, type Disk } from '../../base/index.js';
import type { OutOfServiceStore } from '../../classic/engines/index.js';
import type { EngineApi, EngineCall } from '../../classic/model/index.js';
import { DockerClient, isOlder, type EngineTls, type VersionRange } from '../docker-client/index.js';

/** The newest API version whose responses we understand. */
const API_VERSION_MAX = '1.47';
/** How long an idle connection is reused. After a longer pause, the engine may have vanished without closing it. */
const IDLE_MS = 10_000;

/**
 * The API of the engine at `host:port`. Each call uses a version that the engine supports, whatever the caller asks
 * for.
 */
export function connectEngine(addr: string, tls?: EngineTls): EngineApi {
  return new VersionedApi(new DockerClient(`tcp://${addr}`, tls, IDLE_MS));
}

/** The IP address of a host; an IPv4 address if it has both kinds. */
export async function resolveHost(host: string): Promise<string> {
  return (await lookup(host, { order: 'ipv4first' })).address;
}

/** Stores the addresses of engines that are out of service in a file, one per line. */
export function outOfServiceFile(disk: Disk, path: string): OutOfServiceStore {
  return {
    load: async () => {
      try {
        const lines = decodeText(await disk.readFile(path), path).split('\n');
        return lines.map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('#'));
      } catch (error) {
        if (isSwarmError(error, Code.NOT_FOUND)) return [];
        throw error;
      }
    },
    save: async (addrs) => {
      await makeDurableDirectory(disk, dirname(path), 0o700);
      const text = ['# Engines that get no new containers', ...addrs, ''].join('\n');
      await disk.writeFileAtomic(path, Buffer.from(text), 0o600);
    },
  };
}

class VersionedApi implements EngineApi {
  readonly #client: DockerClient;
  #range: VersionRange | undefined;

  constructor(client: DockerClient) {
    this.#client = client;
  }

  get text(): string {
    return this.#client.text;
  }

  async newestVersion(signal: AbortSignal): Promise<string> {
    return (await this.#versions(signal)).newest;
  }

  json<T>(call: EngineCall, signal: AbortSignal): Promise<T> {
    return this.#send(call, signal, (versioned) => this.#client.json<T>(versioned, signal));
  }

  open(call: EngineCall, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    return this.#send(call, signal, (versioned) => this.#client.open(versioned, signal));
  }

  close(): void {
    this.#client.close();
  }

  async #send<T>(call: EngineCall, signal: AbortSignal, send: (call: EngineCall) => Promise<T>): Promise<T> {
    const range = await this.#versions(signal);
    try {
      return await send({ ...call, version: within(range, call.version) });
    } catch (error) {
      // If the engine now reports other versions, it was upgraded or replaced, and the call is repeated.
      const isSame = (await this.#client.newestVersion(signal)) === range.newest;
      if (isSame || !isSwarmError(error, Code.INVALID_ARGUMENT)) throw error;
      this.#range = undefined;
      const { body } = call;
      if (typeof body === 'object' && body !== null && Symbol.asyncIterator in body) throw error;
      return send({ ...call, version: within(await this.#versions(signal), call.version) });
    }
  }

  async #versions(signal: AbortSignal): Promise<VersionRange> {
    this.#range ??= await this.#client.versions(signal);
    return this.#range;
  }
}

/** The version to use: the closest to the wanted one that the engine supports. */
function within({ oldest, newest }: VersionRange, wanted = API_VERSION_MAX): string {
  if (isOlder(wanted, oldest)) return oldest;
  return isOlder(newest, wanted) ? newest : wanted;
}
