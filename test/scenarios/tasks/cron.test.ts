import type { MessageInitShape } from '@bufbuild/protobuf';
import { afterEach, beforeEach, expect, it } from 'vitest';

import {
  Control,
  create,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  UpdateServiceRequest_Rollback,
  type RestartPolicySchema,
  type Service,
} from '../../../src/api/index.js';
import { cronFindings, cronRun, skippedTimes } from '../../../src/features/jobs/manager/index.js';
import { createClient } from '../../../src/rpc/index.js';
import type { SimScript } from '../../../src/sim/index.js';
import { runsOf } from '../../../src/specs/job-kinds.js';
import { by } from '../../../src/store/index.js';
import { ServiceWorld } from '../harness/service-world.js';

const CALL = { signal: new AbortController().signal };
const { ANY, NONE, ON_FAILURE } = RestartPolicy_RestartCondition;

const IMAGES: Readonly<Record<string, SimScript>> = {
  good: { runMs: 5_000 },
  long: { runMs: 90_000 },
  fails: { runMs: 7_000, exitCode: 3 },
  hangs: { shutdownMs: 4_000 },
};

interface Options {
  readonly labels?: Record<string, string>;
  readonly constraints?: string[];
  readonly restart?: MessageInitShape<typeof RestartPolicySchema>;
  readonly rollback?: UpdateServiceRequest_Rollback;
}

let world: ServiceWorld;
let startMs = 0;

beforeEach(async () => {
  world = new ServiceWorld([]);
  world.script = ({ spec }) => IMAGES[spec?.runtime.case === 'container' ? spec.runtime.value.image : ''] ?? {};
  startMs = world.clock.nowMs();
  await world.start();
  await world.addNode('w1', {}, {});
});
afterEach(() => world.stop());

const control = () => createClient(Control, world.channel());
const job = (): Service | undefined => world.store.view((tx) => tx.find('service', by.name('job'))[0]);
const untilSecond = (second: number) => world.pass(startMs + second * 1000 - world.clock.nowMs());
const finding = () => world.store.view((tx) => cronFindings(tx, job()!, world.clock.nowMs())[0]);
const resources = () => world.store.view((tx) => tx.find('resource', by.all()));
const skipped = () => skippedTimes(resources(), job()!).map(({ count, reason }) => `${count} ${reason}`);

/** The minute and the state of each run. */
function runs(): string[] {
  const all = world.store.view((tx) => runsOf(tx, 'job').map((run) => cronRun(run, tx.find('task', by.all()))));
  return all.map(({ name, state, stopped }) => `${name.at(-1)} ${stopped === undefined ? state : 'stopped'}`).sort();
}

async function deploy(
  image: string,
  { labels, constraints = [], restart, rollback = UpdateServiceRequest_Rollback.NONE }: Options = {},
): Promise<void> {
  const spec = create(ServiceSpecSchema, {
    annotations: { name: 'job', labels: { 'com.swarmkit.cron': '* * * * *', ...labels } },
    mode: { case: 'replicated', value: {} },
    task: { runtime: { case: 'container', value: { image } }, placement: { constraints }, ...(restart && { restart }) },
  });
  const old = job();
  if (old === undefined) await world.wait(control().createService({ spec }, CALL));
  else
    await world.wait(
      control().updateService({ serviceId: old.id, serviceVersion: old.meta!.version!, spec, rollback }, CALL),
    );
}

it.each<[string, Options]>([
  ['cannot be scheduled', { constraints: ['node.hostname==typo'] }],
  ['has many attempts', { restart: { condition: ON_FAILURE, maxAttempts: 1000n } }],
  ['has a short window', { restart: { condition: ANY, maxAttempts: 2n, window: { seconds: 1n } } }],
])('runs a corrected job at its next time if the old run %s', async (_how, options) => {
  await deploy('fails', options);
  await untilSecond(70);
  await deploy('good');
  await world.stepDown();
  world.lead();
  await untilSecond(130);
  expect([runs(), skipped(), finding()]).toEqual([['1 stopped', '2 complete'], [], undefined]);
});

