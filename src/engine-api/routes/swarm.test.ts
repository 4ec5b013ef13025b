import { create } from '@bufbuild/protobuf';
import { describe, expect, test } from 'vitest';

import { Control, WeightedPeerSchema } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { formatUnlockKey } from '../../ca/index.js';
import { RAFT_TEXTS } from '../../consensus/group/index.js';
import { node } from '../../manager/control-api/fixture.test-helper.js';
import { createClient, type RpcChannel } from '../../rpc/index.js';
import { ApiError } from '../http/index.js';
import { RoutesWorld } from './world.test-helper.js';

describe('init', () => {
  test('passes on the options of the request, and returns the node id', async () => {
    const world = await new RoutesWorld().withCluster();
    const answer = await world.post('/swarm/init', {
      ListenAddr: '0.0.0.0',
      AdvertiseAddr: 'eth0',
      DataPathAddr: 'eth1',
      DataPathPort: 5000,
      ForceNewCluster: true,
      AutoLockManagers: true,
      Availability: 'drain',
      DefaultAddrPool: ['10.0.0.0/8'],
      SubnetSize: 26,
      Spec: { Name: 'default', Orchestration: { TaskHistoryRetentionLimit: 3 } },
    });
    expect(answer).toMatchObject({ status: 200, body: 'self' });
    expect(world.calls).toEqual([
      [
        'init',
        {
          name: 'default',
          listenAddr: '0.0.0.0',
          advertiseAddr: 'eth0',
          dataPathAddr: 'eth1',
          dataPathPort: 5000,
          forceNewCluster: true,
          autoLockManagers: true,
          availability: 'drain',
          defaultAddressPool: ['10.0.0.0/8'],
          subnetSize: 26,
        },
      ],
    ]);
    expect(world.fixture.get('cluster', 'c1')?.spec?.orchestration?.taskHistoryRetentionLimit).toBe(3n);
  });

  test('by force keeps autolock, which the CLI does not send then', async () => {
    const world = await new RoutesWorld().withCluster();
    const isLocked = (): boolean | undefined =>
      world.fixture.get('cluster', 'c1')?.spec?.encryptionConfig?.autoLockManagers;
    const Spec = { EncryptionConfig: { AutoLockManagers: true } };
    await world.post('/swarm/init', { ListenAddr: 'x', Spec });
    expect(isLocked()).toBe(true);
    await world.post('/swarm/init', { ListenAddr: 'x', ForceNewCluster: true });
    expect(isLocked()).toBe(true);
    await world.post('/swarm/init', { ListenAddr: 'x' });
    expect(isLocked()).toBe(false);
  });

  test('distinguishes a missing address pool from an empty one', async () => {
    const world = await new RoutesWorld().withCluster();
    await world.post('/swarm/init', { ListenAddr: 'x' });
    await world.post('/swarm/init', { ListenAddr: 'x', DefaultAddrPool: null });
    await world.post('/swarm/init', { ListenAddr: 'x', DefaultAddrPool: [] });
    expect(
      world.calls.map((call) => (call as [string, { defaultAddressPool: unknown }])[1].defaultAddressPool),
    ).toEqual([undefined, undefined, []]);
  });

  test('ignores address pools and the data path port from older API versions', async () => {
    const world = await new RoutesWorld().withCluster();
    const body = { ListenAddr: 'x', DataPathPort: 5000, DefaultAddrPool: ['10.0.0.0/8'], SubnetSize: 26 };
    await world.post('/v1.38/swarm/init', body);
    await world.post('/v1.39/swarm/init', body);
    await world.post('/v1.40/swarm/init', body);
    expect(world.calls.map((call) => (call as [string, object])[1])).toMatchObject([
      { dataPathPort: 0, defaultAddressPool: undefined, subnetSize: 0 },
      { dataPathPort: 0, defaultAddressPool: ['10.0.0.0/8'], subnetSize: 26 },
      { dataPathPort: 5000, defaultAddressPool: ['10.0.0.0/8'], subnetSize: 26 },
    ]);
  });

  test('waits for the cluster object of a new swarm', async () => {
    const world = new RoutesWorld();
    const answer = world.post('/swarm/init', { ListenAddr: 'x', Spec: { Labels: { a: 'b' } } });
    await world.clock.advance(900);
    await world.withCluster();
    await world.clock.advance(200);
    expect(await answer).toMatchObject({ status: 200 });
    expect(world.fixture.get('cluster', 'c1')?.spec?.annotations?.labels).toEqual({ a: 'b' });
  });

  test('gives up on a cluster object that does not appear', async () => {
    const world = new RoutesWorld();
    const answer = world.post('/swarm/init', { ListenAddr: 'x' });
    await world.clock.advance(2_000);
    expect(await answer).toMatchObject({ status: 500 });
  });

  test('fails if the store refuses the spec, but the swarm exists', async () => {
    const world = await new RoutesWorld().withCluster();
    const answer = await world.post('/swarm/init', {
      ListenAddr: 'x',
      Spec: { CAConfig: { NodeCertExpiry: 60_000_000_000 } },
    });
    expect(answer).toMatchObject({
      status: 500,
      body: {
        message:
          'error updating cluster settings: rpc error: code = InvalidArgument desc = minimum certificate expiry time is: 1h0m0s',
      },
    });
  });

  test('refuses a malformed spec before it creates a swarm', async () => {
    const world = new RoutesWorld();
    const answer = await world.post('/swarm/init', { ListenAddr: 'x', Spec: { Raft: 0.5 } });
    expect(answer).toMatchObject({ status: 400, body: { message: expect.stringContaining('Spec.Raft') } });
    expect(world.calls).toEqual([]);
  });

  test('returns the error of the node', async () => {
    const world = new RoutesWorld();
    world.failure = new ApiError('unavailable', 'already part');
    expect(await world.post('/swarm/init', { ListenAddr: 'x' })).toMatchObject({
      status: 503,
      body: { message: 'already part' },
    });
  });
});

