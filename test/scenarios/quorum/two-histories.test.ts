import { describe, expect, it } from 'vitest';

import { Operator } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { diagnose } from '../../../src/features/operator/manager/diagnose.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import { STOCK } from '../releases/stock-program.js';
import { ChangingSwarm, refusalOf } from './changing-swarm.js';
import type { HistoryCase } from './history-cases.js';
import { recover } from './log-damage.js';
import { Meeting } from './two-histories.js';

const TWO_HISTORIES = /two histories.*gives up the changes of this one.*gives up all that only they have/;

const REVERTED: HistoryCase = {
  before: 'a second manager is demoted',
  later: 'two managers are added',
  returns: 'the first goes back',
  cut: 'a power cut',
  order: 'no restart',
};

const FORCED: HistoryCase = {
  ...REVERTED,
  before: 'two managers are added',
  later: 'the other old managers are removed',
  returns: 'the first was off and is forced',
};

describe('a manager that goes back to a time with fewer managers', { timeout: 120_000 }, () => {
  it.each<[string, Partial<HistoryCase>, RegExp]>([
    ['had a second manager before', {}, TWO_HISTORIES],
    ['had always been alone', { before: 'nothing' }, /has lost entries.*gives up what it alone has accepted/],
    ['has another member id by now', { later: 'the first manager is demoted and promoted' }, TWO_HISTORIES],
    [
      'has a quorum with another one',
      { before: 'two managers are added', returns: 'the first two go back', order: 'the old state first' },
      /two histories|has lost entries/,
    ],
  ])('stops after a power cut if it %s', async (_, story, reason) => {
    const { old } = await new Meeting({ ...REVERTED, ...story }, 1).run();
    for (const machine of old.holders) expect(refusalOf(machine)).toMatch(reason);
  });

  it('stops although it has as many members as the others, who have replaced theirs', async () => {
    const story: HistoryCase = { ...FORCED, returns: 'the first two go back', order: 'the old state first' };
    const swarm = new Meeting(story, 1);
    const { current } = await swarm.run();
    expect(current.holders).toContain(swarm.leaders[0]);
  });
});

describe('a forced cluster that meets managers which it never knew', { timeout: 120_000 }, () => {
  it('continues, and they learn how to return', async () => {
    const swarm = new Meeting({ ...FORCED, returns: 'the first was off, is forced and gets two new managers' }, 1);
    const { current } = await swarm.run();
    for (const machine of current.holders) {
      expect(refusalOf(machine)).toMatch(TWO_HISTORIES);
      await expect(swarm.cluster.wait(recover(swarm.cluster, machine))).rejects.toThrow(/gives up.*and join again$/);
    }
  });

  it.each<HistoryCase['later']>(['two managers are added', 'a new cluster is forced'])(
    'continues from a disk snapshot, after which %s',
    async (later) => {
      const swarm = new Meeting(
        { ...REVERTED, before: 'nothing', later, returns: 'the first goes back and is forced' },
        1,
      );
      const { old } = await swarm.run();
      expect(swarm.leaders).toEqual(old.holders);
    },
  );

  it('continues beside stock ones, which the doctor names', async () => {
    const { swarm, forced, lost } = await forcedAndLost();
    expect(await findings(swarm, forced)).toContainEqual(expect.stringContaining('another history of this swarm'));
    expect([forced, ...lost].map(refusalOf)).toEqual([undefined, undefined, undefined]);
  });
});

/** The lost managers come back with stock Docker. */
async function forcedAndLost() {
  const swarm = new ChangingSwarm(1);
  const group = await swarm.add([await swarm.begin()], 2);
  const [forced, ...replaced] = group as [SimMachine, ...SimMachine[]];
  await swarm.cluster.step(500);
  swarm.crash([forced], 'machine');
  let lost = await swarm.add(replaced, 2);
  for (const machine of replaced) lost = await swarm.remove(lost, machine);
  await swarm.cluster.step(500);
  swarm.crash(lost, 'machine');
  for (const machine of lost) machine.program = STOCK;
  await swarm.force(forced);
  swarm.crash([forced], 'process');
  swarm.start([forced, ...lost]);
  await swarm.cluster.step(20_000);
  return { swarm, forced, lost };
}

async function findings({ cluster }: ChangingSwarm, { host }: SimMachine): Promise<readonly string[]> {
  const operator = createClient(Operator, cluster.network.host(host).dialSocket(CONTROL_SOCKET));
  const response = await cluster.wait(operator.examine({ askMembers: true }, { signal: NEVER }));
  return diagnose(response, cluster.clock.nowMs())
    .filter(({ code }) => code === 'manager-diverged')
    .map(({ what }) => what);
}
