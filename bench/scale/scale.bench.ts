import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

import { SWARMS } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import type { PhaseFigures, ScaleFigures } from './figures.js';
import { medianOf } from '../managers/surroundings.js';

const KIB = 1024;
const NODES = Number(process.env['BENCH_SCALE_NODES'] ?? 10_000);
const SERVICES = Number(process.env['BENCH_SCALE_SERVICES'] ?? 100);
const LOADS = (process.env['BENCH_SCALE_TASKS'] ?? '100000,1000000').split(',').map(Number);

/**
 * As in bin/start.sh, with enough heap for a million tasks. The young generation is larger than
 * swarmd's, which would spend half of the time on garbage collection.
 */
const NODE_FLAGS = [
  '--heap-growing-percent=100',
  '--external-memory-accounted-in-global-limit',
  '--expose-gc',
  '--max-semi-space-size=64',
  '--max-old-space-size=14336',
];

const PROFILE = process.env['BENCH_SCALE_NODE_OPTIONS']?.split(' ') ?? [];

/**
 * Runs one manager and thousands of light agents in one process. The tasks of a hundred services are created, run and
 * removed. Each load has a separate process, and the loads take turns.
 */
export async function run(): Promise<Row[]> {
  const rounds = Array.from({ length: SWARMS }, () => LOADS.map(measure));
  const loads = LOADS.map((_, at) => medianLoad(rounds.map((round) => round[at] as ScaleFigures)));
  return loads.flatMap(rowsOf);
}

function measure(tasks: number): ScaleFigures {
  const program = fileURLToPath(new URL('run.js', import.meta.url));
  const args = [...NODE_FLAGS, ...PROFILE, program, ...[NODES, tasks, Math.min(SERVICES, tasks)].map(String)];
  const printed = execFileSync(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8' });
  return JSON.parse(printed) as ScaleFigures;
}

function medianLoad(rounds: readonly ScaleFigures[]): ScaleFigures {
  const phase = (name: 'join' | 'deploy' | 'remove'): PhaseFigures => medianOf(rounds.map((round) => round[name]));
  return { ...medianOf(rounds), join: phase('join'), deploy: phase('deploy'), remove: phase('remove') };
}

function nameOf({ tasks, nodes }: ScaleFigures): string {
  return `scale, ${tasks} tasks on ${nodes} nodes`;
}

function rowsOf(load: ScaleFigures): Row[] {
  const { tasks, deploy, remove, heapBefore, heapRunning, heapAfter } = load;
  const name = nameOf(load);
  return [
    ...phaseRows(`${name}: run`, tasks, deploy),
    { name: `${name}: live heap per task`, value: (heapRunning - heapBefore) / tasks / KIB, unit: 'KiB' },
    ...phaseRows(`${name}: removed`, tasks, remove),
    { name: `${name}: live heap left after removal`, value: (heapAfter - heapBefore) / KIB / KIB, unit: 'MiB' },
  ];
}

function phaseRows(name: string, tasks: number, figures: PhaseFigures): Row[] {
  return [
    { name, value: figures.wallMs, unit: 'ms' },
    { name: `${name}: CPU per task`, value: (figures.cpuSeconds * 1_000_000) / tasks, unit: 'µs' },
    { name: `${name}: longest hold`, value: figures.longestMs, unit: 'ms' },
    { name: `${name}: holds over 20 ms`, value: figures.over20, unit: '' },
    { name: `${name}: longest collection`, value: figures.longestCollectionMs, unit: 'ms' },
    { name: `${name}: transactions`, value: figures.transactions, unit: '' },
    { name: `${name}: log`, value: figures.logBytes / KIB / KIB, unit: 'MiB' },
    { name: `${name}: snapshots`, value: figures.snapshotBytes / KIB / KIB, unit: 'MiB' },
  ];
}