describe('join, leave, unlock', () => {
  test('are passed on and answered without a body', async () => {
    const world = new RoutesWorld();
    const join = {
      ListenAddr: 'a',
      AdvertiseAddr: 'b',
      DataPathAddr: 'c',
      RemoteAddrs: ['d', 'e'],
      JoinToken: 'f',
      Availability: 'pause',
    };
    for (const [path, body] of [
      ['/swarm/join', join],
      ['/swarm/leave', undefined],
      ['/swarm/leave?force=1', undefined],
      ['/swarm/leave?force=none', undefined],
      ['/swarm/unlock', { UnlockKey: 'k' }],
    ] as const) {
      const answer = await world.post(path, body);
      expect([path, answer.status, answer.bytes.length]).toEqual([path, 200, 0]);
    }
    expect(world.calls).toEqual([
      [
        'join',
        {
          listenAddr: 'a',
          advertiseAddr: 'b',
          dataPathAddr: 'c',
          remoteAddrs: ['d', 'e'],
          joinToken: 'f',
          availability: 'pause',
        },
      ],
      ['leave', false],
      ['leave', true],
      ['leave', false],
      ['unlock', 'k'],
    ]);
  });

  test('return remote errors with their gRPC text', async () => {
    const world = new RoutesWorld();
    world.failure = new SwarmError(Code.UNAVAILABLE, 'connection error: refused');
    expect(await world.post('/swarm/join', {})).toMatchObject({
      status: 503,
      body: { message: 'rpc error: code = Unavailable desc = connection error: refused' },
    });
  });
});

