import { availableParallelism } from 'node:os';

import { errorText } from '../../src/base/index.js';
import { keepBusy } from '../harness/busy.js';
import { pause, type Manager, type ManagerKind } from './manager.js';
import { rowOf, type Row } from '../harness/row.js';
import { median, Surroundings } from './surroundings.js';

const AGENTS = Number(process.env['BENCH_AGENTS'] ?? 2_000);

/** Agents in one process. More would delay their heartbeats. */
const AGENTS_EACH = 1_000;

/** Docker's default, and a longer period while the agents join, which leaves the processors to that. */
const PERIOD_MS = 5_000;
const JOINING_PERIOD_MS = 40_000;

/** Rest before the measurements, the duration of each, in milliseconds, and their number. */
const REST_MS = 10_000;
const MEASURED_MS = 30_000;
const MEASUREMENTS = 3;

interface Idle {
  /** Processor time per second, in milliseconds. */
  readonly cpuMs: Readonly<Record<'quiet' | 'oneBusy' | 'allBusy', number | undefined>>;
  readonly agentKib: number;
}

/** Measures what many agents without tasks cost their manager: heartbeats and open streams. */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const ours = await measure(surroundings, 'ours');
  const hasStock = surroundings.kinds.includes('stock');
  const stock = hasStock ? await orNoFigure('stock', measure(surroundings, 'stock')) : undefined;
  const row = (name: string, unit: string, of: (idle: Idle) => number | undefined): Row =>
    rowOf(`${AGENTS} idle agents: ${name}`, unit, of(ours), stock && of(stock));
  return [
    row('processor time of the manager per second', 'ms', ({ cpuMs }) => cpuMs.quiet),
    row('beside one busy program', 'ms', ({ cpuMs }) => cpuMs.oneBusy),
    row('beside a busy program on each processor', 'ms', ({ cpuMs }) => cpuMs.allBusy),
    row('memory of the manager per agent', 'KiB', ({ agentKib }) => agentKib),
  ];
}

async function measure(surroundings: Surroundings, kind: ManagerKind): Promise<Idle> {
  await using stack = new AsyncDisposableStack();
  const manager = stack.use(await surroundings.start(kind, kind));
  await manager.init();
  await manager.setHeartbeatPeriod(JOINING_PERIOD_MS);
  const alone = manager.child.usage();
  for (let joined = 0; joined < AGENTS; joined += AGENTS_EACH) {
    stack.use(await surroundings.fleet(manager, Math.min(AGENTS_EACH, AGENTS - joined)));
    process.stderr.write(`${kind}: ${Math.min(joined + AGENTS_EACH, AGENTS)} agents have joined\n`);
  }
  await manager.setHeartbeatPeriod(PERIOD_MS);
  await pause(JOINING_PERIOD_MS);
  const agentKib = ((manager.child.usage().rssMib - alone.rssMib) * 1_024) / AGENTS;
  const beside = (programs: number): Promise<number | undefined> => orNoFigure(kind, steadyCpuMs(manager, programs));
  const cpuMs = { quiet: await beside(0), oneBusy: await beside(1), allBusy: await beside(availableParallelism()) };
  return { cpuMs, agentKib };
}

/** A figure only counts if the manager has served all its agents. */
async function steadyCpuMs(manager: Manager, busyPrograms: number): Promise<number> {
  const newest = (await manager.nodeVersions()).reduce((a, b) => Math.max(a, b));
  const cpuMs = await idleCpuMs(manager, busyPrograms);
  const changed = (await manager.nodeVersions()).filter((version) => version > newest).length;
  if (changed > 0) throw new Error(`${changed} agents lost their sessions`);
  return cpuMs;
}

/** Returns the median of the processor time per second, in milliseconds. */
async function idleCpuMs(manager: Manager, busyPrograms: number): Promise<number> {
  using _busy = keepBusy(busyPrograms);
  await pause(REST_MS);
  const measured: number[] = [];
  while (measured.length < MEASUREMENTS) {
    const before = manager.child.usage().cpuSeconds;
    await pause(MEASURED_MS);
    measured.push(((manager.child.usage().cpuSeconds - before) * 1e6) / MEASURED_MS);
  }
  process.stderr.write(`${manager.kind}: ${measured.map(Math.round).join(', ')} ms per second\n`);
  return median(measured);
}

/** Thousands of agents can be too much for a manager. The other figures still count then. */
function orNoFigure<T>(kind: ManagerKind, figure: Promise<T>): Promise<T | undefined> {
  return figure.catch((error: unknown) => void process.stderr.write(`${kind} has no figure: ${errorText(error)}\n`));
}
