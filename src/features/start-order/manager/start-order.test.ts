import { expect, it, onTestFinished, vi } from 'vitest';

import { withLabels } from '../../../api/index.js';
import { Supervisor } from '../../../base/index.js';
import { serviceSpec, TestCluster } from '../../../manager/orchestrator/cluster.test-helper.js';
import { createOrchestrators } from '../../../manager/orchestrator/index.js';
import { SimClock } from '../../../sim/index.js';
import { Quiet } from '../../stacks/model/index.js';
import { AFTER_LABEL } from '../model/index.js';
import { startGate } from './start-order.js';

it('holds back only the waiting service while the gate throws, backs off, and recovers', async () => {
  const cluster = new TestCluster(new SimClock());
  const supervisor = new Supervisor(cluster.deps);
  const bug = vi.spyOn(Quiet.prototype, 'untilDeployedMs').mockImplementation(() => {
    throw new TypeError('a bug');
  });
  onTestFinished(() => bug.mockRestore());
  cluster.start(...createOrchestrators({ ...cluster.deps, supervisor, startGate }));
  await cluster.node('a');
  await cluster.service('web', withLabels(serviceSpec('web'), { [AFTER_LABEL]: 'db' }));
  await cluster.service('db', serviceSpec('db'));
  await cluster.pass(60_000, 1_000);
  expect([cluster.running('db').length, cluster.running('web').length]).toEqual([1, 0]);
  expect([...supervisor.failures.keys()]).toEqual(['start-order']);
  expect(bug.mock.calls.length).toBeLessThan(10);
  bug.mockRestore();
  await cluster.pass(60_000, 1_000);
  expect(cluster.running('web')).toHaveLength(1);
  await cluster.stop();
});
