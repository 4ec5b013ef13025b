/** One load of the scale benchmark, in a separate process: `node run.js NODES TASKS SERVICES`. */
import { writeHeapSnapshot } from 'node:v8';
import { setTimeout as pause } from 'node:timers/promises';

import { taskState, TaskState } from '../../src/api/index.js';
import type { MemoryStore } from '../../src/store/index.js';
import { HoldMeter } from './hold.js';
import { ScaleManager } from './manager.js';
import type { PhaseFigures, ScaleFigures } from './figures.js';

const POLL_MS = 20;
const SETTLE_MS = 500;
const PROGRESS_MS = 10_000;
const MIB = 1024 * 1024;
const MICROSECONDS_PER_S = 1_000_000;

const [nodes = 0, tasks = 0, services = 0] = process.argv.slice(2).map(Number);

const manager = new ScaleManager();
const { store } = manager;
using meter = new HoldMeter();
using counter = countRunning(store);

const join = await phase(
  'agents joined',
  () => manager.start(nodes),
  () => true,
);
const heapBefore = await liveHeap();
const deploy = await phase(
  'tasks run',
  () => manager.createServices(services, tasks),
  () => counter.running >= tasks,
);
const heapRunning = await liveHeap();
const remove = await phase(
  'tasks removed',
  () => manager.removeServices(),
  () => store.view((tx) => tx.count('task')) === 0,
);
const heapAfter = await liveHeap();
const figures: ScaleFigures = { nodes, tasks, services, join, deploy, remove, heapBefore, heapRunning, heapAfter };
process.stdout.write(JSON.stringify(figures));
if (process.env['BENCH_SCALE_HEAP'] !== undefined) writeHeapSnapshot(process.env['BENCH_SCALE_HEAP']);
process.exit(0);

async function phase(name: string, start: () => Promise<void>, isOver: () => boolean): Promise<PhaseFigures> {
  meter.take();
  const cpu = process.cpuUsage();
  const startedMs = performance.now();
  const before = { index: manager.raft.headIndex(), log: manager.disk.logBytes, snapshots: manager.disk.snapshotBytes };
  const stopped = new AbortController();
  const fail = (error: unknown): void => stopped.abort(error);
  manager.failed.catch(fail);
  const progress = setInterval(() => tellProgress(name, (performance.now() - startedMs) / 1_000), PROGRESS_MS);
  await start();
  while (!isOver()) {
    stopped.signal.throwIfAborted();
    await pause(POLL_MS);
  }
  clearInterval(progress);
  const wallMs = performance.now() - startedMs;
  const { user, system } = process.cpuUsage(cpu);
  const figures = {
    wallMs,
    cpuSeconds: (user + system) / MICROSECONDS_PER_S,
    transactions: Number(manager.raft.headIndex() - before.index),
    logBytes: manager.disk.logBytes - before.log,
    snapshotBytes: manager.disk.snapshotBytes - before.snapshots,
    ...meter.take(),
  };
  process.stderr.write(`${nodes} nodes, ${tasks} tasks: ${name}: ${JSON.stringify(figures)}\n`);
  return figures;
}

/** Prints the progress, because large loads take minutes. */
function tellProgress(name: string, seconds: number): void {
  const { user, system } = process.cpuUsage();
  const there = store.view((tx) => tx.count('task'));
  const heap = process.memoryUsage().heapUsed / MIB;
  const cpu = (user + system) / MICROSECONDS_PER_S;
  const facts = `${there} tasks, ${counter.running} running, heap ${heap.toFixed()} MiB, CPU ${cpu.toFixed()} s`;
  process.stderr.write(`${name}, after ${seconds.toFixed()} s: ${facts}\n`);
}

function countRunning(store: MemoryStore): Disposable & { readonly running: number } {
  let running = 0;
  const subscription = store.watch({
    tables: ['task'],
    commits: false,
    filter: (event) => {
      if (event.kind === 'update' && event.table === 'task') {
        const isNow = taskState(event.object) === TaskState.RUNNING;
        if (isNow !== (taskState(event.oldObject) === TaskState.RUNNING)) running += isNow ? 1 : -1;
      }
      return false;
    },
  });
  return {
    get running() {
      return running;
    },
    [Symbol.dispose]: () => subscription[Symbol.dispose](),
  };
}

async function liveHeap(): Promise<number> {
  await pause(SETTLE_MS);
  for (let round = 0; round < 3; round += 1) {
    globalThis.gc?.();
    await pause(POLL_MS);
  }
  return process.memoryUsage().heapUsed;
}
