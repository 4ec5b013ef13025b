import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import { NodeSchema, ReportUsageRequestSchema, ServiceSchema, TaskSchema } from '../../../api/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { usageReadings } from './usage-readings.js';

it('the metrics have what each node uses, and the sum of the tasks of each service', async () => {
  const store = new MemoryStore({}, { clock: new SimClock() });
  await store.update((tx) => {
    tx.create('node', create(NodeSchema, { id: 'n1', description: { hostname: 'w1' } }));
    tx.create('service', create(ServiceSchema, { id: 's', spec: { annotations: { name: 'web' } } }));
    for (const id of ['t1', 't2']) tx.create('task', create(TaskSchema, { id, serviceId: 's' }));
  });
  const used = { nanoCpus: 500_000_000n, memoryBytes: 100n };
  const tasks = ['t1', 't2', 'gone'].map((taskId) => ({ taskId, ...used }));
  const usage = create(ReportUsageRequestSchema, { machine: { ...used, diskBytes: 7n }, tasks });
  const reports = new Map([
    ['n1', { usage, atMs: 0 }],
    ['silent', undefined],
  ]);
  const found = usageReadings(reports, store).map(({ name, labels, value }) => [name, labels, value]);
  expect(found).toEqual([
    ['swarm_node_cpus_used', { node_id: 'n1', node: 'w1' }, 0.5],
    ['swarm_node_memory_used_bytes', { node_id: 'n1', node: 'w1' }, 100],
    ['swarm_node_disk_used_bytes', { node_id: 'n1', node: 'w1' }, 7],
    ['swarm_service_cpus_used', { service: 'web' }, 1],
    ['swarm_service_memory_used_bytes', { service: 'web' }, 200],
  ]);
});
