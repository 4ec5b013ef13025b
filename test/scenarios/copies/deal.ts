// Deals random actions to the seeds, and prefers pairs that no earlier hand of the deal has. Each seed knows its hand
// from its number alone, so it can be repeated alone.
// `npm run sim` loads this file itself, on a Node.js that may be too old for the rest of `src/base`.
import { randomInt, type Random } from '../../../src/base/random.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { SHAPES, type Shape } from './shapes.js';
import {
  ACTIONS,
  after,
  fitting,
  obstacleOf,
  situationKey,
  STARTS,
  type Action,
  type Situation,
} from './situations.js';

/** The hands of one shape in one deal. Together they have every pair. */
export const HANDS = 40;

/** Once all pairs are dealt, a hand has only so many kinds of actions. It then repeats them in many orders. */
const KINDS_PER_HAND = 7;

const ACTIONS_PER_HAND = 14;

export interface Hand {
  readonly shape: Shape;
  readonly start: Situation;
  readonly actions: readonly Action[];
}

/** A situation, and the action that has led to it. */
interface Position {
  readonly situation: Situation;
  readonly last?: Action;
}

/** The last deal of each shape, because a run takes seed after seed. */
const lastDeals = new Map<Shape, { readonly number: number; readonly hands: readonly Hand[] }>();

export function shapeOf(seed: number): Shape {
  return SHAPES[seed % SHAPES.length] as Shape;
}

export function handOf(seed: number): Hand {
  const [shapeAt, turn] = [seed % SHAPES.length, Math.floor(seed / SHAPES.length)];
  const [shape, number] = [shapeOf(seed), Math.floor(turn / HANDS) * SHAPES.length + shapeAt];
  if (lastDeals.get(shape)?.number !== number)
    lastDeals.set(shape, { number, hands: deal(shape, new SeededRandom(number)) });
  return lastDeals.get(shape)?.hands[turn % HANDS] as Hand;
}

export function deal(shape: Shape, random: Random): readonly Hand[] {
  const dealt = new Set<string>();
  return Array.from({ length: HANDS }, () => {
    const start = pick(STARTS, random);
    const actions: Action[] = [];
    const kinds = shuffled(ACTIONS, random).slice(0, KINDS_PER_HAND);
    for (let position: Position = { situation: start }; actions.length < ACTIONS_PER_HAND; ) {
      const all = fitting(position.situation, shape);
      const few = all.filter((one) => kinds.includes(one));
      const action = towardNewPair(position, shape, dealt, random) ?? pick(few.length > 1 ? few : all, random);
      dealt.add(`${position.last} ${action}`);
      actions.push(action);
      position = { situation: after(action, position.situation), last: action };
    }
    return { shape, start, actions };
  });
}

/** The first step of a shortest way to a pair that is not dealt. */
function towardNewPair(from: Position, shape: Shape, dealt: ReadonlySet<string>, random: Random): Action | undefined {
  const ways = new Map<string, Position & { readonly first?: Action }>([['', from]]);
  for (const { situation, last, first } of ways.values()) {
    const actions = fitting(situation, shape);
    const fresh = actions.filter((action) => last !== undefined && !dealt.has(`${last} ${action}`));
    const [action] = shuffled(fresh, random)
      .map((one) => ({ one, worth: worthOf(one, situation, shape, dealt) }))
      .sort((a, b) => b.worth - a.worth)
      .map(({ one }) => one);
    if (action !== undefined) return first ?? action;
    for (const one of first === undefined ? shuffled(actions, random) : actions) {
      const next = { situation: after(one, situation), last: one, first: first ?? one };
      const key = `${situationKey(next.situation)} ${one}`;
      if (!ways.has(key)) ways.set(key, next);
    }
  }
  return undefined;
}

/** An action is worth more if it seldom fits, and if new pairs can follow it. */
function worthOf(action: Action, situation: Situation, shape: Shape, dealt: ReadonlySet<string>): number {
  const next = after(action, situation);
  if (next.side === 'unknown') return -1;
  const isRare = STARTS.every((start) => obstacleOf(action, start, shape) !== undefined);
  const leadsOn = ACTIONS.some((one) => !dealt.has(`${action} ${one}`) && obstacleOf(one, next, shape) === undefined);
  return Number(isRare) + Number(leadsOn);
}

function shuffled<T>(items: readonly T[], random: Random): readonly T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(randomInt(random, left.length), 1));
}

function pick<T>(choices: readonly T[], random: Random): T {
  return choices[randomInt(random, choices.length)] as T;
}
