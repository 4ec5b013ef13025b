import { assert, describe, expect, it } from 'vitest';

import { FakeProblems } from '../../../src/agent/problems.test-helper.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET, PRESENT, type SimMachine } from '../../../src/sim/machine.js';
import { STOCK } from '../releases/stock-program.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

const AT_LEADER = 'swarm_node_network_problems';
const AT_NODE = 'swarm_agent_network_problems';

function problemsOf(machine: SimMachine): FakeProblems {
  const problems = new FakeProblems();
  machine.executor.networkProblems = problems;
  return problems;
}

/** A worker of the current release with one problem. */
async function troubled(managers: number, program = PRESENT) {
  const world = await new QuorumWorld(1, program).begin(managers, 0);
  const { cluster } = world;
  cluster.program = PRESENT;
  const worker = cluster.addWorker();
  const problems = problemsOf(worker);
  problems.set([{}]);
  await world.settle();
  await world.step(2_000);
  return { world, cluster, worker, problems };
}

function swarmctl(cluster: SimCluster, command: string, at = cluster.manager) {
  const shell = new TestWorld();
  shell.channel = cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
  return cluster.wait(shell.run(command));
}

function metric(machine: SimMachine, wanted: string): readonly number[] | undefined {
  return machine.life?.node.readings().flatMap(({ name, value }) => (name === wanted ? [value] : []));
}

it('a removed node that all nodes report is named once', async () => {
  const { world, cluster, problems } = await troubled(1);
  const second = problemsOf(cluster.addWorker());
  for (const one of [problems, second]) one.set([{ removedNodeName: 'w9' }]);
  await world.settle();
  await world.step(2_000);
  const { out } = await swarmctl(cluster, 'cluster doctor');
  expect(out.match(/^WARNING.*/gm)).toEqual([expect.stringContaining('node w9 was removed from the swarm, and may')]);
});

