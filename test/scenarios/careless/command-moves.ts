import assert from 'node:assert';

import { DATA_PATH, IMAGE, MISTYPED_IMAGE, serverVariables, volumesOf } from './project.js';
import { remediesOf } from './remedies.js';
import { activateLater, disturb, otherNode, scaleBackLater, withoutHarm } from './steps.js';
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
    covers: ['service update', 'service rollback'],
    turn: 'alone',
    make: (user) =>
      withoutHarm(user, async () => {
        user.correctLater('image', () => user.run(`service rollback ${user.service}`));
        await user.run(`service update ${user.service} --image ${MISTYPED_IMAGE}`);
      }),
  },
  byHand('updates with start-first', 'service update', (user) => {
    return `${user.service} --update-order start-first --env VERSION=${user.newNumber()}`;
  }),
  byHand('constrains the database to another node', 'service update', (user) => {
    return `${user.service} --constraint ${user.pick(['node.role==manager', `node.hostname!=${user.home}`])}`;
  }),
  byHand('mounts another volume by hand', 'service update', (user) => {
    const [pg, wal] = volumesOf({ ...user.project, volumeSuffix: `${user.newNumber()}` });
    return `${user.service} --volume ${pg}:${DATA_PATH} ${wal === undefined ? '' : `--volume ${wal}:/wal`}`;
  }),
  byHand('creates a second server by hand', 'service create', (user) => {
    const variables = Object.entries(serverVariables('hand')).map(([name, value]) => `--env ${name}=${value}`);
    return `--name hand${user.newNumber()} --image ${IMAGE} --volume ${user.volume}:${DATA_PATH} ${variables.join(' ')}`;
  }),
  byHand('rolls the service back', 'service rollback', (user) => user.service),
  byHand('rolls the stack back', 'stack rollback', (user) => `${user.project.stack} ${user.pick(['', '--prune'])}`),
  byHand('removes the service', 'service remove', (user) => user.service),
  byHand('removes the stack', 'stack remove', (user) => user.project.stack),
  harmless('restarts the service', 'service restart', (user) => `--detach ${user.service}`),
  harmless('stores a variable', 'stack env set', (user) => `${user.project.stack} N=${user.newNumber()}`),
  harmless(
    'removes stored variables',
    'stack env remove',
    (user) => `${user.project.stack} ${user.pick(['N', '--all'])}`,
  ),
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
  byHand('adds a variable', 'service update', (user) => `${user.service} --env-add N=${user.newNumber()}`),
  byHand('replaces the labels', 'service update', (user) => `${user.service} --label n=${user.newNumber()}`),
  harmless('removes the task', 'task remove', (user) => `${user.service}.1`),
  harmless('rebalances the service', 'service rebalance', (user) => user.service),
  harmless('labels the node', 'node update', (user) => `${user.home} --add-label n=${user.newNumber()}`),
  harmless('changes the history of tasks', 'cluster update', (user) => `--taskhistory ${user.pick([0, 1, 5])}`),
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
      covers: [`node ${verb}`, 'node activate'],
      async make(user) {
        const node = user.pick([user.home, user.home, otherNode(user)]);
        activateLater(user, node);
        await user.run(`node ${verb} ${node}`);
        await user.linger();
      },
    }),
  ),
  {
    name: 'is disturbed while it empties the node',
    covers: ['node drain'],
    make(user) {
      activateLater(user, user.home);
      return disturb(user, user.start(`node drain ${user.home} --move-data --yes --timeout 1m`), MOVE_MOMENTS);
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
    covers: ['data move'],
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
      return disturb(user, user.start(`data move ${volumes} ${flags}`), MOVE_MOMENTS);
    },
  },
  {
    name: 'removes the volume at the engine',
    covers: ['data assign'],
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
  const args = choose(remediesOf({ steps }).flatMap((remedy) => (remedy.kind === 'swarmctl' ? [remedy.args] : [])));
  assert(args?.[1] === 'assign', `the finding offers no assignment: ${action}`);
  for (const one of args.slice(2, args.indexOf('--node'))) user.stage.givesUp(one, args.at(-1));
  await user.succeed(args.join(' '));
}

/** A command that needs no correction. */
function harmless(name: string, command: string, args: (user: CarelessUser) => string): Move {
  return { name, covers: [command], make: (user) => user.run(`${command} ${args(user)}`) };
}

/** A command after which the swarm differs from the file. */
function byHand(name: string, command: string, args: (user: CarelessUser) => string): Move {
  return {
    name,
    covers: [command],
    async make(user) {
      user.redeployLater();
      await user.attempt(`${command} ${args(user)}`);
      await user.linger();
    },
  };
}
