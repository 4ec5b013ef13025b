import { SeededRandom } from '../../../src/sim/index.js';
import { MOVES } from '../careless/catalogue.js';
import { firstProject } from '../careless/project.js';
import { CarelessUser } from '../careless/user.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import type { Judge } from '../judge/judge.js';
import { faultsOf, ownMovesOf } from './faults.js';
import type { DataRules } from './rules.js';
import { SimStage } from './stage.js';

const MOVES_PER_SEED = 10;
const LINGER_MS = [300, 2_000, 6_000, 6_000, 25_000];

type Seen = Judge['seen'] & DataRules['seen'] & CarelessUser['seen'];

/** The careless user makes random moves while leaders, nodes and disks fail, and corrects them. */
export async function runData(
  options: SeedOptions,
): Promise<{ readonly trace: readonly string[]; readonly seen?: Seen }> {
  let seen: Seen | undefined;
  const { trace } = await runSeed(options, async (note) => {
    const random = new SeededRandom(options.seed);
    const stage = new SimStage(random.fork(), note);
    const [shared, faults] = [MOVES.filter(({ needsEngine }) => needsEngine !== true), faultsOf(stage)];
    const troubles = [...shared.filter(({ turn }) => turn === undefined), ...times(6, faults)];
    const habits = { lingerMs: LINGER_MS, troubles, note: note && ((line: string) => stage.note(line)) };
    const user = new CarelessUser(stage, firstProject(true), random, habits);
    // Moves of volumes have the most states in which a fault can meet them.
    const disturbed = shared.filter(({ name }) => name === 'is disturbed in a move');
    const moves = [...shared, ...faults, ...times(2, ownMovesOf(stage)), ...times(12, disturbed)];
    try {
      await stage.start();
      await user.begin();
      await user.live(Array.from({ length: MOVES_PER_SEED }, () => user.pick(moves)));
      seen = { ...stage.judge.seen, ...stage.rules.seen, ...user.seen };
    } finally {
      stage.note('# the end');
      await stage.world.stop();
    }
  });
  return { trace, ...(seen && { seen }) };
}

function times<T>(count: number, items: readonly T[]): readonly T[] {
  return Array.from({ length: count }, () => items).flat();
}
