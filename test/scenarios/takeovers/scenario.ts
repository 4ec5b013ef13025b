import { randomInt } from '../../../src/base/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { faultsOf } from '../data/faults.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import type { Judge } from '../judge/judge.js';
import { ProjectApplication } from './application.js';
import { BACKUP_MOVES } from './backup-moves.js';
import { LAPTOP_DIRECTORY, PROJECT, SERVER_DIRECTORY } from './project.js';
import { STACK_MOVES } from './stack-moves.js';
import { WritingStage } from './stage.js';
import { NODES } from './swarm.js';
import { TAKEOVER_MOVES } from './takeover-moves.js';
import { ComposeUser, type ComposeMove, type Setup } from './user.js';

const MOVES_PER_SEED = 6;
const LINGER_MS = [300, 2_000, 6_000];

type Seen = Judge['seen'] & ComposeUser['seen'];

/** A user takes a live Compose project over, works with the stack and goes back, while nodes and disks fail. */
export async function runTakeovers(
  options: SeedOptions,
): Promise<{ readonly trace: readonly string[]; readonly seen?: Seen }> {
  let seen: Seen | undefined;
  const { trace } = await runSeed(options, async (note) => {
    const random = new SeededRandom(options.seed);
    const pick = <T>(choices: readonly T[]): T => choices[randomInt(random, choices.length)] as T;
    const home = pick(['m1', 'w2', 'w2']);
    const setup: Setup = {
      home,
      stack: pick([PROJECT, 'shop0']),
      directory: home === 'm1' ? pick([SERVER_DIRECTORY, LAPTOP_DIRECTORY]) : LAPTOP_DIRECTORY,
      neighbour: pick(['w3', undefined, undefined]),
    };
    const stage = new WritingStage(
      options.seed,
      NODES,
      ({ judge }) => new ProjectApplication(judge, home),
      random.fork(),
      note,
    );
    const faults = [...faultsOf(stage), RESTART];
    const habits = { lingerMs: LINGER_MS, troubles: faults, note: note && ((line: string) => stage.note(line)) };
    const user = new ComposeUser(stage, setup, random, habits);
    try {
      note?.(`# ${JSON.stringify(setup)}`);
      await stage.start();
      stage.swarm.shell.files.set('/restic.env', 'RESTIC_PASSWORD=a');
      await user.succeed('secret create keys --file /restic.env');
      await user.begin();
      await user.live(MOVES_PER_SEED, [...TAKEOVER_MOVES, ...STACK_MOVES, ...BACKUP_MOVES, ...faults]);
      seen = { ...stage.judge.seen, ...user.seen };
    } finally {
      stage.note('# the end');
      stage.stop();
    }
  });
  return { trace, ...(seen && { seen }) };
}

const RESTART: ComposeMove = {
  name: "loses the swarmd of the project's node",
  covers: [],
  make: ({ stage, setup }) => stage.restartSwarmd(setup.home),
};
