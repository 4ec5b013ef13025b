import { describe, expect, it, onTestFinished, vi } from 'vitest';

import { MINUTE_MS, SECOND_MS } from '../../../src/base/index.js';
import { Reconciler } from '../../../src/overlay/reconciler.js';
import { Upkeep } from '../../../src/overlay/upkeep.js';
import { SimNetworkMachine } from '../../../src/sim/network-machine.js';
import { Operator } from './operator.js';
import { World } from './world.js';

interface Work {
  readonly decisions: number;
  /** How often a place was compared with what it should hold. */
  readonly comparisons: number;
  readonly changes: number;
  /** How often the rules of a network were replaced. Each time starts `nft`, the most expensive of the programs. */
  readonly balancers: number;
}

/** A quiet swarm, in which each host has a task in each of so many networks. */
async function swarmOf(hosts: number, networks: number): Promise<World> {
  const world = new World(1, false);
  for (let at = 0; at < hosts; at++) await world.addHost(at === 0 ? 'manager' : 'worker');
  for (let at = 0; at < networks; at++) await deploy(world, `old${at}`, 1);
  await world.step(MINUTE_MS);
  return world;
}

/** Creates a network with global services. */
async function deploy(world: World, name: string, services: number): Promise<void> {
  const operator = new Operator(world);
  const networkId = await world.cluster.wait(operator.createNetwork(name));
  for (let at = 0; at < services; at++) await world.cluster.wait(operator.createGlobal(`${name}-${at}`, networkId));
}

/** What one host does, on average, to start its tasks of so many new services. */
async function workToStart(world: World, services: number): Promise<Work> {
  const decide = vi.spyOn(Reconciler.prototype, 'decide');
  const comparisons = vi.spyOn(Upkeep.prototype, 'want');
  const changes = vi.spyOn(SimNetworkMachine.prototype, 'apply');
  onTestFinished(() => void vi.restoreAllMocks());
  const runningBefore = world.running.length;
  await deploy(world, 'new', services);
  await world.step(5 * SECOND_MS);
  expect(world.running).toHaveLength(runningBefore + services * world.hosts.length);
  const perHost = (count: number): number => Math.round(count / world.hosts.length);
  return {
    decisions: perHost(decide.mock.calls.length),
    comparisons: perHost(comparisons.mock.calls.length),
    changes: perHost(changes.mock.calls.length),
    balancers: perHost(changes.mock.calls.filter(([, { put }]) => put.some(({ kind }) => kind === 'balancer')).length),
  };
}

// The limits are about a fifth above today's counts, which vary with the order of events.
describe('the network process of a host', () => {
  it('makes few decisions and changes for one task, whatever else runs there', async () => {
    const work = await workToStart(await swarmOf(2, 8), 1);
    expect(work.decisions).toBeLessThanOrEqual(23);
    expect(work.comparisons).toBeLessThanOrEqual(32);
    expect(work.changes).toBeLessThanOrEqual(9);
    // For the new network, and for the task of each host. A container that takes no connections yet needs no rule.
    expect(work.balancers).toBeLessThanOrEqual(3);
  });

  it('makes about five decisions and two changes for each host that starts a task at the same time', async () => {
    const work = await workToStart(await swarmOf(12, 0), 1);
    expect(work.decisions).toBeLessThanOrEqual(67);
    expect(work.changes).toBeLessThanOrEqual(28);
    expect(work.balancers).toBeLessThanOrEqual(13);
  });

  it('makes few decisions and changes for a stack of ten services', async () => {
    const work = await workToStart(await swarmOf(2, 0), 10);
    expect(work.decisions).toBeLessThanOrEqual(110);
    expect(work.comparisons).toBeLessThanOrEqual(100);
    expect(work.changes).toBeLessThanOrEqual(44);
    expect(work.balancers).toBeLessThanOrEqual(23);
  });
});
