import assert from 'node:assert';

import { DATA_PATH, IMAGE, MISTYPED_IMAGE, serverVariables, volumesOf } from './project.js';
import { remediesOf } from './remedies.js';
import { activateLater, otherNode, scaleBackLater, withoutHarm } from './steps.js';
import { usesIn } from './tables.js';
import type { CarelessUser, Move } from './user.js';

/** Lines of `data move`. */
export const MOVE_MOMENTS = [
  /./,
  /^copying/m,
  /^comparing/m,
  /^copying \S+ from/m,
  /^copying the changes/m,
  /^stopping/m,
  /^copying the last/m,
  /^(comparing [^.]+ on|copying the last changes in wal)/m,
] as const;

/** Flags with which a second server would run several times, or away from the volume. */
const WRONG_CREATIONS = [
  '--replicas 2 --replicas-max-per-node 1',
  '--mode global',
  '--constraint node.role==manager',
  '--label com.swarmkit.data=stay',
];

/** Flags that change how many servers run, where, on which files, or how one follows the other. */
const WRONG_UPDATES = [
  '--force',
  '--name shop99_db99',
  '--replicas 2 --replicas-max-per-node 1',
  '--constraint-add node.role==manager',
  '--constraint-rm node.role==manager --placement-pref spread=node.labels.n --force',
  '--placement-pref-add spread=node.id --placement-pref-rm spread=node.labels.n --force',
  '--label-rm com.docker.stack.namespace',
  '--label-add com.docker.stack.namespace=shop99',
  '--env-rm PGDATA',
  `--mount-rm ${DATA_PATH}`,
  `--tmpfs ${DATA_PATH}`,
  '--args postgress --update-on-failure rollback --rollback-order start-first',
  '--args postgress --update-on-failure continue --restart-condition none',
  '--stop-grace-period 1ms --force',
];