describe('update', () => {
  test('replaces the whole spec at the version named', async () => {
    const world = await new RoutesWorld().withCluster();
    const index = world.fixture.get('cluster', 'c1')?.meta?.version?.index;
    const body = {
      Labels: { a: 'b' },
      Dispatcher: { HeartbeatPeriod: 5_000_000_000 },
      CAConfig: { NodeCertExpiry: 7_200_000_000_000 },
      Raft: { ElectionTick: 10, HeartbeatTick: 1 },
    };
    const answer = await world.post(`/swarm/update?version=${index}`, body);
    expect([answer.status, answer.bytes.length]).toEqual([200, 0]);
    expect(world.fixture.get('cluster', 'c1')?.spec).toMatchObject({
      annotations: { name: 'default', labels: { a: 'b' } },
    });
    expect(await world.post(`/swarm/update?version=${index}`, body)).toMatchObject({
      status: 500,
      body: { message: 'rpc error: code = Unknown desc = update out of sequence' },
    });
  });

  test('keeps the hold, unless it sets the labels', async () => {
    const world = await new RoutesWorld().withCluster();
    const labelsAfter = async (body: object): Promise<unknown> => {
      await world.post(`/swarm/update?version=${world.fixture.get('cluster', 'c1')?.meta?.version?.index}`, body);
      return world.fixture.get('cluster', 'c1')?.spec?.annotations?.labels;
    };
    const held = { 'com.swarmkit.hold': '2026-01-01T00:00:00Z' };
    expect(await labelsAfter({ Labels: held })).toEqual(held);
    expect(await labelsAfter({})).toEqual(held);
    expect(await labelsAfter({ Labels: {} })).toEqual({});
  });

  test('rotates what it is told to', async () => {
    const world = await new RoutesWorld().withCluster();
    const before = world.fixture.get('cluster', 'c1')?.rootCa?.joinTokens;
    const index = world.fixture.get('cluster', 'c1')?.meta?.version?.index;
    await world.post(
      `/swarm/update?version=${index}&rotateWorkerToken=true&rotateManagerToken=f&rotateManagerUnlockKey=`,
      {},
    );
    const after = world.fixture.get('cluster', 'c1')?.rootCa?.joinTokens;
    expect(after?.worker).not.toBe(before?.worker);
    expect(after?.manager).toBe(before?.manager);
  });

  test.each([
    ['', {}, 'invalid swarm version \'\': strconv.ParseUint: parsing "": invalid syntax'],
    ['?version=-1', {}, 'invalid swarm version \'-1\': strconv.ParseUint: parsing "-1": invalid syntax'],
    [
      '?version=99999999999999999999',
      {},
      'invalid swarm version \'99999999999999999999\': strconv.ParseUint: parsing "99999999999999999999": value out of range',
    ],
    ['?version=1&rotateWorkerToken=maybe', {}, 'invalid value for rotateWorkerToken: maybe'],
    ['?version=1&rotateManagerToken=maybe', {}, 'invalid value for rotateManagerToken: maybe'],
    ['?version=1&rotateManagerUnlockKey=maybe', {}, 'invalid value for rotateManagerUnlockKey: maybe'],
    ['?version=1', { Name: 'other' }, 'swarm spec must be named "default"'],
    ['?version=1', { CAConfig: { ExternalCAs: [{ Protocol: 'x' }] } }, 'invalid protocol: "x"'],
  ])('%s with %j is refused', async (query, body, message) => {
    const world = await new RoutesWorld().withCluster();
    expect(await world.post(`/swarm/update${query}`, body)).toMatchObject({ status: 400, body: { message } });
  });
});

