import { Code, isSwarmError, SwarmError, type Disk } from '../../base/index.js';
import { stateDirectories } from './load-state.js';

const FILE_MODE = 0o600;
const OUTDATED = 'outdated-log';

const CAUSES = {
  outdated:
    'has lost entries that this manager had acknowledged, as after the restore of a disk snapshot. ' +
    'A recovery gives up what it alone has accepted since',
  diverged:
    'has changes that the other managers lack. The swarm has two histories, as after a forced new cluster or the ' +
    'restore of disk snapshots, and the other one continues. A recovery gives up the changes of this one',
};

export type OutdatedCause = keyof typeof CAUSES;

/** The error for an intact log that no longer fits that of the group. It counts as damage. */
export function outdatedLog(stateDir: string, cause: OutdatedCause): SwarmError {
  const damage = `the log in ${stateDirectories(stateDir).raft} ${CAUSES[cause]}`;
  return new SwarmError(Code.DATA_LOSS, damage, { details: { kind: OUTDATED, damage, cause } });
}

/** Undefined for any other error than {@link outdatedLog}. */
export function outdatedCause(error: unknown): OutdatedCause | undefined {
  return isSwarmError(error) && error.details['kind'] === OUTDATED ? causeNamed(error.details['cause']) : undefined;
}

/** A stored mark may be empty. */
function causeNamed(name: unknown): OutdatedCause {
  return name === 'diverged' ? name : 'outdated';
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

  async cause(): Promise<OutdatedCause> {
    return causeNamed(new TextDecoder().decode(await this.#disk.readFile(this.#path)));
  }

  set(cause: OutdatedCause): Promise<void> {
    return this.#disk.writeFileAtomic(this.#path, new TextEncoder().encode(cause), FILE_MODE);
  }

  async clear(): Promise<void> {
    await this.#disk.remove(this.#path);
    await this.#disk.syncDirectory(this.#directory);
  }
}
