// Runs the simulators over new seeds: `npm run sim -- --help`.
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { rolldown } from 'rolldown';

import { onInterrupt, runChild } from './children.mjs';
import { faultPoints } from './fault-points.mjs';
import { SeedWatch } from './seed-watch.mjs';
import { commandOf, HELP, parseOptions, SIMULATORS } from './sim-options.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));

/** The Node.js for the simulators: the one from npm if it exists for this machine. */
const NODE = [`${root}node_modules/.bin/node`].find((path) => existsSync(path)) ?? process.execPath;

const PROGRESS_PERIOD_MS = 60_000;
/** Unit of the processor times in /proc. */
const TICKS_PER_SECOND = 100;

const options = readOptions();
const runs = options.only.map((name) => {
  return { name, seeds: options.seeds ?? SIMULATORS[name].seeds, started: 0, done: 0, faults: 0, further: [] };
});
/** The running processes: their seed, and the watch on its time. */
const busy = new Map();
/** The pairs of actions that the seeds of `copies` have met. */
const metPairs = new Set();

const directory = mkdtempSync(join(tmpdir(), 'swarmkit-sim-'));
/** The product reads its version from two folders above its code. */
const code = join(directory, 'dist', 'sim');
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
onInterrupt(() => {
  say('interrupted');
  summarize();
  if (process.exitCode === 1) process.exit();
});

say(`to repeat: ${commandOf(options)}`);
await bundle();
const { COMPLETE_SEEDS, pairReport, seedsWith } = await import(pathToFileURL(`${code}/pairs.mjs`).href);
const timer = setInterval(lookAround, PROGRESS_PERIOD_MS);
await Promise.all(Array.from({ length: options.processes }, runProcesses));
await runMissingPairs();
clearInterval(timer);
summarize();

function readOptions() {
  try {
    const read = parseOptions(process.argv.slice(2), { nowMs: Date.now(), processors: availableParallelism() });
    if (!read.help) return read;
    process.stdout.write(HELP);
    process.exit(0);
  } catch (error) {
    process.stderr.write(`sim: ${error.message}\n\n${HELP.slice(HELP.indexOf('usage'))}`);
    process.exit(2);
  }
}

/** Bundles the simulators from their sources, because `dist` has no test code. */
async function bundle() {
  const made = await rolldown({
    cwd: root,
    input: { simulators: 'test/scenarios/harness/seed-worker.test-helper.ts', pairs: 'test/scenarios/copies/pairs.ts' },
    platform: 'node',
    plugins: options.only.includes('bugs') ? [faultPoints()] : [],
    logLevel: 'silent',
  });
  await made.write({ dir: code, entryFileNames: '[name].mjs', chunkFileNames: '[name].mjs', sourcemap: true });
  await made.close();
  copyFileSync(`${root}package.json`, join(directory, 'package.json'));
}

/** Runs one process after the other until no seeds are left. Usually one is enough. */
async function runProcesses() {
  while (runs.some(hasSeedsLeft)) {
    let child;
    let isReady = false;
    const { error } = await runChild(
      NODE,
      [...(options.trace ? ['--enable-source-maps'] : []), `${code}/simulators.mjs`],
      {
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
        isKilled: true,
        onSpawn: (spawned) => {
          child = spawned;
          // The first message only says that the process is ready.
          child.on('message', (result) => {
            isReady = true;
            finish(child, result);
            if (!result.isLast) giveSeed(child);
          });
        },
      },
    );
    if (!isReady) throw new Error('the simulators do not start (see above)', { cause: error });
    finish(child, { fault: `its process ended with ${child.signalCode ?? `exit code ${child.exitCode}`}` });
  }
}

/** After a complete run of `copies`, runs later seeds for the pairs that it has missed. */
async function runMissingPairs() {
  const run = runs.find(({ name }) => name === 'copies');
  if (run === undefined || run.done < COMPLETE_SEEDS || run.faults > 0) return;
  const { missing } = pairReport(metPairs);
  run.further = [...seedsWith(missing, options.first + run.seeds)];
  if (missing.length > 0) say(`further seeds for ${missing.length} missing pairs: ${run.further.join(' ')}`);
  await runProcesses();
}

function hasSeedsLeft({ started, seeds, further }) {
  return started < seeds || further.length > 0;
}

/** Gives a process the next seed, of the simulator that has started the smallest share of its seeds. */
function giveSeed(child) {
  const [run] = runs.filter(hasSeedsLeft).toSorted((a, b) => a.started / a.seeds - b.started / b.seeds);
  // A process that cannot receive a message has ended, which is noticed elsewhere.
  const send = (message) => child.send(message, () => undefined);
  if (run === undefined) return send('end');
  const seed = run.further.shift() ?? options.first + run.started++;
  busy.set(child, { run, seed, watch: new SeedWatch(processorSeconds(child)) });
  send({ simulator: run.name, seed, isTraced: options.trace });
}

/** Counts the seed of a process, if it has one. */
function finish(child, { fault, trace, met = [] }) {
  const job = busy.get(child);
  busy.delete(child);
  if (job === undefined) return;
  const { run, seed, hang } = job;
  run.done++;
  for (const pair of met) metPairs.add(pair);
  if (trace !== undefined) process.stdout.write(`${trace}\n`);
  if (fault === undefined) return;
  run.faults++;
  process.exitCode = 1;
  const replay = commandOf({ only: [run.name], first: seed, seeds: 1, trace: true });
  say(`FAULT ${run.name} ${seed}: ${hang ?? fault} | ${replay}`);
}

/** Prints the progress, and ends seeds that take too long. */
function lookAround() {
  const counts = runs.map(({ name, done, seeds }) => `${name} ${done}/${seeds}`);
  say(`${counts.join(', ')}; ${faultsText()}`);
  for (const [child, job] of busy) {
    job.hang = job.watch.look(processorSeconds(child), PROGRESS_PERIOD_MS / 1_000);
    if (job.hang !== undefined) child.kill('SIGKILL');
  }
}

/** Processor time that a process has used. Undefined where /proc does not tell it. */
function processorSeconds({ pid }) {
  try {
    const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ').slice(11, 13);
    return (Number(user) + Number(system)) / TICKS_PER_SECOND;
  } catch {
    return undefined;
  }
}

function summarize() {
  const copies = runs.find(({ name }) => name === 'copies');
  if (copies !== undefined && !options.trace) summarizePairs(copies);
  const rows = runs.map(({ name, started, done, faults }) => {
    const range = started === 0 ? '' : `${options.first} to ${options.first + started - 1}`;
    return [name, String(done), String(faults), range];
  });
  for (const [name, done, faults, range] of [['simulator', 'seeds', 'faults', 'range'], ...rows]) {
    say(`${name.padEnd(11)} ${done.padStart(7)} ${faults.padStart(7)}  ${range}`.trimEnd());
  }
  say(faultsText());
}

/** A failed seed meets no pair, so missing pairs are a fault only in a run without others. */
function summarizePairs(run) {
  const { lines, missing } = pairReport(metPairs);
  for (const line of [...lines, '']) say(line);
  if (run.done < COMPLETE_SEEDS || run.faults > 0 || missing.length === 0) return;
  run.faults++;
  process.exitCode = 1;
  say(`FAULT copies: ${run.done} seeds have not met ${missing.length} pairs of actions that are possible`);
}

function faultsText() {
  const faults = runs.reduce((sum, run) => sum + run.faults, 0);
  return faults === 1 ? '1 fault' : `${faults || 'no'} faults`;
}

function say(text) {
  process.stdout.write(`${text}\n`);
}
