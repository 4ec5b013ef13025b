import assert from 'node:assert';

import { containerOfSpec } from '../../../src/api/index.js';
import { randomInt } from '../../../src/base/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import type { Judge } from '../judge/judge.js';
import { LAPTOP_DIRECTORY, PROJECT, SERVER_DIRECTORY } from '../takeovers/project.js';
import { WritingStage } from '../takeovers/stage.js';
import { NODES } from '../takeovers/swarm.js';
import { bringNodeBack, crashTask, DEEDS } from './actions.js';
import { ShapedApplication } from './application.js';
import { handOf, type Hand } from './deal.js';
import { pairKey } from './pairs.js';
import { TARGET } from './project.js';
import { followDoctor, followRefusal } from './remedies.js';
import { isGroup, shapeName } from './shapes.js';
import { obstacleOf, type Action } from './situations.js';
import { CopiesUser } from './user.js';

const [MANAGER] = NODES;

/** How often the user asks the doctor in the end, until all runs. */
const CURES_MAX = 8;

interface Result {
  readonly trace: readonly string[];
  /** The pairs of actions that have followed each other. */
  readonly met: readonly string[];
  readonly seen?: Judge['seen'] & CopiesUser['seen'];
}

/** An application of some shape goes through random actions that leave copies of its data. */
export async function runCopies(options: SeedOptions): Promise<Result> {
  const hand = handOf(options.seed);
  const met: string[] = [];
  let seen: Result['seen'];
  const { trace } = await runSeed(options, async (note) => {
    const { shape } = hand;
    const random = new SeededRandom(options.seed);
    // A lost member needs a free node.
    const nodes = isGroup(shape) ? [...NODES, 'w4'] : NODES;
    const stage = new WritingStage(
      options.seed,
      nodes,
      (own) => new ShapedApplication(shape, own),
      random.fork(),
      note,
    );
    const node = randomInt(random, shape.kind === 'folder' ? 2 : 4) === 0 ? MANAGER : 'w2';
    const home = { node, project: PROJECT, directory: SERVER_DIRECTORY };
    const directory = node === MANAGER ? SERVER_DIRECTORY : LAPTOP_DIRECTORY;
    const habits = { lingerMs: [], troubles: [], followRefusal, note: note && ((line: string) => stage.note(line)) };
    const user = new CopiesUser(stage, shape, home, directory, random, habits);
    try {
      note?.(`# ${shapeName(shape)}`);
      await begin(user, hand);
      await live(user, hand, met);
      await heal(user);
      seen = { ...stage.judge.seen, ...user.seen };
    } finally {
      stage.note('# the end');
      stage.stop();
    }
  });
  return { trace, met, ...(seen && { seen }) };
}

async function begin(user: CopiesUser, { shape, start }: Hand): Promise<void> {
  const { swarm } = user.stage;
  const { script } = swarm;
  swarm.hasRegistry = true;
  swarm.reportsFiles = shape.kind === 'image volume';
  swarm.script = (task) => {
    const declaresVolume = swarm.reportsFiles && containerOfSpec(task.spec)?.image.startsWith('app:') === true;
    return { ...script(task), ...(declaresVolume && { imageVolumes: [TARGET] }) };
  };
  await user.stage.start();
  swarm.shell.files.set('/keys', 'RESTIC_PASSWORD=a');
  // The manager is never lost, so most data should be elsewhere.
  const needsManager = user.home.node === MANAGER || shape.kind === 'folder' || isGroup(shape);
  user.sparesManager = !needsManager && user.pick([true, true, false]);
  if (user.sparesManager) await user.succeed(`node pause ${MANAGER}`);
  if (start.side === 'compose') return user.composeUp();
  assert((await user.create()).code === 0, 'the first deployment has failed');
  // The orchestrator ranks replicas by their past.
  if (user.pick([true, false])) return;
  crashTask(user);
  await user.rest();
}

/** An action that does not fit, because one before it was refused, is left out. */
async function live(user: CopiesUser, { shape, actions }: Hand, met: string[]): Promise<void> {
  const { judge } = user.stage;
  let last: Action | undefined;
  for (const action of actions) {
    if (obstacleOf(action, user.situation, shape) !== undefined) continue;
    user.habits.note?.(`# ${action}`);
    await DEEDS[action](user, user.printed.splice(0));
    const isOver = (await user.rest()) && user.missing === undefined;
    judge.checkNothingLost();
    if (isOver) judge.endRound();
    judge.check();
    if (last !== undefined) met.push(pairKey(shape, last, action));
    last = action;
  }
}

/** With all nodes back, the printed remedies must be enough to make the application run. */
async function heal(user: CopiesUser): Promise<void> {
  user.habits.note?.('# the user corrects');
  await bringNodeBack(user);
  for (let count = 0; !(await user.rest()); count++) {
    assert(count < CURES_MAX, 'the application does not run, although the user has followed every remedy');
    await (user.side === 'stack' && user.replicas.size === 0 ? user.create() : followDoctor(user));
  }
  if (user.side === 'stack' && user.shape.hasBackups) await user.backUp();
  user.stage.judge.endRound();
  user.stage.judge.check();
}
