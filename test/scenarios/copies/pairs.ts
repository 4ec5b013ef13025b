// Which ordered pairs of actions each shape can meet, and which it has met.
import { handOf, HANDS, shapeOf } from './deal.js';
import { shapeName, SHAPES, type Shape } from './shapes.js';
import {
  ACTIONS,
  after,
  fitting,
  obstacleOf,
  OBSTACLES,
  situationKey,
  STARTS,
  type Action,
  type Obstacle,
  type Situation,
} from './situations.js';

/** So many missing pairs are listed. */
const LISTED_MAX = 20;

/** A run of so many seeds must meet every pair. */
export const COMPLETE_SEEDS = 2_000;

/** A pair that such a run has missed gets so many further hands. Each deal has it at least once. */
const FURTHER_HANDS = 5;
const FURTHER_SEEDS_MAX = (FURTHER_HANDS + 1) * HANDS * SHAPES.length;

export function pairKey(shape: Shape, first: Action, second: Action): string {
  return `${shapeName(shape)}: ${first}, then ${second}`;
}

/** Every pair by its key, with the reason why the shape cannot meet it. Undefined for a pair that it can meet. */
export function pairsOf(shape: Shape): ReadonlyMap<string, Obstacle | undefined> {
  const situations = reachable(shape);
  const obstacleIn = (some: readonly Situation[], action: Action): Obstacle | undefined => {
    const obstacles = some.map((situation) => obstacleOf(action, situation, shape));
    // A wrong side is the reason only if there is no other.
    return obstacles.includes(undefined) ? undefined : (obstacles.find((one) => one !== 'no stack') ?? 'no stack');
  };
  const pairs = ACTIONS.flatMap((first) => {
    const before = situations.filter((situation) => fitting(situation, shape).includes(first));
    const between = before.map((situation) => after(first, situation));
    return ACTIONS.map((second) => {
      return [pairKey(shape, first, second), obstacleIn(situations, first) ?? obstacleIn(between, second)] as const;
    });
  });
  return new Map(pairs);
}

/** The table that `npm run sim` prints, and the pairs that have neither been met nor have a reason. */
export function pairReport(met: ReadonlySet<string>): { readonly lines: string[]; readonly missing: string[] } {
  const byShape = SHAPES.map((shape) => ({ shape, pairs: [...pairsOf(shape)] }));
  const row = (name: string, ...cells: readonly (string | number)[]): string =>
    name.padEnd(34) + cells.map((cell) => `${cell}`.padStart(11)).join('');
  const missingIn = (pairs: (typeof byShape)[number]['pairs']): string[] =>
    pairs.flatMap(([key, obstacle]) => (obstacle === undefined && !met.has(key) ? key : []));
  const rows = byShape.map(({ shape, pairs }) => {
    const [metCount, missingCount] = [pairs.filter(([key]) => met.has(key)).length, missingIn(pairs).length];
    return row(shapeName(shape), metCount, missingCount, pairs.length - metCount - missingCount);
  });
  const all = byShape.flatMap(({ pairs }) => pairs);
  const reasons = Object.entries(OBSTACLES).flatMap(([obstacle, why]) => {
    const count = all.filter(([key, own]) => own === obstacle && !met.has(key)).length;
    return count === 0 ? [] : `${count} impossible: ${why}`;
  });
  const missing = missingIn(all);
  const listed = missing.length > LISTED_MAX ? [] : missing.map((key) => `missing: ${key}`);
  return { lines: [row('pairs of actions', 'met', 'missing', 'impossible'), ...rows, ...reasons, ...listed], missing };
}

/**
 * For each of these pairs, the next seeds whose hands have it. A hand misses a pair if a command before it is refused,
 * and by chance that may happen to all hands of a run that have the pair.
 */
export function seedsWith(pairs: readonly string[], firstSeed: number): readonly number[] {
  const left = new Map(pairs.map((pair) => [pair, FURTHER_HANDS]));
  const seeds: number[] = [];
  for (let seed = firstSeed; left.size > 0 && seed < firstSeed + FURTHER_SEEDS_MAX; seed++) {
    // Dealing takes long.
    if (![...left.keys()].some((pair) => pair.startsWith(shapeName(shapeOf(seed))))) continue;
    const { shape, actions } = handOf(seed);
    const dealt = actions.slice(1).map((second, at) => pairKey(shape, actions[at] as Action, second));
    const wanted = [...left].filter(([pair]) => dealt.includes(pair));
    if (wanted.length > 0) seeds.push(seed);
    for (const [pair, count] of wanted) {
      if (count > 1) left.set(pair, count - 1);
      else left.delete(pair);
    }
  }
  return seeds;
}

function reachable(shape: Shape): readonly Situation[] {
  const found = new Map(STARTS.map((start) => [situationKey(start), start]));
  for (const situation of found.values()) {
    for (const action of fitting(situation, shape)) {
      const next = after(action, situation);
      if (!found.has(situationKey(next))) found.set(situationKey(next), next);
    }
  }
  return [...found.values()];
}
