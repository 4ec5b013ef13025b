import { pause, type Manager, type ManagerKind, type ManagerOptions } from './manager.js';
import { IDLE_MS, setting } from '../harness/quick.js';
import { rowOf, type Row } from '../harness/row.js';
import { inTurns, mediansOf, Surroundings } from './surroundings.js';

const ROUNDS = setting('BENCH_STARTS', { usual: 21, quick: 5 });

interface Start {
  readonly pingMs: number;
  readonly initMs: number;
  readonly restartMs: number;
}

/**
 * Measures the time from the start of the process until it answers, until a new swarm is ready, and until an existing
 * swarm is ready again. Also measures the memory of a manager with nothing to do.
 */
export async function run(): Promise<Row[]> {
  await using surroundings = await Surroundings.create();
  const kinds = surroundings.kinds.map((kind) => ({ kind }));
  const { ours, stock } = mediansOf(
    await inTurns(kinds, ROUNDS, ({ kind }, round) => measureStart(surroundings, kind, nameOf(kind, round))),
  );
  const idle = await measureIdle(surroundings);
  const row = (name: string, of: keyof Start): Row => rowOf(name, 'ms', ours[of], stock?.[of]);
  return [
    row('start: process to Engine API answers', 'pingMs'),
    row('start: swarm init to ready', 'initMs'),
    row('start: process with a swarm to ready', 'restartMs'),
    rowOf('start: idle manager RSS', 'MiB', idle.get('ours'), idle.get('stock')),
  ];
}

/** Memory in MiB. The managers are idle at the same time. */
async function measureIdle(surroundings: Surroundings): Promise<ReadonlyMap<ManagerKind, number>> {
  await using stack = new AsyncDisposableStack();
  const managers: Manager[] = [];
  for (const kind of surroundings.kinds) {
    const manager = stack.use(await surroundings.start(kind, nameOf(kind, 0), optionsOf(kind)));
    await manager.untilActive();
    managers.push(manager);
  }
  await pause(IDLE_MS);
  return new Map(managers.map(({ kind, child }) => [kind, child.usage().rssMib]));
}

function optionsOf(kind: ManagerKind): ManagerOptions {
  return { addr: `127.0.0.1:${kind === 'ours' ? 22_378 : 22_377}` };
}

function nameOf(kind: ManagerKind, round: number): string {
  return `${kind}-start-${round}`;
}

export async function measureStart(surroundings: Surroundings, kind: ManagerKind, name: string): Promise<Start> {
  const first = await firstStart(surroundings, kind, name);
  await using manager = await surroundings.start(kind, name, optionsOf(kind));
  await manager.untilActive();
  return { ...first, restartMs: manager.sinceStartMs() };
}

async function firstStart(
  surroundings: Surroundings,
  kind: ManagerKind,
  name: string,
): Promise<{ readonly pingMs: number; readonly initMs: number }> {
  await using manager = await surroundings.start(kind, name, optionsOf(kind));
  const pingMs = manager.sinceStartMs();
  await manager.init();
  return { pingMs, initMs: manager.sinceStartMs() - pingMs };
}
