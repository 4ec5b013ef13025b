import { randomInt, type Random } from '../../base/index.js';
import type { Candidate } from './candidate.js';
import type { PlacementRequest, PlacementWorld } from './types.js';

/** One point of health outweighs ten points of use, so that healthier engines always come first. */
const HEALTH_WEIGHT = 10;

interface Ranked {
  readonly candidate: Candidate;
  readonly weight: number;
}

/**
 * The engines that have capacity for a container, best first; equal ones are in random order. `random` ignores what the
 * container asks for.
 */
export function rank(
  request: PlacementRequest,
  candidates: readonly Candidate[],
  { strategy, cpuShares, random }: Pick<PlacementWorld, 'strategy' | 'cpuShares' | 'random'>,
): readonly Candidate[] {
  const shuffled = shuffle(candidates, random);
  if (strategy === 'random') return shuffled;
  const sign = strategy === 'spread' ? 1 : -1;
  const cpus = cpuShares === 'docker' ? 0 : (request.hostConfig.CpuShares ?? 0);
  const memoryBytes = request.hostConfig.Memory ?? 0;
  return shuffled
    .flatMap((candidate): readonly Ranked[] => {
      const { engine, residents } = candidate;
      const cpuScore = scoreOf(cpus, engine.cpus, () => sum(residents.map((some) => some.reservedCpus(engine))));
      const memoryScore = scoreOf(memoryBytes, engine.memoryBytes, () =>
        sum(residents.map((some) => some.memoryBytes)),
      );
      if (cpuScore > 100 || memoryScore > 100) return [];
      return [{ candidate, weight: cpuScore + memoryScore - sign * HEALTH_WEIGHT * engine.health }];
    })
    .sort((a, b) => sign * (a.weight - b.weight || a.candidate.containerCount - b.candidate.containerCount))
    .map(({ candidate }) => candidate);
}

/** The percentage of a resource that would be in use, truncated; 100 if the container asks for none. */
function scoreOf(asked: number, total: number, used: () => number): number {
  if (asked <= 0) return 100;
  if (asked > total) return Infinity;
  return Math.trunc(((used() + asked) * 100) / total);
}

function shuffle<T>(items: readonly T[], random: Random): T[] {
  const shuffled = [...items];
  for (let last = shuffled.length - 1; last > 0; last--) {
    const other = randomInt(random, last + 1);
    [shuffled[last], shuffled[other]] = [shuffled[other] as T, shuffled[last] as T];
  }
  return shuffled;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0);
}
