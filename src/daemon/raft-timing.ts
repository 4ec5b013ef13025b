import type { RaftTiming } from '../manager/index.js';

/** Flags for the timing of elections. */
export interface RaftFlags {
  readonly heartbeatTick?: number;
  readonly electionTick?: number;
  readonly raftTiming: 'auto' | 'ours' | 'stock';
}

/** Unit of the tick flags. Source: SwarmKit. */
const FLAG_TICK_MS = 1_000;

/** If tick flags are given, a tick lasts one second, as in SwarmKit's swarmd. */
export function raftTiming({ raftTiming: mode, heartbeatTick, electionTick }: RaftFlags): RaftTiming {
  if (heartbeatTick === undefined && electionTick === undefined) return { mode };
  return { mode, tickMs: FLAG_TICK_MS, heartbeatTicks: heartbeatTick ?? 1, electionTicks: electionTick ?? 10 };
}
