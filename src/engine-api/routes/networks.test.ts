import { describe, expect, test } from 'vitest';

import { network, serviceSpec } from '../../manager/control-api/fixture.test-helper.js';
import { RoutesWorld } from './world.test-helper.js';

const message = (text: string): { readonly message: string } => ({ message: text });

/** Request bodies that all tests share. */
const overlay = (Name: string, more: object = {}): object => ({ Name, Driver: 'overlay', ...more });

async function world(): Promise<RoutesWorld> {
  const made = await new RoutesWorld().withCluster();
  await made.fixture.put(
    'network',
    network('id-host', { annotations: { name: 'host', labels: { 'com.docker.swarm.predefined': 'true' } } }),
  );
  await made.fixture.put('network', network('id-ingress', { annotations: { name: 'ingress' }, ingress: true }));
  return made;
}

describe('creating networks', () => {
  test('takes every field', async () => {
    const own = await world();
    const answer = await own.post('/networks/create', {
      ...overlay('ov', { Attachable: true, Internal: true, EnableIPv6: true, Labels: { a: 'b' }, Options: { c: 'd' } }),
      IPAM: {
        Options: { e: 'f' },
        Config: [
          { Subnet: '10.1.0.0/16', IPRange: '10.1.2.0/24', Gateway: '10.1.0.1', AuxiliaryAddresses: { r: '10.1.0.9' } },
        ],
      },
    });
    expect(answer).toMatchObject({ status: 201, body: { Id: expect.any(String), Warning: '' } });
    expect(own.fixture.get('network', (answer.body as { Id: string }).Id)?.spec).toMatchObject({
      annotations: { name: 'ov', labels: { a: 'b' } },
      driverConfig: { name: 'overlay', options: { c: 'd' } },
      attachable: true,
      internal: true,
      ipv6Enabled: true,
      ipam: {
        driver: { name: 'default', options: { e: 'f' } },
        configs: [{ subnet: '10.1.0.0/16', range: '10.1.2.0/24', gateway: '10.1.0.1', reserved: { r: '10.1.0.9' } }],
      },
    });
  });

  test('with a local driver requires the scope swarm', async () => {
    const own = await world();
    const local = { Name: 'near', Driver: 'macvlan', ConfigFrom: { Network: 'settings' } };
    expect((await own.post('/networks/create', local)).status).toBe(501);
    expect((await own.post('/networks/create', { Name: 'near' })).status).toBe(501);
    const answer = await own.post('/networks/create', { ...local, Scope: 'swarm' });
    expect(own.fixture.get('network', (answer.body as { Id: string }).Id)?.spec?.configFrom).toEqual({
      case: 'network',
      value: 'settings',
    });
  });

  test.each<[string, object, number, string]>([
    ['a name that is taken', overlay('ingress'), 409, 'network with name ingress already exists'],
    ['a name of a predefined network', overlay('host'), 409, 'network with name host already exists'],
    ['a name of every engine', overlay('none'), 403, 'operation is not permitted on predefined none network '],
    ['no name', overlay(' '), 400, 'invalid name: name is empty'],
    [
      'an unknown driver',
      { Name: 'n', Driver: 'weave' },
      404,
      'plugin "weave" not found: swarm networks have no driver plugins: use overlay, or bridge, host, ipvlan or macvlan, which are local to each node',
    ],
    ['a smaller scope', overlay('n', { Scope: 'local' }), 403, 'cannot downgrade network scope for overlay networks'],
    ['ingress on a bridge', { Name: 'n', Ingress: true }, 403, 'Ingress network can only be global scope network'],
    [
      'settings only, with what is not a setting',
      overlay('n', { ConfigOnly: true, Internal: true }),
      403,
      'configuration network can only contain network specific fields. Network operator fields like [ ingress | internal | attachable | scope ] are not supported.',
    ],
    [
      'settings only, from elsewhere',
      overlay('n', { ConfigOnly: true, ConfigFrom: { Network: 'x' } }),
      403,
      'a configuration network cannot depend on another configuration network',
    ],
    [
      'settings from elsewhere and its own',
      overlay('n', { ConfigFrom: { Network: 'x' }, IPAM: { Config: [{ Subnet: '10.0.0.0/24' }] } }),
      403,
      'user specified configurations are not supported if the network depends on a configuration network',
    ],
    [
      'settings from elsewhere and options',
      overlay('n', { ConfigFrom: { Network: 'x' }, Options: { a: 'b' } }),
      403,
      'network driver options are not supported if the network depends on a configuration network',
    ],
    [
      'a second ingress network',
      overlay('n', { Ingress: true }),
      409,
      'rpc error: code = AlreadyExists desc = ingress network (id-ingress) is already present',
    ],
    [
      'a subnet that is none',
      overlay('n', { IPAM: { Config: [{ Subnet: 'x' }] } }),
      400,
      'invalid network config:\ninvalid subnet x: invalid CIDR block notation',
    ],
    [
      'several faults in its addresses',
      overlay('n', {
        IPAM: {
          Config: [
            { Subnet: '10.78.1.5/24', IPRange: '10.0.0.0/8', Gateway: '10.78.2.1' },
            { Subnet: 'fd00::/64', IPRange: '10.0.0.0/24', AuxiliaryAddresses: { a: '10.0.0.1', b: 'x' } },
            { Subnet: '10.79.0.0/16', IPRange: '10.80.0.1/24' },
          ],
        },
      }),
      400,
      [
        'invalid network config:',
        '* invalid subnet 10.78.1.5/24: it should be 10.78.1.0/24',
        '* invalid ip-range 10.0.0.0/8: CIDR block is bigger than its parent subnet 10.78.1.5/24',
        "* invalid gateway 10.78.2.1: parent subnet 10.78.1.0/24 doesn't contain this address",
        '* invalid ip-range 10.0.0.0/24: parent subnet is an IPv6 block',
        '* invalid auxiliary address a: parent subnet is an IPv6 block',
        '* invalid auxiliary address b: invalid address',
        '* invalid ip-range 10.80.0.1/24: it should be 10.80.0.0/24',
        "* invalid ip-range 10.80.0.1/24: parent subnet 10.79.0.0/16 doesn't contain ip-range",
      ].join('\n'),
    ],
  ])('is refused with %s', async (_what, body, status, text) => {
    expect(await (await world()).post('/networks/create', body)).toMatchObject({ status, body: message(text) });
  });

  test('returns the error of the cluster to older clients, here for an invalid subnet', async () => {
    const body = overlay('n', { IPAM: { Config: [{ Subnet: '10.78.1.5/24' }] } });
    const text = 'ipam configuration: invalid subnet 10.78.1.5/24: it should be 10.78.1.0/24';
    expect(await (await world()).post('/v1.41/networks/create', body)).toMatchObject({
      status: 400,
      body: message(`rpc error: code = InvalidArgument desc = ${text}`),
    });
  });

  test('is refused for a network that only holds configuration', async () => {
    expect(await (await world()).post('/networks/create', { Name: 'n', ConfigOnly: true })).toMatchObject({
      status: 501,
    });
  });

  test('is refused on workers', async () => {
    const own = await world();
    own.status = { ...own.status, isManager: false };
    expect(await own.post('/networks/create', overlay('ov'))).toMatchObject({
      status: 403,
      body: { message: expect.stringMatching(/^This node is not a swarm manager\./) },
    });
  });
});