it.each([NONE, ON_FAILURE, ANY])(
  'reports a failed run until one succeeds, with restart condition %d',
  async (condition) => {
    await deploy('fails', { restart: { condition, window: { seconds: 1n } } });
    await untilSecond(115);
    await deploy('good');
    await untilSecond(122);
    expect(runs()).toEqual(['1 failed', '2 running']);
    expect(finding()).toMatchObject({ code: 'cron-failed', why: expect.stringContaining('3') });
    await untilSecond(130);
    expect(finding()).toBeUndefined();
  },
);

it('leaves a hanging run alone until the job is changed, and starts the next one after its end', async () => {
  await deploy('hangs');
  await untilSecond(130);
  await deploy('hangs', { labels: { team: 'a' } });
  await untilSecond(250);
  expect([runs(), skipped()]).toEqual([['1 running'], ['3 overlap']]);
  expect(finding()).toMatchObject({ code: 'cron-skipped', severity: 'warning' });
  await deploy('good');
  await untilSecond(302);
  expect(runs()).toEqual(['1 stopped']);
  await untilSecond(315);
  expect([runs(), finding()]).toEqual([['1 stopped', '5 complete'], undefined]);
});

it('lets a long run finish after a deployment', async () => {
  await deploy('long');
  await untilSecond(110);
  await deploy('good');
  await untilSecond(170);
  expect([runs(), skipped(), finding()?.severity]).toEqual([['1 complete'], ['1 overlap'], 'note']);
});

it('stops a run at its deadline', async () => {
  await deploy('hangs', { labels: { 'com.swarmkit.cron.deadline': '1m' } });
  await untilSecond(130);
  expect([runs(), finding()?.why]).toEqual([['1 stopped', '2 running'], 'it passed its deadline']);
});

it.each([
  ['skip', 'cron-no-node'],
  ['replace', 'cron-failed'],
])('reports a run without a node after a minute, with %s', async (overlap, code) => {
  await deploy('good', { constraints: ['node.hostname==typo'], labels: { 'com.swarmkit.cron.overlap': overlap } });
  await untilSecond(119);
  expect(finding()).toBeUndefined();
  await untilSecond(121);
  expect(finding()).toMatchObject({ code, why: expect.stringContaining('no suitable node') });
});

it('records times without a leader, until the job is removed', async () => {
  await deploy('good');
  await world.stepDown();
  await untilSecond(220);
  world.lead();
  await untilSecond(221);
  expect([skipped(), finding()?.code]).toEqual([['3 late'], 'cron-skipped']);
  await world.wait(control().removeService({ serviceId: job()!.id }, CALL));
  expect(resources()).toEqual([]);
});

it('takes a request for a run as an update only if it also changes the job', async () => {
  const labels = { 'com.swarmkit.cron.run': 'now' };
  await deploy('good');
  await deploy('long', { labels });
  await deploy('long', { rollback: UpdateServiceRequest_Rollback.PREVIOUS });
  const { spec, specVersion, previousSpec, updateStatus } = job()!;
  await deploy('good', { labels });
  expect(job()).toMatchObject({
    spec,
    specVersion,
    previousSpec,
    updateStatus: { startedAt: updateStatus?.startedAt },
  });
  expect(runs()).toEqual(['a running', 'b running']);
});

it.each([
  ['replace', undefined],
  ['allow', 'cron-unfinished'],
])('reports runs that never end, with %s', async (overlap, afterwards) => {
  const labels = { 'com.swarmkit.cron.overlap': overlap };
  await deploy('hangs', { labels });
  await untilSecond(230);
  expect(finding()).toBeUndefined();
  await untilSecond(250);
  expect(finding()?.code).toBe('cron-unfinished');
  await deploy('good', { labels });
  await untilSecond(310);
  expect([runs().at(-1), finding()?.code]).toEqual(['5 complete', afterwards]);
});
