import { mkdir, mkdtemp } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';

import {
  ApiProgram,
  copyContainer,
  IMAGE,
  importImage,
  startEngine,
  startSimulated,
  type Speed,
} from './classic-engine.js';
import { wallClock } from '../harness/clock.js';
import { hasStock } from '../managers/manager.js';
import type { Row } from '../harness/row.js';
import { STOCK_NEEDS } from '../harness/stock.js';
import { median, Surroundings } from '../managers/surroundings.js';

const SWARM = fileURLToPath(new URL('../../../bin/swarm', import.meta.url));
const PORTS = [2381, 2382, 2383];
/** As many engines without a manager: three engines on one machine need more processor time per container than one. */
const PORTS_ALONE = [2384, 2385, 2386];
/** Containers created before measuring. Node.js optimizes the manager's code only after some hundred of them. */
const WARM_UP = Number(process.env['BENCH_WARM_UP'] ?? 1_000);
const LISTED = Number(process.env['BENCH_CONTAINERS'] ?? 10_000);

/** Number of rounds by number of containers. Each round creates the containers directly, then through the manager. */
const ROUNDS: ReadonlyMap<number, number> = new Map([
  [1, 41],
  [100, 3],
  [1_000, 1],
]);
const CREATED = (process.env['BENCH_CREATED'] ?? [...ROUNDS.keys()].join()).split(',').filter(Boolean).map(Number);
/** Maximum number of concurrent requests. */
const CLIENTS = 16;
const LIST_ROUNDS = 15;

/** Compares a classic Swarm manager with direct use of the engines: creating containers, and listing many of them. */
export async function run(): Promise<readonly Row[]> {
  await using surroundings = await Surroundings.create();
  if (!hasStock(surroundings.namespace)) {
    process.stderr.write(`classic: ${STOCK_NEEDS}\n`);
    return [];
  }
  return [
    ...(CREATED.length > 0 ? await creations(surroundings) : []),
    ...(LISTED > 0 ? await lists(surroundings) : []),
  ];
}

/** Starts the engine with this name. */
type Start = (name: string, port: number, directory: string) => Promise<ApiProgram>;

async function creations(surroundings: Surroundings): Promise<readonly Row[]> {
  const { namespace } = surroundings;
  const real = await compare('', surroundings, async (name, port, directory) => {
    const engine = await startEngine(name, port, directory, namespace);
    await importImage(engine);
    return engine;
  });
  const speed = speedOf(real);
  if (speed === undefined) return real;
  const simulated = await compare(', engines elsewhere (simulated)', surroundings, (name, port, directory) =>
    startSimulated(name, port, directory, namespace, speed),
  );
  return [...real, ...simulated];
}

/**
 * The speed of one real engine with this machine for itself: about that of all engines that share it now. Undefined
 * without figures for one container and for many.
 */
function speedOf(rows: readonly Row[]): Speed | undefined {
  const directMs = (count: number): number | undefined => rows.find(({ name }) => name === nameOf(count))?.stock;
  const [creationMs, count] = [directMs(1), Math.max(...CREATED)];
  const allMs = count === 1 ? undefined : directMs(count);
  return creationMs === undefined || allMs === undefined ? undefined : { creationMs, intervalMs: allMs / count };
}

function nameOf(count: number): string {
  return `classic: create ${count.toLocaleString('en-US')}`;
}

