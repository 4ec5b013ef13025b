import { create } from '@bufbuild/protobuf';
import { describe, expect, it, onTestFinished } from 'vitest';

import {
  ServiceSchema,
  TaskState,
  TaskStatusSchema,
  UpdateConfig_FailureAction,
  UpdateStatus_UpdateState,
  type Task,
} from '../../api/index.js';
import { Pace } from '../../base/index.js';
import { keptIn } from '../../base/kept-in.test-helper.js';
import { SimClock } from '../../sim/index.js';
import {
  GLOBAL_MODE,
  jobMode,
  replicatedMode,
  restartPolicy,
  serviceSpec,
  TestCluster,
} from './cluster.test-helper.js';
import { globalOrchestrator } from './global-orchestrator.js';
import { jobOrchestrator } from './job-orchestrator.js';
import { replicatedOrchestrator } from './replicated-orchestrator.js';
import { ServiceWork, type ServiceRules } from './service-work.js';
import { TaskFactory } from './task.js';

const RULES: ServiceRules = {
  concerns: () => true,
  load: () => undefined,
  concernsAssignment: () => false,
  observe: () => undefined,
  fix: () => 'leave',
  restart: () => undefined,
  reconcile: async () => undefined,
  updateEnded: () => undefined,
};

it('deletes the restart history of a removed service', async () => {
  const clock = new SimClock();
  const { store, deps } = new TestCluster(clock);
  const work = store.view((tx) => new ServiceWork(deps, tx, () => RULES));
  const { task, ...spec } = serviceSpec('web');
  const service = {
    ...create(ServiceSchema, { id: 's', specVersion: {} }),
    spec: { ...spec, task: { ...task!, restart: restartPolicy({ maxAttempts: 5n }) } },
  };
  const before = keptIn(work.restarts);
  const made = new TaskFactory(service, undefined, 0, deps.random).makeStarted({ slot: 1n, nodeId: '' });
  const failed = { ...made, status: create(TaskStatusSchema, { state: TaskState.FAILED }) };
  await store.update((tx) => {
    tx.create('task', failed);
    work.restarts.restart(tx, service, failed, { cluster: undefined, nowMs: 0, monotonicMs: 0 });
  });
  expect(keptIn(work.restarts)).toBeGreaterThan(before);
  work.observe({ kind: 'remove', table: 'service', object: service });
  await work.act(new Pace(clock, new AbortController().signal));
  expect(keptIn(work.restarts)).toBe(before);
});

describe('a service that is changed before it has its first tasks', () => {
  const image = ({ spec }: Task): string => (spec?.runtime.case === 'container' ? spec.runtime.value.image : '');

  /** Creates the service. The orchestrators see it only when the caller next waits. */
  function createService(cluster: TestCluster, mode: ReturnType<typeof replicatedMode>): void {
    void cluster.service('s', serviceSpec('web:1', { mode }));
    expect(cluster.tasks('s')).toEqual([]);
  }

  async function started(): Promise<TestCluster> {
    const cluster = new TestCluster(new SimClock());
    onTestFinished(() => cluster.stop());
    for (const id of ['n1', 'n2']) await cluster.node(id);
    const { deps } = cluster;
    cluster.start(replicatedOrchestrator(deps), globalOrchestrator(deps), jobOrchestrator(deps));
    await cluster.settle();
    return cluster;
  }

  describe.each([replicatedMode(2), GLOBAL_MODE])('in mode $case', (mode) => {
    it('reports its update', async () => {
      const cluster = await started();
      createService(cluster, mode);
      await cluster.setImage('s', 'web:2');
      await cluster.pass(10_000);
      expect(cluster.getService('s').updateStatus?.state).toBe(UpdateStatus_UpdateState.COMPLETED);
      expect(cluster.running('s').map(image)).toEqual(['web:2', 'web:2']);
    });

    it('rolls back if the update fails', async () => {
      const cluster = await started();
      createService(cluster, mode);
      cluster.behaviour = (task) => (image(task) === 'bad' ? 'reject' : 'run');
      await cluster.setImage('s', 'bad', { failureAction: UpdateConfig_FailureAction.ROLLBACK, parallelism: 1n });
      await cluster.pass(10_000);
      expect(cluster.getService('s').updateStatus?.state).toBe(UpdateStatus_UpdateState.ROLLBACK_COMPLETED);
      expect(cluster.running('s').map(image)).toEqual(['web:1', 'web:1']);
    });
  });

  it('runs the new version if it is a job', async () => {
    const cluster = await started();
    createService(cluster, jobMode(2));
    await cluster.setImage('s', 'web:2');
    await cluster.pass(1_000);
    expect(cluster.running('s').map(image)).toEqual(['web:2', 'web:2']);
  });

  it('gets no tasks if it is removed', async () => {
    const cluster = await started();
    createService(cluster, replicatedMode(2));
    await Promise.all([cluster.setImage('s', 'web:2'), cluster.store.update((tx) => tx.remove('service', 's'))]);
    await cluster.pass(1_000);
    expect(cluster.wanted('s')).toEqual([]);
  });
});
