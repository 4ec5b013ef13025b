import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { ServiceSchema, withLabels, type Service } from '../../../../api/index.js';
import { canceled, SILENT_LOGGER } from '../../../../base/index.js';
import { CALL, failure, fixture, serviceSpec } from '../../../../manager/control-api/fixture.test-helper.js';
import { SeededRandom, SimClock } from '../../../../sim/index.js';
import { by, MemoryStore } from '../../../../store/index.js';
import { Acts } from '../../../automation/manager/acts.js';
import { Automation } from '../../../../manager/automation.js';
import { stackFindings } from './stack-findings.js';
import { recordRevision } from './stack-revision.js';
import { revisionsOf } from '../../../stacks/model/index.js';
import { StackRevisions } from './stacks.js';

const LABELS = { 'com.docker.stack.namespace': 'shop', 'com.swarmkit.stack.revisions': '10' };

/** A service of the stack. `text` makes it larger. */
function service(name: string, image: string, text = ''): Service {
  const spec = serviceSpec({
    annotations: { name, labels: LABELS },
    task: { runtime: { case: 'container', value: { image, env: [`TEXT=${text}`] } } },
    mode: { case: 'replicated', value: { replicas: 0n } },
  });
  return create(ServiceSchema, { id: name, spec, specVersion: {} });
}

/** Deploys a service with so many bytes that cannot be compressed, several times. Returns revisions and findings. */
async function revisionsAfter(sizes: readonly number[]): Promise<readonly (number | string)[]> {
  const clock = new SimClock();
  const random = new SeededRandom(1);
  const store = new MemoryStore({}, { clock });
  const deps = { store, clock, random, log: SILENT_LOGGER };
  const revisions = new StackRevisions(
    { ...deps, prepare: (spec) => spec, remove: () => undefined },
    new Acts(SILENT_LOGGER),
  );
  const stop = new AbortController();
  const running = revisions.run(stop.signal).catch(() => undefined);
  for (const [at, bytes] of sizes.entries()) {
    const text = Buffer.from(random.bytes(bytes)).toString('latin1');
    await store.update((tx) => {
      const wanted = service('web', `web:${at}`, text);
      const current = tx.get('service', 'web');
      if (current === undefined) tx.create('service', wanted);
      else tx.update('service', { ...current, ...(wanted.spec === undefined ? {} : { spec: wanted.spec }) });
    });
    await clock.advance(30_000);
  }
  stop.abort(canceled('the test'));
  await running;
  return store.view((tx) => [
    ...revisionsOf(tx, 'shop').map(({ number }) => number),
    ...stackFindings(tx, clock.nowMs()).map(({ code }) => code),
  ]);
}

it('keeps the newest revisions that fit into 256 KiB together', async () => {
  expect(await revisionsAfter([1_000, 1_000, 1_000, 1_000])).toEqual([1, 2, 3, 4]);
  // Outside of ASCII, a character has two bytes, which compress to little more than one.
  expect(await revisionsAfter([70_000, 70_000, 70_000, 70_000])).toEqual([2, 3, 4]);
});

it('keeps no revision of a stack that alone needs more than 256 KiB', async () => {
  expect(await revisionsAfter([280_000])).toEqual(['stack-too-large']);
  expect(await revisionsAfter([280_000, 1_000])).toEqual([1]);
});

it('takes back as many services as one transaction holds, and changes nothing if there are more', async () => {
  const rollBackTo = async (count: number) => {
    const clock = new SimClock();
    const random = new SeededRandom(1);
    const deps = { store: new MemoryStore({}, { clock }), clock, random, log: SILENT_LOGGER };
    const { control, store } = fixture({ automation: new Automation(deps) });
    const names = Array.from({ length: count }, (_, at) => `s${at}`);
    await store.update((tx) => {
      recordRevision(tx, random, { stack: 'shop', services: names.map((name) => service(name, 'web:1')) });
    });
    await store.batch((batch) => {
      for (const name of names) batch.update((tx) => tx.create('service', service(name, 'web:2')));
    });
    const { service: asked } = await control.getService({ serviceId: 's0' }, CALL);
    const spec = withLabels(asked?.spec ?? serviceSpec(), { 'com.swarmkit.stack.rollback': '1' });
    const request = { serviceId: 's0', serviceVersion: asked?.meta?.version ?? { index: 0n }, spec };
    const error = await failure(control.updateService(request, CALL));
    const images = store
      .view((tx) => tx.find('service', by.all()))
      .map(({ spec: now }) => {
        const runtime = now?.task?.runtime;
        return runtime?.case === 'container' ? runtime.value.image : '';
      });
    return { error: error?.message, images: new Set(images) };
  };
  expect(await rollBackTo(197)).toEqual({ error: undefined, images: new Set(['web:1']) });
  expect(await rollBackTo(198)).toEqual({
    error: expect.stringContaining(
      'stack shop cannot roll back to revision 1: 198 services would change, and 197 may: deploy',
    ),
    images: new Set(['web:2']),
  });
});
