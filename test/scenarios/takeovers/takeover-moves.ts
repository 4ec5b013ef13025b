import assert from 'node:assert';

import type { Outcome, Running } from '../careless/stage.js';
import { usesIn } from '../careless/tables.js';
import {
  BROKEN_CONF,
  CRASHING_TAG,
  HANGING_TAG,
  LAPTOP_DIRECTORY,
  MISSING_TAG,
  PROJECT,
  type Variant,
} from './project.js';
import type { ComposeMove, ComposeUser } from './user.js';

/** Lines of `stack deploy --adopt --verbose`. */
const MOMENTS = [/./, /^stopping/m, /^stopping/m, /_db: 0\/1/, /_db: 1\/1/, /_web: 1\/1/, /has not come up/] as const;

/** A stack that hangs is given up after this time. */
const TIMEOUT = '--timeout 25s';

const WATCHED = `${TIMEOUT} --verbose`;

const ADOPT = usesIn('stack deploy --adopt --file');

const MISTAKES: Readonly<Record<string, Variant>> = {
  'an image that crashes': { tag: CRASHING_TAG },
  'an image that hangs': { tag: HANGING_TAG },
  'a mistyped image': { tag: MISSING_TAG },
  'a setting that breaks the server': { conf: [BROKEN_CONF] },
};

/** What the user does in a second terminal while a takeover runs. */
const MEDDLING: readonly ComposeMove[] = [
  meddling('starts Compose from habit', (user) => user.composeUp()),
  meddling('removes the stack', (user) => user.run(`stack rm ${user.stack}`)),
  meddling('stops the stack', (user) => user.run(`stack stop --detach ${user.stack}`)),
  meddling('deploys again', (user) => {
    // Beside Compose, a deployment without the flag is a second copy, which begins empty as its plan says.
    const hasBegun = user.stage.runningServices(user.stack).length > 0;
    return user.run(`${user.deployment()} ${hasBegun ? '--replace-running' : user.adoptFlag}`);
  }),
  meddling('moves the database', (user) => {
    const node = user.pick(user.stage.nodes.filter((one) => one !== user.setup.home));
    return user.run(`data move ${PROJECT}_pg --to ${node} --detach`);
  }),
];

/** These would succeed once the stack is up, so the user runs them only in a takeover that cannot end so. */
const ABANDONING: readonly ComposeMove[] = [
  meddling('goes back to Compose', (user) => user.run(`stack rm ${user.stack} --to-compose`)),
  meddling('deletes the stack with its data', (user) => user.run(`stack rm ${user.stack} --volumes`)),
];

export const TAKEOVER_MOVES: readonly ComposeMove[] = [
  // Most other moves need the stack.
  { ...takeover('takes the project over', ADOPT, (user) => user.end(begin(user))), weight: 24 },
  takeover('takes the project over, and does not wait', [...ADOPT, 'stack deploy --detach'], (user) =>
    user.end(begin(user, {}, '--detach')),
  ),
  { ...takeover('is disturbed in a takeover', ADOPT, (user) => disturbed(user, {})), weight: 16 },
  ...Object.entries(MISTAKES).map(([what, mistake]) =>
    takeover(`takes the project over with ${what}`, ADOPT, (user) =>
      user.pick([true, false]) ? user.end(begin(user, mistake)) : disturbed(user, mistake),
    ),
  ),
  {
    ...takeover('meddles in a takeover that hangs', ADOPT, (user) =>
      user.disturb(begin(user, { tag: HANGING_TAG }, WATCHED), [/_db: 1\/1/], [...MEDDLING, ...ABANDONING]),
    ),
    weight: 8,
  },
  takeover('takes over a container with large files', [...ADOPT, 'stack deploy --large-files'], withLargeFiles),
  { ...takeover('creates a service while a takeover is stuck', ADOPT, createWhileStuck), turn: 'alone' },
  {
    name: 'plans a takeover',
    covers: usesIn('stack deploy --adopt --plan'),
    side: 'compose',
    make: (user) => user.run(`${user.deployment()} ${user.adoptFlag} --plan`),
  },
];

