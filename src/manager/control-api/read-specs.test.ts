import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';

import {
  NodeStatus_State,
  UpdateServiceRequest_Rollback,
  UpdateStatusSchema,
  type Service,
  type ServiceSpec,
} from '../../api/index.js';
import { CALL, failure, fixture, node, serviceSpec, type Fixture } from './fixture.test-helper.js';

const OUT_OF_SEQUENCE = { message: 'update out of sequence' };

async function created(f: Fixture): Promise<Service> {
  const { service } = await f.control.createService({ spec: serviceSpec() }, CALL);
  return read(f, service!.id);
}

async function read(f: Fixture, serviceId: string): Promise<Service> {
  return (await f.control.getService({ serviceId }, CALL)).service!;
}

function update(f: Fixture, seen: Service, spec: ServiceSpec, rollback = UpdateServiceRequest_Rollback.NONE) {
  const serviceVersion = seen.meta!.version!;
  return f.control.updateService({ serviceId: seen.id, serviceVersion, spec, rollback }, CALL);
}

function scaled(replicas: bigint): ServiceSpec {
  return serviceSpec({ mode: { case: 'replicated', value: { replicas } } });
}

/** Writes to the service without changing its spec, as allocator and orchestrators do. */
async function touch(f: Fixture, id: string): Promise<void> {
  await f.store.update((tx) =>
    tx.update('service', { ...tx.get('service', id)!, updateStatus: create(UpdateStatusSchema) }),
  );
}

it('accepts an update based on a version read before the state changed', async () => {
  const f = fixture();
  const seen = await created(f);
  await touch(f, seen.id);
  await touch(f, seen.id);
  const { service } = await update(f, seen, scaled(5n));
  expect(service?.spec?.mode.value).toMatchObject({ replicas: 5n });
});

it('gives each update a higher spec version, whatever version the client read', async () => {
  const f = fixture();
  const seen = await created(f);
  await touch(f, seen.id);
  const first = (await update(f, seen, scaled(5n))).service!;
  await touch(f, seen.id);
  const second = (await update(f, await read(f, seen.id), scaled(6n))).service!;
  expect(first.specVersion!.index).toBeGreaterThan(seen.specVersion!.index);
  expect(second.specVersion!.index).toBeGreaterThan(first.specVersion!.index);
});

it('refuses an update from a client that has not read the last change of the spec', async () => {
  const f = fixture();
  const seen = await created(f);
  await touch(f, seen.id);
  const late = await read(f, seen.id);
  await update(f, seen, scaled(5n));
  for (const stale of [seen, late]) expect(await failure(update(f, stale, scaled(6n)))).toMatchObject(OUT_OF_SEQUENCE);
  await read(f, seen.id);
  await touch(f, seen.id);
  for (const stale of [seen, late]) expect(await failure(update(f, stale, scaled(6n)))).toMatchObject(OUT_OF_SEQUENCE);
});

it('refuses an update from a client that has not read a rollback to an older spec', async () => {
  const f = fixture();
  const first = await created(f);
  await update(f, first, scaled(5n));
  const second = await read(f, first.id);
  await update(f, second, scaled(5n), UpdateServiceRequest_Rollback.PREVIOUS);
  for (const stale of [first, second]) {
    expect(await failure(update(f, stale, scaled(6n)))).toMatchObject(OUT_OF_SEQUENCE);
  }
});

it('refuses versions that nobody can have read', async () => {
  const f = fixture();
  await f.put('node', node('n1'));
  const seen = await created(f);
  await touch(f, seen.id);
  for (const index of [0n, seen.meta!.version!.index - 1n, 1_000n]) {
    const stale = { ...seen, meta: { ...seen.meta!, version: { ...seen.meta!.version!, index } } };
    expect(await failure(update(f, stale, scaled(6n)))).toMatchObject(OUT_OF_SEQUENCE);
  }
});

it('takes an update of a node that has reported since', async () => {
  const f = fixture();
  await f.put('node', node('n1'));
  const { nodes } = await f.control.listNodes({}, CALL);
  const status = node('n1', { status: { state: NodeStatus_State.READY } }).status!;
  await f.store.update((tx) => tx.update('node', { ...tx.get('node', 'n1')!, status }));
  const request = {
    nodeId: 'n1',
    nodeVersion: nodes[0]!.meta!.version!,
    spec: { annotations: { labels: { a: 'b' } } },
  };
  expect((await f.control.updateNode(request, CALL)).node?.spec?.annotations?.labels).toEqual({ a: 'b' });
  expect(await failure(f.control.updateNode(request, CALL))).toMatchObject(OUT_OF_SEQUENCE);
});
