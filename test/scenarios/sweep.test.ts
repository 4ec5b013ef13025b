// The short form of the benchmark `sweep`. It counts the steps of arrays instead of measuring time.
import { expect, it, onTestFinished, vi } from 'vitest';

import { LOADS, type Load } from '../../bench/sweep/loads.js';
import { NEW_SERVICES, NEW_STACKS, sweep, type Outcome } from '../../bench/sweep/sweep.js';
import type { Use } from '../../bench/sweep/target.js';
import { Table } from '../../src/store/table.js';
import { arraySteps } from '../dialogues/array-steps.test-helper.js';

const SMALL = 20;
const FACTOR = 10;

/** Linear work is ten times as much at the larger size, and quadratic work a hundred times. */
const GROWTH_MAX = 30;

/** Steps are sampled, and those in short arrays are not counted. So a place may seem to have none at the smaller size. */
const [SAMPLED, STEPS_MIN] = [250, 2_000];

/** These run once in a pass, which takes all changes that are waiting. In virtual time, each change gets its own. */
const ONCE_PER_PASS = /readyNodeIds|placeGroup|#keepsVersion|head-table/;

/** The uses that the sweep's swarm refuses. A new use must succeed there, or be added here with its reason. */
const REFUSED: Readonly<Record<string, RegExp>> = {
  'needs an engine':
    /^docker \w+ \/(containers|exec|images|plugins|build|commit|auth|system|distribution|version|info|volumes|swarmkit|networks\/:id\/)/,
  'needs a machine':
    /^swarmctl (stack (deploy|env import)|image push|node (add|upgrade)|dashboard|cluster backup)|CreateDashboardLink/,
  'needs a tunnel to a node':
    /^swarmctl (stack|task) (run|exec|attach|cp|port-forward)|terminal|data (move|assign|forget)|^call (Tunnels|Images|Data|Adoptions|Handbacks|Folders)\./,
  'needs a repository': /data (backup|snapshots|export|restore)|snapshots|test-backup|^call (Restores|SwarmBackups)\./,
  'needs a certificate': /certificate/i,
  'needs a cron job, an earlier version, a lost volume or a finding':
    /service run|(plans|does) (run|fail-over)|rollback|dismiss/i,
  'tells that the swarm is sick, or would be': /stack follow|proxy disable|DisableProxy|DELETE \/nodes|RemoveNode/,
  'is for nodes':
    /^call (Dispatcher|Heartbeats|\w+Reports|LogBroker|NodeCA|ResourceAllocator|VolumeChecks|Coordination)\.|Routes$/,
  'has more fields, which a command or a page fills':
    /^call (Control\.Create|(Deployments|Logs|Usage|History|Registries|LoginCheck|Settings|AlertSender|Users|UserAccess)\.)/,
};

/** Replicas that run, crash, fit nowhere and wait for a lost node, beside many small stacks. */
const MIXED: Load = {
  usualSize: SMALL,
  services: (size) => ({
    web: { replicas: size, pool: 'lost' },
    api: { replicas: size },
    crashing: { replicas: size / SMALL, image: 'crash' },
    unfit: { replicas: size, pool: 'none' },
  }),
  afterwards: async (target, size) => {
    target.swarm.loseWorker('lost');
    await LOADS['services in small stacks']?.afterwards?.(target, size / 2);
  },
};

async function counted(load: Load | undefined, size: number, includes: (use: Use) => boolean) {
  let steps: ReadonlyMap<string, number> = new Map();
  const around = async (tryAll: () => Promise<void>) => (steps = await arraySteps(tryAll, SAMPLED));
  const outcomes = await sweep(load!, size, { processorMs: () => 0, includes, around, skipsEndings: true });
  return { steps, outcomes };
}

async function expectNothingQuadratic(
  load: Load | undefined,
  known: RegExp,
  includes: (use: Use) => boolean,
): Promise<ReadonlyMap<string, Outcome>> {
  const small = await counted(load, SMALL, includes);
  const large = await counted(load, FACTOR * SMALL, includes);
  const quadratic = [...large.steps].filter(
    ([place, steps]) => !known.test(place) && steps > GROWTH_MAX * Math.max(small.steps.get(place) ?? 0, STEPS_MIN),
  );
  expect(large.steps.size).toBeGreaterThan(0);
  expect.soft(quadratic.map(([place, steps]) => `${place}: ${small.steps.get(place) ?? 0}, then ${steps}`)).toEqual([]);
  return large.outcomes;
}

it('does no quadratic work for any command, route, call or action in a sick swarm', async () => {
  const outcomes = await expectNothingQuadratic(MIXED, ONCE_PER_PASS, () => true);
  const refused = [...outcomes].filter(([, { refusal }]) => refusal !== undefined);
  const unexplained = refused.filter(([name]) => !Object.values(REFUSED).some((pattern) => pattern.test(name)));
  expect(unexplained.map(([name, { refusal }]) => `${name}: ${refusal?.slice(0, 50)}`)).toEqual([]);
});

it('reads no long list of services or records to answer a request for a new service', async () => {
  const readers = new Set<string>();
  const around = async (tryAll: () => Promise<void>): Promise<void> => {
    // oxlint-disable-next-line typescript/unbound-method -- it is called with its table
    const { find } = Table.prototype;
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = Infinity;
    const spy = vi.spyOn(Table.prototype, 'find').mockImplementation(function (this: Table<never>, finder) {
      const found = find.call(this, finder);
      const isLong = ['service', 'resource'].includes(this.name) && found.length >= SMALL;
      const { stack = '' } = isLong ? new Error() : {};
      if (stack.includes('control-api/')) readers.add(stack.split('\n').slice(3, 8).join('\n'));
      return found;
    });
    onTestFinished(() => {
      spy.mockRestore();
      Error.stackTraceLimit = stackTraceLimit;
    });
    await tryAll();
    expect(spy).toHaveBeenCalled();
    spy.mockRestore();
  };
  const includes = ({ name }: Use): boolean => [NEW_SERVICES, NEW_STACKS].includes(name);
  const options = { processorMs: () => 0, includes, around, skipsEndings: true };
  await sweep(LOADS['services in small stacks']!, 5 * SMALL, options);
  expect([...readers]).toEqual([]);
});

it('does no quadratic work for the lists of a spec', async () => {
  await expectNothingQuadratic(LOADS['entries in each list of a spec'], ONCE_PER_PASS, ({ name }) =>
    /^swarmctl (service (inspect|plan)|cluster doctor)|^docker \w+ \/(services\/:id|networks\/prune)/.test(name),
  );
});

it('does no quadratic work for the services of one stack', async () => {
  await expectNothingQuadratic(LOADS['services in one stack'], ONCE_PER_PASS, ({ name }) =>
    /deployment|stack$|^swarmctl stack/.test(name),
  );
});
