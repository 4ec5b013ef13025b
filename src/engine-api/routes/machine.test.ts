import { describe, expect, test } from 'vitest';

import { DAY_MS } from '../../base/index.js';
import { KEPT_IMAGE_HEADER } from '../../features/images/model/image-names.js';
import { network, NOW_MS } from '../../manager/control-api/fixture.test-helper.js';
import { ApiError } from '../http/index.js';
import type { MachineCall, MachineEngine, MachineGreeting } from './machine-engine.js';
import { RoutesWorld } from './world.test-helper.js';

/** An engine that answers `METHOD path` with prepared responses and records its calls. */
class FakeEngine implements MachineEngine {
  readonly calls: string[] = [];
  isAway = false;

  constructor(
    readonly answers: Readonly<Record<string, unknown>> = {},
    readonly newest = '1.51',
  ) {}

  async apiVersion(): Promise<string> {
    if (this.isAway) throw new ApiError('unavailable', 'away');
    return this.newest;
  }

  async greet(): Promise<MachineGreeting> {
    if (this.isAway) throw new ApiError('unavailable', 'away');
    return { builderVersion: '2', isExperimental: true };
  }

  async json<T>({ method, path, query }: MachineCall): Promise<T> {
    if (this.isAway) throw new ApiError('unavailable', 'away');
    const text = query?.toString() ?? '';
    this.calls.push(`${method} ${path}${text === '' ? '' : `?${decodeURIComponent(text)}`}`);
    const answers: Readonly<Record<string, unknown>> = { 'GET /networks': [], ...this.answers };
    const answer = answers[`${method} ${path}`];
    if (answer === undefined) throw ApiError.ofStatus(404, `no ${path}`);
    if (answer instanceof Error) throw answer;
    return answer as T;
  }

  async stream(call: MachineCall, signal: AbortSignal): Promise<AsyncIterable<string>> {
    const lines = await this.json<readonly string[]>(call);
    return (async function* given(): AsyncIterable<string> {
      yield* lines;
      signal.throwIfAborted();
    })();
  }
}

const machineNetwork = (Id: string, Name: string, more: object = {}): object => ({
  Id,
  Name,
  Created: '1970-01-01T00:00:00Z',
  Labels: {},
  ...more,
});

const NETWORKS = [
  machineNetwork('aa11', 'bridge'),
  machineNetwork('aa22', 'near'),
  machineNetwork('aa33', 'blue', { Labels: { 'com.docker.swarm.network.id': 'id-blue' } }),
];

async function withNetworks(answers: Readonly<Record<string, unknown>> = {}): Promise<[RoutesWorld, FakeEngine]> {
  const engine = new FakeEngine({ 'GET /networks': NETWORKS, ...answers });
  const world = await new RoutesWorld(engine).withCluster();
  await world.fixture.put('network', network('id-blue', { annotations: { name: 'blue' } }));
  const predefined = { 'com.docker.swarm.predefined': 'true' };
  await world.fixture.put('network', network('id-bridge', { annotations: { name: 'bridge', labels: predefined } }));
  return [world, engine];
}

const namesIn = (body: unknown): readonly string[] => (body as { Name: string }[]).map(({ Name }) => Name);

test.each([
  ['HEAD', '/containers/a/archive?path=x'],
  ['POST', '/containers/create?name=a'],
  ['POST', '/containers/a/start'],
  ['POST', '/containers/a/attach'],
  ['PUT', '/containers/a/archive'],
  ['DELETE', '/containers/a'],
  ['GET', '/images/registry/web:1/json'],
  ['POST', '/exec/a/start'],
  ['GET', '/exec/a/json'],
  ['POST', '/build'],
  ['POST', '/build/prune'],
  ['POST', '/commit'],
  ['GET', '/plugins'],
  ['POST', '/auth'],
  ['GET', '/distribution/web/json'],
  ['POST', '/session'],
  ['POST', '/grpc'],
  ['GET', '/system/df'],
  ['POST', '/networks/near/connect'],
])('%s %s is for the engine of the machine', async (method, path) => {
  expect(await new RoutesWorld(new FakeEngine()).send(method, path)).toMatchObject({ passOn: {} });
});

