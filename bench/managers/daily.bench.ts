import { epochMs, markVariable } from './agent-messages.js';
import { Load } from './converge.js';
import type { EngineClient } from '../harness/engine-client.js';
import { pause, type Manager, type ManagerKind } from './manager.js';
import { IS_QUICK, setting, SWARMS } from '../harness/quick.js';
import { rowOf, type Row } from '../harness/row.js';
import { median, Surroundings, type Swarm } from './surroundings.js';

const AGENTS = 100;
const TASKS = setting('BENCH_TASKS', { usual: 10_000, quick: 0 });
const ROUNDS = setting('BENCH_ROUNDS', { usual: 40, quick: 10 });

/** Calls before the first measurement. */
const WARM_UP_ROUNDS = 10;

/** Pause before each call, in milliseconds. A person's calls find an idle manager. */
const PAUSE_MS = 100;

/** Clients that create services at the same time, and how many each of them creates in a round. */
const CLIENTS = 16;
const CREATED_EACH = 5;
const CLIENTS_ROUNDS = IS_QUICK ? 3 : 5;

/** Maximum number of attempts to change a service, because its manager may change it too. */
const ATTEMPTS_MAX = 5;

const CALLS = ['create', 'update', 'scale'] as const;

/** Times and processor time of a manager's calls, in milliseconds. */
interface Answers {
  readonly times: Map<string, number[]>;
  cpuMs: number;
}

/**
 * Measures how long one small call takes at a manager that does nothing else. Both managers run at the same time and
 * answer in turn, so that other programs disturb both alike.
 */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const runs: Row[][] = [];
  while (runs.length < SWARMS) runs.push(await surroundings.swarms(AGENTS, measureAll));
  return medianRows(runs);
}

/** The medians of each row. All runs must have the same rows. */
function medianRows(runs: readonly (readonly Row[])[]): Row[] {
  return (runs[0] ?? []).map(({ name, unit, stock }, at) => {
    const of = (side: 'value' | 'stock'): number => median(runs.map((rows) => rows[at]?.[side] ?? Number.NaN));
    return rowOf(name, unit, of('value'), stock === undefined ? undefined : of('stock'));
  });
}

async function measureAll(swarms: readonly Swarm[]): Promise<Row[]> {
  await measure(swarms, 'warm-up', WARM_UP_ROUNDS);
  const idle = [...(await measure(swarms, 'idle', ROUNDS)), ...(await measureClients(swarms))];
  if (TASKS === 0) return idle;
  for (const { manager, fleet } of swarms) await new Load(manager, fleet).create(1, TASKS);
  return [...idle, ...(await measure(swarms, `at ${TASKS} tasks`, ROUNDS))];
}

async function measure(swarms: readonly Swarm[], state: string, rounds: number): Promise<Row[]> {
  const answers = new Map<ManagerKind, Answers>();
  for (const { kind } of swarms) answers.set(kind, { times: new Map(), cpuMs: 0 });
  for (let round = 0; round < rounds; round++) {
    // A call takes longest after another process has worked, so each one goes first equally often.
    const inTurn = round < rounds / 2 ? swarms : swarms.toReversed();
    for (const { kind, manager } of inTurn) await callEach(manager, `${state}-${round}`, answers.get(kind));
  }
  const [ours, stock] = [answers.get('ours'), answers.get('stock')];
  const row = (name: string, of: (answers: Answers) => number): Row =>
    rowOf(`${name}, ${state}`, 'ms', ours && of(ours), stock && of(stock));
  return [
    ...CALLS.map((call) => row(`service ${call}`, ({ times }) => median(times.get(call) ?? []))),
    row('processor time for the three', ({ cpuMs }) => cpuMs / rounds),
  ];
}

/** Creates a service, updates its tasks, scales it, and removes it without measuring that. */
async function callEach({ api, child }: Manager, mark: string, answers: Answers | undefined): Promise<void> {
  const name = `daily-${mark.replaceAll(' ', '-')}`;
  const timed = async <T>(call: string, act: () => Promise<T>): Promise<T> => {
    const startMs = epochMs();
    const answer = await act();
    const times = answers?.times;
    times?.set(call, [...(times.get(call) ?? []), epochMs() - startMs]);
    return answer;
  };
  await pause(PAUSE_MS);
  const before = child.usage().cpuSeconds;
  const { ID } = await timed('create', () => api.post<{ readonly ID: string }>('/services/create', spec(name, 1, '1')));
  const change = async (call: string, next: object, attempts = 1): Promise<void> => {
    await pause(PAUSE_MS);
    const { Version } = await api.get<{ readonly Version: { readonly Index: number } }>(`/services/${ID}`);
    try {
      await timed(call, () => api.post(`/services/${ID}/update?version=${Version.Index}`, next));
    } catch (error) {
      if (attempts >= ATTEMPTS_MAX) throw error;
      await change(call, next, attempts + 1);
    }
  };
  await change('update', spec(name, 1, '2'));
  await change('scale', spec(name, 2, '2'));
  await pause(PAUSE_MS);
  if (answers !== undefined) answers.cpuMs += (child.usage().cpuSeconds - before) * 1_000;
  await api.delete(`/services/${ID}`);
}

/** Measures the same call while many clients create services at the same time. */
async function measureClients(swarms: readonly Swarm[]): Promise<readonly Row[]> {
  const times: Readonly<Record<ManagerKind, number[]>> = { ours: [], stock: [] };
  for (let round = 0; round < CLIENTS_ROUNDS; round++) {
    for (const { kind, manager } of round % 2 === 0 ? swarms : swarms.toReversed()) {
      times[kind].push(...(await createFromClients(manager.api, round)));
      await pause(CLIENTS * PAUSE_MS);
    }
  }
  const stock = times.stock.length === 0 ? undefined : median(times.stock);
  return [rowOf(`service create, ${CLIENTS} clients`, 'ms', median(times.ours), stock)];
}

/** Returns how long each call took, in milliseconds. Removes the services. */
async function createFromClients(api: EngineClient, round: number): Promise<readonly number[]> {
  const ids: string[] = [];
  const times: number[] = [];
  const client = async (_: unknown, at: number): Promise<void> => {
    for (let created = 0; created < CREATED_EACH; created++) {
      const startMs = epochMs();
      const service = spec(`client-${at}-${round}-${created}`, 1, '1');
      const { ID } = await api.post<{ readonly ID: string }>('/services/create', service);
      times.push(epochMs() - startMs);
      ids.push(ID);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  await Promise.all(ids.map((id) => api.delete(`/services/${id}`)));
  return times;
}

function spec(name: string, replicas: number, mark: string): object {
  return {
    Name: name,
    TaskTemplate: { ContainerSpec: { Image: 'simulated', Env: [markVariable(mark)] } },
    Mode: { Replicated: { Replicas: replicas } },
  };
}
