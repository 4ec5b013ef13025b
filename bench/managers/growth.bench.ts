import { execFileSync } from 'node:child_process';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';

import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import { missing, NEWEST_CLI, NEWEST_PLUGINS } from '../../test/support/runner/requirements.js';
import { pause, type Manager } from './manager.js';
import { endedChildrenMs, numberIn } from '../harness/processes.js';
import { IS_QUICK, setting } from '../harness/quick.js';
import { inRounds, type Row } from '../harness/row.js';
import { Surroundings } from './surroundings.js';
import { figure } from '../harness/table.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));

const AGENTS = 10;
const GROWTH = 10;

/** How many times as much a command and an idle leader may cost at ten times the size. */
const [COMMAND_RATIO_MAX, IDLE_RATIO_MAX] = [12, 2];

const IDLE_MS = setting('BENCH_IDLE_MS', { usual: 60_000, quick: 3_000 });

/** After a deployment, a leader still judges the stack, and Node.js collects its garbage. */
const SETTLE_MS = IDLE_MS / 2;

const COMMAND_MS_MAX = 300_000;

/** The manager has no engine, so it asks no registry and pulls nothing. */
const IMAGE = 'app:1';
const DATABASE_IMAGE = 'postgres:1';
const DATABASE_PATH = '/var/lib/postgresql/data';

/** The usual subnet has addresses for only 250 services and tasks. */
const NETWORKS = { default: { ipam: { config: [{ subnet: '10.128.0.0/14' }] } } };

/** The services of a stack beside its database. */
const PLAIN_SERVICES = ['web', 'api', 'worker', 'mail'];

interface Load {
  readonly usualSize: number;
  /** Creates what the swarm has before the measurements. */
  readonly fill?: (manager: Manager, size: number) => Promise<void>;
  /** The Compose file to deploy. */
  readonly project: (size: number) => object;
}

const LOADS: Readonly<Record<string, Load>> = {
  services: {
    usualSize: 30,
    project: (size) => ({
      services: Object.fromEntries(Array.from({ length: size }, (_, at) => [`s${at}`, { image: IMAGE }])),
    }),
  },
  stacks: {
    usualSize: 20,
    fill: async (manager, size) => {
      for (let at = 1; at < size; at++) await createStack(manager, `stack${at}`);
    },
    project: () => ({
      services: {
        ...Object.fromEntries(PLAIN_SERVICES.map((name) => [name, { image: IMAGE }])),
        db: { image: DATABASE_IMAGE, volumes: [`rows:${DATABASE_PATH}`] },
      },
      volumes: { rows: {} },
    }),
  },
  replicas: { usualSize: 10_000, project: (size) => ({ services: { web: { image: IMAGE, scale: size } } }) },
};

const COMMANDS = {
  plan: 'stack deploy shop --plan',
  deploy: 'stack deploy shop --yes',
  'data ls': 'data ls',
  'cluster doctor': 'cluster doctor',
};

interface Cost extends Row {
  readonly ratioMax?: number;
}

/** Measures the same work at the usual size and at ten times that. It prints its own table, because stock has no part. */
export async function run(): Promise<readonly Row[]> {
  const lacking = missing({ newestClients: true });
  if (lacking.length > 0) throw new Error(`growth ${lacking.join('; ')}. On Debian, "npm test" installs that`);
  const chosen = process.env['BENCH_PARTS']?.split(',') ?? Object.keys(LOADS);
  const lines = [
    ['load', 'work', 'usual', 'ten times', 'ratio', 'goal'],
    ['---', '---', '---:', '---:', '---:', '---:'],
  ];
  for (const [name, load] of Object.entries(LOADS).filter(([one]) => chosen.includes(one))) {
    const size = IS_QUICK ? load.usualSize / GROWTH : load.usualSize;
    const usual = await inRounds(() => measure(load, size));
    const large = await inRounds(() => measure(load, size * GROWTH));
    const title = `${figure(size)} and ${figure(size * GROWTH)} ${name}`;
    lines.push(...usual.map((cost, at) => [at === 0 ? title : '', ...compared(cost, large[at]?.value ?? Number.NaN)]));
  }
  process.stdout.write(`${lines.map((cells) => `| ${cells.join(' | ')} |\n`).join('')}\n`);
  return [];
}

function compared({ name, value, unit, ratioMax }: Cost, large: number): readonly string[] {
  const ratio = (large / value).toFixed(1);
  return [
    name,
    `${figure(value)} ${unit}`,
    `${figure(large)} ${unit}`,
    large / value > (ratioMax ?? Infinity) ? `**${ratio}**` : ratio,
    ratioMax === undefined ? '' : `≤ ${ratioMax}`,
  ];
}

