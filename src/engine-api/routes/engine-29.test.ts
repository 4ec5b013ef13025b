import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { create, ENDPOINT_OPTIONS, isNameServer, TaskSchema } from '../../api/index.js';
import { parseSubnet, type Subnet } from '../../base/index.js';
import { FakeEngine } from '../../executors/docker/engine/fake-engine.test-helper.js';
import { fixture, network } from '../../manager/control-api/fixture.test-helper.js';
import { DockerClient } from '../../platform/docker-client/index.js';
import { DockerMachineEngine } from '../../platform/engine/machine-engine.js';
import { CopiedNetworks } from './copied-networks.js';
import { RoutesWorld } from './world.test-helper.js';

describe('a name server that is no address', () => {
  const spec = (Nameservers: readonly string[]) => ({
    Name: 'web',
    TaskTemplate: { ContainerSpec: { Image: 'x', DNSConfig: { Nameservers } } },
  });

  async function created() {
    const world = await new RoutesWorld().withCluster();
    const answer = await world.post('/services/create', spec(['10.1.1.1:53', '10.1.1.2']));
    const { ID } = answer.body as { ID: string };
    const update = async (servers: readonly string[]): Promise<unknown> => {
      await world.post(
        `/services/web/update?version=${world.fixture.get('service', ID)?.meta?.version?.index}`,
        spec(servers),
      );
      const runtime = world.fixture.get('service', ID)?.spec?.task?.runtime;
      return runtime?.case === 'container' && runtime.value.dnsConfig?.nameservers;
    };
    return { world, answer, update };
  }

  test('is accepted with a warning, and shown empty at every version', async () => {
    const { world, answer } = await created();
    expect(answer).toMatchObject({
      status: 201,
      body: { Warnings: [expect.stringContaining('name server "10.1.1.1:53" is not an IP address')] },
    });
    for (const version of ['1.41', '1.52']) {
      expect((await world.get(`/v${version}/services`)).body).toMatchObject([{ Spec: spec(['', '10.1.1.2']) }]);
    }
  });

  test('stays while clients send back what they saw, and goes with any change of the list', async () => {
    const { update } = await created();
    expect(await update(['', '10.1.1.2'])).toEqual(['10.1.1.1:53', '10.1.1.2']);
    expect(await update(['', '10.1.1.2', '10.1.1.3'])).toEqual(['10.1.1.2', '10.1.1.3']);
    expect(await (await created()).update(['10.1.1.2'])).toEqual(['10.1.1.2']);
  });

  test('is any text that Go does not read as one', () => {
    const good = ['10.1.1.1', '::1', '::ffff:10.1.1.1', 'fe80::1%eth0'];
    const bad = ['', 'dns', ' 10.1.1.1', '010.1.1.1', '10.1.1.1%eth0', '10.1.1.1/32', '[::1]', 'fe80::1%'];
    expect([...good, ...bad].filter(isNameServer)).toEqual(good);
  });
});

test('a client that is too old for the engine still gets its part of merged answers', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'swarmkit-engine-'));
  const engine = new FakeEngine();
  engine.versions = { oldest: '1.44', newest: '1.52' };
  engine.info = { Name: 'of-engine' };
  await new Promise<void>((resolve) => engine.server.listen(join(directory, 'sock'), resolve));
  const client = new DockerClient(`unix://${join(directory, 'sock')}`);
  onTestFinished(() => {
    client.close();
    engine.server.close();
    rmSync(directory, { recursive: true });
  });
  engine.lists = { networks: [{ Id: 'a', Name: 'near', Labels: {} }], volumes: { Volumes: [{ Name: 'kept' }] } };
  const world = await new RoutesWorld(new DockerMachineEngine(client)).withCluster();
  const paths = ['networks', 'volumes', 'info', 'version', 'containers/json?filters={"is-task":["true"]}'];
  expect(await Promise.all(paths.map(async (path) => (await world.get(`/v1.41/${path}`)).body))).toMatchObject([
    [{ Name: 'near' }],
    { Volumes: [{ Name: 'kept' }], Warnings: null },
    { Name: 'of-engine', Warnings: null },
    { MinAPIVersion: '1.44' },
    { message: 'client version 1.41 is too old' },
  ]);
});