/** Creates containers through a manager of three engines, and directly on three others. */
async function compare(kind: string, surroundings: Surroundings, start: Start): Promise<readonly Row[]> {
  await using engines = new AsyncDisposableStack();
  const home = await mkdtemp(`${surroundings.directory}/creating-`);
  const startAll = async (ports: readonly number[]): Promise<readonly ApiProgram[]> => {
    const started: ApiProgram[] = [];
    for (const port of ports) started.push(engines.use(await start(`e${port}`, port, `${home}/e${port}`)));
    return started;
  };
  await startAll(PORTS);
  const alone = await startAll(PORTS_ALONE);
  await using manager = await startManager(`${home}/manager`, PORTS, surroundings);
  await manager.until('has all engines', async () => (await healthy(manager)) === PORTS.length);
  // The manager inspects new containers later, or when asked for a list. Without this, it would do so during the next
  // direct creation.
  const settle = (): Promise<string> => manager.api.read('/containers/json?limit=1');
  await create(alone, 'warm-direct', WARM_UP);
  await create([manager], 'warm-manager', WARM_UP);
  await settle();
  const rows: Row[] = [];
  for (const count of CREATED) {
    const rounds = ROUNDS.get(count) ?? 1;
    const [direct, through]: [number[], number[]] = [[], []];
    const before = manager.child.usage().cpuSeconds;
    for (let round = 0; round < rounds; round++) {
      direct.push(await create(alone, `direct-${count}-${round}`, count, round));
      through.push(await create([manager], `manager-${count}-${round}`, count));
      await settle();
    }
    const cpuMs = ((manager.child.usage().cpuSeconds - before) * 1000) / (count * rounds);
    const name = `${nameOf(count)}${kind}`;
    rows.push({ name, value: median(through), unit: 'ms', stock: median(direct) });
    if (count > 1) rows.push({ name: `${name}: manager CPU per container`, value: cpuMs, unit: 'ms' });
  }
  return rows;
}

async function lists(surroundings: Surroundings): Promise<readonly Row[]> {
  const directory = `${surroundings.directory}/full`;
  const [port = 0] = PORTS;
  const start = (): Promise<ApiProgram> => startEngine('full', port, directory, surroundings.namespace, 'vfs');
  let id: string;
  {
    await using engine = await start();
    await importImage(engine);
    id = (
      await engine.api.post<{ readonly Id: string }>('/containers/create?name=first', { Image: IMAGE, Cmd: ['none'] })
    ).Id;
  }
  await copyContainer(id, LISTED, directory);
  await using engine = await start();
  await using manager = await startManager(`${surroundings.directory}/listing`, [port], surroundings);
  const count = async ({ api }: ApiProgram): Promise<number> => (await api.get<readonly unknown[]>(LIST)).length;
  await manager.until('has all containers', async () => (await count(manager)) === LISTED);
  const [direct, through]: [number[], number[]] = [[], []];
  for (let round = 0; round < LIST_ROUNDS; round++) {
    direct.push(await timeOf(() => engine.api.read(LIST)));
    through.push(await timeOf(() => manager.api.read(LIST)));
  }
  const name = `classic: list ${LISTED.toLocaleString('en-US')} containers`;
  return [
    { name, value: median(through), unit: 'ms', stock: median(direct) },
    { name: `${name}: manager RSS`, value: manager.child.usage().rssMib, unit: 'MiB' },
  ];
}

const LIST = '/containers/json?all=1';

async function startManager(home: string, ports: readonly number[], { namespace }: Surroundings): Promise<ApiProgram> {
  await mkdir(home, { recursive: true });
  const socketPath = `${home}/swarm.sock`;
  const engines = ports.map((port) => `127.0.0.1:${port}`).join(',');
  const command = [SWARM, 'manage', '-H', `unix://${socketPath}`, engines] as const;
  return ApiProgram.start('manager', command, socketPath, { namespace, directory: home });
}

async function healthy({ api }: ApiProgram): Promise<number> {
  const engines = await api.get<readonly { readonly State: string }[]>('/engines');
  return engines.filter(({ State }) => State === 'healthy').length;
}

/** Creates containers on these programs in turn. Returns the time in milliseconds until all of them exist. */
function create(programs: readonly ApiProgram[], prefix: string, count: number, first = 0): Promise<number> {
  return timeOf(async () => {
    let next = 0;
    const client = async (): Promise<void> => {
      while (next < count) {
        const at = next++;
        const program = programs[(first + at) % programs.length];
        await program?.api.post(`/containers/create?name=${prefix}-${at}`, { Image: IMAGE, Cmd: ['none'] });
      }
    };
    await Promise.all(Array.from({ length: Math.min(CLIENTS, count) }, client));
  });
}

async function timeOf(run: () => Promise<unknown>): Promise<number> {
  const startMs = wallClock.monotonicMs();
  await run();
  return wallClock.monotonicMs() - startMs;
}
