import { Load, type Convergence } from './converge.js';
import { pause, type ManagerKind } from './manager.js';
import { IS_QUICK, SWARMS } from '../harness/quick.js';
import { rowOf, type Row } from '../harness/row.js';
import { inTurns, medianOf, mediansOf, Surroundings, type Swarm } from './surroundings.js';

/** Numbers of simulated agents. */
const AGENTS = selected('BENCH_AGENTS', [100]);

/**
 * Numbers of replicas, and of measurements for each; the result is the median. A repeated number measures the manager
 * after it has been busy, when our code has been compiled.
 */
const REPLICAS = selected('BENCH_REPLICAS', IS_QUICK ? [1, 1000] : [1, 1000, 10_000, 1000]);
const ROUNDS: Readonly<Record<number, number>> = { 1: 5, 1000: 3, 10_000: 3 };

/** Pause before each load, in milliseconds, for the other swarm to come to rest. */
const PAUSE_MS = 300;

/** Replicas of the first load. It is not measured, as it includes one-time costs. */
const WARM_UP_REPLICAS = 100;

interface Measured extends Convergence {
  readonly removedMs: number;
}

type Rounds = Partial<Record<ManagerKind, Measured[]>>;

/**
 * Measures the time from the creation of a service until all its tasks run, with real connections to agents with
 * simulated tasks. Also measures the manager's processor time and memory.
 */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const rows: Row[] = [];
  for (const agents of AGENTS) {
    const runs: Rounds[][] = [];
    while (runs.length < SWARMS) runs.push(await surroundings.swarms(agents, (swarms) => measureAll(swarms, REPLICAS)));
    for (const [index, replicas] of REPLICAS.entries()) {
      const { ours, stock } = mediansOf(...runs.map((loads) => loads[index] ?? {}));
      const again = REPLICAS.indexOf(replicas) < index ? ' again' : '';
      rows.push(...rowsOf(`${replicas}${again}, ${agents} agents`, ours, stock));
    }
    if (IS_QUICK) continue;
    const most = Math.max(...REPLICAS);
    const [watched] = await surroundings.swarm(
      'ours',
      agents,
      (manager, fleet) => measureAll([{ kind: 'ours', manager, fleet }], [most]),
      { isWatched: true },
    );
    rows.push(...loopRowsOf(`${most}, ${agents} agents`, medianOf(watched?.ours ?? [])));
  }
  return rows;
}

async function measureAll(swarms: readonly Swarm[], sizes: readonly number[]): Promise<Rounds[]> {
  const loads = swarms.map(({ kind, manager, fleet }) => ({ kind, load: new Load(manager, fleet) }));
  const measure = (replicas: number, rounds: number): Promise<Rounds> =>
    inTurns(loads, rounds, async ({ load }) => {
      await pause(PAUSE_MS);
      const convergence = await load.create(1, replicas);
      return { ...convergence, removedMs: await load.remove() };
    });
  await measure(WARM_UP_REPLICAS, 1);
  const results: Rounds[] = [];
  for (const replicas of sizes) results.push(await measure(replicas, ROUNDS[replicas] ?? 1));
  return results;
}

function rowsOf(load: string, ours: Measured, stock: Measured | undefined): Row[] {
  const row = (what: string, unit: string, name: keyof Measured): Row =>
    rowOf(`replicas ${load}: ${what}`, unit, ours[name], stock?.[name]);
  return [
    row('first runs', 'ms', 'firstMs'),
    row('all run', 'ms', 'lastMs'),
    row('manager shows all running', 'ms', 'shownMs'),
    row('manager CPU', 's', 'managerCpuSeconds'),
    row('agents CPU', 's', 'agentsCpuSeconds'),
    row('manager RSS', 'MiB', 'managerRssMib'),
    row('removed', 'ms', 'removedMs'),
  ];
}

function loopRowsOf(load: string, ours: Measured): Row[] {
  return [
    { name: `replicas ${load}: event-loop delay max`, value: ours.loopDelayMaxMs, unit: 'ms' },
    { name: `replicas ${load}: event loop held, processor time, max`, value: ours.loopHeldCpuMs, unit: 'ms' },
    { name: `replicas ${load}: garbage collection, max`, value: ours.collectionMs, unit: 'ms' },
  ];
}

/** Numbers from an environment variable, to run only some cases. */
function selected(variable: string, standard: readonly number[]): readonly number[] {
  const given = process.env[variable];
  return given === undefined ? standard : given.split(',').map(Number);
}
