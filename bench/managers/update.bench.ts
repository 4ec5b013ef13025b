import { Load, type Convergence } from './converge.js';
import { pause, type ManagerKind } from './manager.js';
import { SWARMS } from '../harness/quick.js';
import { rowOf, type Row } from '../harness/row.js';
import { inTurns, mediansOf, Surroundings, type Swarm } from './surroundings.js';

const AGENTS = 100;

/** `servicesAgain` is the same load as `services`, on a manager that has been busy. */
type Updates = Readonly<Record<'atOnce' | 'inWaves' | 'services' | 'servicesAgain', Rounds>>;

type Rounds = Partial<Record<ManagerKind, Convergence[]>>;

const UPDATED_AT_ONCE = 2000;
const UPDATED_IN_WAVES = 200;
const WAVE = 10;
const SERVICES = 200;
const REPLICAS_EACH = 5;
const ROUNDS = 3;

/** Pause before each load, in milliseconds, for the other swarm to come to rest. */
const PAUSE_MS = 300;

/**
 * Measures updates of all tasks at once and in steps, and the creation of many small services, with 100 simulated
 * agents.
 */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const runs: Updates[] = [];
  while (runs.length < SWARMS) runs.push(await surroundings.swarms(AGENTS, measure));
  const rowsOf = (load: string, of: keyof Updates): Row[] => {
    const { ours, stock } = mediansOf(...runs.map((updates) => updates[of]));
    const row = (what: string, unit: string, name: keyof Convergence): Row =>
      rowOf(`${load}: ${what}`, unit, ours[name], stock?.[name]);
    return [row('all run', 'ms', 'lastMs'), row('manager CPU', 's', 'managerCpuSeconds')];
  };
  return [
    ...rowsOf(`update of ${UPDATED_AT_ONCE} tasks at once`, 'atOnce'),
    ...rowsOf(`update of ${UPDATED_IN_WAVES} tasks, ${WAVE} at a time`, 'inWaves'),
    ...rowsOf(`${SERVICES} services of ${REPLICAS_EACH} at once`, 'services'),
    ...rowsOf(`${SERVICES} services of ${REPLICAS_EACH} at once again`, 'servicesAgain'),
  ];
}

async function measure(swarms: readonly Swarm[]): Promise<Updates> {
  const loads = swarms.map(({ kind, manager, fleet }) => ({ kind, load: new Load(manager, fleet) }));
  const each = (rounds: number, act: (load: Load) => Promise<Convergence>): Promise<Rounds> =>
    inTurns(loads, rounds, async ({ load }) => {
      await pause(PAUSE_MS);
      const convergence = await act(load);
      await load.remove();
      return convergence;
    });
  const createServices = (rounds: number): Promise<Rounds> =>
    each(rounds, (load) => load.create(SERVICES, REPLICAS_EACH));
  const update = (replicas: number, parallelism: number): Promise<Rounds> =>
    each(1, async (load) => {
      await load.create(1, replicas);
      return load.update(replicas, { parallelism });
    });
  // The first round has one-time costs.
  await createServices(1);
  const services = await createServices(ROUNDS);
  const inWaves = await update(UPDATED_IN_WAVES, WAVE);
  const atOnce = await update(UPDATED_AT_ONCE, 0);
  return { atOnce, inWaves, services, servicesAgain: await createServices(ROUNDS) };
}