describe('reading', () => {
  test('the swarm with its tokens', async () => {
    const world = await new RoutesWorld().withCluster();
    expect(await world.get('/swarm')).toMatchObject({
      status: 200,
      body: {
        ID: 'c1',
        JoinTokens: { Worker: 'w', Manager: 'm' },
        TLSInfo: { TrustRoot: 'root certificate', CertIssuerSubject: 'AQ==', CertIssuerPublicKey: 'Ag==' },
        DefaultAddrPool: ['10.0.0.0/8'],
        SubnetSize: 24,
      },
    });
  });

  test('the unlock key, empty while nothing is locked', async () => {
    const world = new RoutesWorld();
    expect((await world.get('/swarm/unlockkey')).body).toEqual({ UnlockKey: '' });
    world.unlockKey = new Uint8Array(32).fill(9);
    expect((await world.get('/swarm/unlockkey')).body).toEqual({ UnlockKey: formatUnlockKey(world.unlockKey) });
  });

  test('info shows the swarm on managers', async () => {
    const world = await new RoutesWorld().withCluster();
    await world.fixture.put('node', node('n1', { managerStatus: {} }));
    await world.fixture.put('node', node('n2', { managerStatus: {} }));
    await world.fixture.put('node', node('n3'));
    const { body } = await world.get('/info');
    expect(body).toMatchObject({
      ID: 'engine-1',
      Name: 'host',
      OSType: 'linux',
      Architecture: 'x86_64',
      NCPU: 4,
      MemTotal: 1024,
      ServerVersion: '1.2.3',
      Labels: ['a=b'],
      Swarm: {
        NodeID: 'self',
        NodeAddr: '192.0.2.1',
        LocalNodeState: 'active',
        ControlAvailable: true,
        Error: '',
        RemoteManagers: null,
        Nodes: 3,
        Managers: 2,
        Cluster: { ID: 'c1' },
        Warnings: [expect.stringMatching(/^WARNING: Running Swarm in a two-manager configuration/)],
      },
      Warnings: [expect.stringMatching(/^WARNING: Running Swarm in a two-manager configuration/)],
    });
    expect((body as { Swarm: { Cluster: object } }).Swarm.Cluster).not.toHaveProperty('JoinTokens');
  });

  test('info shows an engine without a swarm, and a locked one', async () => {
    const world = new RoutesWorld();
    world.status = { state: 'inactive', error: '', view: undefined, isManager: false, nodeAddr: '', dataPathAddr: '' };
    const inactive = {
      NodeID: '',
      NodeAddr: '',
      LocalNodeState: 'inactive',
      ControlAvailable: false,
      Error: '',
      RemoteManagers: null,
    };
    expect((await world.get('/info')).body).toMatchObject({ Swarm: inactive, Warnings: null });
    world.status = { ...world.status, state: 'locked', error: 'locked text' };
    expect((await world.get('/info')).body).toMatchObject({
      Swarm: { ...inactive, LocalNodeState: 'locked', Error: 'locked text' },
    });
  });

  test('info says why the cluster cannot be asked', async () => {
    const world = new RoutesWorld();
    world.notManager = 'no manager';
    expect((await world.get('/info')).body).toMatchObject({ Swarm: { ControlAvailable: true, Error: 'no manager' } });
  });

  test('info names the managers that this node knows', async () => {
    const world = new RoutesWorld();
    const peer = (nodeId: string) =>
      create(WeightedPeerSchema, { peer: { nodeId, addr: `${nodeId}:2377` }, weight: 10n });
    const view = { ...world.status.view!, role: 'swarm-worker' as const, managers: [peer('m1'), peer('m2')] };
    world.status = { ...world.status, isManager: false, view };
    const RemoteManagers = [
      { NodeID: 'm1', Addr: 'm1:2377' },
      { NodeID: 'm2', Addr: 'm2:2377' },
    ];
    expect(((await world.get('/info')).body as { Swarm: unknown }).Swarm).toEqual({
      NodeID: 'self',
      NodeAddr: '192.0.2.1',
      LocalNodeState: 'active',
      ControlAvailable: false,
      Error: '',
      RemoteManagers,
    });
  });
});

describe('a manager without a quorum', () => {
  const NO_LEADER = `rpc error: code = Unknown desc = ${RAFT_TEXTS.lostQuorum}`;

  const leaderless = async (): Promise<RoutesWorld> => {
    const world = await new RoutesWorld().withCluster();
    world.control = createClient(Control, failingChannel(new SwarmError(Code.UNKNOWN, RAFT_TEXTS.lostQuorum)));
    return world;
  };

  test.each([
    ['GET', '/nodes'],
    ['GET', '/nodes/n1'],
    ['POST', '/nodes/n1/update?version=1', { Role: 'worker', Availability: 'active' }],
    ['DELETE', '/nodes/n1?force=1'],
    ['GET', '/swarm'],
    ['POST', '/swarm/update?version=1', {}],
    ['GET', '/services'],
    ['POST', '/services/create', { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'nginx' } } }],
    ['GET', '/tasks'],
    ['POST', '/secrets/create', { Name: 'a', Data: 'YQ==' }],
  ])('answers %s %s with the error of a stock manager', async (method, path, body?: object) => {
    expect(await (await leaderless()).send(method, path, body)).toMatchObject({
      status: 500,
      body: { message: NO_LEADER },
    });
  });

  test('reports the error in its info, which shows an empty cluster', async () => {
    const { body } = await (await leaderless()).get('/info');
    const { Swarm } = body as { Swarm: object };
    // Docker showed the same on one of two managers after the other one was killed.
    expect(Swarm).toEqual({
      NodeID: 'self',
      NodeAddr: '192.0.2.1',
      LocalNodeState: 'active',
      ControlAvailable: true,
      Error: NO_LEADER,
      RemoteManagers: null,
      Cluster: {
        ID: '',
        Version: {},
        CreatedAt: '0001-01-01T00:00:00Z',
        UpdatedAt: '0001-01-01T00:00:00Z',
        Spec: {
          Labels: null,
          Orchestration: {},
          Raft: { ElectionTick: 0, HeartbeatTick: 0 },
          Dispatcher: {},
          CAConfig: {},
          TaskDefaults: {},
          EncryptionConfig: { AutoLockManagers: false },
        },
        TLSInfo: {},
        RootRotationInProgress: false,
        DefaultAddrPool: null,
        SubnetSize: 0,
        DataPathPort: 0,
      },
    });
  });
});

