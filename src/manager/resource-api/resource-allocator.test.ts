import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  NetworkSchema,
  ResourceAllocator,
  TaskSchema,
  TaskState,
  timestampFromMs,
  type AttachNetworkRequestSchema,
} from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { createClient, LocalChannel, type PeerIdentity } from '../../rpc/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { by, MemoryStore } from '../../store/index.js';
import { resourceAllocatorService } from './index.js';

const CALL = { signal: new AbortController().signal };

type AttachNetwork = MessageInitShape<typeof AttachNetworkRequestSchema>;

async function world() {
  const clock = new SimClock();
  const store = new MemoryStore({}, { clock });
  const ipam = { configs: [{ subnet: '10.1.2.0/24' }, { subnet: 'fd00::/64' }] };
  await store.update((tx) => {
    const network = (id: string, name: string, attachable: boolean): void =>
      tx.create('network', create(NetworkSchema, { id, spec: { annotations: { name }, attachable }, ipam }));
    network('n1', 'open', true);
    network('n2', 'closed', false);
    network('n3', 'n1-like', true);
  });
  const service = resourceAllocatorService({ store, clock, random: new SeededRandom(1) });
  const as = (nodeId: string | undefined) => {
    const peer: PeerIdentity | undefined =
      nodeId === undefined ? undefined : { nodeId, role: 'swarm-worker', clusterId: 'c' };
    return createClient(ResourceAllocator, new LocalChannel([service], () => peer));
  };
  const attach = (config: AttachNetwork['config']) => as('node').attachNetwork({ config, containerId: 'box' }, CALL);
  const tasks = () => store.view((tx) => tx.find('task', by.all()));
  return { clock, store, as, attach, tasks };
}

async function failure(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise;
    return undefined;
  } catch (error) {
    return isSwarmError(error) ? [error.code, error.message] : error;
  }
}

describe('AttachNetwork', () => {
  it('makes a task without a service on the node that asks', async () => {
    const { clock, attach, tasks } = await world();
    const { attachmentId } = await attach({ target: 'n1', addresses: ['10.1.2.3'] });
    expect(tasks()).toMatchObject([
      {
        id: attachmentId,
        nodeId: 'node',
        serviceId: '',
        slot: 0n,
        spec: {
          runtime: { case: 'attachment', value: { containerId: 'box' } },
          networks: [{ target: 'n1', addresses: ['10.1.2.3'], aliases: [] }],
        },
        status: { state: TaskState.NEW, message: 'created', timestamp: timestampFromMs(clock.nowMs()) },
        desiredState: TaskState.RUNNING,
      },
    ]);
  });

  it('takes the name of a network, too', async () => {
    const { attach, tasks } = await world();
    await attach({ target: 'OPEN' });
    expect(tasks()[0]?.spec?.networks[0]?.target).toBe('n1');
  });

  it.each<[AttachNetwork['config'], Code, string]>([
    [{ target: 'nope' }, Code.NOT_FOUND, 'network nope not found'],
    [{ target: 'n' }, Code.NOT_FOUND, 'network n not found'],
    [{ target: 'closed' }, Code.PERMISSION_DENIED, 'network closed not manually attachable'],
    [{ target: 'n2' }, Code.PERMISSION_DENIED, 'network n2 not manually attachable'],
    [
      { target: 'n1', addresses: ['10.1.2.4', '10.1.3.4'] },
      Code.INVALID_ARGUMENT,
      'no configured subnet or ip-range contain the IP address 10.1.3.4',
    ],
    [{ target: 'n1', addresses: ['10.1.2'] }, Code.INVALID_ARGUMENT, 'invalid IP address: 10.1.2'],
    [undefined, Code.INVALID_ARGUMENT, 'config: must name a network in target'],
    [{ target: '' }, Code.INVALID_ARGUMENT, 'config: must name a network in target'],
  ])('is refused for %o', async (config, code, message) => {
    const { attach, tasks } = await world();
    expect(await failure(attach(config))).toEqual([code, message]);
    expect(tasks()).toEqual([]);
  });

  it('is refused to a node with too many attachments', async () => {
    const { attach, as, store } = await world();
    const spec = { runtime: { case: 'attachment', value: { containerId: 'box' } } } as const;
    await store.update((tx) => {
      for (let at = 0; at < 10_000; at++) tx.create('task', create(TaskSchema, { id: `t${at}`, nodeId: 'node', spec }));
    });
    expect(await failure(attach({ target: 'n1' }))).toEqual([
      Code.RESOURCE_EXHAUSTED,
      'this node has 10000 attachments already, which is the maximum',
    ]);
    expect(await failure(as('other').attachNetwork({ config: { target: 'n1' } }, CALL))).toBeUndefined();
  });

  it('is refused when the container id or the addresses are too long', async () => {
    const { attach, as, tasks } = await world();
    const tooLong = [Code.INVALID_ARGUMENT, 'container_id and config.addresses: at most 1024 characters are allowed'];
    expect(await failure(attach({ target: 'n1', addresses: ['1'.repeat(1_022)] }))).toEqual(tooLong);
    const containerId = 'x'.repeat(1_025);
    expect(await failure(as('node').attachNetwork({ config: { target: 'n1' }, containerId }, CALL))).toEqual(tooLong);
    expect(tasks()).toEqual([]);
  });

  it('needs a caller with a certificate', async () => {
    const { as } = await world();
    expect(await failure(as(undefined).attachNetwork({ config: { target: 'n1' } }, CALL))).toEqual([
      Code.PERMISSION_DENIED,
      expect.any(String),
    ]);
  });
});

describe('DetachNetwork', () => {
  it('removes the task of the node that asks', async () => {
    const { attach, as, tasks } = await world();
    const { attachmentId } = await attach({ target: 'n1' });
    await as('node').detachNetwork({ attachmentId }, CALL);
    expect(tasks()).toEqual([]);
    expect(await failure(as('node').detachNetwork({ attachmentId }, CALL))).toEqual([
      Code.NOT_FOUND,
      `attachment ${attachmentId} not found`,
    ]);
  });

  it('is refused for attachments of other nodes, for tasks of services, and without an id', async () => {
    const { attach, as, tasks, store } = await world();
    const { attachmentId } = await attach({ target: 'n1' });
    const foreign = [Code.PERMISSION_DENIED, `attachment ${attachmentId} doesn't belong to this node`];
    expect(await failure(as('other').detachNetwork({ attachmentId }, CALL))).toEqual(foreign);
    await store.update((tx) =>
      tx.create(
        'task',
        create(TaskSchema, { id: 't', nodeId: 'node', spec: { runtime: { case: 'container', value: {} } } }),
      ),
    );
    expect(await failure(as('node').detachNetwork({ attachmentId: 't' }, CALL))).toEqual([
      Code.PERMISSION_DENIED,
      expect.any(String),
    ]);
    expect(await failure(as('node').detachNetwork({}, CALL))).toEqual([
      Code.INVALID_ARGUMENT,
      'invalid argument: attachment_id must be given',
    ]);
    expect(tasks()).toHaveLength(2);
  });
});
