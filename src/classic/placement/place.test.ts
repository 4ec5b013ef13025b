import fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';

import { SeededRandom } from '../../sim/index.js';
import type { EngineView } from '../model/index.js';
import { place } from './place.js';
import type { Strategy } from './types.js';
import { ask, container, engine, GIB, placeAtOnce, places, world } from './world.test-helper.js';

const PROPERTY = { seed: 1, numRuns: 40 };

function count(names: readonly (string | undefined)[]): Readonly<Record<string, number>> {
  return Object.fromEntries([...Map.groupBy(names, String)].map(([name, all]) => [name, all.length]));
}

function times<T>(length: number, item: T): readonly T[] {
  return Array.from({ length }, () => item);
}

/** Where containers with this much memory and this many processors go, one after the other. */
function placeInTurn(
  strategy: Strategy,
  engines: readonly EngineView[],
  asked: readonly (readonly [number, number])[],
) {
  const requests = asked.map(([gib, CpuShares]) => ask([], { Memory: gib * GIB, CpuShares }));
  return placeAtOnce(requests, world(engines, { strategy }));
}

describe('strategies', () => {
  const small = [engine('n1', { memoryBytes: 4 * GIB }), engine('n2', { memoryBytes: 4 * GIB })];

  it('spreads by what is in use, then by the number of containers', () => {
    const [first, second, third] = placeInTurn('spread', small, [
      [2, 0],
      [3, 0],
      [1, 0],
    ]);
    expect(second).not.toBe(first);
    expect(third).toBe(first);
    const sizes = [engine('n1', { cpus: 21 }), engine('n2', { cpus: 42 })];
    expect(count(placeInTurn('spread', sizes, times(60, [0, 1])))).toEqual({ n1: 20, n2: 40 });
    expect(count(placeInTurn('spread', sizes, times(60, [0, 0])))).toEqual({ n1: 30, n2: 30 });
  });

  it('packs the fullest engine that has capacity', () => {
    const [first, second, third, fourth] = placeInTurn('binpack', small, [
      [2, 0],
      [3, 0],
      [1, 0],
      [3, 0],
    ]);
    expect(second).not.toBe(first);
    expect(third).toBe(second);
    expect(fourth).toBeUndefined();
  });

  it('decides by the number of containers between equal weights', () => {
    const half = (names: readonly string[], Memory: number) =>
      names.map((name) => container(name, { hostConfig: { Memory } }));
    const engines = [
      engine('n1', { memoryBytes: 4 * GIB, containers: half(['a'], 2 * GIB) }),
      engine('n2', { memoryBytes: 4 * GIB, containers: half(['b', 'c'], GIB) }),
    ];
    expect(placeInTurn('spread', engines, [[1, 0]])).toEqual(['n1']);
    expect(placeInTurn('binpack', engines, [[1, 0]])).toEqual(['n2']);
  });

  it.each<Strategy>(['spread', 'binpack'])('%s prefers health to everything else', (strategy) => {
    const engines = [
      engine('n1', { health: 66 }),
      engine('n2', { containers: [container('a')] }),
      engine('n3', { health: 33 }),
    ];
    expect(place(ask(), world(engines, { strategy })).map(({ name }) => name)).toEqual(['n2', 'n1', 'n3']);
  });

  it('places at random without regard to resources', () => {
    expect(Object.keys(count(placeInTurn('random', small, times(40, [100, 0])))).sort()).toEqual(['n1', 'n2']);
  });
});

describe('resources', () => {
  it('refuse a container that is too large, and count CPU shares as processors', () => {
    const there = engine('n1', { cpus: 2, containers: [container('a', { hostConfig: { CpuShares: 512 } })] });
    expect(places(ask([], { CpuShares: 1 }), [there])).toEqual(['n1']);
    expect(() => places(ask([], { CpuShares: 2 }), [there])).toThrow('no resources available to schedule container');
    expect(() => places(ask([], { Memory: 9 * GIB }), [there])).toThrow('no resources available to schedule container');
  });

  it('ignore CPU shares in Docker mode', () => {
    const around = world([engine('n1', { cpus: 2 })], { cpuShares: 'docker' });
    expect(place(ask([], { CpuShares: 2048 }), around)).toHaveLength(1);
  });
});