/** A channel on which every call fails. */
function failingChannel(error: unknown): RpcChannel {
  const unary = async (): Promise<never> => {
    throw error;
  };
  const stream = (): never => {
    throw error;
  };
  return { unary, serverStream: stream, clientStream: unary, bidiStream: stream, close: () => undefined };
}

describe('the engine itself', () => {
  test.each([
    ['inactive', undefined, 'inactive'],
    ['pending', 'swarm-manager', 'pending'],
    ['error', undefined, 'error'],
    ['locked', undefined, 'locked'],
    ['active', 'swarm-worker', 'active/worker'],
    ['active', 'swarm-manager', 'active/manager'],
  ] as const)('says in a ping that it is %s as %s', async (state, role, shown) => {
    const world = new RoutesWorld();
    const view = world.status.view;
    world.status = {
      ...world.status,
      state,
      view: role === undefined || view === undefined ? undefined : { ...view, role },
    };
    for (const path of ['/_ping', '/v1.41/_ping']) {
      const answer = await world.get(path);
      expect(answer).toMatchObject({
        status: 200,
        body: 'OK',
        headers: {
          Swarm: shown,
          'Api-Version': '1.51',
          Ostype: 'linux',
          Server: 'Docker/1.2.3 (linux)',
          'Docker-Experimental': 'false',
          'Cache-Control': 'no-cache, no-store, must-revalidate',
          Pragma: 'no-cache',
        },
      });
    }
    expect((await world.send('HEAD', '/_ping')).bytes).toHaveLength(0);
  });

  test('tells its versions', async () => {
    expect((await new RoutesWorld().get('/version')).body).toMatchObject({
      Version: '1.2.3',
      ApiVersion: '1.51',
      MinAPIVersion: '1.24',
      Os: 'linux',
      Arch: 'amd64',
      KernelVersion: '6.1',
      Components: [{ Name: 'Engine', Version: '1.2.3' }],
    });
  });

  test('resolves no image digests, so that the CLI uses the name as given', async () => {
    expect(await new RoutesWorld().get('/distribution/a/b:1/json')).toMatchObject({ status: 500 });
  });

  test.each([
    ['GET', '/nope'],
    ['PUT', '/nodes'],
    ['HEAD', '/nodes'],
    ['PATCH', '/nodes'],
    ['GET', '/nodes/'],
    ['GET', '/vx/nodes'],
    ['GET', '/v1.51'],
  ])('%s %s is not found', async (method, path) => {
    const answer = await new RoutesWorld().send(method, path);
    expect(answer).toMatchObject({ status: 404, body: { message: 'page not found' } });
    expect(answer.headers).not.toHaveProperty('Api-Version');
  });

  test.each([
    ['GET', '/containers/json'],
    ['POST', '/v1.41/containers/create'],
    ['GET', '/images/json'],
    ['GET', '/plugins'],
    ['GET', '/system/df'],
    ['POST', '/build'],
    ['POST', '/build/prune'],
    ['POST', '/commit?container=web'],
    ['DELETE', '/containers/web'],
    ['PUT', '/containers/web/archive'],
    ['DELETE', '/images/registry/web:1'],
    ['POST', '/plugins/pull'],
    ['DELETE', '/plugins/web'],
  ])('%s %s returns an error that refers to the engines of the nodes', async (method, path) => {
    const message = expect.stringMatching(/kept by the engines of the nodes .*start swarmd with --executor docker$/);
    expect(await new RoutesWorld().send(method, path)).toMatchObject({ status: 501, body: { message } });
  });

  test('docker login returns an error that suggests an engine', async () => {
    const message = expect.stringMatching(/docker -H .* login.*--with-registry-auth/);
    expect(await new RoutesWorld().send('POST', '/auth')).toMatchObject({ status: 501, body: { message } });
  });

  test.each([
    ['/containers/web/json', 'No such container: web'],
    ['/images/registry/web:1/json', 'No such image: registry/web:1'],
    ['/plugins/web/json', 'No such plugin: web'],
  ])('returns 404 for %s, so that docker inspect continues with services and nodes', async (path, message) => {
    expect(await new RoutesWorld().get(path)).toMatchObject({ status: 404, body: { message } });
  });

  test('OPTIONS on anything is empty', async () => {
    const answer = await new RoutesWorld().send('OPTIONS', '/nope');
    expect([answer.status, answer.bytes.length]).toEqual([200, 0]);
  });
});

