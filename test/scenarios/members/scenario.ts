import assert from 'node:assert';

import { imageOfSpec } from '../../../src/api/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { runSeed, type SeedOptions } from '../harness/seed-run.test-helper.js';
import type { Judge } from '../judge/judge.js';
import { ACTIONS, deployPreview, removeNode, TROUBLES } from './actions.js';
import { flawOf, randomShape, servicesOf, STACK } from './project.js';
import { followDoctor } from './remedies.js';
import type { MemberRules } from './rules.js';
import { GroupStage } from './stage.js';
import { GroupUser } from './user.js';
import { replicasOf } from './witness.js';

const ACTIONS_PER_SEED = 7;

const PAUSES_MS = [0, 0, 2_000, 2_000, 10_000, 10_000, 45_000];

/** How long the user waits for a healthy group before asking the doctor, and how often. */
const CURE = { waitMs: 45_000, stepMs: 3_000, countMax: 20 };

interface Result {
  readonly trace: readonly string[];
  readonly seen?: Judge['seen'] & MemberRules['seen'] & GroupUser['seen'];
}

/** A user updates, drains and moves replicated groups, while their members and nodes fail. */
export async function runMembers(options: SeedOptions): Promise<Result> {
  let seen: Result['seen'];
  const { trace } = await runSeed(options, async (note) => {
    const random = new SeededRandom(options.seed);
    const stage = new GroupStage(randomShape(random), random.fork(), note);
    const habits = { lingerMs: PAUSES_MS, troubles: TROUBLES, note: note && ((line: string) => stage.note(line)) };
    const user = new GroupUser(stage, random, habits);
    try {
      note?.(`# ${JSON.stringify(stage.shape)}`);
      await begin(user);
      await live(user);
      await correct(user);
      seen = { ...stage.judge.seen, ...stage.rules.seen, ...user.seen };
    } finally {
      stage.note('# the end');
    }
  });
  return { trace, ...(seen && { seen }) };
}

async function begin(user: GroupUser): Promise<void> {
  await user.stage.start();
  const { code, text } = await user.deploy('--timeout 1m');
  assert(code === 0, `the first deployment has failed: ${text}`);
  if (user.stage.shape.hasPreview) await deployPreview(user);
  await user.linger();
}

async function live(user: GroupUser): Promise<void> {
  user.isCalm = false;
  for (let count = 0; count < ACTIONS_PER_SEED; count++) {
    await user.make(user.pick(ACTIONS));
    await user.linger();
  }
  user.isCalm = true;
}

/** A lost node comes back or is replaced. Then a good version and the doctor's remedies must be enough. */
async function correct(user: GroupUser): Promise<void> {
  const { stage } = user;
  user.habits.note?.('# the user corrects');
  for (const node of user.nodesOff) await (user.isOneIn(3) ? removeNode(user, node) : user.boot(node));
  while (stage.joined.length < stage.shape.nodes) await user.addNode();
  for (const node of user.inactiveNodes) await user.run(`node activate ${node}`);
  const services = stage.shape.groups.flatMap(servicesOf).map((name) => stage.service(`${STACK}_${name}`));
  if (services.some((service) => service?.stopPhase)) await user.succeed(`stack start ${STACK} --detach`);
  for (const [group, image] of user.images) if (flawOf(image)) user.images.set(group, user.newImage(group));
  if (!isWell(user)) await deployCorrection(user);
  for (let count = 0; !(await getsWell(user)); count++) {
    assert(count < CURE.countMax, 'a group is not well, although the user has corrected all and followed the doctor');
    await followDoctor(user);
    // A remedy may have rolled the correction back.
    if (!matchesFile(user)) await deployCorrection(user);
  }
  stage.judge.endRound();
  stage.judge.check();
}

async function deployCorrection(user: GroupUser): Promise<void> {
  const { code, text } = await user.deploy('--replace-running --detach');
  assert(code === 0, `the correction is refused: ${text}`);
}

function matchesFile({ stage, images }: GroupUser): boolean {
  return [...images].every(([group, image]) => {
    const services = servicesOf(group).map((name) => stage.service(`${STACK}_${name}`));
    const replicas = services.reduce((sum, service) => sum + replicasOf(service), 0);
    return replicas === group.size && services.every((service) => imageOfSpec(service?.spec?.task) === image);
  });
}

async function getsWell(user: GroupUser): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < CURE.waitMs; waitedMs += CURE.stepMs) {
    await user.stage.pass(CURE.stepMs);
    if (isWell(user)) return true;
  }
  return false;
}

/** Whether each group takes writes, and all its members are healthy in the version of the file. */
function isWell({ stage, images }: GroupUser): boolean {
  return stage.groups.every(({ shape, members, wroteMs }) => {
    const runs = stage.witness.countedOn(members).filter(({ hasJoined, endMs }) => hasJoined && endMs === undefined);
    const isWriting = stage.world.clock.monotonicMs() - wroteMs < CURE.stepMs;
    return isWriting && runs.filter(({ image }) => image === images.get(shape)).length === members.length;
  });
}
