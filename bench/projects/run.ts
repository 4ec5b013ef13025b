/** Deploys each project of a folder from a laptop to two nodes, with stand-ins for its programs, and counts those that run. */
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, writeFile } from 'node:fs/promises';

import type { Project } from '../../src/features/compose/model/project.js';
import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import { Lab } from '../../test/support/lab/lab.js';
import { Laptop } from '../../test/support/lab/laptop.js';
import {
  addSwarmd,
  joinWorker,
  MACHINES,
  startMachine,
  type OurMachine,
} from '../../test/support/installation/machines.js';
import { COMPOSE_5, missing, NEWEST_CLI } from '../../test/support/runner/requirements.js';
import { SWARMCTL } from '../../test/support/lab/swarmctl.js';
import { HEAVY } from '../../test/support/runner/time-limits.js';
import { rowOf, type Row } from '../harness/row.js';
import { median } from '../managers/surroundings.js';
import { faultsOf } from './judge.js';
import { lostMarkers, writeMarkers } from './markers.js';
import { BUILD_FOLDER, standIns } from './stand-ins.js';

const FOLDER = process.env['BENCH_PROJECTS'] ?? '';
const ONLY = process.env['BENCH_ONLY']?.split(',');
const ROLE = process.env['BENCH_ROLE'] ?? 'admin';
const ADOPTS = process.env['BENCH_ADOPT'] === '1';

const NODE_FLAGS = '--listen-users :2376 --allow-privileged --allow-device /dev/net/tun --allow-device /dev/zero';

const lacking = [
  ...missing({ ...MACHINES, newestClients: true, compose5: true, ssh: true, registry: true }),
  ...(existsSync(FOLDER)
    ? []
    : ['set BENCH_PROJECTS to a folder that has a folder with a compose.yaml for each project']),
];
if (lacking.length > 0) {
  process.stderr.write(`skipped: projects: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const network = await lab.network();
  const start = async (name: string): Promise<OurMachine> =>
    addSwarmd(lab, await startMachine(lab, network, name), words(NODE_FLAGS));
  const [machine, ...nodes] = await Promise.all([startMachine(lab, network, 'laptop'), start('m1'), start('w1')]);
  const [manager, worker] = nodes;
  await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
  await joinWorker(manager, worker);
  const laptop = await Laptop.start(lab, machine, manager);
  const stacks = (await readdir(FOLDER)).filter((name) => ONLY?.includes(name) ?? true);
  if (ROLE !== 'admin')
    await laptop.addUser('ci', `--role ${ROLE} --ports 1-65535 ${stacks.map((one) => `--stack ${one}`).join(' ')}`);
  const notes: number[] = [];
  let running = 0;
  for (const stack of stacks) {
    await laptop.copy(`${FOLDER}/${stack}`);
    const { project, files } = await withStandIns(laptop.checkout, stack);
    // Their installers create them.
    for (const { name, external } of Object.values(project.volumes ?? {})) {
      if (external === true) await (ADOPTS ? worker : manager).engine.ok(['volume', 'create', name]);
    }
    const live = ADOPTS ? await startCompose(laptop, worker, `old-${stack}`, files) : undefined;
    const context = ROLE === 'admin' ? 'prod' : 'ci';
    const { code, stdout, stderr } = await laptop.run(
      `--context ${context} stack deploy ${stack} ${files} --yes --verbose --timeout 5m${live ? ` --adopt=old-${stack}` : ''}`,
    );
    const printed = `${stdout}${stderr}`.trim().split('\n');
    const scene = { stack, nodes, outside: machine.view, checkout: live?.folder ?? laptop.checkout };
    const faults =
      code === 0
        ? [
            ...(await faultsOf(live?.project ?? project, scene)),
            ...(await lostMarkers(live?.markers ?? [], stack, nodes)),
          ]
        : printed.slice(-12);
    const noted = printed.filter((line) => line.startsWith('note: '));
    notes.push(noted.length);
    if (faults.length === 0) running++;
    const verdict = faults.length === 0 ? 'runs' : code === 0 ? 'is deployed, and does not work' : 'is not deployed';
    process.stderr.write(
      `${[`${stack} ${verdict}${live ? ` (${live.markers.length} markers)` : ''}`, ...new Set([...noted, ...faults])].join('\n  ')}\n`,
    );
    await runCommand(SWARMCTL, ['stack', 'rm', stack], {
      env: { SWARM_SOCKET: manager.swarmd.controlSocket },
      ...HEAVY,
    });
    await live?.compose('down');
  }
  const rows: readonly Row[] = [
    rowOf(`projects that run, of ${stacks.length}, as ${ROLE}`, 'projects', running, undefined),
    rowOf('notes of a project, median', 'notes', median(notes), undefined),
    rowOf('projects with over three notes', 'projects', notes.filter((count) => count > 3).length, undefined),
  ];
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();

/** Runs a copy of the checkout under Compose on a node, and marks its data. */
async function startCompose({ checkout, home }: Laptop, node: OurMachine, name: string, files: string) {
  const folder = lab.makeDirectory();
  await cp(checkout, folder, { recursive: true });
  const docker = lab.cli(NEWEST_CLI, node.swarmd);
  const compose = (args: string) =>
    docker.ok(words(`compose -p ${name} ${files} ${args}`), { cwd: folder, env: { DOCKER_CONFIG: home }, ...HEAVY });
  await compose('up --detach');
  const project = JSON.parse(await compose('config --format json')) as Project;
  return { folder, project, compose, markers: await writeMarkers(node, name, folder) };
}

/** Writes the stand-ins into the project's folder. Returns the project as it was written, and the flags for its files. */
async function withStandIns(cwd: string, stack: string): Promise<{ project: Project; files: string }> {
  const { code, stdout, stderr } = await runCommand(COMPOSE_5, words(`-p ${stack} config --format json`), { cwd });
  if (code !== 0) throw new Error(`${stack}: ${stderr}`);
  const project = JSON.parse(stdout) as Project;
  await mkdir(`${cwd}/${BUILD_FOLDER}`);
  await writeFile(`${cwd}/${BUILD_FOLDER}/Dockerfile`, `FROM busybox\nLABEL project=${stack}\n`);
  await writeFile(`${cwd}/stand-ins.yaml`, standIns(project));
  const files = ['compose.yaml', 'compose.override.yaml', 'stand-ins.yaml'].filter((file) =>
    existsSync(`${cwd}/${file}`),
  );
  return { project, files: files.map((file) => `--file ${file}`).join(' ') };
}
