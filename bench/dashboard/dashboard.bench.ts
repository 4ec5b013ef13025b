import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { errorText, NEVER, within } from '../../src/base/index.js';
import { Child } from '../harness/child.js';
import { wallClock } from '../harness/clock.js';
import { Load } from '../managers/converge.js';
import { Manager, pause } from '../managers/manager.js';
import { CHROMIUM, type OpenedFigures, type PageFigures, type PageRequest } from './page-messages.js';
import type { Row } from '../harness/row.js';
import { median, Surroundings } from '../managers/surroundings.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));
const PAGES = fileURLToPath(new URL('pages.js', import.meta.url));
const ADDRESS = '127.0.0.1:9325';

const AGENTS = Number(process.env['BENCH_AGENTS'] ?? 1_000);
const TASKS = Number(process.env['BENCH_TASKS'] ?? 10_000);

/** Number of pages that are open while the manager's processor time is measured. */
const OPEN = 10;

/** How often the page is opened again. */
const OPENED = 3;

/** Tasks that are replaced in a measurement, some at a time, as an update does. */
const UPDATED = 500;
const WAVE = 20;

/** The manager's code is compiled in the first rounds. Later ones also delete the tasks of earlier rounds. */
const WARM_UP_ROUNDS = 7;
const ROUNDS = 5;

/** On a busy machine, fewer rounds are measured. */
const ROUNDS_MS_MAX = 60_000;

/** How long the manager is measured while nothing changes, and the time before that until all is quiet. */
const IDLE_MS = 10_000;
const QUIET_MS = 2_000;

/** A step that takes longer has failed. On two quiet processors, the longest takes half a minute. */
const STEP_MS_MAX = 240_000;

/** Measures the dashboard with many nodes and tasks: the page in Chromium, and what open pages cost the manager. */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const { directory, namespace } = surroundings;
  await using manager = await Manager.start('ours', join(directory, 'ours'), namespace, {
    more: ['--listen-dashboard', ADDRESS],
  });
  await manager.init();
  await manager.drain();
  await using fleet = await step(`${AGENTS} agents join`, () => surroundings.fleet(manager, AGENTS, 'own'));
  const load = new Load(manager, fleet);
  await step(`${TASKS} tasks start`, () => load.create(TASKS / UPDATED, UPDATED));
  const update = async (): Promise<number> =>
    (await load.update(UPDATED, { parallelism: WAVE, others: TASKS - UPDATED })).managerCpuSeconds;
  await step('warm-up', () => rounds(WARM_UP_ROUNDS, update));
  const alone = await step('no page is open', () => costs(manager, update));
  const logPath = join(directory, 'pages.log');
  await using pages = await Child.start('pages', [process.execPath, PAGES], { namespace, logPath });
  const ask = <T>(request: PageRequest): Promise<T> => pages.ask<T>(request);
  const watched = await step(`${OPEN} pages are open`, async () => {
    await ask({ kind: 'follow', link: await linkOf(manager), pages: OPEN });
    return costs(manager, update);
  });
  if (!pages.running) throw new Error('the manager ended the streams of open pages; BENCH_KEEP=1 keeps the logs');
  const managerRows = managerFigures(alone, watched);
  if (!existsSync(CHROMIUM)) return managerRows;
  try {
    const links: string[] = [];
    while (links.length < OPENED) links.push(await linkOf(manager));
    const opened = await step('Chromium opens the page', () => ask<OpenedFigures>({ kind: 'open', links }));
    const looking = (): Promise<PageFigures> => whileChanging(ask<PageFigures>({ kind: 'browse' }), update);
    return [...pageFigures(opened, await step('Chromium looks at each view', looking)), ...managerRows];
  } catch (error) {
    // The other figures took minutes.
    process.stderr.write(`  the page could not be measured: ${errorText(error)}\n`);
    return managerRows;
  }
}

/** Runs a part of the measurement. One that hangs ends with an error that names it. */
async function step<T>(name: string, work: () => Promise<T>): Promise<T> {
  const startMs = wallClock.monotonicMs();
  try {
    return await within(wallClock, STEP_MS_MAX, NEVER, work);
  } catch (error) {
    throw new Error(`${name}: ${errorText(error)}`, { cause: error });
  } finally {
    process.stderr.write(`  ${name}: ${((wallClock.monotonicMs() - startMs) / 1_000).toFixed(1)} s\n`);
  }
}

/** Replaces tasks until the measurement is over. */
async function whileChanging<T>(measured: Promise<T>, update: () => Promise<unknown>): Promise<T> {
  const over = new AbortController();
  const end = (): void => over.abort();
  measured.then(end, end);
  while (!over.signal.aborted) await update();
  return measured;
}

/** Processor time of the manager. */
interface Costs {
  /** For an update of many tasks, in seconds. */
  readonly update: number;
  /** Share of a processor while nothing changes. */
  readonly idle: number;
}

async function costs(manager: Manager, update: () => Promise<number>): Promise<Costs> {
  const updates = await rounds(ROUNDS, update);
  await pause(QUIET_MS);
  const before = manager.child.usage().cpuSeconds;
  await pause(IDLE_MS);
  return { update: median(updates), idle: (manager.child.usage().cpuSeconds - before) / (IDLE_MS / 1_000) };
}

async function rounds(most: number, update: () => Promise<number>): Promise<readonly number[]> {
  const results: number[] = [];
  const endMs = wallClock.monotonicMs() + ROUNDS_MS_MAX;
  while (results.length < most && (results.length === 0 || wallClock.monotonicMs() < endMs)) {
    results.push(await update());
  }
  return results;
}

function pageFigures({ firstMs, firstCpuMs, stepCpuMs }: OpenedFigures, page: PageFigures): Row[] {
  const swarm = `${TASKS} tasks on ${AGENTS} nodes`;
  return [
    { name: `${swarm}: the page shows them`, value: firstMs, unit: 'ms' },
    { name: `${swarm}: processor time until then`, value: firstCpuMs, unit: 'ms' },
    { name: 'longest step of the page until then, processor time', value: stepCpuMs, unit: 'ms' },
    { name: `longest step while tasks change (${page.slowest})`, value: page.stepCpuMs, unit: 'ms' },
    { name: 'open page while tasks change: share of a processor', value: 100 * page.openShare, unit: '%' },
    { name: 'memory of the page', value: page.heapMb, unit: 'MB' },
    { name: 'size of the page, gzipped', value: page.packedKb, unit: 'KB' },
  ];
}

function managerFigures(alone: Costs, watched: Costs): Row[] {
  const replaced = `manager CPU for ${UPDATED} replaced tasks`;
  const idle = 'manager without changes';
  return [
    { name: `${replaced}, no page open`, value: 1_000 * alone.update, unit: 'ms' },
    { name: `${replaced}, ${OPEN} pages open`, value: 1_000 * watched.update, unit: 'ms' },
    { name: `${idle}, no page open: share of a processor`, value: 100 * alone.idle, unit: '%' },
    { name: `${idle}, ${OPEN} pages open: share of a processor`, value: 100 * watched.idle, unit: '%' },
  ];
}

async function linkOf(manager: Manager): Promise<string> {
  const socket = manager.api.socketPath.replace('docker.sock', 'swarmd.sock');
  const { stdout } = await promisify(execFile)(SWARMCTL, ['-s', socket, 'dashboard', 'link', 'bench']);
  return stdout.trim();
}
