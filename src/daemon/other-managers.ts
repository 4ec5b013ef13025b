import { SECOND_MS } from '../base/index.js';
import { KeyFiles, loadSecurity, tlsProblemOf, type SecurityConfig } from '../ca/index.js';
import { checkRaftHealth } from '../consensus/transport/health-check.js';
import type { Resumption } from '../engine-api/index.js';
import { RemotesFile, type NodeDeps } from '../node/index.js';
import { dialManager } from '../rpc/index.js';

/** Enough for a TLS handshake with a busy manager. */
const ANSWER_TIMEOUT_MS = 5 * SECOND_MS;

export type AskingDeps = Pick<NodeDeps, 'disk' | 'clock' | 'random' | 'network' | 'crypto'>;

/**
 * Whether the stopped node in `directory` would make a majority with those of its managers that run now. It asks those
 * that the directory names, because the options may leave some out.
 */
export async function findsMajority(
  directory: string,
  unlocking: Pick<Resumption, 'unlockKey'>,
  deps: AskingDeps,
  signal: AbortSignal,
): Promise<boolean> {
  const identity = await identityIn(directory, unlocking, deps);
  if (identity === undefined) return false;
  const known = await new RemotesFile(directory, deps).load();
  const others = known.filter(({ nodeId }) => nodeId !== identity.peer.nodeId);
  const answers = await Promise.allSettled(
    others.map(async ({ addr }) => {
      using channel = dialManager({ network: deps.network, identity }, addr);
      await checkRaftHealth(channel, ANSWER_TIMEOUT_MS, signal);
    }),
  );
  signal.throwIfAborted();
  const running = answers.filter(({ status }) => status === 'fulfilled').length;
  return running > 0 && (running + 1) * 2 > others.length + 1;
}

/** Undefined if the node cannot start with its keys either. The start then says why. */
async function identityIn(
  directory: string,
  unlocking: Pick<Resumption, 'unlockKey'>,
  deps: AskingDeps,
): Promise<SecurityConfig | undefined> {
  const keyFiles = new KeyFiles({ directory: `${directory}/certificates`, ...unlocking }, deps);
  try {
    const loaded = await loadSecurity(keyFiles, deps, { nowMs: deps.clock.nowMs(), allowExpired: true });
    return loaded.kind === 'loaded' ? loaded.security : undefined;
  } catch (error) {
    if (tlsProblemOf(error) === undefined) throw error;
    return undefined;
  }
}
