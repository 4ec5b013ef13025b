/** Deploys the same project with Compose on a plain engine and with swarmctl, in turns, and sends the rows to its parent. */
import { mkdir, symlink, writeFile } from 'node:fs/promises';

import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import { Lab } from '../../test/support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine } from '../../test/support/installation/machines.js';
import { missing, NEWEST_CLI, NEWEST_PLUGINS } from '../../test/support/runner/requirements.js';
import { SWARMCTL } from '../../test/support/lab/swarmctl.js';
import { setting } from '../harness/quick.js';
import { rowOf, type Row } from '../harness/row.js';
import { median } from '../managers/surroundings.js';
import { gapOf, PORT, writeRarelyProbed } from './gap.js';

const ROUNDS = setting('BENCH_ROUNDS', { usual: 5, quick: 1 });
/** The rows to measure. Undefined means all. */
const PARTS = process.env['BENCH_PARTS']?.split(',');

const SERVER = ['sh', '-c', 'trap exit TERM; httpd -f -p 80 -h /etc & wait'];
const HEALTH = { test: 'wget -q -O /dev/null http://127.0.0.1/hostname', interval: '1s' };

const lacking = missing({ ...MACHINES, newestClients: true });
if (lacking.length > 0) {
  process.stderr.write(`skipped: compose: ${lacking.join('; ')}. On Debian, "npm test" installs what is missing\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const network = await lab.network();
  const plain = await startMachine(lab, network, 'plain');
  const { swarmd, docker, address } = await addSwarmd(lab, await startMachine(lab, network, 'manager'));
  await docker.ok(words(`swarm init --advertise-addr ${address}`));
  const [home, folder] = [lab.makeDirectory(), lab.makeDirectory()];
  await symlink(NEWEST_CLI, `${home}/docker`);
  await symlink(process.env['E2E_DOCKER_PLUGINS'] ?? NEWEST_PLUGINS, `${home}/cli-plugins`);
  const timed = async (socket: string, command: string, args: string): Promise<number> => {
    const PATH = `${home}:${process.env['PATH']}`;
    const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socket}`, SWARM_SOCKET: swarmd.controlSocket };
    const startMs = performance.now();
    const { code, stderr } = await runCommand(command, words(args), { cwd: folder, env, timeoutMs: 120_000 });
    if (code !== 0) throw new Error(`${command} ${args}: ${stderr}`);
    return (performance.now() - startMs) / 1_000;
  };
  const ways = {
    compose: () => timed(plain.dockerd.socketPath, NEWEST_CLI, 'compose -p shop up --build --wait --remove-orphans'),
    ours: () => timed(swarmd.socketPath, SWARMCTL, 'stack deploy shop --yes --prune'),
  };
  const gaps = {
    compose: (round: number) =>
      gapOf(plain.address, round, () =>
        timed(plain.dockerd.socketPath, NEWEST_CLI, 'compose -p shop up -d --remove-orphans'),
      ),
    ours: (round: number) => gapOf(address, round, ways.ours),
  };
  /** Both begin with an earlier version under Compose, and build the new one while that serves. */
  const outageOf = async (socket: string, at: string, round: number, change: () => Promise<unknown>) => {
    await writeProject(folder, -1, true);
    await timed(socket, NEWEST_CLI, 'compose -p shop up --build --wait --remove-orphans');
    await writeProject(folder, round, true);
    return gapOf(at, round, change, '/version');
  };
  const outages = {
    compose: (round: number) =>
      outageOf(plain.dockerd.socketPath, plain.address, round, async () => {
        for (const step of ['build', 'down', 'up --wait'])
          await timed(plain.dockerd.socketPath, NEWEST_CLI, `compose -p shop ${step}`);
      }),
    ours: async (round: number) => {
      await timed(swarmd.socketPath, SWARMCTL, 'stack rm shop');
      return outageOf(swarmd.socketPath, address, round, () =>
        timed(swarmd.socketPath, SWARMCTL, 'stack deploy shop --yes --adopt'),
      );
    },
  };
  /** The first round only brings both to the state that the others begin with. */
  const measure = async (
    name: string,
    write: (round: number) => Promise<void>,
    take: typeof gaps = ways,
  ): Promise<Row> => {
    const times = { compose: [] as number[], ours: [] as number[] };
    for (let round = 0; round <= ROUNDS; round++) {
      await write(round);
      for (const way of round % 2 === 0 ? (['compose', 'ours'] as const) : (['ours', 'compose'] as const)) {
        times[way].push(await take[way](round));
      }
    }
    return rowOf(name, 's', median(times.ours.slice(1)), median(times.compose.slice(1)));
  };
  const parts = {
    changed: () =>
      measure('a changed version, beside Compose (goal: ratio 0.5)', (round) => writeProject(folder, round, true)),
    unchanged: () => measure('unchanged and without jobs (goal: 2 s more)', () => writeProject(folder, 0, false)),
    gap: () =>
      measure(
        'gap of one replica, probed each 60 s (goal: 2 s more)',
        (round) => writeRarelyProbed(folder, round),
        gaps,
      ),
    takeover: () => measure('outage of a takeover, beside down and up (goal: 1.5 times)', async () => {}, outages),
  };
  const rows: Row[] = [];
  for (const [name, measurePart] of Object.entries(parts)) {
    if (PARTS?.includes(name) !== false) rows.push(await measurePart());
  }
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();

/** A database, and a web service that is built and may have a migration. */
async function writeProject(folder: string, version: number, hasJob: boolean): Promise<void> {
  const afterDatabase = { db: { condition: 'service_healthy' } };
  const services = {
    db: { image: 'busybox', command: SERVER, healthcheck: HEALTH, volumes: ['rows:/rows'] },
    ...(hasJob ? { migrate: { build: 'app', command: ['cat', '/etc/version'], depends_on: afterDatabase } } : {}),
    web: {
      build: 'app',
      command: SERVER,
      healthcheck: HEALTH,
      ports: [`${PORT}:80`],
      depends_on: hasJob ? { migrate: { condition: 'service_completed_successfully' } } : afterDatabase,
    },
  };
  await mkdir(`${folder}/app`, { recursive: true });
  await writeFile(`${folder}/app/Dockerfile`, 'FROM busybox\nCOPY version /etc/version\n');
  await writeFile(`${folder}/app/version`, `${version}\n`);
  await writeFile(`${folder}/compose.yaml`, JSON.stringify({ services, volumes: { rows: {} } }));
}
