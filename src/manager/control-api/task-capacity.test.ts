import { beforeEach, expect, it } from 'vitest';

import {
  AnnotationsSchema,
  ContainerSpecSchema,
  create,
  NodeRole,
  withLabels,
  type ServiceSpec,
} from '../../api/index.js';
import { Code } from '../../base/index.js';
import { CALL, failure, fixture, node, serviceSpec, task, type Fixture } from './fixture.test-helper.js';

const GIB = 2n ** 30n;

let f: Fixture;

const web = (replicas: bigint): ServiceSpec => serviceSpec({ mode: { case: 'replicated', value: { replicas } } });

function putNode(hostname: string, role: NodeRole, memoryBytes: bigint): Promise<unknown> {
  return f.put('node', node(hostname, { role, description: { hostname, resources: { memoryBytes } } }));
}

async function scale(replicas: bigint): Promise<unknown> {
  const [service] = (await f.control.listServices({}, CALL)).services;
  const request = { serviceId: service!.id, serviceVersion: service!.meta!.version!, spec: web(replicas) };
  return failure(f.control.updateService(request, CALL));
}

beforeEach(async () => {
  f = fixture();
  await putNode('large', NodeRole.MANAGER, 16n * GIB);
  await putNode('small', NodeRole.MANAGER, GIB);
  await putNode('silent', NodeRole.MANAGER, 0n);
  await putNode('worker', NodeRole.WORKER, GIB / 4n);
});

it('refuses a count that the smallest manager cannot hold beside the tasks that it has', async () => {
  await f.control.createService({ spec: web(1n) }, CALL);
  await f.put('task', task('own'));
  await f.put('task', task('other'));
  expect(await scale(107_374n)).toEqual({
    code: Code.FAILED_PRECONDITION,
    message:
      'with 107374 replicas of web, the swarm would have 107375 tasks, and manager small holds 107374 in its 1 GiB ' +
      'of memory: ask for fewer replicas, or give the managers more memory',
  });
  expect(await scale(107_373n)).toBeUndefined();
});

it('counts all completions of a job, whose tasks stay', async () => {
  const spec = serviceSpec({
    mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 200_000n } },
  });
  expect(await failure(f.control.createService({ spec }, CALL))).toMatchObject({ code: Code.FAILED_PRECONDITION });
});

it('lets a swarm that has too many tasks already scale down', async () => {
  await f.control.createService({ spec: web(20_000n) }, CALL);
  await f.store.batch((batch) => {
    for (let slot = 0; slot < 20_000; slot++) batch.update((tx) => tx.create('task', task(`t${slot}`)));
  });
  await putNode('tiny', NodeRole.MANAGER, GIB / 8n);
  expect(await scale(20_001n)).toMatchObject({ code: Code.FAILED_PRECONDITION });
  expect(await scale(20_000n)).toBeUndefined();
  expect(await scale(19_999n)).toBeUndefined();
});

it('allows an ordinary count whatever memory an executor reports', async () => {
  await putNode('embedded', NodeRole.MANAGER, 1_000n);
  expect(await failure(f.control.createService({ spec: web(10_000n) }, CALL))).toBeUndefined();
});

it('refuses a state that no manager could receive, and lets one that is too large shrink', async () => {
  const withVariable = (replicas: bigint): ServiceSpec => {
    const { annotations, task: template, mode } = web(replicas);
    return serviceSpec({
      annotations,
      mode,
      task: {
        ...template!,
        runtime: {
          case: 'container',
          value: create(ContainerSpecSchema, { image: 'web', env: [`A=${'a'.repeat(100_000)}`] }),
        },
      },
    });
  };
  const refusal = { code: Code.FAILED_PRECONDITION, message: expect.stringContaining('a manager can receive 256 MiB') };
  expect(await failure(f.control.createService({ spec: withVariable(3_000n) }, CALL))).toEqual(refusal);
  const { service } = await f.control.createService({ spec: withVariable(2_670n) }, CALL);
  const config = (name: string, bytes: number) =>
    failure(f.control.createConfig({ spec: { annotations: { name }, data: new Uint8Array(bytes) } }, CALL));
  expect(await config('large', 900_000)).toEqual(refusal);
  await f.put('service', {
    ...service!,
    id: 'second',
    spec: { ...service!.spec!, annotations: create(AnnotationsSchema, { name: 'second' }) },
  });
  expect(await config('small', 1_000)).toBeUndefined();
  const request = { serviceId: service!.id, serviceVersion: service!.meta!.version!, spec: withVariable(2_000n) };
  expect(await failure(f.control.updateService(request, CALL))).toBeUndefined();
});

it('refuses a service that could be stored, but never be updated', async () => {
  const sized = (bytes: number, replicas: bigint): ServiceSpec =>
    withLabels(web(replicas), { long: 'a'.repeat(bytes) });
  expect(await failure(f.control.createService({ spec: sized(900_000, 1n) }, CALL))).toMatchObject({
    code: Code.INVALID_ARGUMENT,
    message: expect.stringContaining('too large: an update would store'),
  });
  const { service } = await f.control.createService({ spec: sized(740_000, 1n) }, CALL);
  const request = { serviceId: service!.id, serviceVersion: service!.meta!.version!, spec: sized(740_000, 2n) };
  expect(await failure(f.control.updateService(request, CALL))).toBeUndefined();
});