function meddling(name: string, make: ComposeMove['make']): ComposeMove {
  return { name, covers: [], make };
}

/** However the command ends, the swarm must make either the stack or Compose run, without a further command. */
function takeover(name: string, covers: readonly string[], run: (user: ComposeUser) => Promise<Outcome>): ComposeMove {
  return {
    name,
    covers,
    side: 'compose',
    weight: 2,
    async make(user) {
      const { stage } = user;
      const settings = user.serverSettings();
      const containers = () => stage.swarm.compose(user.setup.home).containersOf(PROJECT);
      const before = containers();
      const isTakenOver = (): boolean => before.every((container) => !containers().includes(container));
      const { text } = await run(user);
      const saysRunning = text.includes('run again');
      const isBroken = containers().some(({ mounts }) => stage.swarm.isBroken(user.setup.home, mounts));
      assert(!saysRunning || !isBroken, "the command says that Compose's containers run again, but they crash");
      await user.repair();
      await user.run(`stack follow ${user.stack} --timeout 15m`);
      const isBack = (): boolean => user.composeRuns() && stage.runningServices(user.stack).length === 0;
      await stage.until('the stack or Compose to run after the takeover', () => isTakenOver() || isBack());
      user.side = isTakenOver() ? 'stack' : 'compose';
      stage.application.isComposeProduction = !isTakenOver();
      user.seen[isTakenOver() ? 'takeovers' : 'failedTakeovers']++;
      if (isTakenOver()) return;
      assert.deepEqual(user.serverSettings(), settings, "a failed takeover has changed the server's folder");
      const isRestarted = containers().every(({ restartPolicy }) => restartPolicy === 'always');
      assert(isRestarted, "a failed takeover has changed the restart policy of Compose's containers");
    },
  };
}

/** Only another checkout than the server's can have other settings. */
function begin(user: ComposeUser, mistake: Variant = {}, flags = TIMEOUT): Running {
  const directory = mistake.conf === undefined ? user.setup.directory : LAPTOP_DIRECTORY;
  return user.start(`${user.deployment(mistake, user.stack, directory)} ${user.adoptFlag} ${flags}`);
}

function disturbed(user: ComposeUser, mistake: Variant): Promise<Outcome> {
  return user.disturb(begin(user, mistake, WATCHED), MOMENTS, user.pick([user.habits.troubles, MEDDLING]));
}

/** The choice is only about the files that are large, and no reason to lose a small one or a log. */
async function withLargeFiles(user: ComposeUser): Promise<Outcome> {
  const { swarm, writers } = user.stage;
  await user.repair();
  const container = swarm.container(user.setup.home, 'web');
  assert(container !== undefined, 'Compose is production, but has no container');
  writers.writeOutside(container, 'large');
  const choice = user.pick(['keep', 'discard']);
  return user.end(begin(user, {}, `${TIMEOUT} --large-files ${choice}`));
}

/** The swarm may refuse the service. If it accepts it, it must not remove it. */
async function createWhileStuck(user: ComposeUser): Promise<Outcome> {
  const { stage, stack } = user;
  const command = begin(user, { tag: HANGING_TAG });
  await stage.until('the stack to start', () => command.isOver || command.text.includes('✔ db'));
  await user.powerOff(user.setup.home, false);
  const outcome = await user.end(command);
  const name = `${stack}_hand`;
  const flags = `--name ${name} --image web:1 --replicas 0 --label com.docker.stack.namespace=${stack} --detach`;
  if ((await user.run(`service create ${flags}`)).code !== 0) return outcome;
  await stage.pass(100_000);
  assert((await user.run(`service rm ${name}`)).code === 0, `the swarm has accepted ${name}, and then removed it`);
  return outcome;
}
