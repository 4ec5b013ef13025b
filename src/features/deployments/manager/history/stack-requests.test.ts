import { expect, it } from 'vitest';

import { withLabels, type ServiceSpec } from '../../../../api/index.js';
import { SILENT_LOGGER } from '../../../../base/index.js';
import { CALL, fixture, serviceSpec } from '../../../../manager/control-api/fixture.test-helper.js';
import { SeededRandom, SimClock } from '../../../../sim/index.js';
import { MemoryStore } from '../../../../store/index.js';
import { Automation } from '../../../../manager/automation.js';
import { CRON_RUN_LABEL } from '../../../jobs/model/labels.js';
import { STACK_ROLLBACK_LABEL } from '../../../stacks/model/index.js';
import { writeRollback } from './stack-rollback.js';
import { recordRevision } from './stack-revision.js';

const LABELS = { 'com.docker.stack.namespace': 'shop', 'com.swarmkit.stack.revisions': '10' };

function specOf(image: string): ServiceSpec {
  return serviceSpec({
    annotations: { name: 'web', labels: LABELS },
    task: { runtime: { case: 'container', value: { image } } },
    mode: { case: 'replicated', value: { replicas: 1n } },
  });
}

it.each([
  [STACK_ROLLBACK_LABEL, 'last'],
  [STACK_ROLLBACK_LABEL, 'previous'],
  [CRON_RUN_LABEL, 'later'],
])(
  '%s=%s that a stock manager stored means nothing in an update begun before the stack went back',
  async (label, value) => {
    const clock = new SimClock();
    const random = new SeededRandom(1);
    const deps = { store: new MemoryStore({}, { clock }), clock, random, log: SILENT_LOGGER };
    const { control, store } = fixture({ automation: new Automation(deps) });
    const { service: created } = await control.createService({ spec: specOf('web:1') }, CALL);
    const serviceId = created?.id ?? '';
    const target = await store.update((tx) => {
      const revision = recordRevision(tx, random, { stack: 'shop', services: [tx.get('service', serviceId)!] });
      tx.update('service', { ...tx.get('service', serviceId)!, spec: withLabels(specOf('web:2'), { [label]: value }) });
      return revision;
    });
    const { service: read } = await control.getService({ serviceId }, CALL);

    const prepare = (spec: ServiceSpec): ServiceSpec => spec;
    await store.update((tx) => {
      writeRollback(
        tx,
        { stack: 'shop', target, reason: 'an update failed' },
        { clock: new SimClock(), random, prepare, remove: () => undefined },
      );
    });
    const { task } = specOf('web:3');
    const spec = { ...read!.spec!, task };
    const { service } = await control.updateService({ serviceId, serviceVersion: read!.meta!.version!, spec }, CALL);

    expect(service?.spec?.task?.runtime.value).toMatchObject({ image: 'web:3' });
    expect(service?.spec?.annotations?.labels).toEqual(LABELS);
  },
);
