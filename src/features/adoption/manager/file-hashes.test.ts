import { expect, it } from 'vitest';

import {
  create,
  Mount_Type,
  NodeSchema,
  ProjectReportSchema,
  ReadFileHashesRequestSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import { NEVER, refusal } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { readFileHashes } from './file-hashes.js';
import type { ProjectNodes } from './project-nodes.js';

const TASKS = { alpha: TaskState.RUNNING, beta: TaskState.RUNNING, gamma: TaskState.SHUTDOWN };

const ask: ProjectNodes['ask'] = async ({ nodeId }, { value }) => {
  if (nodeId === 'beta') throw refusal('node beta has not answered');
  return create(ProjectReportSchema, { fileHashes: { [value as string]: `of ${nodeId}` } });
};

async function read(target: string, constraints: string[] = []) {
  const store = new MemoryStore({}, { clock: new SimClock() });
  const mounts = [{ type: Mount_Type.BIND, source: '/srv/web', target: '/web' }];
  const task = { runtime: { case: 'container', value: { mounts } }, placement: { constraints } } as const;
  await store.update((tx) => {
    tx.create('service', create(ServiceSchema, { id: 'web', spec: { annotations: { name: 'web' }, task } }));
    for (const [id, desiredState] of Object.entries(TASKS)) {
      tx.create('node', create(NodeSchema, { id, description: { hostname: id } }));
      tx.create('task', create(TaskSchema, { id, serviceId: 'web', nodeId: id, desiredState }));
    }
  });
  const request = create(ReadFileHashesRequestSchema, { serviceId: 'web', target });
  return readFileHashes(request, { store, projectNodes: { ask } }, NEVER);
}

it('asks each node that runs the service, and tells which cannot answer', async () => {
  expect(await read('/web')).toMatchObject([
    { hostname: 'alpha', fileHashes: { '/srv/web': 'of alpha' }, problem: '' },
    { hostname: 'beta', problem: 'node beta has not answered' },
  ]);
});

it('asks the node of a service that has no task there now', async () => {
  expect((await read('/web', ['node.id==gamma'])).at(-1)?.fileHashes).toEqual({ '/srv/web': 'of gamma' });
});

it('reads no path that the service does not mount', async () => {
  await expect(read('/etc')).rejects.toThrow('no bind mount at /etc');
});
