import fc from 'fast-check';
import { expect, it } from 'vitest';

import { errorText } from '../../../base/index.js';
import { ClusterWorld, KNOWN_DEAD_MS, NEVER } from '../cluster-world.test-helper.js';

const ENGINES = ['n1', 'n2', 'n3'] as const;
const NAMES = ['p', 'q', 'r', 's'] as const;
/** Time after which everything that can be rescheduled has been. */
const SETTLED_MS = 5 * 60_000;

/** Actions of users, and failures of machines and networks. */
type Step =
  | { readonly kind: 'run' | 'remove'; readonly name: (typeof NAMES)[number] }
  | { readonly kind: 'stop' | 'cut' | 'repair'; readonly engine: (typeof ENGINES)[number] }
  | { readonly kind: 'wait'; readonly ms: number };

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('run' as const), name: fc.constantFrom(...NAMES) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('remove' as const), name: fc.constantFrom(...NAMES) }) },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constantFrom('stop', 'cut', 'repair', 'repair'),
      engine: fc.constantFrom(...ENGINES),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.constantFrom(0, 5_000, KNOWN_DEAD_MS) }),
  },
);

it('after any events, each container runs exactly once, and keeps its name and its rules', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 4, maxLength: 14 }), async (steps) => {
      await using world = await ClusterWorld.begin();
      world.lead();
      const wanted = new Set<string>();
      for (const one of steps) {
        await perform(world, one, wanted);
        expectNamesOnce(world);
      }
      for (const engine of ENGINES) await perform(world, { kind: 'repair', engine }, wanted);
      await world.clock.advance(SETTLED_MS);
      expect(world.running.map((at) => at.replace(/.*\//, '')).toSorted()).toEqual([...wanted].toSorted());
      expect([...world.fakes.values()].reduce((sum, { containers }) => sum + containers.all.size, 0)).toBe(wanted.size);
      expectRulesKept(world);
    }),
    { numRuns: 25 },
  );
});

async function perform(world: ClusterWorld, one: Step, wanted: Set<string>): Promise<void> {
  switch (one.kind) {
    case 'run': {
      // `p` and `q` must not share an engine.
      const Env = one.name === 'p' ? ['affinity:container!=q'] : one.name === 'q' ? ['affinity:container!=p'] : [];
      const refusal = await world.run(one.name, { Env }).then(
        () => undefined,
        (error: unknown) => errorText(error),
      );
      if (refusal === undefined) wanted.add(one.name);
      else if (wanted.has(one.name)) expect(refusal).toContain('Conflict');
      return;
    }
    case 'remove': {
      const container = world.cluster.container(one.name);
      if (container === undefined) return;
      const options = { force: true, volumes: false };
      const isRemoved = await world.wait(world.cluster.remove(container, options, NEVER)).then(
        () => true,
        () => false,
      );
      if (isRemoved) wanted.delete(one.name);
      return;
    }
    case 'stop':
      if (world.fake(one.engine).isReachable) world.fake(one.engine).stop();
      return;
    case 'cut':
      return world.cut(one.engine);
    case 'repair':
      // An engine that returns before anybody notices has not failed.
      await world.clock.advance(KNOWN_DEAD_MS);
      world.cut(one.engine, false);
      if (!world.fake(one.engine).isReachable) world.fake(one.engine).start();
      return;
    case 'wait':
      await world.clock.advance(one.ms);
  }
}

function expectNamesOnce(world: ClusterWorld): void {
  const names = [...world.cluster.containers()].map(({ it }) => it.names[0]);
  expect(names).toEqual([...new Set(names)]);
}

function expectRulesKept(world: ClusterWorld): void {
  const homeOf = (name: string): string | undefined => world.cluster.container(name)?.engine.view.name;
  const [p, q] = [homeOf('p'), homeOf('q')];
  if (p !== undefined) expect(p).not.toBe(q);
}