test('the filter is-task selects containers by their label', async () => {
  const listed = [
    { Id: 'a', Labels: { 'com.docker.swarm.task': '' } },
    { Id: 'b', Labels: null },
  ];
  const engine = new FakeEngine({ 'GET /containers/json': listed });
  const world = new RoutesWorld(engine);
  const get = (isTask: boolean): Promise<unknown> =>
    world.get(`/containers/json?all=1&filters={"is-task":["${isTask}"],"name":["x"]}`);
  expect(await get(true)).toMatchObject({ status: 200, body: [{ Id: 'a' }] });
  expect(await get(false)).toMatchObject({ status: 200, body: [{ Id: 'b' }] });
  expect(engine.calls[1]).toBe('GET /containers/json?all=1&filters={"name":["x"]}');
});

describe("a task's secrets and configs", () => {
  const Labels = { 'com.docker.swarm.task.id': 't1' };
  const [secret, config] = ['/run/swarmd/t1/secrets/0', '/run/swarmd/t1/configs/1'];
  const points = [
    { Type: 'volume', Name: 'data', Source: '/v/data', Destination: '/data', Driver: 'local', RW: true },
    { Type: 'bind', Source: '/srv/secrets/0', Destination: '/srv', RW: false, Propagation: 'rslave' },
  ];
  const requested = [{ Source: 'data', Target: '/data/', VolumeOptions: { Subpath: 'db', Labels } }];
  const Mounts = [
    ...points,
    { Type: 'bind', Source: secret, Destination: '/run/secrets/pw', RW: false },
    { Type: 'bind', Source: config, Destination: '/app.conf', RW: false },
  ];
  const HostConfig = {
    Mounts: [...requested, { Source: secret, Target: '/run/secrets/pw' }],
    Binds: [`${config}:/app.conf:ro,Z`],
  };
  const world = new RoutesWorld(
    new FakeEngine({
      'GET /containers/json': [{ Labels, Mounts }],
      'GET /containers/app/json': { Config: { Labels }, Mounts, HostConfig },
      'GET /containers/plain/json': { Config: { Labels: null }, Mounts: [{ ...points[0], Name: 'other' }] },
    }),
  );
  const created = async (given: object) => {
    const { passOn, status } = await world.post('/containers/create', { Image: 'tar', HostConfig: given });
    const { HostConfig: sent = given } = JSON.parse(Buffer.from(passOn?.body ?? Buffer.from('{}')).toString()) as {
      HostConfig?: object;
    };
    return passOn === undefined ? status : sent;
  };

  test('are not among its mounts', async () => {
    expect((await world.get('/containers/json')).body).toMatchObject([{ Mounts: points }]);
    expect((await world.get('/containers/app/json')).body).toEqual({
      Config: { Labels },
      Mounts: points,
      HostConfig: { Mounts: requested, Binds: null },
    });
  });

  test('are not passed on with its volumes', async () => {
    const VolumeOptions = { NoCopy: true, DriverConfig: { Name: 'local' }, Subpath: 'db' };
    expect(await created({ VolumesFrom: ['app'] })).toEqual({
      VolumesFrom: null,
      Mounts: [
        { Type: 'volume', Source: 'data', Target: '/data', ReadOnly: false, VolumeOptions },
        {
          Type: 'bind',
          Source: '/srv/secrets/0',
          Target: '/srv',
          ReadOnly: true,
          BindOptions: { Propagation: 'rslave' },
        },
      ],
    });
    expect(await created({ VolumesFrom: ['app', 'plain:ro'], Binds: ['/mine:/srv/'] })).toMatchObject({
      Mounts: [{ Source: 'other', ReadOnly: true }],
    });
    expect(await created({ VolumesFrom: ['plain'] })).toEqual({ VolumesFrom: ['plain'] });
    for (const wrong of ['app:rslave', 'gone', '']) expect(await created({ VolumesFrom: [wrong] })).toBe(400);
  });
});

