import { describe, expect, it } from 'vitest';

import { NodeRole, Operator } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { diagnose } from '../../../src/features/operator/manager/diagnose.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import { STOCK } from '../releases/stock-program.js';
import { QuorumOperator, setRole } from './quorum-operator.js';
import { runQuorumSnapshots, SnapshotWorld, type Gap } from './quorum-snapshots.js';

const GAP: Gap = { secrets: 60, elections: 0 };

/** The two older snapshots have stored a change, and the newer one has just started. */
async function forked(gap = GAP, stock?: 'older' | 'newer'): Promise<SnapshotWorld> {
  const world = await new SnapshotWorld(1).restore(3, gap);
  if (stock !== undefined) for (const machine of world[stock]) machine.program = STOCK;
  world.restart(world.older);
  await world.write(1);
  world.restart(world.newer);
  await world.cluster.step(3_000);
  return world;
}

/** What the doctor says about the manager with the newer snapshot. */
async function findings({ cluster, newer }: SnapshotWorld): Promise<readonly string[]> {
  const operator = createClient(Operator, cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET));
  const response = await cluster.wait(operator.examine({ askMembers: true }, { signal: NEVER }));
  return diagnose(response, cluster.clock.nowMs())
    .filter(({ what }) => newer.some(({ addr }) => what.includes(addr)))
    .map(({ code }) => code);
}

describe('managers that all go back to disk snapshots of different times', { timeout: 120_000 }, () => {
  it.each([
    ['an earlier term', GAP],
    ['a later term', { ...GAP, elections: 3 }],
    ['the same terms at the same indexes', { ...GAP, isOffline: true }],
  ])('stop the one whose other history has %s', async (_, gap) => {
    const world = await forked(gap);
    expect(await findings(world)).toEqual(['manager-diverged']);
    await world.untilNewerRefuse();
    world.restart(world.newer);
    await world.cluster.step(30_000);
    expect(world.newer[0]?.life?.node.view().refusal).toContain('has changes that the other managers lack');
    expect(await findings(world)).toEqual(['manager-needs-recovery']);
    await world.recover();
  });

  it.each([
    ['the leader restarts', 0, false],
    ['the leader restarts, and the other history is stopped', 0, true],
    ['the majority outgrows the other history before the leader restarts', 89, false],
  ])('make progress if %s', async (_, writes, isStopped) => {
    const world = await forked();
    await world.write(writes);
    world.restart([world.cluster.manager]);
    await world.cluster.step(700);
    if (isStopped) world.crash(world.newer);
    await world.write(1);
    if (isStopped) world.restart(world.newer);
    await world.untilNewerRefuse();
    await world.recover();
    expect(world.secrets()).toHaveLength(writes + 3);
  });

  it('stop nobody while neither history has a majority', async () => {
    const world = await forked();
    world.crash(world.older.filter((machine) => machine !== world.cluster.leader));
    world.restart(world.newer);
    await world.cluster.step(30_000);
    expect(world.refusing).toEqual([]);
    expect(await findings(world)).toEqual(['manager-diverged']);
  });

  it('lose nothing if the newest starts first', async () => {
    const world = await new SnapshotWorld(2).restore(3, GAP);
    world.restart(world.newer);
    await world.cluster.step(3_000);
    world.restart(world.older);
    await world.settle();
    expect(world.secrets()).toHaveLength(GAP.secrets);
  });

  it('continue from the stopped one if it forces a new cluster', async () => {
    const world = await forked();
    await world.untilNewerRefuse();
    world.crash(world.all);
    world.cluster.start(world.newer[0] as SimMachine, { forceNewCluster: true });
    await world.cluster.step(5_000);
    world.restart(world.older);
    await world.settle();
    expect(world.secrets()).toHaveLength(GAP.secrets);
  });

  it('stop the other history under a leader that reports nothing about its log', async () => {
    const world = await forked(GAP, 'older');
    // With a stock manager, an election takes ten times as long.
    await world.cluster.step(60_000);
    await world.untilNewerRefuse();
    await world.recover();
    expect(world.secrets()).toHaveLength(2);
  });

  it('name a stock manager that has a later term, which a demotion and a promotion repair', async () => {
    const world = await forked({ ...GAP, elections: 3 }, 'newer');
    await world.cluster.step(45_000);
    await world.write(1);
    expect(world.refusing).toEqual([]);
    expect(await findings(world)).toEqual(['manager-diverged', 'stock-managers']);
    const { cluster } = world;
    const operator = new QuorumOperator(cluster, () => cluster.leader);
    for (const role of [NodeRole.WORKER, NodeRole.MANAGER]) {
      await cluster.wait(operator.insist('the remedy', setRole(world.newer[0]?.nodeId ?? '', role)));
      await cluster.step(20_000);
    }
    await world.settle();
    expect(world.secrets()).toHaveLength(2);
  });

  it.each([1, 2, 3, 4])('make progress under random restarts (seed %i)', async (seed) => {
    const { trace } = await runQuorumSnapshots({ seed });
    expect(trace.some((line) => line.includes('goes back to a disk snapshot'))).toBe(true);
  });
});
