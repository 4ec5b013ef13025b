import assert from 'node:assert';

import { MOVE_MOMENTS } from '../careless/command-moves.js';
import type { Outcome } from '../careless/stage.js';
import { usesIn } from '../careless/tables.js';
import { CRASHING_TAG, LAPTOP_DIRECTORY, PROJECT } from './project.js';
import type { ComposeMove, ComposeUser, Side } from './user.js';

/** Lines of `stack rm --to-compose`. */
const WAY_BACK_MOMENTS = [/./, ...MOVE_MOMENTS, /^removed service/m, /^waiting until/m, /^removed network/m] as const;

const PREVIEW_MS = 60_000;

const HABIT: ComposeMove = {
  name: 'starts Compose from habit',
  covers: [],
  side: 'stack',
  weight: 4,
  make: startFromHabit,
};

const WAY_BACK = usesIn('stack rm --to-compose');

/** What the user does once the stack runs, and with the stack's name while Compose does. */
export const STACK_MOVES: readonly ComposeMove[] = [
  HABIT,
  command('stack', 'deploys a new version', 'stack deploy', (user) => {
    user.variant = { ...user.variant, tag: `${user.newNumber()}`, ...user.pick([{}, { hasExtra: true }]) };
    return user.deployment();
  }),
  command('stack', 'deploys a version that crashes', 'stack deploy', (user) => user.deployment({ tag: CRASHING_TAG })),
  command('stack', 'repeats the takeover', 'stack deploy --adopt', (user) => `${user.deployment()} ${user.adoptFlag}`),
  command('stack', 'rolls the stack back', 'stack rollback', (user) => `stack rollback ${user.stack}`),
  command('stack', 'stops the stack', 'stack stop', (user) => `stack stop ${user.stack}`),
  command('stack', 'restarts the stack', 'stack restart', (user) => `stack restart ${user.stack}`),
  command('stack', 'removes the stack', 'stack rm', (user) => `stack rm ${user.stack}`),
  { ...command('stack', 'moves volumes', 'data move --to', moveLine), weight: 6 },
  command('compose', 'removes the stack that it does not have', 'stack rm --volumes', (user) => {
    return `stack rm ${user.stack} --volumes`;
  }),
  command('compose', 'goes back while Compose runs', 'stack rm --to-compose', wayBackLine),
  {
    name: 'is disturbed in a move',
    covers: usesIn('data move --to'),
    side: 'stack',
    weight: 4,
    make: (user) => user.disturb(user.start(moveLine(user)), MOVE_MOMENTS, [...user.habits.troubles, HABIT]),
  },
  {
    name: 'empties a node',
    covers: usesIn('node drain --move-data --to'),
    side: 'stack',
    make(user) {
      const node = user.pick([user.setup.home, ...user.stage.nodes]);
      const target = user.pick(user.stage.nodes.filter((other) => other !== node));
      user.correctLater(`node ${node}`, () => user.insist(() => user.run(`node activate ${node}`)));
      return user.run(`node drain ${node} --move-data --to ${target} --timeout 1m`);
    },
  },
  { name: 'goes back to Compose', covers: WAY_BACK, side: 'stack', weight: 4, make: goBack },
  {
    name: 'is disturbed on the way back',
    covers: WAY_BACK,
    side: 'stack',
    weight: 6,
    async make(user) {
      const troubles = [...user.habits.troubles, HABIT];
      await goBack(user, await user.disturb(user.start(`${wayBackLine(user)} --verbose`), WAY_BACK_MOMENTS, troubles));
    },
  },
  {
    name: 'moves the data away, removes the stack, and starts Compose on the old copies',
    covers: [],
    side: 'stack',
    weight: 4,
    async make(user) {
      await user.run(moveLine(user));
      await user.run(`stack rm ${user.stack}`);
      await startFromHabit(user);
      await user.pick([goBack, takeOverAgain, () => user.linger()])(user);
    },
  },
  {
    name: 'deletes the stack with its data, and begins anew with Compose',
    covers: usesIn('stack rm --volumes'),
    side: 'stack',
    weight: 3,
    make: beginAnew,
  },
  prune('deletes all old copies', 'data prune', () => ''),
  prune('deletes the old copies of a node', 'data prune --node', (user) => `--node ${user.pick(user.stage.nodes)}`),
  prune("deletes old copies by the database's name", 'data prune', () => `${PROJECT}_pg`),
  {
    name: 'takes the neighbour down',
    covers: [],
    make: async (user) => user.setup.neighbour && user.composeDown(user.setup.neighbour),
  },
  { name: 'deploys a preview', covers: usesIn('stack deploy --preview'), weight: 3, make: deployPreview },
  {
    name: "deploys a preview under the project's name",
    covers: usesIn('stack deploy --preview'),
    turn: 'first',
    async make(user) {
      const { code } = await user.run(`${user.deployment({}, PROJECT, LAPTOP_DIRECTORY)} --preview 1m`);
      assert(code !== 0, "a preview has got the name of production's volumes");
    },
  },
];