test('a network shows its addresses in use from API 1.52 on', async () => {
  const usage = ['10.0.1.0/24', 'fd00::/64'].map((text) => ({
    subnet: parseSubnet(text) as Subnet,
    inUse: 3n,
    available: 253n,
  }));
  const [world, leader] = [new RoutesWorld(), fixture({ addressUsage: () => usage })];
  world.control = leader.control;
  await leader.put('network', network('n1', { annotations: { name: 'blue' } }));
  const counts = { IPsInUse: 3, DynamicIPsAvailable: 253 };
  expect((await world.get('/v1.52/networks/blue')).body).toHaveProperty('Status', {
    IPAM: { Subnets: { '10.0.1.0/24': counts, 'fd00::/64': counts } },
  });
  expect((await world.get('/v1.51/networks/blue')).body).not.toHaveProperty('Status');
});

test('an overlay network without IPv4 is refused at the versions that know the field', async () => {
  const world = await new RoutesWorld().withCluster();
  const body = { Name: 'six', Driver: 'overlay', EnableIPv4: false, EnableIPv6: true };
  expect(await world.post('/v1.48/networks/create', body)).toMatchObject({
    status: 400,
    body: { message: 'IPv4 cannot be disabled in a Swarm scoped network' },
  });
  expect((await world.post('/v1.47/networks/create', body)).status).toBe(201);
});

test.each([
  ['1.51', '*/*', 'application/json', '{'],
  ['1.52', '', 'application/jsonl', '{'],
  ['1.52', 'application/json-seq, application/x-ndjson', 'application/x-ndjson', '{'],
  ['1.52', 'application/jsonl;q=0.5, application/json-seq', 'application/json-seq', '\u001e'],
  ['1.44', 'application/json-seq; q=0', 'application/json', '{'],
])('events at API %s for a client that accepts "%s" are %s', async (version, accept, type, first) => {
  const world = new RoutesWorld({
    apiVersion: async () => '1.55',
    greet: async () => ({ builderVersion: undefined, isExperimental: false }),
    json: async <T>() => [] as T,
    stream: async () => ReadableStream.from(['{"timeNano":1}']),
  });
  const { headers, bytes } = await world.send('GET', `/v${version}/events?until=1`, undefined, { headers: { accept } });
  expect([headers['Content-Type'], Buffer.from(bytes).toString()[0]]).toEqual([type, first]);
});

test('bad values get 400 from API 1.52 on, and 500 before', async () => {
  const world = await new RoutesWorld().withCluster();
  const spec = { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'x' } } };
  await world.post('/services/create', spec);
  const statuses = async (version: string): Promise<readonly number[]> => [
    (await world.get(`/v${version}/services/web/logs`)).status,
    (await world.get(`/v${version}/services/web/logs?stdout=1&since=x`)).status,
    (await world.post(`/v${version}/services/web/update?version=1&registryAuthFrom=x`, spec)).status,
  ];
  const answers = Promise.all([statuses('1.51'), statuses('1.52')]);
  await world.clock.advance(1_000);
  expect(await answers).toEqual([
    [500, 500, 500],
    [400, 400, 400],
  ]);
});

test('the container of a task on another node shows its networks as the swarm knows them', () => {
  const task = create(TaskSchema, { networks: [{ network: { id: 'n1', spec: { annotations: { name: 'blue' } } } }] });
  const DriverOpts = { [ENDPOINT_OPTIONS.network]: 'n1', own: 'kept' };
  const container = {
    HostConfig: { NetworkMode: 'overlay-n1' },
    NetworkSettings: { Networks: { 'overlay-n1': { NetworkID: 'copy', DriverOpts }, bridge: { NetworkID: 'b' } } },
  };
  expect(CopiedNetworks.ofTask(task, container).container(container)).toEqual({
    HostConfig: { NetworkMode: 'blue' },
    NetworkSettings: {
      Networks: { blue: { NetworkID: 'n1', DriverOpts: { own: 'kept' } }, bridge: { NetworkID: 'b' } },
    },
  });
});
