import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  durationFromMs,
  ServiceSpecSchema,
  TaskState,
  taskState,
  UpdateConfig_UpdateOrder,
  UpdateStatus_UpdateState,
  type Task,
} from '../../../src/api/index.js';
import { by } from '../../../src/store/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { runRollout } from './rollout.js';

/** Number of runs. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 8);
const FIRST = Number(process.env['SIM_FIRST'] ?? 1);
const REPLAYED = process.env['SIM_SEED'];
const TAIL = process.env['SIM_TAIL'];

const options = TAIL === undefined ? {} : { tailLines: Number(TAIL) };

const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, at) => FIRST + at) : [Number(REPLAYED)];

describe('updates and jobs under random settings, failing tasks, lost nodes and dying leaders', () => {
  const seen = { taken: 0, relieved: 0, jobTasks: 0 };

  it.each(seeds)('keep their promises and come to an end (seed %i)', async (seed) => {
    const { taken, relieved, jobTasks } = await runRollout({ seed, ...options });
    seen.taken += taken;
    seen.relieved += relieved;
    seen.jobTasks += jobTasks;
  });

  it.runIf(seeds.length >= 8)('occurred often enough for a valid test', () => {
    expect(seen.taken).toBeGreaterThan(seeds.length);
    expect(seen.relieved).toBeGreaterThan(0);
    expect(seen.jobTasks).toBeGreaterThan(seeds.length);
  });
});

describe('a health check', () => {
  const CALL = { signal: new AbortController().signal };
  const imageOf = ({ spec }: Task): string => (spec?.runtime.case === 'container' ? spec.runtime.value.image : '');
  const script = (task: Task): SimScript => {
    if (imageOf(task) === 'warming') return { startMs: 3_000 };
    return imageOf(task) === 'sick' ? { startMs: 1_000, unhealthy: true } : {};
  };

  const specOf = (image: string) =>
    create(ServiceSpecSchema, {
      annotations: { name: 'web' },
      task: { runtime: { case: 'container', value: { image } } },
      mode: { case: 'replicated', value: { replicas: 3n } },
      update: { parallelism: 1n, monitor: durationFromMs(500), order: UpdateConfig_UpdateOrder.START_FIRST },
    });

  async function updated(image: string) {
    const cluster = new SimCluster({ seed: 1, script });
    await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
    for (let count = 0; count < 3; count++) cluster.addWorker();
    await cluster.step(1_000);
    const control = cluster.control();
    const { service } = await cluster.wait(control.createService({ spec: specOf('good') }, CALL));
    await cluster.step(2_000);
    const { service: now } = await cluster.wait(control.getService({ serviceId: service?.id ?? '' }, CALL));
    const serviceVersion = now?.meta?.version;
    if (serviceVersion === undefined) throw new Error('the service has no version');
    await cluster.wait(
      control.updateService({ serviceId: service?.id ?? '', serviceVersion, spec: specOf(image) }, CALL),
    );
    const look = () => {
      const tasks = cluster.view((tx) => tx.find('task', by.service(service?.id ?? '')));
      const state = cluster.view((tx) => tx.get('service', service?.id ?? ''))?.updateStatus?.state;
      return {
        state,
        running: tasks
          .filter((task) => taskState(task) === TaskState.RUNNING)
          .map(imageOf)
          .sort(),
      };
    };
    return { cluster, look };
  }

  it('delays the start of a task and the next step of an update until it succeeds', async () => {
    const { cluster, look } = await updated('warming');
    await cluster.step(2_500);
    expect(look()).toEqual({ state: UpdateStatus_UpdateState.UPDATING, running: ['good', 'good', 'good'] });
    await cluster.step(1_000);
    expect(look().running).toEqual(['good', 'good', 'warming']);
    await cluster.step(8_000);
    expect(look()).toEqual({
      state: UpdateStatus_UpdateState.COMPLETED,
      running: ['warming', 'warming', 'warming'],
    });
  });

  it('that never succeeds pauses the update, and the old tasks stay', async () => {
    const { cluster, look } = await updated('sick');
    await cluster.step(10_000);
    expect(look()).toEqual({ state: UpdateStatus_UpdateState.PAUSED, running: ['good', 'good', 'good'] });
  });
});
