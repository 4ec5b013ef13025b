import { aborted, Code, decodeText, errorText, SwarmError, invalid, type Disk } from '../../base/index.js';
import { addressesInFile } from './address-list.js';
import type { AddressSource } from './polled-discovery.js';
import type { Discovery } from './types.js';

/** Maximum size of a file of addresses: some hundred thousand lines. */
const FILE_BYTES_MAX = 16 * 2 ** 20;

/** Discovery with the addresses in the URL itself. */
export class NodesDiscovery implements Discovery {
  constructor(private readonly addresses: readonly string[]) {}

  async *watch(signal: AbortSignal): AsyncGenerator<readonly string[], void, undefined> {
    yield this.addresses;
    await aborted(signal);
  }

  register(): Promise<void> {
    return Promise.reject(notImplemented('nodes://'));
  }
}

export class FileAddresses implements AddressSource {
  readonly #path: string;
  readonly #disk: Pick<Disk, 'readFile'>;

  constructor(path: string, disk: Pick<Disk, 'readFile'>) {
    this.#path = path;
    this.#disk = disk;
  }

  async read(): Promise<readonly string[]> {
    const bytes = await this.#disk.readFile(this.#path).catch((error: unknown) => {
      throw new SwarmError(Code.NOT_FOUND, `failed to read '${this.#path}': ${errorText(error)}`, { cause: error });
    });
    if (bytes.length > FILE_BYTES_MAX) throw invalid(`${this.#path} is longer than ${FILE_BYTES_MAX} bytes`);
    return addressesInFile(decodeText(bytes, this.#path), this.#path);
  }

  register(): Promise<void> {
    return Promise.reject(notImplemented('file://'));
  }
}

function notImplemented(kind: string): SwarmError {
  return new SwarmError(
    Code.UNIMPLEMENTED,
    `not implemented in this discovery service: with ${kind} the list of engines is written by hand, and there is nothing to join`,
  );
}
