import assert from 'node:assert';

import { composeFile, firstProject, IMAGE, MISTYPED_IMAGE, volumesOf, type Edits, type Project } from './project.js';
import { withoutHarm } from './steps.js';
import { keysIn, usesIn } from './tables.js';
import type { CarelessUser, Move, Way } from './user.js';

const WAYS: readonly Way[] = ['swarmctl', 'docker'];

/** The ports of second copies begin here. */
const STAGING_PORT = 20_000;

/** Values that replace the task, and should do no more. */
const TUNING: Edits = {
  file: { name: 'shop' },
  service: {
    cap_add: ['SYS_NICE'],
    cap_drop: ['NET_RAW'],
    container_name: 'postgres',
    dns: ['127.0.0.53'],
    dns_search: ['shop.invalid'],
    expose: ['5432'],
    extra_hosts: ['mail=127.0.0.1'],
    labels: { team: 'shop' },
    restart: 'unless-stopped',
    shm_size: '134217728',
    stdin_open: true,
    stop_signal: 'SIGINT',
    tmpfs: ['/scratch'],
    tty: true,
    working_dir: '/tmp',
  },
  port: { name: 'sql', app_protocol: 'postgresql', protocol: 'tcp', mode: 'ingress' },
  mount: { consistency: 'cached', volume: { nocopy: true } },
  volume: { driver: 'local', labels: { team: 'shop' } },
};

const WRONG_VALUES: Readonly<Record<string, Edits>> = {
  'two replicas': { deploy: { replicas: 2 } },
  'a scale of 2': { service: { scale: 2 } },
  'start-first': { deploy: { update_config: { order: 'start-first', monitor: '1s' } } },
  'the mode global': { deploy: { mode: 'global' } },
  'a mistyped command': { service: { command: ['postgress'] } },
  'a health check that fails': { service: { healthcheck: { test: ['CMD', 'false'], interval: '1s', retries: 1 } } },
  'a platform that no node has': { service: { platform: 'linux/riscv64' } },
  'more memory than a node has': { service: { mem_reservation: '1099511627776' } },
  'a read-only volume': { mount: { read_only: true } },
  'a mistyped path of the volume': { mount: { target: '/var/lib/postgres/data' } },
  'no volume': { service: { volumes: [] } },
  'an external volume': { volume: { external: true } },
  'a migration that fails': {
    file: { services: { migrate: { image: IMAGE, command: ['false'] } } },
    service: {
      hostname: 'postgres',
      depends_on: { migrate: { condition: 'service_completed_successfully', required: true, restart: true } },
    },
  },
};

export const FILE_MOVES: readonly Move[] = [
  ...Object.entries({ ...WRONG_VALUES, 'many harmless keys': TUNING }).map(
    ([what, edits]): Move => ({
      name: `deploys ${what}`,
      covers: keysIn(composeFile({ ...firstProject(false), edits })),
      async make(user) {
        user.redeployLater();
        await user.deploy({ ...newVersion(user), edits }, user.pick(WAYS));
        await user.linger();
      },
    }),
  ),
  {
    name: 'is disturbed in a deployment',
    covers: usesIn('stack deploy --file --prune --replace-running'),
    async make(user) {
      user.redeployLater();
      await user.disturb(user.start(`${await user.deployment(newVersion(user))} --verbose`), [/service \w+: /]);
    },
  },
  {
    name: 'removes a second copy with its volumes',
    covers: usesIn('stack remove --volumes'),
    turn: 'alone',
    make: removedCopy,
  },
  ...WAYS.flatMap((way): readonly Move[] => [
    {
      name: `deploys a mistyped image with ${way}`,
      covers: ['services.*.image'],
      turn: 'alone',
      make: (user) =>
        withoutHarm(user, () => {
          user.redeployLater();
          return user.deploy({ ...user.project, edits: { service: { image: MISTYPED_IMAGE } } }, way, '', 0);
        }),
    },
    renaming(`renames the service with ${way}`, way, (number) => ({ service: `db${number}` })),
    renaming(`renames the stack with ${way}`, way, (number) => ({ stack: `shop${number}` })),
    {
      name: `renames the volume with ${way}`,
      covers: ['volumes.*.name'],
      async make(user) {
        user.redeployLater();
        await user.deploy({ ...user.project, volumeSuffix: `${user.newNumber()}` }, way);
        await user.linger();
      },
    },
    { name: `deploys a second copy with ${way}`, covers: [], turn: 'first', make: (user) => secondCopy(user, way) },
  ]),
];

function newVersion(user: CarelessUser): Project {
  user.project = { ...user.project, version: user.newNumber() };
  return user.project;
}

/** The user keeps the new name. */
function renaming(name: string, way: Way, change: (number: number) => Partial<Project>): Move {
  return {
    name,
    covers: [],
    async make(user) {
      user.project = { ...user.project, ...change(user.newNumber()), port: user.project.port + 1 };
      user.redeployLater();
      await user.deploy(user.project, way, user.pick(['', '--prune']));
      await user.linger();
    },
  };
}

/** The copy names production's volumes, and both are meant to run. Then production restarts, which frees its files. */
async function secondCopy(user: CarelessUser, way: Way): Promise<void> {
  const number = user.newNumber();
  const copy = { ...user.project, stack: `staging${number}`, port: STAGING_PORT + number };
  user.redeployLater();
  await user.deploy(copy, way);
  await user.linger();
  await user.followFindings();
  await user.run(`service restart ${user.service}`);
  if (user.pick([true, false])) await user.deploy({ ...copy, volumeSuffix: `-${copy.stack}` }, way);
}

/** Beside its own volumes, the copy mounts that of production, which may be stopped. */
async function removedCopy(user: CarelessUser): Promise<void> {
  const number = user.newNumber();
  const stack = `staging${number}`;
  const copy = { ...user.project, stack, port: STAGING_PORT + number, volumeSuffix: `-${stack}`, hasNeighbours: false };
  user.redeployLater();
  await user.deploy(copy, user.pick(WAYS), '', 0);
  await user.linger();
  const flags = `--label com.docker.stack.namespace=${stack} --replicas 0 --volume ${user.volume}:/production`;
  await user.succeed(`service create --name ${stack}_reader --image ${IMAGE} ${flags}`);
  if (user.pick([true, false])) await user.run(`service scale --detach ${user.service}=0`);
  const [own] = volumesOf(copy);
  const { text } = await user.run(`stack remove --volumes --timeout 4m ${stack}`);
  user.stage.deleted?.(own);
  assert(text.includes(`removed volume ${own} `) && text.includes(`keep volume ${user.volume} `), text);
}
