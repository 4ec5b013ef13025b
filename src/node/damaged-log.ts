import { Code, sleep, SwarmError, type Clock, type Disk, type Logger } from '../base/index.js';
import type { LogFault } from '../features/operator/model/labels.js';
import { damageIn, outdatedCause } from '../manager/index.js';
import type { NodeOptions } from './options.js';

/** Polling interval for the damaged log, and the checks after which the refusal is logged again. */
const POLL_MS = 1_000;
const POLLS_PER_REMINDER = 60;

export const FROM_BACKUP =
  'restore a backup into an empty state directory, with swarmd --restore FILE --restore-key-file FILE';

const FROM_OWN_STATE =
  'To keep this state, stop the other managers and run docker swarm init --force-new-cluster, which gives up all ' +
  'that only they have';

export interface DamagedLogDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  /** The command line that recovers this manager. */
  readonly command: () => string;
  readonly knowsOtherManagers: () => boolean;
  /** Called with the refusal when the wait begins, and with undefined when it ends. */
  readonly onRefusal: (text?: string, fault?: LogFault) => void;
}

/**
 * Handles the error that ended a manager. If its log is damaged, waits until `recoverManager` has set it aside. The
 * agent continues meanwhile: otherwise the swarm would replace its tasks long before an operator is there.
 * @throws any other error; the refusal if no other manager can have the state.
 */
export async function awaitRecovery(
  error: unknown,
  { stateDir, forceNewCluster }: NodeOptions,
  deps: DamagedLogDeps,
  signal: AbortSignal,
): Promise<void> {
  const damage = damageIn(error);
  if (damage === undefined) throw error;
  const fault = outdatedCause(error) ?? 'damaged';
  const otherWay = fault === 'damaged' ? `Without other managers, ${FROM_BACKUP}` : FROM_OWN_STATE;
  const text = `${damage}. Nothing was changed. ${otherWay}. To recover while they have a quorum, run: ${deps.command()}`;
  if (forceNewCluster === true || !deps.knowsOtherManagers()) throw new SwarmError(Code.DATA_LOSS, text);
  deps.onRefusal(text, fault);
  try {
    for (let attempt = 0; await deps.disk.exists(`${stateDir}/raft`); attempt++) {
      if (attempt % POLLS_PER_REMINDER === 0)
        deps.log.error({ error: text }, 'the manager cannot start; its tasks keep running');
      await sleep(deps.clock, POLL_MS, signal);
    }
  } finally {
    deps.onRefusal(undefined);
  }
}

/** This node belonged to a cluster, so a missing log is data loss. Nothing may be deleted. */
export function lostLog(stateDir: string, cause: unknown): SwarmError {
  return new SwarmError(
    Code.DATA_LOSS,
    `${stateDir}/raft holds no cluster, although this node was part of one: restore the directory "raft" from a ` +
      `backup, or move ${stateDir} away to start as a new node`,
    { details: { path: `${stateDir}/raft` }, cause },
  );
}
