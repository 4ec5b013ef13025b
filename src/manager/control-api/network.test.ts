import { create } from '@bufbuild/protobuf';
import { anyPack, anyUnpack } from '@bufbuild/protobuf/wkt';
import { describe, expect, it } from 'vitest';

import {
  netextra,
  PortConfig_PublishMode,
  TaskState,
  TaskStatusSchema,
  type Network,
  type NetworkSpecSchema,
} from '../../api/index.js';
import { Code, parseSubnet } from '../../base/index.js';
import { CALL, failure, fixture, network, serviceSpec, task, type Fixture, type Init } from './fixture.test-helper.js';

type SpecInit = Init<typeof NetworkSpecSchema>;

async function created(f: Fixture, spec: SpecInit = {}) {
  const { network: made } = await f.control.createNetwork({ spec: { annotations: { name: 'blue' }, ...spec } }, CALL);
  if (made === undefined) throw new Error('the answer holds no network');
  return made;
}

const refusal = (spec: SpecInit) => failure(created(fixture(), spec));

describe('a network', () => {
  it('is created with its spec, and found by id and name', async () => {
    const f = fixture();
    const made = await created(f, { driverConfig: { name: 'overlay', options: { a: 'b' } }, attachable: true });
    expect(made).toMatchObject({ spec: { attachable: true, driverConfig: { options: { a: 'b' } } } });
    expect((await f.control.getNetwork({ networkId: made.id }, CALL)).network).toBe(made);
    expect((await f.control.listNetworks({ filters: { names: ['blue'] } }, CALL)).networks).toEqual([made]);
  });

  it('reports its address usage only when Docker 29 asks for it', async () => {
    const subnet = parseSubnet('10.0.1.0/24')!;
    const addressUsage = (id: string) => (id === 'n1' ? [{ subnet, inUse: 3n, available: 253n }] : undefined);
    const f = fixture({ addressUsage });
    await f.put('network', network('n1', { annotations: { name: 'one' } }));
    await f.put('network', network('n2', { annotations: { name: 'two' } }));
    const options = create(netextra.GetNetworkExtraOptionsSchema, { withIpamStatus: true });
    const appdata = anyPack(netextra.GetNetworkExtraOptionsSchema, options);
    const said = (networks: readonly (Network | undefined)[]) =>
      networks.map((each) => each?.extra && anyUnpack(each.extra, netextra.ExtraSchema)?.ipamStatus[0]?.ipsInUse);
    expect(said((await f.control.listNetworks({ appdata }, CALL)).networks)).toEqual([3n, undefined]);
    expect(said([(await f.control.getNetwork({ networkId: 'n1', appdata }, CALL)).network])).toEqual([3n]);
    expect(said([(await f.control.getNetwork({ networkId: 'n1' }, CALL)).network])).toEqual([undefined]);
  });

  it.each([
    ['1400.5', {}, 'from 118 to 65585'],
    ['100', {}, 'from 118 to 65585'],
    ['70000', {}, 'from 118 to 65585'],
    ['143', { encrypted: '' }, 'from 144 to 65611'],
  ])('is refused the MTU %s with %j, with the range that works', async (mtu, more, range) => {
    const options = { 'com.docker.network.driver.mtu': mtu, ...more };
    await expect(created(fixture(), { driverConfig: { name: 'overlay', options } })).rejects.toThrow(range);
  });

  it.each([
    ['overlay', '118'],
    ['overlay', '0'],
    ['bridge', '100'],
  ])('of the driver %s may have the MTU %s', async (name, mtu) => {
    const options = { 'com.docker.network.driver.mtu': mtu };
    expect((await created(fixture(), { driverConfig: { name, options } })).spec?.driverConfig).toMatchObject({
      options,
    });
  });

  it('needs a spec', async () => {
    expect(await failure(fixture().control.createNetwork({}, CALL))).toEqual({
      code: Code.INVALID_ARGUMENT,
      message: 'invalid argument: spec must be given',
    });
  });

  it.each<[string, SpecInit, Code, string]>([
    ['no name', { annotations: { name: '' } }, Code.INVALID_ARGUMENT, 'meta: name must be provided'],
    [
      'a name that is no DNS name',
      { annotations: { name: 'a b' } },
      Code.INVALID_ARGUMENT,
      'name must be valid as a DNS name component',
    ],
    [
      'a name that is too long',
      { annotations: { name: 'x'.repeat(64) } },
      Code.INVALID_ARGUMENT,
      'name must be 63 characters or fewer',
    ],
    [
      'ingress for everybody',
      { ingress: true, attachable: true },
      Code.INVALID_ARGUMENT,
      'ingress network cannot be attachable',
    ],
    [
      'the label of predefined networks',
      { annotations: { name: 'blue', labels: { 'com.docker.swarm.predefined': '' } } },
      Code.PERMISSION_DENIED,
      'label com.docker.swarm.predefined is for internally created predefined networks and cannot be applied by users',
    ],
    [
      'a driver without a name',
      { driverConfig: {} },
      Code.INVALID_ARGUMENT,
      'driver name: if driver is specified name is required',
    ],
    [
      'an unknown driver',
      { driverConfig: { name: 'weave' } },
      Code.INVALID_ARGUMENT,
      expect.stringMatching(/^error during lookup of plugin weave: .* use overlay/),
    ],
    [
      'ingress on another driver',
      { ingress: true, driverConfig: { name: 'bridge' } },
      Code.UNIMPLEMENTED,
      'only overlay driver is currently supported for ingress network',
    ],
    [
      'an address driver without a name',
      { ipam: { driver: {} } },
      Code.INVALID_ARGUMENT,
      'driver name: if driver is specified name is required',
    ],
    [
      'an unknown address driver',
      { ipam: { driver: { name: 'dhcp' } } },
      Code.INVALID_ARGUMENT,
      expect.stringMatching(/^error during lookup of plugin dhcp: leave out/),
    ],
    [
      'a subnet that is none',
      { ipam: { configs: [{ subnet: '10.0.0.0' }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: invalid subnet 10.0.0.0',
    ],
    [
      'an address family that is none',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', family: 5 as never }] } },
      Code.INVALID_ARGUMENT,
      'ipam.configs[0].family: 5 is unknown; allowed are 0 (UNKNOWN), 4 (IPV4), 6 (IPV6)',
    ],
    [
      'a range that is none',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', range: 'x' }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: invalid range x',
    ],
    [
      'a range outside',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', range: '10.0.1.0/28' }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: subnet 10.0.0.0/24 does not contain range 10.0.1.0/28',
    ],
    [
      'a gateway that is none',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', gateway: 'x' }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: invalid gateway x',
    ],
    [
      'a gateway outside',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', gateway: '10.0.1.1' }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: subnet 10.0.0.0/24 does not contain gateway 10.0.1.1',
    ],
    [
      'a reserved address that is none',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', reserved: { dns: 'x' } }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: invalid reserved address dns=x',
    ],
    [
      'a reserved address outside',
      { ipam: { configs: [{ subnet: '10.0.0.0/24', reserved: { dns: '10.0.1.1' } }] } },
      Code.INVALID_ARGUMENT,
      'ipam configuration: subnet 10.0.0.0/24 does not contain reserved address 10.0.1.1',
    ],
  ])('is refused with %s', async (_what, spec, code, message) => {
    expect(await refusal(spec)).toEqual({ code, message });
  });

  it.each<[string, SpecInit]>([
    ['any driver of an engine', { driverConfig: { name: 'Overlay' } }],
    ['one of each node', { driverConfig: { name: 'macvlan' } }],
    [
      'addresses of version 6',
      {
        ipv6Enabled: true,
        ipam: { driver: { name: 'default' }, configs: [{ subnet: 'fd00::/64', gateway: 'fd00::1' }] },
      },
    ],
    [
      'settings from another network',
      { driverConfig: { name: 'macvlan' }, configFrom: { case: 'network', value: 'other' } },
    ],
  ])('may have %s', async (_what, spec) => {
    expect(await refusal(spec)).toBeUndefined();
  });

  it('needs a unique name, whatever the case', async () => {
    const f = fixture();
    await created(f);
    const taken = { code: Code.UNKNOWN, message: 'name conflicts with an existing object' };
    expect(await failure(created(f))).toEqual(taken);
    expect(await failure(created(f, { annotations: { name: 'BLUE' } }))).toEqual(taken);
  });

  it('for ingress is the only one', async () => {
    const f = fixture();
    const { id } = await created(f, { ingress: true });
    expect(await failure(created(f, { annotations: { name: 'other' }, ingress: true }))).toEqual({
      code: Code.ALREADY_EXISTS,
      message: `ingress network (${id}) is already present`,
    });
  });
});

describe('removing a network', () => {
  const remove = (f: Fixture, networkId: string) =>
    failure(f.control.removeNetwork({ networkId, name: 'ignored' }, CALL));

  it('needs the id of one', async () => {
    const f = fixture();
    expect(await remove(f, '')).toEqual({
      code: Code.INVALID_ARGUMENT,
      message: 'invalid argument: network_id must be given',
    });
    expect(await remove(f, 'nope')).toEqual({ code: Code.NOT_FOUND, message: 'network nope not found' });
  });

  it('works once no service and no living task uses it', async () => {
    const f = fixture();
    const { id } = await created(f);
    const { service } = await f.control.createService({ spec: serviceSpec({ networks: [{ target: id }] }) }, CALL);
    expect(await remove(f, id)).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: `network ${id} is in use by service ${service?.id ?? ''}`,
    });
    await f.control.removeService({ serviceId: service?.id ?? '' }, CALL);
    const status = create(TaskStatusSchema, { state: TaskState.RUNNING });
    const spec = { networks: [{ target: id }] };
    await f.put('task', task('t', { spec, status, desiredState: TaskState.RUNNING }));
    expect(await remove(f, id)).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: `network ${id} is in use by task t`,
    });
    await f.store.update((tx) => tx.update('task', { ...tx.get('task', 't')!, desiredState: TaskState.SHUTDOWN }));
    expect(await remove(f, id)).toBeUndefined();
    expect(f.get('network', id)).toBeUndefined();
  });

  it('waits for a task that got it from the deprecated list of its service', async () => {
    const f = fixture();
    const { id } = await created(f);
    await f.put('task', task('t', { networks: [{ network: { id } }], desiredState: TaskState.RUNNING }));
    expect(await remove(f, id)).toMatchObject({ message: `network ${id} is in use by task t` });
  });

  it('does not wait for running tasks of a removed service, as in stack rm', async () => {
    const f = fixture();
    const { id } = await created(f);
    const { service } = await f.control.createService({ spec: serviceSpec({ networks: [{ target: id }] }) }, CALL);
    const serviceId = service?.id ?? '';
    const status = create(TaskStatusSchema, { state: TaskState.RUNNING });
    const spec = { networks: [{ target: id }] };
    await f.put('task', task('t', { serviceId, spec, status, desiredState: TaskState.RUNNING }));
    await f.control.removeService({ serviceId }, CALL);
    expect(await remove(f, id)).toBeUndefined();
  });

  it('is refused for predefined networks', async () => {
    const f = fixture();
    await f.put(
      'network',
      network('n', { annotations: { name: 'host', labels: { 'com.docker.swarm.predefined': 'true' } } }),
    );
    expect(await remove(f, 'n')).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: 'network n (host) is a swarm predefined network and cannot be removed',
    });
  });

  it('is refused for ingress while a service publishes there', async () => {
    const f = fixture();
    const { id } = await created(f, { ingress: true });
    const ports = [{ targetPort: 80, publishMode: PortConfig_PublishMode.INGRESS }];
    const { service } = await f.control.createService({ spec: serviceSpec({ endpoint: { ports } }) }, CALL);
    expect(await remove(f, id)).toEqual({
      code: Code.FAILED_PRECONDITION,
      message: `ingress network cannot be removed because service ${service?.id ?? ''} depends on it`,
    });
    await f.control.removeService({ serviceId: service?.id ?? '' }, CALL);
    expect(await remove(f, id)).toBeUndefined();
  });
});