export const COMMAND_MOVES: readonly Move[] = [
  ...[2, 0].map(
    (replicas): Move => ({
      name: `scales to ${replicas} and back`,
      covers: ['service scale'],
      async make(user) {
        scaleBackLater(user);
        await user.attempt(`service scale --detach ${user.service}=${replicas}`);
        await user.linger();
      },
    }),
  ),
  {
    name: 'mistypes the image in an update',
    covers: [...usesIn('service update --image'), 'service rollback'],
    turn: 'alone',
    make: (user) =>
      withoutHarm(user, async () => {
        user.correctLater('image', () => user.run(`service rollback ${user.service}`));
        await user.run(`service update ${user.service} --image ${MISTYPED_IMAGE}`);
      }),
  },
  byHand('updates with start-first', 'service update --update-order --env', (user) => {
    return `${user.service} --update-order start-first --env VERSION=${user.newNumber()}`;
  }),
  byHand('constrains the database to another node', 'service update --constraint', (user) => {
    return `${user.service} --constraint ${user.pick(['node.role==manager', `node.hostname!=${user.home}`])}`;
  }),
  byHand('mounts another volume by hand', 'service update --volume', (user) => {
    const [pg, wal] = volumesOf({ ...user.project, volumeSuffix: `${user.newNumber()}` });
    return `${user.service} --volume ${pg}:${DATA_PATH} ${wal === undefined ? '' : `--volume ${wal}:/wal`}`;
  }),
  byHand('creates a second server by hand', 'service create --name --image --volume --env', secondServer),
  ...WRONG_CREATIONS.map((flags) =>
    byHand(
      `creates a second server with ${flags}`,
      `service create ${flags}`,
      (user) => `${secondServer(user)} ${flags}`,
    ),
  ),
  ...WRONG_UPDATES.map((flags) =>
    byHand(`updates the service with ${flags}`, `service update ${flags}`, (user) => `${user.service} ${flags}`),
  ),
  byHand('rolls the service back', 'service rollback', (user) => user.service),
  ...['', '--prune', '--to 1'].map((flags) =>
    byHand(
      `rolls the stack back ${flags}`.trim(),
      `stack rollback ${flags}`,
      (user) => `${user.project.stack} ${flags}`,
    ),
  ),
  byHand('removes the service', 'service remove', (user) => user.service),
  byHand('removes the stack', 'stack remove', (user) => user.project.stack),
  harmless('restarts the service', 'service restart', (user) => `--detach ${user.service}`),
  harmless('stores a variable', 'stack env set', (user) => `${user.project.stack} N=${user.newNumber()}`),
  harmless('removes a stored variable', 'stack env remove', (user) => `${user.project.stack} N`),
  harmless('removes all stored variables', 'stack env remove --all', (user) => `${user.project.stack} --all`),
  harmless('restarts the stack', 'stack restart', (user) => `--detach ${user.project.stack}`),
  {
    name: 'stops the stack and starts it later',
    covers: ['stack stop', 'stack start'],
    async make(user) {
      const { stack, service } = user.project;
      user.correctLater(`stop of ${stack}`, () => user.run(`stack start --detach ${stack}`));
      await user.run(`stack stop --detach ${stack} ${user.pick(['', service])}`);
      await user.linger();
    },
  },
  byHand('adds a variable', 'service update --env-add', (user) => `${user.service} --env-add N=${user.newNumber()}`),
  byHand('replaces the labels', 'service update --label', (user) => `${user.service} --label n=${user.newNumber()}`),
  harmless('removes the task', 'task remove', (user) => `${user.service}.1`),
  harmless('rebalances the service', 'service rebalance', (user) => user.service),
  harmless('rebalances all services', 'service rebalance --all --budget', () => '--all --budget 2'),
  harmless('labels the node', 'node update --label-add', (user) => `${user.home} --label-add n=${user.newNumber()}`),
  harmless('removes a label of the node', 'node update --label-rm', (user) => `${user.home} --label-rm n`),
  harmless('replaces the labels of the node', 'node update --label', (user) => `${user.home} --label m=1`),
  harmless(
    'changes the history of tasks',
    'cluster update --taskhistory',
    (user) => `--taskhistory ${user.pick([0, 1, 5])}`,
  ),
  { ...harmless('forgets the volume in use', 'data forget', (user) => user.volume), turn: 'first' },
  { ...harmless('removes the node in use', 'node remove', (user) => user.home), turn: 'first' },
  {
    ...harmless('removes the network in use', 'network remove', (user) => `${user.project.stack}_default`),
    turn: 'first',
    needsEngine: true,
  },
  { ...harmless('prunes the node', 'node prune', (user) => user.home), needsEngine: true },
  {
    ...harmless(
      'runs a command beside the server',
      'stack run',
      ({ project }) => `${project.stack} ${project.service} sync`,
    ),
    turn: 'first',
    needsEngine: true,
  },
  ...['drain', 'pause'].map(
    (verb): Move => ({
      name: `${verb}s the node`,
      covers: [`node ${verb}`, 'node activate', ...(verb === 'drain' ? usesIn('node drain --now') : [])],
      async make(user) {
        const node = user.pick([user.home, user.home, otherNode(user)]);
        activateLater(user, node);
        await user.run(`node ${verb} ${node} ${verb === 'drain' ? '--now' : ''}`);
        await user.linger();
      },
    }),
  ),
  {
    name: 'is disturbed while it empties the node',
    covers: usesIn('node drain --move-data'),
    make(user) {
      activateLater(user, user.home);
      return user.disturb(user.start(`node drain ${user.home} --move-data --yes --timeout 1m`), MOVE_MOMENTS);
    },
  },
  {
    name: 'holds all automation',
    covers: ['cluster hold', 'cluster release'],
    make(user) {
      user.correctLater('hold', () => user.run('cluster release'));
      return user.run('cluster hold');
    },
  },
  {
    name: 'moves the volume',
    covers: usesIn('data move --to --replace'),
    turn: 'first',
    async make(user) {
      const node = otherNode(user);
      await user.succeed(`data move ${volumesOf(user.project).join(' ')} --to ${node} --replace --detach`);
      await user.stage.until(`the server to run on ${node}`, () => user.home === node);
    },
  },
  {
    name: 'is disturbed in a move',
    covers: ['data move'],
    make(user) {
      // The others follow only while a service mounts them together.
      const volumes = user.isAsWritten && user.pick([true, false]) ? user.volume : volumesOf(user.project).join(' ');
      const flags = `--to ${otherNode(user)} --detach ${user.pick(['--replace', '--replace', '--replace', ''])}`;
      return user.disturb(user.start(`data move ${volumes} ${flags}`), MOVE_MOMENTS);
    },
  },
  {
    name: 'moves the volume whatever room there is, and without patience',
    covers: usesIn('data move --ignore-room --stall-timeout'),
    make(user) {
      const flags = `--to ${otherNode(user)} --replace --detach --ignore-room --stall-timeout 1s`;
      return user.disturb(user.start(`data move ${volumesOf(user.project).join(' ')} ${flags}`), MOVE_MOMENTS);
    },
  },
  {
    name: 'removes the volume at the engine',
    covers: usesIn('data assign --node'),
    turn: 'alone',
    async make(user) {
      const { stage, volume, home } = user;
      const services = (await user.services()).map(({ Spec }) => Spec.Name).filter((name) => !name.endsWith('_kv'));
      const scale = (count: number) =>
        user.succeed(`service scale --detach ${services.map((name) => `${name}=${count}`).join(' ')}`);
      await scale(0);
      await stage.wipe(home, volume, user.pick([true, false]));
      await scale(1);
      await acceptLoss(user, volume, (ways) => user.pick(ways));
    },
  },
];

/** Waits for the finding that says why the tasks of a volume wait, and runs one of its assignments. */
export async function acceptLoss(
  user: CarelessUser,
  volume: string,
  choose: (ways: readonly (readonly string[])[]) => readonly string[] | undefined,
): Promise<void> {
  const find = async () => (await user.stage.findings()).find(({ subject }) => subject === volume);
  await user.stage.until(`a finding about ${volume}`, async () => (await find())?.severity === 'critical');
  const { action = '', steps = [] } = (await find()) ?? {};
  const offers = remediesOf({ steps }).flatMap((remedy) => (remedy.kind === 'swarmctl' ? [remedy.args] : []));
  const args = choose(offers.filter(([, verb]) => verb === 'assign'));
  assert(args !== undefined, `the finding offers no assignment: ${action}`);
  await user.succeed(args.join(' '));
}

function secondServer(user: CarelessUser): string {
  const variables = Object.entries(serverVariables('hand')).map(([name, value]) => `--env ${name}=${value}`);
  return `--name hand${user.newNumber()} --image ${IMAGE} --volume ${user.volume}:${DATA_PATH} ${variables.join(' ')}`;
}

/**
 * A command that needs no correction.
 * @param uses the command, and the flags that its arguments have.
 */
function harmless(name: string, uses: string, args: (user: CarelessUser) => string): Move {
  const covers = usesIn(uses);
  return { name, covers, make: (user) => user.run(`${covers[0]} ${args(user)}`) };
}

/** A command after which the swarm differs from the file. */
function byHand(name: string, uses: string, args: (user: CarelessUser) => string): Move {
  const covers = usesIn(uses);
  return {
    name,
    covers,
    async make(user) {
      user.redeployLater();
      await user.attempt(`${covers[0]} ${args(user)}`);
      await user.linger();
    },
  };
}
