import type { MessageInitShape } from '@bufbuild/protobuf';
import { beforeAll, describe, expect, it } from 'vitest';

import {
  create,
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  ServiceSpecSchema,
  TaskSchema,
  UpdateConfig_UpdateOrder,
  type EndpointSpecSchema,
  type ServiceSpec,
} from '../../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../src/base/index.js';
import { FindingsWatch } from '../../../src/features/findings/manager/index.js';
import { labelWarnings } from '../../../src/features/labels/manager/index.js';
import { ADDRESS_LABEL, CLIENT_IP_LABEL, IPV6_LABEL, PUBLISH_LABEL } from '../../../src/features/ports/model/index.js';
import { hostPortsOf } from '../../../src/manager/scheduler/requirements.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { MemoryStore } from '../../../src/store/index.js';

const CALL = { signal: NEVER };

function specOf(
  name: string,
  labels: Record<string, string>,
  endpoint: MessageInitShape<typeof EndpointSpecSchema> = {},
  networkId?: string,
): ServiceSpec {
  return create(ServiceSpecSchema, {
    annotations: { name },
    task: {
      runtime: { case: 'container', value: { image: 'web', labels } },
      networks: networkId === undefined ? [] : [{ target: networkId }],
    },
    mode: { case: 'replicated', value: { replicas: 1n } },
    update: { order: UpdateConfig_UpdateOrder.START_FIRST },
    endpoint,
  });
}

const onLoopback = (ports: string) => ({ [PUBLISH_LABEL]: `127.0.0.1:${ports}` });
const inMesh = (publishedPort: number, targetPort: number) => ({ ports: [{ publishedPort, targetPort }] });

describe('labels for ports', () => {
  const cluster = new SimCluster({ seed: 1 });
  const add = (spec: ServiceSpec) => cluster.wait(cluster.control().createService({ spec }, CALL));

  beforeAll(async () => {
    await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
    await cluster.step(1_000);
    await add(specOf('open', {}, inMesh(8000, 80)));
    await add(specOf('private', onLoopback('9000:80')));
  });

  it.each([
    ['for example com.swarmkit.publish=', specOf('a', onLoopback('80'))],
    ['target port 80 is also under "ports"', specOf('a', onLoopback('81:80'), inMesh(82, 80))],
    ['published port 81 is also under "ports"', specOf('a', onLoopback('81:80'), inMesh(81, 90))],
    ["in use by service 'open'", specOf('a', onLoopback('8000:80'))],
    ['as a private port', specOf('a', {}, inMesh(9000, 80))],
    ['must be keep, prefer or hide', specOf('a', { [CLIENT_IP_LABEL]: 'local' }, inMesh(81, 80))],
    ['no port in the routing mesh', specOf('a', { [CLIENT_IP_LABEL]: ' Keep ' })],
    ['for example com.swarmkit.ipv6="81/tcp"', specOf('a', { [IPV6_LABEL]: '80' }, inMesh(81, 80))],
    ['must be true, false, proxy-protocol', specOf('a', { [IPV6_LABEL]: 'yes' }, inMesh(81, 80))],
    ['ports in host mode have IPv6 anyway', specOf('a', { [IPV6_LABEL]: 'true' })],
  ])('are refused: %s', async (words, spec) => {
    await expect(add(spec)).rejects.toThrow(words);
  });

  it('may share a private port between services, but not move it to one of the mesh', async () => {
    const { service } = await add(specOf('second', onLoopback('9000:80')));
    const spec = specOf('second', onLoopback('8000:80'));
    const request = { serviceId: service?.id ?? '', serviceVersion: service?.meta?.version, spec };
    await expect(cluster.wait(cluster.control().updateService(request, CALL))).rejects.toThrow("by service 'open'");
  });

  it.each([
    { annotations: { name: 'inner' }, internal: true },
    { annotations: { name: 'machine' }, driverConfig: { name: 'host' } },
  ])('publish no private port from network $annotations.name', async (spec) => {
    const { network } = await cluster.wait(cluster.control().createNetwork({ spec }, CALL));
    await expect(add(specOf('a', onLoopback('81:80'), {}, network?.id))).rejects.toThrow('no port can be published');
  });

  it('give a fixed address only to one task, and only if it is free', async () => {
    const blue = { annotations: { name: 'blue' }, ipam: { configs: [{ subnet: '10.9.0.0/24' }] } };
    const { network } = await cluster.wait(cluster.control().createNetwork({ spec: blue }, CALL));
    const at = (address: string, name = 'a') => specOf(name, { [ADDRESS_LABEL]: address }, {}, network?.id);
    await add(at('keep', 'any'));
    await add(at('10.9.0.9', 'fixed'));
    await cluster.step(1_000);
    for (const [address, words] of [
      ['10.8.0.9', 'is in no subnet'],
      ['10.9.0.255', 'belongs to the subnet itself'],
      ['10.9.0.1', 'belongs to the gateway'],
      ['10.9.0.2', 'belongs to service any'],
      ['10.9.0.9', 'belongs to service fixed'],
      ['10.9.0.20,10.9.0.21', 'is the second in network blue'],
      ['fd00::1', 'a list of IPv4 addresses'],
    ] as const) {
      await expect(add(at(address))).rejects.toThrow(words);
    }
    const { mode } = create(ServiceSpecSchema, { mode: { case: 'replicated', value: { replicas: 2n } } });
    await expect(add({ ...at('10.9.0.20'), mode })).rejects.toThrow('belongs to one task, and the service has 2');
    expect(labelWarnings(at('keep'))).toEqual([expect.stringContaining('the old task stops first')]);
  });

  it('give a finding if a stock node hides the addresses of clients', async () => {
    const { clock } = cluster;
    const store = new MemoryStore({}, { clock });
    const description = { hostname: 'old', engine: { plugins: [{ type: 'Network', name: 'overlay' }] } };
    const spec = specOf('web', { [CLIENT_IP_LABEL]: 'keep' }, inMesh(80, 80));
    await store.update((tx) => {
      tx.create('node', create(NodeSchema, { id: 'n', description, status: { state: NodeStatus_State.READY } }));
      tx.create('service', create(ServiceSchema, { id: 's', spec }));
    });
    const watch = new FindingsWatch({ store, clock, log: SILENT_LOGGER });
    expect(await watch.list(NEVER)).toMatchObject([
      { code: 'client-ip-lost', what: 'web cannot see the addresses of clients that connect through old' },
    ]);
  });

  it('take a place on the node, and override start-first, unless any free port will do', () => {
    const specs = ['81:80', ':80'].map((ports) => specOf('a', onLoopback(ports)));
    expect(specs.map(({ task: spec }) => hostPortsOf(create(TaskSchema, { spec })))).toEqual([['0/81'], []]);
    expect(specs.map(labelWarnings)).toEqual([[expect.stringContaining('old tasks stop first')], []]);
  });
});
