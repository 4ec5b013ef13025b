import { Code, isSwarmError, SwarmError, type Disk } from '../../base/index.js';
import { stateDirectories } from './load-state.js';

const FILE_MODE = 0o600;
const OUTDATED = 'outdated-log';

/** The error for a log that lacks entries which its member has acknowledged. It counts as damage. */
export function outdatedLog(stateDir: string): SwarmError {
  const damage =
    `the log in ${stateDirectories(stateDir).raft} has lost entries that this manager had acknowledged, ` +
    'as after the restore of a disk snapshot';
  return new SwarmError(Code.DATA_LOSS, damage, { details: { kind: OUTDATED, damage } });
}

export function isOutdatedLog(error: unknown): boolean {
  return isSwarmError(error) && error.details['kind'] === OUTDATED;
}

/** The file that keeps an outdated log from being used after a restart, when the leader that knew may be gone. */
export class OutdatedMark {
  readonly #directory: string;
  readonly #path: string;
  readonly #disk: Disk;

  constructor(stateDir: string, deps: { readonly disk: Disk }) {
    this.#directory = stateDirectories(stateDir).raft;
    this.#path = `${this.#directory}/outdated`;
    this.#disk = deps.disk;
  }

  isSet(): Promise<boolean> {
    return this.#disk.exists(this.#path);
  }

  set(): Promise<void> {
    return this.#disk.writeFileAtomic(this.#path, new Uint8Array(), FILE_MODE);
  }

  async clear(): Promise<void> {
    await this.#disk.remove(this.#path);
    await this.#disk.syncDirectory(this.#directory);
  }
}