describe('lists', () => {
  const named = async (own: RoutesWorld, filters: object): Promise<readonly string[]> => {
    const { body } = await own.get(`/networks?filters=${encodeURIComponent(JSON.stringify(filters))}`);
    return (body as { Name: string }[]).map(({ Name }) => Name).sort();
  };

  test('are filtered', async () => {
    const own = await world();
    await own.post('/networks/create', overlay('blue', { Labels: { tier: 'data' } }));
    await own.post('/networks/create', overlay('green'));
    expect(await named(own, {})).toEqual(['blue', 'green', 'ingress']);
    expect((await own.get('/networks/')).body).toHaveLength(3);
    expect(await named(own, { name: ['e{2}'] })).toEqual(['green']);
    expect(await named(own, { name: ['('] })).toEqual([]);
    expect(await named(own, { id: ['id-'] })).toEqual(['ingress']);
    expect(await named(own, { label: ['tier'] })).toEqual(['blue']);
    expect(await named(own, { label: ['tier=other'] })).toEqual([]);
    expect(await named(own, { scope: ['local'] })).toEqual([]);
    expect(await named(own, { driver: ['bridge'] })).toEqual([]);
    expect(await named(own, { type: ['builtin'] })).toEqual([]);
    expect(await named(own, { dangling: ['1'] })).toEqual(['blue', 'green', 'ingress']);
    expect(await named(own, { dangling: ['false'] })).toEqual([]);
  });

  test.each([
    ['{"weird":["x"]}', 400, "invalid filter 'weird'"],
    ['{"type":["weird"]}', 500, "invalid filter: 'type'='weird'"],
    ['{"dangling":["1","0"]}', 400, 'got more than one value for filter key "dangling"'],
    ['{"dangling":["x"]}', 400, 'invalid value for filter \'dangling\', must be "true" (or "1"), or "false" (or "0")'],
  ])('refuse %s', async (filters, status, text) => {
    expect(await (await world()).get(`/networks?filters=${filters}`)).toMatchObject({ status, body: message(text) });
  });
});