describe('containers in networks of the swarm', () => {
  const labels = { 'com.docker.swarm.network.id': 'id-blue', 'com.docker.swarm.network.name': 'blue' };
  const copy = machineNetwork('aa44', 'overlay-id-blue', { Driver: 'swarmkit-ts-overlay', Labels: labels });
  const inEngine = {
    Id: 'c1',
    Labels: null,
    HostConfig: { NetworkMode: 'overlay-id-blue' },
    NetworkSettings: { Networks: { 'overlay-id-blue': { NetworkID: 'aa44', IPAddress: '10.0.1.5' } } },
  };
  const shown = {
    Id: 'c1',
    HostConfig: { NetworkMode: 'blue' },
    NetworkSettings: { Networks: { blue: { NetworkID: 'id-blue', IPAddress: '10.0.1.5' } } },
  };

  test('are listed, filtered and inspected with the ids and names of the swarm networks', async () => {
    const answers = { 'GET /containers/json': [inEngine], 'GET /containers/c1/json': inEngine };
    const engine = new FakeEngine({ 'GET /networks': [copy], ...answers });
    const world = new RoutesWorld(engine);
    for (const given of ['blue', 'id-bl']) {
      const { body } = await world.get(`/containers/json?filters={"network":["${given}"]}`);
      expect(body).toEqual([{ ...shown, Labels: null }]);
      expect(engine.calls.at(-1)).toBe(`GET /containers/json?filters={"network":["${given}","aa44"]}`);
    }
    expect((await world.get('/containers/c1/json')).body).toEqual({ ...shown, Labels: null });
  });

  test('are filtered in the form that the client uses for its other filters', async () => {
    const engine = new FakeEngine({ 'GET /networks': [copy], 'GET /containers/json': [] });
    await new RoutesWorld(engine).get('/containers/json?filters={"name":{"x":true},"network":{"blue":true}}');
    expect(engine.calls.at(-1)).toBe(
      'GET /containers/json?filters={"name":{"x":true},"network":{"blue":true,"aa44":true}}',
    );
  });

  const event = (id: string, name: string, type: string): string =>
    `{"Type":"network","Action":"connect","Actor":{"ID":"${id}","Attributes":{"container":"c1","name":"${name}","type":"${type}"}},"timeNano":1234567890123456789}`;
  const lines = [event('aa44', 'overlay-id-blue', 'swarmkit-ts-overlay'), event('aa22', 'near', 'bridge')];

  test.each([
    ['blue', ['id-blue']],
    ['bl', ['id-blue']],
    ['id-bl', ['id-blue']],
    ['near', ['aa22']],
    ['green', []],
  ])('have their events filtered by the network %s, without delaying the subscription', async (given, ids) => {
    const engine = new FakeEngine({ 'GET /networks': [copy], 'GET /events': lines });
    const filters = JSON.stringify({ network: { [given]: true }, event: { connect: true } });
    const { bytes } = await new RoutesWorld(engine).get(`/events?until=0&filters=${filters}`);
    expect(engine.calls[0]).toBe('GET /events?until=0&filters={"event":{"connect":true}}');
    expect(String(Buffer.from(bytes)).match(/(?<="ID":")[\w-]+/g) ?? []).toEqual(ids);
  });

  test('have these ids and names in network events, too', async () => {
    const world = new RoutesWorld(new FakeEngine({ 'GET /networks': [copy], 'GET /events': lines }));
    const until = world.clock.nowMs() / 1000;
    const told = String(Buffer.from((await world.get(`/events?since=0&until=${until}`)).bytes));
    expect(told.trim().split('\n').toSorted()).toEqual([
      event('aa22', 'near', 'bridge'),
      event('id-blue', 'blue', 'overlay'),
    ]);
  });
});

describe('networks', () => {
  test('of the cluster are listed first, without their local copies', async () => {
    const [world, engine] = await withNetworks();
    expect(namesIn((await world.get('/networks?filters={"label":["a"]}')).body)).toEqual(['bridge', 'near']);
    expect(engine.calls).toEqual(['GET /networks?filters={"label":["a"]}']);
    expect(namesIn((await world.get('/networks')).body)).toEqual(['blue', 'bridge', 'near']);
  });

  test('that are predefined are found in the swarm with scope=swarm, or else in the engine', async () => {
    const [world] = await withNetworks();
    expect(await world.get('/networks/bridge?scope=swarm')).toMatchObject({ status: 200, body: { Id: 'id-bridge' } });
    expect(await world.get('/networks/bridge')).toMatchObject({ passOn: { target: '/networks/aa11' } });
  });

  test('of the cluster are shown as their local copies on workers', async () => {
    const [world] = await withNetworks();
    world.status = { ...world.status, isManager: false };
    expect(namesIn((await world.get('/networks')).body)).toEqual(['blue', 'bridge', 'near']);
    expect(await world.get('/networks/blue')).toMatchObject({ passOn: { target: '/networks/aa33' } });
  });

  test('that this node has joined show their peers, and with verbose their services', async () => {
    const copy: { Containers: object } = { Containers: { c1: {} } };
    const [world] = await withNetworks({ 'GET /networks/aa33': copy });
    world.joinedNetworks = [
      {
        network: network('id-blue', { annotations: { name: 'blue' } }),
        endpoints: async () => ({
          balancer: { endpointId: 'e0', address: '10.0.1.9/24', mac: '02:00:00:00:00:01' },
          peers: [{ name: 'n1', host: '192.0.2.1' }],
          services: [
            {
              name: 'web',
              virtualAddress: '10.0.1.2',
              ports: [{ targetPort: 80, publishedPort: 8080 }],
              tasks: [
                { name: 'web.1.t1', endpointId: 'e1', address: '10.0.1.3', host: '192.0.2.1' },
                { name: 'web.2.t2', endpointId: 'e2', address: '10.0.1.4', host: undefined },
              ],
            },
            { name: 'dnsrr', virtualAddress: '<nil>', ports: [], tasks: [] },
          ],
        }),
      },
    ];
    const plain = {
      Id: 'id-blue',
      Scope: 'swarm',
      Labels: {},
      Containers: { c1: {}, 'lb-blue': { Name: 'blue-endpoint', EndpointID: 'e0', IPv4Address: '10.0.1.9/24' } },
      Peers: [{ Name: 'n1', IP: '192.0.2.1' }],
    };
    const tasks = [
      { Name: 'web.1.t1', EndpointID: 'e1', EndpointIP: '10.0.1.3', Info: { 'Host IP': '192.0.2.1' } },
      { Name: 'web.2.t2', EndpointID: 'e2', EndpointIP: '10.0.1.4', Info: null },
    ];
    const web = { VIP: '10.0.1.2', Ports: ['Target: 80, Publish: 8080'], LocalLBIndex: 0, Tasks: tasks };
    for (const isManager of [true, false]) {
      world.status = { ...world.status, isManager };
      const { body } = await world.get('/networks/blue');
      expect(body).toMatchObject(plain);
      expect(body).not.toHaveProperty('Services');
      expect((await world.get('/networks/blue?verbose=true')).body).toMatchObject({
        ...plain,
        Services: { web, dnsrr: { VIP: '' } },
      });
      expect(namesIn((await world.get('/networks')).body)).toEqual(['blue', 'bridge', 'near']);
    }
    copy.Containers = {};
    expect(((await world.get('/networks/blue')).body as typeof copy).Containers).toEqual({});
  });

  test('of the cluster are shown while the engine is unreachable, others return an error', async () => {
    const [world, engine] = await withNetworks();
    engine.isAway = true;
    expect(namesIn((await world.get('/networks')).body)).toEqual(['blue']);
    expect(await world.get('/networks/blue')).toMatchObject({ status: 200 });
    expect(await world.get('/networks/near')).toMatchObject({ status: 503, body: { message: 'away' } });
  });

  test('are found by id, name or prefix, in the swarm and in the engine', async () => {
    const [world] = await withNetworks({ 'GET /networks/aa33': { Containers: { c1: {} } } });
    expect(await world.get('/networks/blue')).toMatchObject({ body: { Id: 'id-blue', Containers: { c1: {} } } });
    expect(await world.get('/networks/near?verbose=1')).toMatchObject({
      passOn: { target: '/networks/aa22?verbose=1' },
    });
    expect(await world.get('/networks/aa2')).toMatchObject({ passOn: { target: '/networks/aa22' } });
    expect(await world.get('/networks/aa33')).toMatchObject({ body: { Id: 'id-blue', Name: 'blue' } });
    expect(await world.get('/networks/near?scope=swarm')).toMatchObject({ status: 404 });
    expect(await world.get('/networks/aa')).toMatchObject({
      status: 400,
      body: { message: '2 matches found based on ID prefix: network aa is ambiguous' },
    });
  });

  test('are created by the engine or the swarm, depending on driver and scope', async () => {
    const [world] = await withNetworks();
    const post = (body: object): Promise<unknown> => world.post('/networks/create', body);
    expect(await post({ Name: 'new' })).toMatchObject({ passOn: {} });
    expect(await post({ Name: 'new', ConfigOnly: true })).toMatchObject({ passOn: {} });
    expect(await post({ Name: 'new', Driver: 'overlay' })).toMatchObject({ status: 201 });
    const message = expect.stringMatching(/^network with name near already exists: .* "docker network rm near" first$/);
    const taken = { status: 409, body: { message } };
    expect(await post({ Name: 'near', Driver: 'overlay' })).toMatchObject(taken);
    expect(await post({ Name: 'blue' })).toMatchObject({ status: 409 });
  });

  test('of a plugin are created in the engine', async () => {
    const body = { Name: 'new', Driver: 'weave' };
    const [world] = await withNetworks({
      'POST /networks/create': { Id: 'aa66' },
      'GET /networks/aa66': { Scope: 'local' },
    });
    expect(await world.post('/networks/create', body)).toMatchObject({ status: 201, body: { Id: 'aa66' } });
  });

  test.each([
    [
      'This node is not a swarm manager. Use "docker swarm init"',
      /^network driver weave is not supported in swarm mode.* overlay$/,
    ],
    ['the plugin is out of addresses', /^the plugin is out of addresses$/],
  ])('of a plugin are refused for the true reason if the engine says: %s', async (said, message) => {
    const [world] = await withNetworks({ 'POST /networks/create': ApiError.ofStatus(500, said) });
    expect(await world.post('/networks/create', { Name: 'new', Driver: 'weave' })).toMatchObject({
      status: 500,
      body: { message: expect.stringMatching(message) },
    });
  });

  test('of a plugin with global scope are refused, also if the engine creates them', async () => {
    const [world, machine] = await withNetworks({
      'POST /networks/create': { Id: 'aa66' },
      'GET /networks/aa66': { Scope: 'global' },
      'DELETE /networks/aa66': {},
    });
    expect(await world.post('/networks/create', { Name: 'new', Driver: 'weave' })).toMatchObject({
      status: 500,
      body: { message: expect.stringContaining('not supported in swarm mode') },
    });
    expect(machine.calls.at(-1)).toContain('DELETE /networks/aa66');
  });

  test('are removed and pruned in the engine and in the swarm, unless they are in use', async () => {
    const inUse = ApiError.ofStatus(403, 'has active endpoints');
    const [world, engine] = await withNetworks({
      'GET /networks': [
        ...NETWORKS,
        machineNetwork('aa44', 'used'),
        machineNetwork('aa55', 'form', { ConfigOnly: true }),
      ],
      'DELETE /networks/aa22': null,
      'DELETE /networks/aa44': inUse,
    });
    expect(await world.delete('/networks/near')).toMatchObject({ passOn: { target: '/networks/aa22' } });
    expect(await world.post('/networks/prune')).toMatchObject({ body: { NetworksDeleted: ['near', 'blue'] } });
    expect(engine.calls.filter((call) => call.startsWith('DELETE'))).toEqual([
      'DELETE /networks/aa22',
      'DELETE /networks/aa44',
    ]);
  });

  test('are gone as soon as the swarm has removed them, even if the engine still has its copy', async () => {
    const [world] = await withNetworks();
    expect(await world.delete('/networks/blue')).toMatchObject({ status: 204 });
    expect(namesIn((await world.get('/networks')).body)).toEqual(['bridge', 'near']);
    expect(await world.get('/networks/blue')).toMatchObject({ status: 404 });
    expect(await world.delete('/networks/blue')).toMatchObject({ status: 404 });
    expect(await world.post('/networks/create', { Name: 'blue', Driver: 'overlay' })).toMatchObject({ status: 201 });
    const template = { ContainerSpec: { Image: 'x' }, Networks: [{ Target: 'blue' }] };
    expect(await world.post('/services/create', { Name: 's', TaskTemplate: template })).toMatchObject({ status: 201 });
  });

  test('of the engine cannot be used with services', async () => {
    const [world] = await withNetworks();
    const template = { ContainerSpec: { Image: 'x' }, Networks: [{ Target: 'near' }] };
    expect(await world.post('/services/create', { Name: 's', TaskTemplate: template })).toMatchObject({
      status: 403,
      body: { message: expect.stringContaining('The network near cannot be used with services.') },
    });
  });
});

describe('volumes', () => {
  const cluster = { Name: 'shared', Driver: 'csi', ClusterVolumeSpec: { AccessMode: { MountVolume: {} } } };

  async function withVolumes(answers: Readonly<Record<string, unknown>> = {}): Promise<[RoutesWorld, FakeEngine]> {
    const engine = new FakeEngine({ 'GET /volumes': { Volumes: [{ Name: 'own' }], Warnings: ['w'] }, ...answers });
    const world = await new RoutesWorld(engine).withCluster();
    expect(await world.post('/volumes/create', cluster)).toMatchObject({ status: 201 });
    return [world, engine];
  }

  test('of the engine are listed first, and a warning says if it is unreachable', async () => {
    const [world, engine] = await withVolumes();
    const listed = { Volumes: [{ Name: 'own' }, { Name: 'shared' }], Warnings: ['w'] };
    expect((await world.get('/volumes')).body).toMatchObject(listed);
    engine.isAway = true;
    expect((await world.get('/volumes')).body).toMatchObject({ Volumes: [{ Name: 'shared' }], Warnings: ['away'] });
    expect(await world.get('/volumes/shared')).toMatchObject({ status: 200 });
    expect(await world.get('/volumes/own')).toMatchObject({ status: 503 });
  });

  test('are looked for on the machine, then in the cluster', async () => {
    const inUse = ApiError.ofStatus(409, 'volume is in use');
    const [world] = await withVolumes({ 'GET /volumes/own': { Name: 'own' }, 'DELETE /volumes/own': inUse });
    expect(await world.get('/volumes/own')).toMatchObject({ status: 200, body: { Name: 'own' } });
    expect(await world.get('/volumes/shared')).toMatchObject({ status: 200, body: { Name: 'shared' } });
    expect(await world.delete('/volumes/own')).toMatchObject({ status: 409, body: { message: 'volume is in use' } });
    expect(await world.delete('/volumes/nope')).toMatchObject({ status: 404 });
    expect(await world.delete('/volumes/nope?force=1')).toMatchObject({ status: 204 });
    expect(await world.delete('/volumes/shared')).toMatchObject({ status: 204 });
    expect(await world.post('/volumes/create', { Name: 'new' })).toMatchObject({ passOn: {} });
  });

  test('are pruned by the engine', async () => {
    const [world] = await withVolumes();
    expect(await world.post('/volumes/prune')).toMatchObject({ passOn: {} });
  });
});

describe('the engine itself', () => {
  const answers = {
    'GET /info': { Containers: 3, Swarm: { LocalNodeState: 'inactive' }, Warnings: ['no swap'] },
    'GET /version': { Version: '20.10', ApiVersion: '1.41', MinAPIVersion: '1.12', Components: [{ Name: 'Engine' }] },
  };

  test('provides the data of the machine, and we add the swarm', async () => {
    const world = await new RoutesWorld(new FakeEngine(answers)).withCluster();
    expect((await world.get('/info')).body).toMatchObject({
      Containers: 3,
      Swarm: { LocalNodeState: 'active', ControlAvailable: true },
      Warnings: ['no swap'],
    });
    expect((await world.get('/version')).body).toMatchObject({
      Version: '20.10',
      ApiVersion: '1.41',
      MinAPIVersion: '1.24',
      Components: [
        { Name: 'Engine' },
        { Name: 'swarmkit-ts', Version: '1.2.3', Details: { ApiVersion: '1.51', MinAPIVersion: '1.24' } },
      ],
    });
  });

  test.each([
    ['1.41', '1.41'],
    ['1.54', '1.51'],
  ])('of version %s makes clients use %s, which both understand', async (newest, spoken) => {
    const world = new RoutesWorld(new FakeEngine(answers, newest));
    const { headers } = await world.get('/_ping');
    expect(headers).toMatchObject({ 'Api-Version': spoken, 'Builder-Version': '2', 'Docker-Experimental': 'true' });
    expect((await world.get('/swarm')).headers).toMatchObject({ 'Api-Version': spoken });
    expect(await world.post('/containers/create', {})).toMatchObject({ version: { text: spoken } });
    expect(await world.post('/v1.51/containers/create', {})).toMatchObject({ version: { text: '1.51' } });
  });

  test('may be unreachable or silent: a ping is answered all the same', async () => {
    const engine = new FakeEngine(answers);
    engine.isAway = true;
    const ours = { 'Api-Version': '1.51', 'Docker-Experimental': 'false' };
    expect(await new RoutesWorld(engine).get('/_ping')).toMatchObject({ status: 200, headers: ours });
    const silent = new FakeEngine(answers);
    silent.greet = silent.apiVersion = () => new Promise<never>(() => undefined);
    const world = new RoutesWorld(silent);
    const asked = world.get('/_ping');
    for (let waited = 0; waited < 3; waited++) await world.clock.advance(2_000);
    expect(await asked).toMatchObject({ status: 200, headers: ours });
  });

  test('may be unreachable: info shows the swarm all the same', async () => {
    const engine = new FakeEngine(answers);
    engine.isAway = true;
    const world = await new RoutesWorld(engine).withCluster();
    const shown = { Swarm: { LocalNodeState: 'active' }, Warnings: ['WARNING: away'] };
    expect((await world.get('/info')).body).toMatchObject(shown);
    expect((await world.get('/version')).body).toMatchObject({ Version: '1.2.3' });
    expect(await world.get('/events')).toMatchObject({ status: 503 });
  });

  test('has its events merged with those of the swarm in order of time', async () => {
    const line = (id: string, timeNano: number): string => `{"Actor":{"ID":"${id}"},"timeNano":${timeNano}}`;
    const engine = new FakeEngine({ 'GET /events': [line('late', 9e18), line('early', 1)] });
    const world = await new RoutesWorld(engine).withCluster();
    const ended = new AbortController();
    const running = world.events.run(ended.signal);
    await world.fixture.put('network', network('n1', { annotations: { name: 'n1' } }));
    await expect.poll(() => world.events.history().length).toBe(1);
    await world.clock.advance(NOW_MS - world.clock.nowMs() + 60_000);
    const until = world.clock.nowMs() / 1000;
    const lines = String(Buffer.from((await world.get(`/events?since=0&until=${until}`)).bytes))
      .trim()
      .split('\n');
    expect(lines.map((text) => (JSON.parse(text) as { Actor: { ID: string } }).Actor.ID)).toEqual([
      'early',
      'n1',
      'late',
    ]);
    expect(engine.calls).toContain(`GET /events?since=0&until=${until}`);
    ended.abort();
    await running;
  });

  test('gets a subscription before any other request, and delays no subscription to the swarm', async () => {
    const engine = new FakeEngine({ 'GET /events': [] });
    const world = await new RoutesWorld(engine).withCluster();
    const ended = new AbortController();
    const running = world.events.run(ended.signal);
    const create = async (name: string): Promise<void> => {
      await world.fixture.put('network', network(name, { annotations: { name } }));
      await world.clock.settle();
    };
    await create('before');
    const stream = engine.stream.bind(engine);
    engine.stream = (call, signal) => create('meanwhile').then(() => stream(call, signal));
    const answer = world.get('/events', ended.signal);
    await expect.poll(() => engine.calls).toHaveLength(2);
    await create('after');
    ended.abort();
    expect(engine.calls[0]).toBe('GET /events');
    expect(String(Buffer.from((await answer).bytes)).match(/(?<="ID":")\w+/g)).toEqual(['meanwhile', 'after']);
    await running;
  });
});

test("hides the swarm's password if a registry repeats it in the lookup of a digest", async () => {
  const path = '/distribution/a.org/web:1/json';
  const world = new RoutesWorld(new FakeEngine({ [`GET ${path}`]: ApiError.ofStatus(401, 'open-sesame is wrong') }));
  world.logins.set('a.org/web:1', btoa('{"password":"open-sesame"}'));
  expect(await world.get(path)).toMatchObject({ status: 401, body: { message: '(hidden) is wrong' } });
});

describe('the look-up of an image that a stack keeps', () => {
  const answer = { Descriptor: { digest: 'sha256:new' } };

  function registryWith(image: string) {
    const path = `/distribution/${image}/json`;
    const engine = new FakeEngine({ [`GET ${path}`]: answer });
    const world = new RoutesWorld(engine);
    world.logins.set(image, btoa('{}'));
    /** Returns how often the registry has been asked so far. */
    const lookUp = async (keptImage?: string): Promise<number> => {
      const headers = keptImage === undefined ? {} : { [KEPT_IMAGE_HEADER]: keptImage };
      expect(await world.send('GET', path, undefined, { headers })).toMatchObject({ status: 200, body: answer });
      return engine.calls.filter((call) => call.endsWith(path)).length;
    };
    return { world, lookUp };
  }

  test('asks Docker Hub once a day for an official image', async () => {
    const { world, lookUp } = registryWith('redis:8');
    expect([await lookUp('old'), await lookUp('old')]).toEqual([1, 1]);
    await world.clock.advance(DAY_MS);
    expect([await lookUp('old'), await lookUp('old')]).toEqual([2, 2]);
  });

  test('asks again once the stack has another image, and whenever the answer is needed', async () => {
    const { lookUp } = registryWith('redis:8');
    expect([await lookUp('old'), await lookUp('newer'), await lookUp(), await lookUp()]).toEqual([1, 2, 3, 4]);
  });

  test.each(['ann/web:1', 'a.org/library/web:1'])('asks each time for %s, which the user may push', async (image) => {
    const { lookUp } = registryWith(image);
    expect([await lookUp('old'), await lookUp('old')]).toEqual([1, 2]);
  });
});
