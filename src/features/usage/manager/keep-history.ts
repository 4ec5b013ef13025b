import { durationFromMs, Usage } from '../../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  MINUTE_MS,
  reportBug,
  sleep,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import type { UsageHistory } from './usage-history.js';

/**
 * The pause after the manager's start, which gives agents time to report, and after an attempt that added no minute.
 */
const RETRY_MS = 10_000;

/** A follower copies a minute this long after the leader has ended it. */
const COPY_DELAY_MS = 1_000;
const COPY_TIMEOUT_MS = 5_000;

/** The most calls in one round of copying. Each call brings one minute, and the history has an hour. */
const COPIES_MAX = 60;

/** What `keepHistory` needs. */
export interface KeepingDeps {
  readonly clock: Clock;
  readonly log: FeatureLog;
  /** Finds the current leader: this manager itself, or another one with a channel to it. */
  readonly leader: {
    find(
      signal: AbortSignal,
    ): Promise<{ readonly kind: 'self' } | { readonly kind: 'other'; readonly channel: RpcChannel }>;
  };
}

/**
 * Keeps this manager's usage history up to date. Once a minute, the leader turns the agents' reports into that minute's
 * averages, and each follower copies them from the leader. So a new leader already has the last hour.
 */
export async function keepHistory(history: UsageHistory, deps: KeepingDeps, signal: AbortSignal): Promise<never> {
  let waitMs = RETRY_MS;
  for (;;) {
    await sleep(deps.clock, waitMs, signal);
    try {
      const leader = await deps.leader.find(signal);
      if (leader.kind === 'self') history.closeMinute();
      else await copy(history, leader.channel, signal);
      const restMs = MINUTE_MS - (history.ageMs ?? MINUTE_MS);
      waitMs = restMs > 0 ? restMs + (leader.kind === 'self' ? 0 : COPY_DELAY_MS) : RETRY_MS;
    } catch (error) {
      signal.throwIfAborted();
      reportBug(deps.log, error);
      deps.log.debug({ error: errorText(error) }, 'cannot copy the history of usage from the leader; trying again');
      waitMs = isSwarmError(error, Code.UNIMPLEMENTED) ? MINUTE_MS : RETRY_MS;
    }
  }
}

async function copy(history: UsageHistory, channel: RpcChannel, signal: AbortSignal): Promise<void> {
  const client = createClient(Usage, channel);
  for (let calls = 0; calls < COPIES_MAX; calls++) {
    const { ageMs } = history;
    const known = ageMs === undefined ? {} : { knownAge: durationFromMs(ageMs) };
    const part = await client.copyUsageHistory(known, { signal, timeoutMs: COPY_TIMEOUT_MS });
    history.takeCopy(part);
    if (!part.hasMore) return;
  }
}
