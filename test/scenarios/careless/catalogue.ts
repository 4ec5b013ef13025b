import { randomInt, type Random } from '../../../src/base/index.js';
import { COMMAND_MOVES } from './command-moves.js';
import { FILE_MOVES } from './file-moves.js';
import { ROUTE_MOVES } from './route-moves.js';
import type { Move } from './user.js';

const HOST_MOVES = [true, false].map(
  (isClean): Move => ({
    name: isClean ? 'reboots the host' : 'loses the power of the host',
    covers: [],
    async make(user) {
      const node = user.home;
      await user.powerOff(node, isClean);
      await user.linger();
      if (user.pick([true, false])) await user.boot(node);
    },
  }),
);

/** All that the careless user does, in the simulator `data` and in database.e2e.test.ts. */
export const MOVES: readonly Move[] = [...COMMAND_MOVES, ...ROUTE_MOVES, ...FILE_MOVES, ...HOST_MOVES];

/** This many seeds in a row, such as 1 to 20 or 21 to 40, make every move once. */
export const HANDS = 20;

/** The moves of one seed. */
export function handOf(seed: number, newRandom: (seed: number) => Random): readonly Move[] {
  const [random, left] = [newRandom(Math.ceil(seed / HANDS)), [...MOVES]];
  const deck = MOVES.flatMap(() => left.splice(randomInt(random, left.length), 1));
  return deck.filter((_move, at) => at % HANDS === seed % HANDS);
}
