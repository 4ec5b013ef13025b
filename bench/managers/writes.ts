import { ManagerGroup, writeConfigs } from './manager-group.js';
import type { Manager, ManagerKind } from './manager.js';
import { SWARMS } from '../harness/quick.js';
import { rowOf, type Row } from '../harness/row.js';
import { inTurns, median, type Surroundings } from './surroundings.js';

const WRITES = 2_000;
const WRITE_BYTES = 1_024;

/** Writes are made in turns of these many. With many clients, short turns would measure how they connect. */
const TURN_WRITES = { oneClient: 200, more: 500 };

/** Number of writes before the measurement, so that the code is compiled. */
const WARM_UP_WRITES = 2_000;

/** Numbers of concurrent clients. The repeated ones measure managers that have been busy. */
const CLIENTS = [1, 1, 16, 64, 64];
const WRITES_BEFORE_AGAIN = 20_000;
const WARM_UP_CLIENTS = 8;

interface Turn {
  readonly elapsedMs: number;
  readonly cpuMs: number;
}

type Turns = Partial<Record<ManagerKind, Turn[]>>;

/** Measures durable writes at a swarm with this many managers. The results are medians of several new swarms. */
export async function writeRows(surroundings: Surroundings, size: number): Promise<Row[]> {
  const rounds: Turns[][] = [];
  while (rounds.length < SWARMS) rounds.push(await measureRound(surroundings, size, rounds.length));
  return CLIENTS.flatMap((clients, at) => {
    const perWrite = (kind: ManagerKind, figure: keyof Turn): number | undefined => {
      const measured = rounds.map((round) => round[at]?.[kind]).filter((turns) => turns !== undefined);
      const totals = measured.map((turns) => turns.reduce((sum, turn) => sum + turn[figure], 0));
      return totals.length === 0 ? undefined : median(totals) / WRITES;
    };
    const perSecond = (kind: ManagerKind): number | undefined => {
      const writeMs = perWrite(kind, 'elapsedMs');
      return writeMs && 1_000 / writeMs;
    };
    const name = `${size === 1 ? 'one manager' : `${size} managers`}, ${clients} clients${isAgain(at) ? ' again' : ''}`;
    return [
      rowOf(`${name}: writes`, '1/s', perSecond('ours'), perSecond('stock')),
      rowOf(`${name}: leader CPU per write`, 'ms', perWrite('ours', 'cpuMs'), perWrite('stock', 'cpuMs')),
    ];
  });
}

function isAgain(at: number): boolean {
  return CLIENTS.indexOf(CLIENTS[at] ?? 0) < at;
}

async function measureRound(surroundings: Surroundings, size: number, round: number): Promise<Turns[]> {
  await using stack = new AsyncDisposableStack();
  const leaders: Manager[] = [];
  for (const kind of surroundings.kinds) {
    const group = stack.use(await ManagerGroup.start(surroundings, kind, size, `${kind}-writes-${size}-${round}`));
    leaders.push(group.managers[await group.leader()] ?? group.first);
  }
  const write = (clients: number, count: number, name: string): Promise<Turns> => {
    const each = clients === 1 ? TURN_WRITES.oneClient : TURN_WRITES.more;
    return inTurns(leaders, count / each, async (leader, turn) => {
      const before = leader.child.usage().cpuSeconds;
      const load = { count: each, clients, bytes: WRITE_BYTES, prefix: `${name}-${turn}` };
      const elapsedMs = await writeConfigs(leader, load);
      return { elapsedMs, cpuMs: (leader.child.usage().cpuSeconds - before) * 1_000 };
    });
  };
  await write(WARM_UP_CLIENTS, WARM_UP_WRITES, 'warm-up');
  const results: Turns[] = [];
  for (const [at, clients] of CLIENTS.entries()) {
    if (isAgain(at)) await write(Math.max(clients, WARM_UP_CLIENTS), WRITES_BEFORE_AGAIN, `before-c${at}`);
    results.push(await write(clients, WRITES, `c${at}`));
  }
  return results;
}
