import { SeededRandom } from '../../../src/sim/index.js';
import { runSeed, type SeedOptions } from '../seed-run.test-helper.js';
import { MISHAPS } from './mishaps.js';
import { calmMove, troubledMove } from './moves.js';
import type { DataRules } from './rules.js';
import { DataUser } from './user.js';

const ROUNDS = 3;
const MOVES_PER_ROUND = 3;

/** A user renames services and moves volumes while leaders and nodes fail, makes mistakes, and corrects them. */
export async function runData(
  options: SeedOptions,
): Promise<{ readonly trace: readonly string[] } & DataRules['seen']> {
  let seen = { starts: 0, moves: 0, handovers: 0, waits: 0 };
  const { trace } = await runSeed(options, async (note) => {
    const user = new DataUser(new SeededRandom(options.seed), note);
    try {
      await live(user);
      seen = user.rules.seen;
    } finally {
      await user.stop();
    }
  });
  return { trace, ...seen };
}

async function live(user: DataUser): Promise<void> {
  await user.start();
  // It leaves sources that later moves have to replace.
  await calmMove(user);
  for (let round = 0; round < ROUNDS; round++) {
    for (let move = 0; move < MOVES_PER_ROUND; move++) await troubledMove(user);
    await user.recover();
    await user.pick(MISHAPS)(user);
    await user.recover();
  }
  await calmMove(user);
}