describe('removing networks', () => {
  test('works by id, name and prefix', async () => {
    const own = await world();
    expect(await own.delete('/networks/id-in')).toMatchObject({ status: 204 });
    expect(own.fixture.get('network', 'id-ingress')).toBeUndefined();
  });

  test('is refused if the network is missing, predefined or in use', async () => {
    const own = await world();
    expect(await own.delete('/networks/nope')).toMatchObject({ status: 404, body: message('network nope not found') });
    expect(await own.delete('/networks/host')).toMatchObject({
      status: 403,
      body: message('host is a pre-defined network and cannot be removed'),
    });
    await own.post('/networks/create', overlay('blue'));
    const [blue] = (await own.get('/networks?filters={"name":["blue"]}')).body as [{ Id: string }];
    await own.fixture.control.createService(
      { spec: serviceSpec({ networks: [{ target: blue.Id }] }) },
      { signal: new AbortController().signal },
    );
    expect(await own.delete('/networks/blue')).toMatchObject({
      status: 400,
      body: { message: expect.stringContaining('FailedPrecondition desc = network') },
    });
    expect(await own.post('/networks/prune')).toMatchObject({ status: 200, body: { NetworksDeleted: null } });
  });
});

describe('pruning networks', () => {
  test('removes unused networks that match the filters, except ingress', async () => {
    const own = await world();
    for (const [name, label] of [
      ['a', 'one'],
      ['b', 'two'],
      ['c', 'three'],
    ] as const) {
      await own.post('/networks/create', overlay(name, { Labels: { [label]: '' } }));
    }
    const prune = async (filters: object) =>
      (await own.post(`/networks/prune?filters=${JSON.stringify(filters)}`)).body as { NetworksDeleted: unknown };
    expect(await prune({ until: ['1h'] })).toEqual({ NetworksDeleted: null });
    expect(await prune({ label: ['one'] })).toEqual({ NetworksDeleted: ['a'] });
    expect(await prune({ 'label!': ['three'] })).toEqual({ NetworksDeleted: ['b'] });
    expect(await prune({ until: ['2100-01-01T00:00:00Z'] })).toEqual({ NetworksDeleted: ['c'] });
    expect(own.fixture.get('network', 'id-ingress')).toBeDefined();
  });

  test.each([
    ['{"until":["x"]}', 'failed to parse value as time or duration: "x"'],
    ['{"until":["1h","2h"]}', 'more than one until filter specified'],
    ['{"name":["x"]}', "invalid filter 'name'"],
  ])('refuses %s', async (filters, text) => {
    expect(await (await world()).post(`/networks/prune?filters=${filters}`)).toMatchObject({
      status: 400,
      body: message(text),
    });
  });
});

describe('containers', () => {
  test.each(['connect', 'disconnect'])('cannot %s here', async (verb) => {
    expect(await (await world()).post(`/networks/ingress/${verb}`, { Container: 'c' })).toMatchObject({
      status: 404,
      body: message('No such container: c'),
    });
  });

  test('of a service look up all their networks in one request', async () => {
    const own = await world();
    const names = ['a', 'b', 'c'];
    for (const name of names) await own.post('/networks/create', overlay(name));
    own.fixture.lookups.length = 0;
    const TaskTemplate = { ContainerSpec: { Image: 'x' }, Networks: names.map((Target) => ({ Target })) };
    expect(await own.post('/services/create', { Name: 's', TaskTemplate })).toMatchObject({ status: 201 });
    const lists = own.fixture.lookups.filter(({ table, by }) => table === 'network' && by.kind === 'all');
    expect(lists).toHaveLength(1);
  });

  test('of a service cannot use the network none', async () => {
    const own = await world();
    const answer = await own.post('/services/create', {
      Name: 's',
      TaskTemplate: { ContainerSpec: { Image: 'x' }, Networks: [{ Target: 'none' }] },
    });
    expect(answer).toMatchObject({
      status: 404,
      body: message('could not find the corresponding predefined swarm network: network none not found'),
    });
  });
});