test.each([
  ['GET', '/swarm'],
  ['GET', '/swarm/unlockkey'],
  ['POST', '/swarm/update?version=1'],
  ['GET', '/nodes'],
  ['GET', '/nodes/x'],
  ['POST', '/nodes/x/update?version=1'],
  ['DELETE', '/nodes/x'],
  ['GET', '/services'],
  ['GET', '/services/x'],
  ['POST', '/services/create'],
  ['POST', '/services/x/update?version=1'],
  ['DELETE', '/services/x'],
  ['GET', '/services/x/logs?stdout=1'],
  ['GET', '/tasks'],
  ['GET', '/tasks/x'],
  ['GET', '/tasks/x/logs?stdout=1'],
  ['GET', '/secrets'],
  ['GET', '/secrets/x'],
  ['POST', '/secrets/create'],
  ['POST', '/secrets/x/update?version=1'],
  ['DELETE', '/secrets/x'],
  ['GET', '/configs'],
  ['GET', '/configs/x'],
  ['POST', '/configs/create'],
  ['POST', '/configs/x/update?version=1'],
  ['DELETE', '/configs/x'],
])('%s %s needs a manager', async (method, path) => {
  const world = new RoutesWorld();
  world.notManager = 'no manager here';
  const answer = await world.send(method, path, method === 'POST' ? {} : undefined);
  expect(answer).toMatchObject({ status: 503, body: { message: 'no manager here' } });
});

test('TLS info names the issuer of new certificates, which a rotation changes at once', async () => {
  const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
  const world = await new RoutesWorld().withCluster({
    rootCa: { caCert: bytes('old'), rootRotation: { caCert: bytes('new') } },
  });
  const { body } = await world.get('/swarm');
  expect(body).toMatchObject({ RootRotationInProgress: true, TLSInfo: { TrustRoot: 'old' } });
  const still = await new RoutesWorld().withCluster({ rootCa: { caCert: bytes('old') } });
  await still.get('/swarm');
  expect([world.issuersAsked, still.issuersAsked]).toEqual([['new'], ['old']]);
});

test('CA settings are stored as given, and keys are never returned', async () => {
  const world = await new RoutesWorld().withCluster();
  const CAConfig = {
    NodeCertExpiry: 7_200_000_000_000,
    ForceRotate: 3,
    SigningCACert: 'CERT',
    SigningCAKey: 'KEY',
    ExternalCAs: [{ Protocol: 'CFSSL', URL: 'https://ca', Options: { a: 'b' }, CACert: 'X' }],
  };
  const index = world.fixture.get('cluster', 'c1')?.meta?.version?.index;
  expect(await world.post(`/swarm/update?version=${index}`, { CAConfig })).toMatchObject({ status: 200 });
  const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
  expect(world.fixture.get('cluster', 'c1')?.spec?.caConfig).toMatchObject({
    nodeCertExpiry: { seconds: 7200n },
    forceRotate: 3n,
    signingCaCert: bytes('CERT'),
    signingCaKey: bytes('KEY'),
    externalCas: [{ url: 'https://ca', options: { a: 'b' }, caCert: bytes('X') }],
  });
  expect((await world.get('/swarm')).body).toMatchObject({
    Spec: {
      CAConfig: {
        NodeCertExpiry: 7_200_000_000_000,
        ForceRotate: 3,
        ExternalCAs: [{ Protocol: 'cfssl', URL: 'https://ca', Options: { a: 'b' }, CACert: 'X' }],
      },
    },
  });
  expect(JSON.stringify((await world.get('/swarm')).body)).not.toMatch(/KEY|CERT"/);
});
