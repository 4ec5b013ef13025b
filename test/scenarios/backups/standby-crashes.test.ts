import { expect, it } from 'vitest';

import type { SimMachine } from '../../../src/sim/machine.js';
import { FAILOVER, StandbySwarm, VOLUMES } from './standby-swarm.js';

/** A round and a switch each take about a second, in steps of 100 ms. */
const DELAYS_MS = Array.from({ length: Number(process.env['STANDBY_STEPS'] ?? 4) }, (_, at) => at).map((at, _, all) =>
  Math.round(30 + (at * 1_000) / all.length),
);

const PARTIES = {
  source: (swarm: StandbySwarm) => swarm.home,
  target: (swarm: StandbySwarm) => swarm.standbyMachine(),
  leader: (swarm: StandbySwarm) => swarm.cluster.leader,
};

const cases = (parties: readonly (keyof typeof PARTIES)[]) =>
  parties.flatMap((party) => DELAYS_MS.map((delayMs) => ({ party, delayMs })));

async function reboot(swarm: StandbySwarm, machine: SimMachine | undefined): Promise<void> {
  if (machine === undefined) throw new Error('there is no such machine');
  await swarm.lose(machine);
  swarm.cluster.start(machine);
  await swarm.pass(0.3);
}

/** All volumes have the same rows, which are the first ones, and at least those from before the stated time. */
function expectOneInstant(swarm: StandbySwarm, said: string): void {
  const rows = swarm.rows('shop_pg');
  expect(swarm.machineOf('shop_pg')).not.toBe(swarm.home);
  expect(VOLUMES.map((volume) => swarm.rows(volume))).toEqual(VOLUMES.map(() => rows.map((_, at) => `row-${at}`)));
  const statedMs = Date.parse(/shop_pg is restored on \w+, as of (\S+)/.exec(said)?.[1] ?? '');
  expect(statedMs).toBeGreaterThan(0);
  expect(rows.length).toBeGreaterThanOrEqual(swarm.writtenMs.filter((ms) => ms < statedMs).length);
}

it.each(cases(['source', 'target', 'leader']))(
  'the standby is one past instant if the $party crashes $delayMs ms into a round',
  async ({ party, delayMs }) => {
    const swarm = await StandbySwarm.begin({ seed: delayMs });
    swarm.write();
    await swarm.pass(1.5);
    swarm.write();
    const { standbys } = swarm.home.executor.localVolumes;
    const { begun } = standbys.counts;
    await swarm.until('a round', () => standbys.counts.begun > begun);
    swarm.write();
    await swarm.cluster.step(delayMs);
    if (party !== 'source') await reboot(swarm, PARTIES[party](swarm));
    await swarm.lose(swarm.home);
    expectOneInstant(swarm, (await swarm.succeed(FAILOVER)).out);
  },
);

it.each(cases(['target', 'leader']))(
  'a failover ends if the $party crashes $delayMs ms into its switch',
  async ({ party, delayMs }) => {
    const swarm = await StandbySwarm.begin({ seed: delayMs });
    swarm.write();
    await swarm.pass(1.5);
    await swarm.lose(swarm.home);
    const machine = PARTIES[party](swarm);
    await swarm.succeed(`${FAILOVER} --detach`);
    await swarm.cluster.step(delayMs);
    await reboot(swarm, machine);
    expectOneInstant(swarm, (await swarm.succeed(FAILOVER)).out);
  },
);

/** The last pass, the renaming of the files and the switch take about two seconds. */
it.each(cases(['source', 'target', 'leader']).map((one) => ({ ...one, delayMs: 2 * one.delayMs })))(
  'a failover has all rows of a round if the $party crashes $delayMs ms after a move has stopped the tasks',
  async ({ party, delayMs }) => {
    const swarm = await StandbySwarm.begin({ seed: delayMs });
    swarm.write();
    await swarm.pass(1.5);
    const machine = PARTIES[party](swarm);
    const moving = swarm.begin(`data move ${VOLUMES.join(' ')} --to ${swarm.standbyMachine()?.name} --verbose`);
    await swarm.until('the last pass', () => moving.terminal.err.includes('the last changes'));
    await swarm.cluster.step(delayMs);
    if (party !== 'source') await reboot(swarm, machine);
    await swarm.pass(party === 'source' ? 0 : 1.5);
    await swarm.lose(party === 'source' ? swarm.home : swarm.machineOf('shop_pg'));
    await swarm.run(FAILOVER);
    expect(VOLUMES.map((volume) => swarm.rows(volume))).toEqual(VOLUMES.map(() => ['row-0']));
    expect(swarm.machineOf('shop_pg').life).toBeDefined();
  },
);