async function measure(load: Load, size: number): Promise<readonly Cost[]> {
  await using surroundings = await Surroundings.create();
  const name = `growth-${size}`;
  const [state, folder] = [`${surroundings.directory}/${name}`, `${surroundings.directory}/${name}-project`];
  await mkdir(folder);
  await symlink(NEWEST_CLI, `${folder}/docker`);
  await symlink(NEWEST_PLUGINS, `${folder}/cli-plugins`);
  await writeFile(`${folder}/compose.yaml`, JSON.stringify({ ...load.project(size), networks: NETWORKS }));
  await using manager = await surroundings.start('ours', name);
  await manager.init();
  await manager.drain();
  await using _fleet = await surroundings.fleet(manager, AGENTS, 'own');
  await load.fill?.(manager, size);
  const env = {
    PATH: `${folder}:${process.env['PATH']}`,
    DOCKER_CONFIG: folder,
    DOCKER_HOST: `unix://${manager.api.socketPath}`,
    SWARM_SOCKET: `${state}/swarmd.sock`,
    NODE_OPTIONS: process.env['SWARMCTL_NODE_OPTIONS'] ?? '',
  };
  const leaderMs = (): number => manager.child.usage().cpuSeconds * 1_000;
  const costs: Cost[] = [];
  for (const [work, line] of Object.entries(COMMANDS)) {
    const [program, ...args] = surroundings.namespace.command([SWARMCTL, ...words(line)]);
    const [clientBefore, leaderBefore] = [endedChildrenMs(), leaderMs()];
    const { code, stdout, stderr } = await runCommand(program, args, { cwd: folder, env, timeoutMs: COMMAND_MS_MAX });
    // A busy machine may give the doctor something to warn of.
    const hasWarned = work === 'cluster doctor' && stdout.includes('WARNING');
    if (code !== 0 && !hasWarned)
      throw new Error(`swarmctl ${line}: exit code ${code}\n${stdout.slice(-2_000)}${stderr}`);
    const limits = { unit: 'ms', ratioMax: COMMAND_RATIO_MAX };
    costs.push({ name: `${work}: swarmctl`, value: endedChildrenMs() - clientBefore, ...limits });
    costs.push({ name: `${work}: swarmd`, value: leaderMs() - leaderBefore, ...limits });
    process.stderr.write(
      `${size}, ${work}: ${costs
        .slice(-2)
        .map(({ value }) => figure(value))
        .join(' and ')} ms\n`,
    );
  }
  await pause(SETTLE_MS);
  const idleBefore = leaderMs();
  await pause(IDLE_MS);
  const idleMs = ((leaderMs() - idleBefore) * 60_000) / IDLE_MS;
  return [
    ...costs,
    { name: 'an idle minute', value: idleMs, unit: 'ms', ratioMax: IDLE_RATIO_MAX },
    ...capacity(manager, state),
  ];
}

function capacity({ child }: Manager, directory: string): readonly Cost[] {
  const diskKib = Number.parseInt(execFileSync('du', ['-sk', directory], { encoding: 'utf8' }), 10);
  return [
    { name: 'memory, idle', value: child.usage().rssMib, unit: 'MiB' },
    { name: 'memory, at most', value: numberIn(Number(child.process.pid), 'status', 'VmHWM') / 1_024, unit: 'MiB' },
    { name: 'state directory', value: diskKib / 1_024, unit: 'MiB' },
  ];
}

/** Makes the calls of `docker stack deploy`, because starting a client for each stack would take minutes. */
async function createStack({ api }: Manager, stack: string): Promise<void> {
  const Labels = { 'com.docker.stack.namespace': stack };
  const SecretName = `${stack}_password`;
  const { ID } = await api.post<{ readonly ID: string }>('/secrets/create', { Name: SecretName, Labels, Data: 'cHc=' });
  const Secrets = [{ SecretID: ID, SecretName, File: { Name: 'password', UID: '0', GID: '0', Mode: 0o444 } }];
  const create = (name: string, container: object, labels: object = {}): Promise<unknown> =>
    api.post('/services/create', {
      Name: `${stack}_${name}`,
      Labels: { ...Labels, ...labels },
      TaskTemplate: { ContainerSpec: { Labels, Secrets, ...container } },
    });
  const Mounts = [{ Type: 'volume', Source: `${stack}_rows`, Target: DATABASE_PATH, VolumeOptions: { Labels } }];
  await Promise.all([
    ...PLAIN_SERVICES.map((name) => create(name, { Image: IMAGE })),
    create('db', { Image: DATABASE_IMAGE, Mounts }, { 'com.swarmkit.data': 'stay' }),
  ]);
}
