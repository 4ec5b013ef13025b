import { NAMESPACE_LABEL } from '../../src/api/index.js';
import { canceled, Code, isSwarmError } from '../../src/base/index.js';
import { by } from '../../src/store/index.js';
import { callUses } from './calls.js';
import { commandUses, swarmctl } from './commands.js';
import { deploy } from './deploy.js';
import { createStack, type Load } from './loads.js';
import { dashboardUses, engineUses } from './routes.js';
import { SweptSwarm, type Cost } from './swept-swarm.js';
import { CALL, Target, type Use } from './target.js';

const WORKERS = 10;

export const NEW_SERVICES = '100 new services in stacks';
export const NEW_STACKS = '4 new stacks with volumes and host names';

/** Virtual times: after which a read and a change are interrupted, and for which its effects count at least. */
const [READ_MS_MAX, CHANGE_MS_MAX, EFFECTS_MS] = [2_000, 4_000, 200];

/** Virtual time in which the largest load starts or stops. */
const SETTLE_MS = 40_000;

/** What no table lists. */
const DEPLOYMENTS: readonly Use[] = [
  { name: NEW_SERVICES, effect: 'changes', run: createServices },
  { name: NEW_STACKS, effect: 'changes', run: createStacks },
  { name: 'an unchanged deployment', effect: 'changes', run: (target) => deploy(target) },
  { name: 'a changed deployment', effect: 'changes', run: (target) => deploy(target, 2) },
];

/** What is done to the load itself, at the end. */
const ENDINGS = [
  'node drain main0 --now',
  'stack stop --detach shop',
  'stack start --detach shop',
  'stack remove --yes shop',
];

/** These would change the swarm for all later uses, or need a second real node. */
const LEFT_OUT = /^swarmctl node (promote|demote)|^docker POST \/swarm\/(init|join|leave|unlock)/;

export interface Outcome extends Cost {
  readonly refusal: string | undefined;
}

export interface SweepOptions {
  /** Reads the thread's processor time. */
  readonly processorMs: () => number;
  /** Which uses to try. */
  readonly includes?: (use: Use) => boolean;
  /** Whether the load is left as it is at the end. */
  readonly skipsEndings?: boolean;
  /** Runs the uses, once the load is built. */
  readonly around?: (tryAll: () => Promise<void>) => Promise<unknown>;
}

/** Builds a load, and tries on it all that the product's tables list. Returns the outcomes by the names of the uses. */
export async function sweep(
  load: Load,
  size: number,
  { processorMs, skipsEndings, includes = () => true, around = (tryAll) => tryAll() }: SweepOptions,
): Promise<ReadonlyMap<string, Outcome>> {
  await using swarm = new SweptSwarm(processorMs);
  await swarm.start();
  const shop = new Target(swarm, 'shop', 'main0', load.services(size));
  const spare = new Target(swarm, 'spare', 'spare', { web: { replicas: 1, pool: 'spare' } });
  const outcomes = new Map<string, Outcome>();
  const note = async (name: string, work: () => Promise<string | undefined | void>): Promise<void> => {
    let refusal: string | undefined;
    swarm.needsRealTime = /GET \/(picture|usage)|swarmctl user/.test(name);
    const cost = await swarm.measure(async () => (refusal = (await work()) ?? undefined));
    outcomes.set(name, { ...cost, refusal });
  };
  await note('the load is built', () => build(load, size, shop));
  await around(async () => {
    await note('an idle minute', () => swarm.pass(60_000));
    const uses = [() => DEPLOYMENTS, commandUses, engineUses, dashboardUses, callUses]
      .flatMap((list) => list(shop))
      .filter((use) => !LEFT_OUT.test(use.name) && includes(use));
    for (const effect of ['reads', 'changes', 'ends']) {
      for (const use of uses.filter((one) => one.effect === effect)) {
        if (effect === 'ends') await swarm.measure(() => renew(spare));
        await note(use.name, () => attempt(use, effect === 'ends' ? spare : shop));
      }
    }
  });
  await swarm.measure(() => swarmctl(shop, 'cluster release', swarm.signal));
  for (const line of skipsEndings ? [] : ENDINGS) {
    const run: Use['run'] = (target, signal) => swarmctl(target, line, signal);
    await note(`at last: ${line}`, async () => {
      const refusal = await attempt({ name: line, effect: 'changes', run }, shop);
      await swarm.pass(SETTLE_MS);
      return refusal;
    });
  }
  return outcomes;
}

async function build(load: Load, size: number, shop: Target): Promise<void> {
  const { swarm } = shop;
  for (let at = 0; at < (load.workers?.(size) ?? WORKERS); at++) await swarm.addWorker(`main${at}`, 'main');
  await swarm.addWorker('lost', 'lost');
  if (load.history !== undefined) await swarmctl(shop, `cluster update --taskhistory ${load.history}`, swarm.signal);
  await shop.complete();
  await deploy(shop);
  await swarm.pass(SETTLE_MS);
  await load.afterwards?.(shop, size);
}

/** Brings back what an earlier use has removed. */
async function renew(spare: Target): Promise<void> {
  const { swarm, nodeId } = spare;
  if (swarm.cluster.view((tx) => tx.find('node', by.idPrefix(nodeId))).length === 0)
    await swarm.addWorker(nodeId, 'spare');
  await spare.complete();
  if (spare.service === undefined) await createService(swarm, 'spare', 'web', ['node.labels.pool==spare']);
  if (spare.object('task') === undefined) await swarm.pass(EFFECTS_MS);
}

async function attempt({ effect, run }: Use, target: Target): Promise<string | undefined> {
  const { swarm } = target;
  const interruption = new AbortController();
  const limitMs = effect === 'reads' ? READ_MS_MAX : CHANGE_MS_MAX;
  const timer = swarm.cluster.clock.setTimer(limitMs, () => {
    interruption.abort(canceled('the use'));
    swarm.needsRealTime = true;
  });
  const refusal = await run(target, interruption.signal)
    .catch((error: unknown) => {
      if (isSwarmError(error, Code.FAILED_PRECONDITION)) return error.message;
      throw error;
    })
    .finally(() => timer.cancel());
  await (effect === 'reads' ? swarm.pass(0) : swarm.untilCalm(EFFECTS_MS));
  return refusal;
}

async function createServices({ swarm }: Target): Promise<undefined> {
  for (let at = 0; at < 100; at++) await createService(swarm, `new${at % 20}`, `web${at}`);
  return undefined;
}

async function createStacks({ swarm }: Target): Promise<undefined> {
  for (let at = 0; at < 4; at++) await createStack(swarm, `later${at}`);
  return undefined;
}

async function createService({ control }: SweptSwarm, stack: string, name: string, constraints: string[] = []) {
  const annotations = { name: `${stack}_${name}`, labels: { [NAMESPACE_LABEL]: stack } };
  const task = { runtime: { case: 'container', value: { image: 'web:1' } }, placement: { constraints } } as const;
  await control.createService(
    { spec: { annotations, task, mode: { case: 'replicated', value: { replicas: 1n } } } },
    CALL,
  );
}