/** @param uses the command and the flags that the line always has. */
function command(side: Side, name: string, uses: string, lineOf: (user: ComposeUser) => string): ComposeMove {
  return {
    name,
    covers: usesIn(uses),
    side,
    weight: 2,
    async make(user) {
      await user.run(lineOf(user));
      await user.linger();
    },
  };
}

function prune(name: string, uses: string, args: (user: ComposeUser) => string): ComposeMove {
  return {
    name,
    covers: usesIn(uses),
    make: (user) => user.run(`data prune ${args(user)}`),
  };
}

async function startFromHabit(user: ComposeUser): Promise<void> {
  await user.composeUp();
  await user.linger();
}

/** Compose's containers may have outdated copies by now, and the stack must not continue on those. */
async function takeOverAgain(user: ComposeUser): Promise<void> {
  await user.run(`${user.deployment()} ${user.adoptFlag}`);
  await user.repair();
  await user.run(`stack follow ${user.stack} --timeout 15m`);
}

function moveLine(user: ComposeUser): string {
  const volumes = user.pick([['pg'], ['uploads'], ['pg', 'uploads']]).map((key) => `${PROJECT}_${key}`);
  // The data are usually on the project's node.
  const [{ nodes }, { home }] = [user.stage, user.setup];
  const node = user.pick([...nodes, ...nodes.filter((one) => one !== home)]);
  return `data move ${volumes.join(' ')} --to ${node} ${user.pick(['', '--replace'])}`;
}

function wayBackLine(user: ComposeUser): string {
  return `stack rm ${user.stack} --to-compose --timeout 2m`;
}

/** Repeats the command until it succeeds, and removes the containers that it complains about. */
async function goBack(user: ComposeUser, first?: Outcome): Promise<void> {
  await user.repair();
  if (first?.code !== 0) await user.insist(() => withoutCompose(user, wayBackLine(user)));
  user.seen.waysBack++;
  await user.returnToCompose();
}

async function withoutCompose(user: ComposeUser, line: string): Promise<Outcome> {
  const outcome = await user.run(line);
  const namesContainer = new RegExp(`${PROJECT}-(db|web)-1`).test(outcome.text);
  // A restore waits with its switch while a container of Compose uses the volume.
  const waitsForRestore = outcome.text.includes('is being restored');
  if (outcome.code !== 0 && (namesContainer || waitsForRestore)) await user.composeDown();
  return outcome;
}

async function beginAnew(user: ComposeUser): Promise<void> {
  await user.repair();
  await user.insist(() => withoutCompose(user, `stack rm ${user.stack} --volumes --timeout 2m`));
  await user.composeDown();
  await user.returnToCompose();
}

/** The preview is removed by hand or expires, and must leave no volume. */
async function deployPreview(user: ComposeUser): Promise<void> {
  const { stage } = user;
  const name = `pr${user.newNumber()}`;
  const line = `${user.deployment({}, name, user.pick([user.setup.directory, LAPTOP_DIRECTORY]))} --preview 1m`;
  const { code } = await (user.pick([true, false])
    ? user.run(line)
    : user.disturb(user.start(`${line} --verbose`), [/./, /_db: 0\/1/]));
  if (code === 0) user.seen.previews++;
  const hasVolume = (node: string): boolean =>
    [...stage.executorOf(node).localVolumes.volumes.keys()].some((volume) => volume.startsWith(`${name}_`));
  user.correctLater(name, async () => {
    await (user.pick([true, false]) ? user.run(`stack rm ${name}`) : stage.pass(PREVIEW_MS));
    await stage.until(`the volumes of ${name} to be deleted`, () => !stage.nodes.some(hasVolume));
  });
}
