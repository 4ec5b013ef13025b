import { execFileSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';

import { quietAndBusy } from '../harness/busy.js';
import { measureFailovers, type Failovers } from './failover.js';
import { eachOf, hasSnapshot, ManagerGroup } from './manager-group.js';
import { pause, type ManagerKind } from './manager.js';
import { rowOf, type Row } from '../harness/row.js';
import { median, medianOf, ofEach, Surroundings } from './surroundings.js';
import { writeRows } from './writes.js';

/** Numbers of managers, such as `BENCH_MANAGERS=1,3`. Failover needs three. */
const SIZES = (process.env['BENCH_MANAGERS'] ?? '1').split(',').map(Number);
/** The parts of the benchmark to run. */
const PARTS = (process.env['BENCH_PARTS'] ?? 'writes,failover,recovery').split(',');
const LOG_ENTRIES = Number(process.env['BENCH_LOG_ENTRIES'] ?? 100_000);
const LAST_ENTRIES = 10;
const SNAPSHOT_TASKS = Number(process.env['BENCH_SNAPSHOT_TASKS'] ?? 100_000);
const FILLING_CLIENTS = 64;
const RESTARTS = 3;
const POLL_MS = 200;
/** Listing many tasks is expensive, so poll less often. */
const TASKS_POLL_MS = 2_000;
const FILL_MS_MAX = 1_200_000;

/** Measures durable writes, failover, and restarts with much data, for one and three managers. */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const rows: Row[] = [];
  if (PARTS.includes('writes')) for (const size of SIZES) rows.push(...(await writeRows(surroundings, size)));
  if (PARTS.includes('failover') && SIZES.some((size) => size >= 3)) rows.push(...(await failoverRows(surroundings)));
  if (PARTS.includes('recovery')) rows.push(...(await recoveryRows(surroundings)));
  return rows;
}

async function failoverRows(surroundings: Surroundings): Promise<Row[]> {
  const { ours, stock } = await ofEach(surroundings, (kind) => measureFailovers(surroundings, kind));
  const row = (what: string, of: keyof Failovers, pick: (values: readonly number[]) => number): Row =>
    rowOf(`failover of 3: ${what}`, 'ms', pick(ours[of]), stock && pick(stock[of]));
  const worst = (values: readonly number[]): number => Math.max(...values);
  return [
    row('first write, median', 'writeMs', median),
    row('first write, worst', 'writeMs', worst),
    row('all agents run new tasks, median', 'agentsMs', median),
    row('all agents run new tasks, worst', 'agentsMs', worst),
  ];
}

interface Recovery {
  readonly readyMs: number;
  readonly rssMib: number;
}

async function recoveryRows(surroundings: Surroundings): Promise<Row[]> {
  const cases = [
    { name: `restart with ${LOG_ENTRIES} log entries`, prepare: fillLog },
    { name: `restart with a snapshot of ${SNAPSHOT_TASKS} tasks`, prepare: fillSnapshot },
  ];
  const rows: Row[] = [];
  for (const [at, { name, prepare }] of cases.entries()) {
    const { ours, stock } = await ofEach(surroundings, (kind) => measureRecovery(surroundings, kind, at, prepare));
    rows.push(
      rowOf(`${name}: until ready`, 'ms', ours.quiet.readyMs, stock?.quiet.readyMs),
      rowOf('the same beside busy programs', 'ms', ours.busy.readyMs, stock?.busy.readyMs),
      rowOf(`${name}: RSS`, 'MiB', ours.quiet.rssMib, stock?.quiet.rssMib),
    );
  }
  return rows;
}

async function measureRecovery(
  surroundings: Surroundings,
  kind: ManagerKind,
  number: number,
  prepare: (group: ManagerGroup) => Promise<void>,
): Promise<{ readonly quiet: Recovery; readonly busy: Recovery }> {
  await using group = await ManagerGroup.start(surroundings, kind, 1, `${kind}-recovery-${number}`);
  await prepare(group);
  await group.first.kill();
  const prepared = `${group.directoryOf(0)}-prepared`;
  cpSync(group.raftDirectoryOf(0), prepared, { recursive: true });
  return await quietAndBusy(() => measureRestarts(group, prepared));
}

/** Each restart begins with the prepared files: after replaying a long log, a stock manager makes a snapshot. */
async function measureRestarts(group: ManagerGroup, prepared: string): Promise<Recovery> {
  const rounds: Recovery[] = [];
  for (let round = 0; round < RESTARTS; round++) {
    await group.first.kill();
    rmSync(group.raftDirectoryOf(0), { recursive: true });
    cpSync(prepared, group.raftDirectoryOf(0), { recursive: true });
    execFileSync('sync');
    const manager = await group.restart(0);
    await manager.untilActive();
    rounds.push({ readyMs: manager.sinceStartMs(), rssMib: manager.child.usage().rssMib });
  }
  return medianOf(rounds);
}

/** Creates log entries without lasting objects and without a snapshot. */
async function fillLog(group: ManagerGroup): Promise<void> {
  await group.first.setSnapshotInterval(LOG_ENTRIES * 10);
  const { api } = group.first;
  let next = 0;
  await eachOf(FILLING_CLIENTS, async () => {
    while (next < LOG_ENTRIES / 2) {
      const name = `filling-${next++}`;
      await api.post('/configs/create', { Name: name, Data: 'eA==' });
      await api.delete(`/configs/${name}`);
    }
  });
  if (hasSnapshot(group.directoryOf(0))) throw new Error('the manager made a snapshot, so its log is short');
}

/** Creates many pending tasks, and then enough log entries for a manager to apply the new snapshot interval. */
async function fillSnapshot(group: ManagerGroup): Promise<void> {
  await group.first.drain();
  const { api } = group.first;
  await api.post('/services/create', {
    Name: 'many',
    TaskTemplate: { ContainerSpec: { Image: 'none', Command: ['true'] } },
    Mode: { Replicated: { Replicas: SNAPSHOT_TASKS } },
  });
  // Wait until every task has a reason for waiting, which the service status does not show. Until then, managers write
  // to the tasks, and a restart would repeat and continue this.
  await until('all tasks wait for a node', async () => {
    await pause(TASKS_POLL_MS);
    const tasks = await api.get<readonly { readonly Status: { readonly Err?: string } }[]>('/tasks');
    return tasks.filter(({ Status }) => Status.Err !== undefined).length === SNAPSHOT_TASKS;
  });
  await group.first.setSnapshotInterval(1);
  for (let last = 0; last < LAST_ENTRIES; last++) {
    await api.post('/configs/create', { Name: `last-${last}`, Data: 'eA==' });
  }
  await until('the snapshot is written', async () => hasSnapshot(group.directoryOf(0)));
  await group.first.setSnapshotInterval(1_000_000);
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + FILL_MS_MAX;
  while (!(await holds())) {
    if (performance.now() > deadlineMs) throw new Error(`it takes too long until ${what}`);
    await pause(POLL_MS);
  }
}
