// Several programs share counters and a lease while managers die, connections break and processes pause. CLIENT_SEEDS sets how many
// seeds run, from CLIENT_FIRST_SEED on.
import { expect, it } from 'vitest';

import { randomInt } from '../../../src/base/index.js';
import type { SimCluster } from '../../../src/simulation.js';
import { checkByKey } from '../linearizability/check.js';
import { HistoryRecorder } from '../linearizability/history.js';
import { Holders } from './holders.js';
import { callCounter, COUNTER, type Answer, type Call } from './counters.js';
import { Program } from './program.js';
import { restart, startSwarm } from './swarm.js';

const FIRST_SEED = Number(process.env['CLIENT_FIRST_SEED'] ?? 1);
const SEEDS = Array.from({ length: Number(process.env['CLIENT_SEEDS'] ?? 8) }, (_, at) => FIRST_SEED + at);

const CALLS: readonly Call[] = ['create', 'create', 'raise', 'raise', 'raise', 'raise', 'remove', 'get'];
const FAULTS = ['process', 'process', 'machine', 'silence', 'tear', 'pause', 'late write'] as const;
const ROUNDS = 3;

it.each(SEEDS)('answers as a single copy of the objects would (seed %d)', async (seed) => {
  const { cluster } = await startSwarm({ seed }, 3);
  const random = cluster.random.fork();
  const pick = <T>(items: readonly T[]): T => items[randomInt(random, items.length)]!;
  const programs = [undefined, ...cluster.serving].map((machine) => new Program(cluster, machine));
  const recorder = new HistoryRecorder<Call, Answer>();
  const callAll = (name: string, first?: Call) =>
    programs.map(async ({ client }, caller) => {
      for (const call of [first ?? pick(CALLS), pick(CALLS), pick(CALLS)])
        await callCounter(client, { caller, name, call, editMs: pick([0, 0, 5, 100]) }, recorder);
    });

  const holders = new Holders(programs.slice(1));

  for (let round = 0; round < ROUNDS; round++) {
    const calls = Promise.all([
      ...callAll('old', round === 0 ? 'create' : 'raise'),
      ...callAll(`new${round}`, 'create'),
    ]);
    calls.catch(() => undefined);
    await cluster.step(40 * random.float());
    await strike(cluster, pick(FAULTS), pick([pick(programs), holders.last ?? pick(programs)]));
    await cluster.wait(calls);
  }

  expect(checkByKey(COUNTER, recorder.history).filter(({ verdict }) => verdict !== 'linearizable')).toEqual([]);
  expect(await cluster.wait(holders.end(programs[0]!.client))).toEqual([]);
  expect(cluster.errors).toEqual([]);
});

/** Causes a fault, and returns when it is over. */
async function strike(cluster: SimCluster, fault: (typeof FAULTS)[number], program: Program): Promise<void> {
  await cluster.until(() => cluster.leader !== undefined, 60_000, 'a leader');
  const leader = cluster.leader!;
  const others = cluster.serving.filter((machine) => machine !== leader).map(({ host }) => host);
  const lengthMs = 4_500 * cluster.random.float();
  if (fault === 'tear') for (const host of others) cluster.network.tear(leader.host, host);
  else if (fault === 'pause') program.pause(lengthMs);
  else if (fault === 'late write') program.pauseWithin('CreateResource', lengthMs);
  else if (fault === 'silence') cluster.network.partition([leader.host], others);
  else cluster.crash(leader, fault);
  if (fault !== 'tear') await cluster.step(lengthMs);
  cluster.network.heal();
  if (leader.life === undefined) await restart(cluster, leader);
}
