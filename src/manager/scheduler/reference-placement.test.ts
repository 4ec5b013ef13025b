import fc from 'fast-check';
import { expect, it } from 'vitest';

import { discreteResource, namedResource, resourceKind, type GenericResource, type Task } from '../../api/index.js';
import { SeededRandom } from '../../sim/index.js';
import { ClusterState } from './cluster-state.js';
import { placeTasks, type Assignment } from './place-tasks.js';
import { node, service, task, type NodeInit } from './objects.test-helper.js';

/** A generated node. */
interface DrawnNode {
  readonly cpus: number;
  readonly zone: string;
  readonly rack: string;
  readonly gpus: number;
}

/** A generated service. */
interface DrawnService {
  readonly cpus: number;
  readonly gpus: number;
  readonly spreads: number;
  readonly zone: string | null;
  readonly maxReplicas: number;
}

const drawnNode = fc.record<DrawnNode>({
  cpus: fc.nat(6),
  zone: fc.constantFrom('', 'a', 'b'),
  rack: fc.constantFrom('1', '2'),
  gpus: fc.nat(3),
});
const drawnService = fc.record<DrawnService>({
  cpus: fc.nat(2),
  gpus: fc.nat(2),
  spreads: fc.nat(2),
  zone: fc.option(fc.constantFrom('a', 'b')),
  maxReplicas: fc.nat(3),
});
const SPREADS = ['node.labels.zone', 'engine.labels.rack'] as const;

function nodeOf({ cpus, zone, rack, gpus }: DrawnNode, index: number): ReturnType<typeof node> {
  const labels: Record<string, string> = zone === '' ? {} : { zone };
  const init: NodeInit = {
    spec: { annotations: { labels } },
    description: {
      engine: { labels: { rack } },
      resources: {
        nanoCpus: BigInt(cpus),
        generic: Array.from({ length: gpus }, (_, at) => namedResource('gpu', `g${at}`)),
      },
    },
  };
  return node(`n${index}`, init);
}

function taskOf({ cpus, gpus, spreads, zone, maxReplicas }: DrawnService, serviceId: string, id: string): Task {
  return task(id, {
    serviceId,
    spec: {
      resources: {
        reservations: { nanoCpus: BigInt(cpus), generic: gpus === 0 ? [] : [discreteResource('gpu', BigInt(gpus))] },
      },
      placement: {
        constraints: zone === null ? [] : [`node.labels.zone==${zone}`],
        maxReplicas: BigInt(maxReplicas),
        preferences: SPREADS.slice(0, spreads).map((spreadDescriptor) => ({
          Preference: { case: 'spread', value: { spreadDescriptor } },
        })),
      },
    },
  });
}

/** A simple scheduler that searches everything each time, without heaps, trees and counters. */
class Reference {
  readonly placed: Assignment[] = [];

  constructor(
    private readonly nodes: readonly DrawnNode[],
    private readonly services: readonly DrawnService[],
  ) {}

  fits(at: number, serviceIndex: number): boolean {
    const wanted = this.services[serviceIndex]!;
    const here = this.placed.filter(({ nodeId }) => nodeId === `n${at}`);
    const drawn = here.map((each) => this.services[Number(each.task.serviceId)]!);
    const cpus = drawn.reduce((sum, each) => sum + each.cpus, 0);
    const gpus = drawn.reduce((sum, each) => sum + each.gpus, 0);
    const offered = this.nodes[at]!;
    return (
      cpus + wanted.cpus <= offered.cpus &&
      (wanted.gpus === 0 || gpus + wanted.gpus <= offered.gpus) &&
      (wanted.zone === null || offered.zone === wanted.zone) &&
      (wanted.maxReplicas === 0 || this.#count([at], serviceIndex) < wanted.maxReplicas)
    );
  }

  /** The nodes that are as good as any other for one more task. */
  best(serviceIndex: number, chosen: number): readonly number[] {
    const all = this.nodes.map((_, at) => at);
    let group = all;
    let usable = all.filter((at) => this.fits(at, serviceIndex));
    for (const label of (['zone', 'rack'] as const).slice(0, this.services[serviceIndex]!.spreads)) {
      const members = (value: string): number[] => group.filter((at) => this.nodes[at]![label] === value);
      const counts = usable.map((at) => this.#count(members(this.nodes[at]![label]), serviceIndex));
      const least = Math.min(...counts);
      usable = usable.filter((_, index) => counts[index] === least);
      // Equally good branches are interchangeable, so continue in the one that was chosen.
      group = members(this.nodes[chosen]![label]);
      usable = usable.filter((at) => group.includes(at));
    }
    const least = (list: readonly number[], rank: (at: number) => number): readonly number[] => {
      const lowest = Math.min(...list.map(rank));
      return list.filter((at) => rank(at) === lowest);
    };
    const byService = least(usable, (at) => this.#count([at], serviceIndex));
    return least(byService, (at) => this.placed.filter(({ nodeId }) => nodeId === `n${at}`).length);
  }

  #count(nodes: readonly number[], serviceIndex: number): number {
    return this.placed.filter(
      (each) => Number(each.task.serviceId) === serviceIndex && nodes.includes(Number(each.nodeId.slice(1))),
    ).length;
  }
}

it('places every task like a simple scheduler that checks all nodes', () => {
  fc.assert(
    fc.property(
      fc.array(drawnNode, { minLength: 1, maxLength: 6 }),
      fc.array(drawnService, { minLength: 1, maxLength: 3 }),
      fc.array(fc.array(fc.nat(2), { maxLength: 8 }), { maxLength: 4 }),
      fc.nat(),
      (nodes, services, rounds, seed) => {
        const state = new ClusterState();
        const reference = new Reference(nodes, services);
        nodes.forEach((each, at) => state.apply({ kind: 'create', table: 'node', object: nodeOf(each, at) }, 0));
        let serial = 0;
        for (const round of rounds) {
          for (const drawn of round) {
            const at = drawn % services.length;
            state.updateTask(taskOf(services[at]!, String(at), `t${serial++}`), 0);
          }
          const context = { nowMs: 0, random: new SeededRandom(seed), service };
          for (const { decisions } of placeTasks(state, context)) {
            for (const decision of decisions) {
              const at = Number(decision.task.serviceId);
              if (decision.kind === 'refuse') {
                expect(nodes.some((_, index) => reference.fits(index, at))).toBe(false);
              } else if (decision.kind === 'assign') {
                const chosen = Number(decision.nodeId.slice(1));
                expect(reference.best(at, chosen)).toContain(chosen);
                reference.placed.push(decision);
                state.confirm(decision.task.id);
              }
            }
          }
        }
        expectNoUnitTwice(reference.placed);
      },
    ),
    { numRuns: 500 },
  );
});

function expectNoUnitTwice(placed: readonly Assignment[]): void {
  const units = placed.flatMap(({ nodeId, generic }) => generic.map((unit) => `${nodeId} ${nameOf(unit)}`));
  expect(new Set(units).size).toBe(units.length);
}

function nameOf(unit: GenericResource): string {
  return `${resourceKind(unit)} ${unit.resource.value?.value}`;
}
