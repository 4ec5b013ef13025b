import { fromBinary, RaftMemberSchema } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import type { MemberState } from './initial-state.js';
import { type LogDeps, loadState } from './load-state.js';

/**
 * Reads a member's state from its disk. Cuts off a write that a crash left unfinished, as a start would.
 * @returns undefined if there has never been a log.
 */
export async function readMemberState(
  stateDir: string,
  deps: LogDeps,
  signal: AbortSignal,
): Promise<MemberState | undefined> {
  const loaded = await loadState({ stateDir }, deps, signal);
  if (loaded === undefined) return undefined;
  const { log, snapshot } = loaded;
  try {
    if (log.hollowIndex !== undefined) {
      const text = 'this manager stopped while it was recovering from a full disk: start swarmd once to complete that';
      throw new SwarmError(Code.FAILED_PRECONDITION, text);
    }
    return {
      member: fromBinary(RaftMemberSchema, log.metadata),
      snapshot: snapshot?.contents,
      entries: await log.read(log.firstIndex, log.lastIndex + 1n),
      hardState: log.hardState,
    };
  } finally {
    await log.close();
  }
}
