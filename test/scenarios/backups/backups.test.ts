import { afterEach, beforeEach, expect, it } from 'vitest';

import {
  Control,
  create,
  Mount_Type,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
} from '../../../src/api/index.js';
import { lastBackups } from '../../../src/features/backups/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import type { SimScript } from '../../../src/sim/index.js';
import { runsOf } from '../../../src/specs/job-kinds.js';
import { by } from '../../../src/store/index.js';
import { ServiceWorld } from '../harness/service-world.js';

const CALL = { signal: new AbortController().signal };

const IMAGES: Readonly<Record<string, SimScript>> = {
  good: { runMs: 5_000 },
  fails: { runMs: 5_000, exitCode: 1 },
};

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
const job = () => world.store.view((tx) => tx.find('service', by.name('job'))[0]);
const untilMinute = (minute: number) => world.pass(startMs + minute * 60_000 - world.clock.nowMs());
const last = (volume = 'files') => world.store.view((tx) => lastBackups(tx)(volume));

async function deploy(
  image: string,
  { volume = 'files', mounted = volume, cron = '* * * * *' }: Record<string, string> = {},
) {
  const labels = { 'com.swarmkit.cron': cron, 'com.swarmkit.backup.of': volume, 'com.swarmkit.data': 'stay' };
  const mounts = [{ type: Mount_Type.VOLUME, source: mounted, target: '/data', readonly: true }];
  const spec = create(ServiceSpecSchema, {
    annotations: { name: 'job', labels },
    mode: { case: 'replicated', value: {} },
    task: {
      runtime: { case: 'container', value: { image, mounts } },
      restart: { condition: RestartPolicy_RestartCondition.NONE },
    },
  });
  const old = job();
  if (old === undefined) await world.wait(control().createService({ spec }, CALL));
  else await world.wait(control().updateService({ serviceId: old.id, serviceVersion: old.meta!.version!, spec }, CALL));
}

it('knows the last good backup after later ones have failed and its run is gone', async () => {
  await deploy('good');
  expect([last(), last('other')]).toEqual([{ job: 'job', succeededMs: undefined, hasFailed: false }, undefined]);
  await untilMinute(1.2);
  const good = last();
  expect(Math.floor(((good?.succeededMs ?? 0) - startMs) / 10_000)).toBe(6);
  await deploy('fails');
  await untilMinute(7.5);
  expect(world.store.view((tx) => runsOf(tx, 'job'))).toHaveLength(3);
  expect(last()).toEqual({ ...good, hasFailed: true });
  await deploy('good');
  await untilMinute(8.5);
  const isAfter = (minutes: number) => expect.toSatisfy((ms: number) => ms >= startMs + minutes * 60_000);
  expect(last()).toEqual({ ...good, startedMs: isAfter(8), succeededMs: isAfter(8.05) });
  await world.wait(control().removeService({ serviceId: job()!.id }, CALL));
  expect(world.store.view((tx) => tx.find('resource', by.resourceKind('com.swarmkit.backup.record')))).toEqual([]);
});

it('counts no backups for a volume that the job did not mount then, or does not now', async () => {
  await deploy('good');
  await untilMinute(1.9);
  await deploy('good', { volume: 'restored' });
  expect([last(), last('restored')]).toEqual([undefined, { job: 'job', succeededMs: undefined, hasFailed: false }]);
  await deploy('good', { volume: 'foreign', mounted: 'own' });
  expect(last('foreign')).toBeUndefined();
});
