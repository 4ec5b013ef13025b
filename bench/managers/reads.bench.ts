import { epochMs } from './agent-messages.js';
import { Load } from './converge.js';
import type { Fleet } from './fleet.js';
import type { LoopDelays, Manager, ManagerKind, ManagerOptions } from './manager.js';
import { rowOf, type Row } from '../harness/row.js';
import { median, ofEach, Surroundings } from './surroundings.js';

const AGENTS = 100;
const TASKS = selectedTasks();

/** How long each list is read repeatedly, in milliseconds. */
const READING_MS = 5_000;

const LISTS = ['/services', '/services?status=true', '/tasks', '/nodes'];

interface Reading {
  readonly p50Ms: number;
  readonly cpuMs: number;
  /** Undefined unless the manager is watched. */
  readonly delays: LoopDelays | undefined;
}

/** Measures how long lists take with many tasks, and how long they block our event loop. */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const { ours, stock } = await ofEach(surroundings, (kind) => measure(surroundings, kind));
  const watched = await measure(surroundings, 'ours', { isWatched: true });
  return LISTS.flatMap((path, index) => {
    const mine = ours[index];
    if (mine === undefined) return [];
    return rowsOf(`read ${path} at ${TASKS} tasks`, mine, stock?.[index], watched[index]?.delays);
  });
}

function measure(surroundings: Surroundings, kind: ManagerKind, options?: ManagerOptions): Promise<Reading[]> {
  const readAll = async (manager: Manager, fleet: Fleet): Promise<Reading[]> => {
    await new Load(manager, fleet).create(1, TASKS);
    const readings: Reading[] = [];
    for (const path of LISTS) readings.push(await read(manager, path));
    return readings;
  };
  return surroundings.swarm(kind, AGENTS, readAll, options);
}

async function read(manager: Manager, path: string): Promise<Reading> {
  await manager.loopDelays();
  const before = manager.child.usage();
  const endMs = epochMs() + READING_MS;
  const times: number[] = [];
  while (epochMs() < endMs) {
    const startMs = epochMs();
    await manager.api.get(path);
    times.push(epochMs() - startMs);
  }
  const cpuMs = ((manager.child.usage().cpuSeconds - before.cpuSeconds) * 1000) / times.length;
  return { p50Ms: median(times), cpuMs, delays: await manager.loopDelays() };
}

function rowsOf(
  name: string,
  ours: Reading,
  stock: Reading | undefined,
  delays: Pick<LoopDelays, 'p99Ms' | 'maxMs'> = { p99Ms: 0, maxMs: 0 },
): Row[] {
  return [
    rowOf(`${name}: p50`, 'ms', ours.p50Ms, stock?.p50Ms),
    rowOf(`${name}: CPU per request`, 'ms', ours.cpuMs, stock?.cpuMs),
    { name: `${name}: event-loop delay p99`, value: delays.p99Ms, unit: 'ms' },
    { name: `${name}: event-loop delay max`, value: delays.maxMs, unit: 'ms' },
  ];
}

function selectedTasks(): number {
  return Number(process.env['BENCH_TASKS'] ?? 10_000);
}