describe('a network problem of a node', () => {
  it('shows at every manager until it ends, without a write', async () => {
    const { world, cluster, worker, problems } = await troubled(3);
    await world.createService(8);
    const [named, spared] = world.tasks().filter(({ nodeId }) => nodeId === worker.nodeId);
    const foreign = world.tasks().find(({ nodeId }) => nodeId !== worker.nodeId);
    assert(named !== undefined && spared !== undefined && foreign !== undefined);
    const { version } = cluster.store;
    problems.set([{ taskIds: [named.id, foreign.id], reason: 'nft:\n\u001b[2Jfailed' }]);
    await world.step(2_000);
    for (const manager of world.managers) {
      const doctor = await swarmctl(cluster, 'cluster doctor --verbose', manager);
      expect(doctor.code).toBe(1);
      expect(doctor.out).toContain('WARNING: node w4 has a network problem that affects 2 tasks, since 2020-01-01T');
      expect(doctor.out).toContain('  why: nft: [2Jfailed\n  do:  install nftables\n');
      expect((await swarmctl(cluster, `task why ${named.id}`, manager)).out).toMatch(
        /^The task is RUNNING: node w4 .* since 2020-01-01T.*: nft: \[2Jfailed. What to do: install nftables.\n/,
      );
    }
    for (const { id } of [spared, foreign]) {
      expect((await swarmctl(cluster, `task why ${id}`)).out).toContain('RUNNING: it has been running');
    }
    expect(cluster.manager.life?.node.readings()).toContainEqual(
      expect.objectContaining({ name: AT_LEADER, labels: { node_id: worker.nodeId, node: 'w4' }, value: 1 }),
    );
    expect(metric(worker, AT_NODE)).toEqual([1]);

    problems.set([]);
    await world.step(2_000);
    expect((await swarmctl(cluster, 'cluster doctor --verbose')).out).toContain('The swarm is healthy.');
    expect((await swarmctl(cluster, `task why ${named.id}`)).out).toContain('RUNNING: it has been running');
    expect([metric(cluster.manager, AT_LEADER), metric(worker, AT_NODE)]).toEqual([[], [0]]);
    expect(cluster.store.version).toBe(version);
  });

  it("explains a task that is starting on the leader's own node", async () => {
    const cluster = new SimCluster({ seed: 1, script: () => ({ startMs: 600_000 }) });
    const problems = problemsOf(cluster.addManager());
    await cluster.step(10_000);
    await swarmctl(cluster, 'service create --name web --image web --detach');
    await cluster.step(5_000);
    problems.set([{ taskIds: [...cluster.manager.given] }]);
    await cluster.step(2_000);
    expect((await swarmctl(cluster, 'task why web.1')).out).toContain('STARTING: node m1 has had a network problem');
  });

  it('moves to a new leader', async () => {
    const { world, cluster, worker } = await troubled(3);
    const [former, others] = world.leaderAndOthers();
    cluster.network.partition(
      [former.host],
      [...others, worker].map(({ host }) => host),
    );
    await world.step(60_000);
    cluster.network.heal();
    await world.settle();
    expect([metric(former, AT_LEADER), metric(cluster.manager, AT_LEADER)]).toEqual([[], [1]]);
    expect((await swarmctl(cluster, 'cluster doctor --verbose', former)).out).toContain(
      'network problem, since 2020-01-01T',
    );
  });

  it('outlasts a broken connection, unless it ends meanwhile', async () => {
    const { world, cluster, worker, problems } = await troubled(1);
    cluster.network.tear(worker.host, cluster.manager.host);
    await world.step(10_000);
    expect(metric(cluster.manager, AT_LEADER)).toEqual([1]);
    cluster.network.tear(worker.host, cluster.manager.host);
    problems.set([]);
    await world.step(10_000);
    expect(metric(cluster.manager, AT_LEADER)).toEqual([]);
  });

  it('goes while the node is down, and returns with it', async () => {
    const { world, cluster, worker } = await troubled(1);
    cluster.network.partition([worker.host], [cluster.manager.host]);
    await cluster.until(() => world.stateOf(worker.nodeId) === 'DOWN', 60_000, 'the node is down');
    expect(metric(cluster.manager, AT_LEADER)).toEqual([]);
    cluster.network.heal();
    await world.step(60_000);
    expect(metric(cluster.manager, AT_LEADER)).toEqual([1]);
  });

  it.each(['is removed', 'restarts without it'])('goes when the node %s', async (fate) => {
    const { cluster, worker } = await troubled(1);
    expect(metric(cluster.manager, AT_LEADER)).toEqual([1]);
    if (fate === 'is removed') {
      await cluster.wait(cluster.control().removeNode({ nodeId: worker.nodeId, force: true }, { signal: NEVER }));
    } else {
      cluster.crash(worker, 'process');
      cluster.start(worker);
    }
    await cluster.step(3_000);
    expect(metric(cluster.manager, AT_LEADER)).toEqual([]);
  });

  it('is not hidden by the many long ones of other nodes', async () => {
    const { world, cluster } = await troubled(1);
    const many = Array.from({ length: 500 }, () => ({ reason: 'x'.repeat(100_000) }));
    for (let i = 0; i < 3; i++) problemsOf(cluster.addWorker()).set(many);
    await world.step(10_000);
    const { out } = await swarmctl(cluster, 'cluster doctor --verbose');
    expect(out).toContain('node w2 has a network problem');
    expect(out).toContain(`why: ${'x'.repeat(999)}…\n`);
    expect(out).toContain('4 nodes have 1501 network problems in all, since 2020-01-01T');
    expect(out).toContain('  why: only 50 of them are listed');
  });

  it('does not disturb a stock manager, and shows once swarmd leads', async () => {
    const { world, cluster, worker, problems } = await troubled(1, STOCK);
    const ofFirstSession = [...problems.watchers];
    await world.createService(2);
    await world.step(30_000);
    expect(worker.executor.running()).toHaveLength(1);
    expect([...problems.watchers]).toEqual(ofFirstSession);
    const { manager } = cluster;
    await cluster.stop(manager);
    manager.program = PRESENT;
    cluster.start(manager);
    await world.step(30_000);
    expect(metric(manager, AT_LEADER)).toEqual([1]);
  });
});
