import { pause } from '../managers/manager.js';
import { IS_QUICK, setting } from '../harness/quick.js';
import { inTurns } from '../managers/surroundings.js';

/** Pause before each turn, for the other swarm to come to rest. */
const PAUSE_MS = 300;

/** Measures the contenders in turns. A round to warm up is not counted, because it has one-time costs. */
export async function measureRounds<C extends { readonly kind: string }, T>(
  contenders: readonly C[],
  { rounds, warmUp = false }: { readonly rounds: number; readonly warmUp?: boolean },
  measure: (contender: C, name: string) => Promise<T>,
): Promise<Partial<Record<C['kind'], T[]>>> {
  if (warmUp && !IS_QUICK) for (const contender of contenders) await measure(contender, 'warm-up');
  return inTurns(contenders, setting('BENCH_ROUNDS', { usual: rounds, quick: 1 }), async (contender, round) => {
    await pause(PAUSE_MS);
    return measure(contender, `round-${round}`);
  });
}

export async function secondsFor(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1_000;
}
