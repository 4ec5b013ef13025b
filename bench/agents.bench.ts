import { quietAndBusy } from './busy.js';
import type { Child } from './child.js';
import { pause, type ManagerKind } from './manager.js';
import { rowOf, type Row } from './row.js';
import { ofEach, Surroundings } from './surroundings.js';

const AGENTS = Number(process.env['BENCH_AGENTS'] ?? 2_000);

/** Agents in one process. More would delay their heartbeats. */
const AGENTS_EACH = 1_000;

/** Rest after the agents have joined, and duration of the measurement, in milliseconds. */
const REST_MS = 10_000;
const MEASURED_MS = 30_000;

interface Idle {
  /** Processor time per second, in milliseconds. */
  readonly cpuMs: { readonly quiet: number; readonly busy: number };
  readonly agentKib: number;
}

/** Measures what many agents without tasks cost their manager: heartbeats and open streams. */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const { ours, stock } = await ofEach(surroundings, (kind) => measure(surroundings, kind));
  const row = (name: string, unit: string, of: (idle: Idle) => number): Row =>
    rowOf(`${AGENTS} idle agents: ${name}`, unit, of(ours), stock && of(stock));
  return [
    row('processor time of the manager per second', 'ms', ({ cpuMs }) => cpuMs.quiet),
    row('the same beside busy programs', 'ms', ({ cpuMs }) => cpuMs.busy),
    row('memory of the manager per agent', 'KiB', ({ agentKib }) => agentKib),
  ];
}

async function measure(surroundings: Surroundings, kind: ManagerKind): Promise<Idle> {
  await using stack = new AsyncDisposableStack();
  const manager = stack.use(await surroundings.start(kind, kind));
  await manager.init();
  const alone = manager.child.usage();
  for (let joined = 0; joined < AGENTS; joined += AGENTS_EACH) {
    stack.use(await surroundings.fleet(manager, Math.min(AGENTS_EACH, AGENTS - joined)));
  }
  const cpuMs = await quietAndBusy(() => idleCpuMs(manager.child));
  return { cpuMs, agentKib: ((manager.child.usage().rssMib - alone.rssMib) * 1_024) / AGENTS };
}

/** Returns the processor time per second, in milliseconds. */
async function idleCpuMs(child: Child): Promise<number> {
  await pause(REST_MS);
  const before = child.usage().cpuSeconds;
  await pause(MEASURED_MS);
  return ((child.usage().cpuSeconds - before) * 1e6) / MEASURED_MS;
}