describe('soft rules', () => {
  const engines = [engine('n1', { labels: { zone: 'a' } }), engine('n2', { labels: { zone: 'b' } }), engine('n3')];

  it('are dropped one by one when they cannot be met', () => {
    expect(places(ask(['constraint:zone==~b', 'affinity:container==~gone', 'constraint:disk==~ssd']), engines)).toEqual(
      ['n2'],
    );
  });

  it('give way to hard rules and to resources', () => {
    expect(places(ask(['constraint:zone==~a', 'constraint:node!=n1']), engines)).toEqual(['n2', 'n3']);
    const full = engine('n1', { labels: { zone: 'a' }, memoryBytes: GIB });
    expect(places(ask(['constraint:zone==~a'], { Memory: 2 * GIB }), [full, ...engines.slice(1)])).toEqual([
      'n2',
      'n3',
    ]);
  });
});

it('without the health filter, the refusal speaks of nodes, not of healthy nodes', () => {
  expect(() => place(ask(), world([], { filters: ['constraint'] }))).toThrow('No nodes available in the cluster');
});

describe('containers created at the same time', () => {
  it('are spread evenly', () => {
    const requests = Array.from({ length: 20 }, () => ask());
    expect(count(placeAtOnce(requests, world([engine('n1'), engine('n2')])))).toEqual({ n1: 10, n2: 10 });
  });

  it('with an affinity against each other: one is refused', () => {
    const requests = ['x1', 'x2', 'x3'].map((name) => ask(['affinity:container!=x*'], {}, name));
    const found = placeAtOnce(requests, world([engine('n1'), engine('n2')]));
    expect(count(found)).toEqual({ n1: 1, n2: 1, undefined: 1 });
  });

  it('are not counted twice when their engine already lists them', () => {
    const swarmId = 'a'.repeat(64);
    const there = engine('n1', { labels: { containerslots: '2' }, containers: [container('a', { swarmId })] });
    const pending = [{ request: ask([], {}, 'a'), swarmId, engineAddr: there.addr }];
    expect(place(ask(), world([there], { pending }))).toHaveLength(1);
  });
});

it('looks at the containers of an engine only once', () => {
  const there = engine('n1', { containers: [container('web', { hostConfig: { Memory: GIB } })] });
  const look = vi.spyOn(there.containers, 'values');
  for (const rule of ['container==w*', 'container!=x', 'own!=y'])
    places(ask([`affinity:${rule}`], { Memory: 1 }), [there]);
  expect(look).toHaveBeenCalledTimes(1);
});

it('never breaks a hard rule, nor refuses what fits', () => {
  const zone = fc.constantFrom('a', 'b', 'c');
  const sketch = fc.record({ zone, memoryGib: fc.integer({ min: 1, max: 8 }), health: fc.constantFrom(0, 50, 100) });
  const desired = fc.record({
    zone,
    port: fc.integer({ min: 80, max: 82 }),
    gib: fc.integer({ min: 1, max: 4 }),
    soft: zone,
  });
  const property = fc.property(
    fc.array(sketch, { minLength: 1, maxLength: 4 }),
    fc.array(desired, { maxLength: 12 }),
    fc.constantFrom<Strategy>('spread', 'binpack'),
    fc.integer(),
    (sketches, allDesired, strategy, seed) => {
      const engines = sketches.map(({ zone, memoryGib, health }, at) =>
        engine(`n${at}`, { labels: { zone }, memoryBytes: memoryGib * GIB, health }),
      );
      const requests = allDesired.map(({ zone, port, gib, soft }) =>
        ask([`constraint:zone!=${zone}`, `constraint:zone==~${soft}`], {
          Memory: gib * GIB,
          PortBindings: { '80/tcp': [{ HostPort: String(port) }] },
        }),
      );
      const found = placeAtOnce(requests, world(engines, { strategy, random: new SeededRandom(seed) }));
      const used = sketches.map(() => ({ gib: 0, ports: new Set<number>() }));
      allDesired.forEach((desired, at) => {
        const fitting = sketches.flatMap(({ zone, memoryGib, health }, n) => {
          const { gib, ports } = used[n] ?? { gib: 0, ports: new Set() };
          const fits =
            health > 0 && zone !== desired.zone && !ports.has(desired.port) && gib + desired.gib <= memoryGib;
          return fits ? [{ n, isLiked: zone === desired.soft }] : [];
        });
        const chosen = fitting.find(({ n }) => `n${n}` === found[at]);
        expect(chosen === undefined).toBe(fitting.length === 0);
        if (chosen === undefined) return;
        expect(chosen.isLiked).toBe(fitting.some(({ isLiked }) => isLiked));
        const place = used[chosen.n];
        if (place) place.gib += desired.gib;
        place?.ports.add(desired.port);
      });
    },
  );
  fc.assert(property, PROPERTY);
});
