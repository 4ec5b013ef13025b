import { del, get, member, post, type Row } from './rows.js';
import { INIT } from './swarm.js';

const count = (body: unknown): unknown => member(body, 'length');

/** Engine 29 also warns about the machine, if that has version 1 of control groups. */
const swarmWarnings = (body: unknown): unknown =>
  ((member(body, 'Warnings') ?? []) as readonly string[]).filter((warning) => !warning.includes('cgroup v1'));

const update = (spec: unknown, rest: Partial<Row> = {}, version = '$nodeVersion'): Row =>
  post(`/v1.41/nodes/$node/update?version=${version}`, spec, rest);

const ACTIVE_MANAGER = { Role: 'manager', Availability: 'active' };

const nodeVersion = get('/v1.41/nodes/$node', {
  remember: { nodeVersion: ['Version', 'Index'], hostname: ['Description', 'Hostname'] },
  pick: (body) => [member(body, 'Spec'), member(body, 'ManagerStatus')],
});

/** The only manager: its role, its status, and the checks that protect the swarm from losing it. */
export const MANAGERS: readonly Row[] = [
  nodeVersion,
  update({ Role: 'worker', Availability: 'active' }),
  update({ Role: 'WORKER', Availability: 'drain' }),
  // An invalid role is reported even if the version is outdated too.
  update({ Role: 'worker', Availability: 'active' }, {}, '1'),
  update(ACTIVE_MANAGER, {}, '1'),
  update({ ...ACTIVE_MANAGER, Labels: { a: 'b' } }, {}, '18446744073709551615'),
  update(ACTIVE_MANAGER, {}, '18446744073709551616'),
  update(ACTIVE_MANAGER, {}, '0x1'),
  update({ Role: '', Availability: 'active' }),
  update({ Role: 'leader', Availability: 'active' }),
  update({ Role: 'manager ', Availability: 'active' }),
  update({ Role: 'manager', Availability: '' }),
  update({ Role: 'manager', Availability: 'drained' }),
  update({ Role: 'leader', Availability: 'drained' }),
  update({ Availability: 'active' }),
  update(null),
  nodeVersion,
  update({ role: 'Manager', availability: 'Pause', membership: 'pending', unknown: 1 }),
  get('/v1.41/nodes?filters={"membership":["accepted"]}', {
    pick: count,
    ours: { status: 200, body: 1, why: 'stock takes back the membership at every update through this API' },
  }),
  nodeVersion,
  update({ ...ACTIVE_MANAGER, Labels: null, Name: '' }),
  nodeVersion,
  update({ ...ACTIVE_MANAGER, Labels: { zone: 'a', rack: '' } }),
  get('/v1.41/nodes?filters={"node.label":["zone=a","rack"]}', { pick: count }),
  get('/v1.41/nodes?filters={"node.label":["zone=a","rack=1"]}', { pick: count }),
  get('/v1.41/nodes?filters={"role":["manager","worker"]}', { pick: count }),
  get('/v1.41/nodes?filters={"role":{"worker":true,"boss":true}}'),
  get('/v1.41/nodes?filters={"role":{"manager":false}}', { pick: count }),
  get('/v1.41/nodes?filters={"role":["manager"],"name":["$hostname"]}', { pick: count }),
  get('/v1.41/nodes?filters={"role":["worker"],"id":["$node"]}', { pick: count }),
  get('/v1.41/nodes/$hostname', { pick: (body) => member(body, 'ID') }),
  get('/v1.41/nodes/leader'),
  ...['nope', '%20', 'self', 'manager'].flatMap((name) => [
    post(`/v1.41/nodes/${name}/update?version=1`, ACTIVE_MANAGER),
    post(`/v1.41/nodes/${name}/update?version=1`, { Role: 'worker', Availability: 'active' }),
    del(`/v1.41/nodes/${name}?force=1`),
  ]),
  post('/v1.41/nodes/nope/update?version=1', { Role: 'boss', Availability: 'active' }),
  post('/v1.41/nodes/nope/update?version=x', { Role: 'boss', Availability: 'active' }),
  del('/v1.41/nodes/$node'),
  del('/v1.41/nodes/$node?force=no'),
  del('/v1.41/nodes/$node?force=true'),
  del('/v1.41/nodes/$hostname?force=1'),
  ...['', '?force', '?force=', '?force=0', '?force=no', '?force=none', '?force=False'].map((query) =>
    post(`/v1.41/swarm/leave${query}`, undefined),
  ),
  post('/v1.41/swarm/init', INIT),
  post('/v1.41/swarm/join', { ListenAddr: '', RemoteAddrs: [], JoinToken: '' }),
  post('/v1.41/swarm/unlock', { UnlockKey: '' }),
  get('/info', { pick: (body) => member(body, 'Swarm', 'Managers') }),
  get('/info', { pick: (body) => member(body, 'Swarm', 'RemoteManagers', 0, 'Addr') }),
  get('/info', { pick: (body) => [swarmWarnings(body), member(body, 'Swarm', 'Warnings')] }),
];

const SECOND = { ListenAddr: '10.77.0.2:2378', AdvertiseAddr: '10.77.0.2:2378', RemoteAddrs: ['10.77.0.2:2377'] };

const join = (token: string, changes: Readonly<Record<string, unknown>> = {}): Row =>
  post('/v1.41/swarm/join', { ...SECOND, JoinToken: token, ...changes });

const swarmPart = (body: unknown): unknown => member(body, 'Swarm');

const workerIs =
  (state: string) =>
  (body: unknown): boolean =>
    member(body, 0, 'Status', 'State') === state;

const worker = (state: string): Row =>
  get('/v1.41/nodes?filters={"role":["worker"]}', {
    remember: { worker: [0, 'ID'], workerVersion: [0, 'Version', 'Index'] },
    until: workerIs(state),
    pick: (body) => [member(body, 0, 'Spec'), member(body, 0, 'Status', 'State'), member(body, 0, 'ManagerStatus')],
  });

/** Remembers the join tokens for the second engine. */
export const TOKENS: readonly Row[] = [
  get('/v1.41/swarm', {
    remember: { workerToken: ['JoinTokens', 'Worker'], managerToken: ['JoinTokens', 'Manager'] },
    pick: () => undefined,
  }),
];

/** Refused attempts of a second engine to join, then a successful one as a worker. */
export const JOINING: readonly Row[] = [
  join(`SWMTKN-1-${'1'.repeat(50)}-${'1'.repeat(25)}`),
  get('/info', { pick: swarmPart }),
  join('$workerToken', { Availability: 'boss' }),
  join('$workerToken', { DataPathAddr: '0.0.0.0' }),
  join('$workerToken', { AdvertiseAddr: 'nowhere', Availability: 'pause' }),
  get('/info', { pick: swarmPart, until: (body) => member(body, 'Swarm', 'RemoteManagers') !== null }),
  join('$workerToken'),
  post('/v1.41/swarm/init', INIT),
  post('/v1.41/swarm/init', { ...INIT, ForceNewCluster: true }),
  ...['nodes', 'nodes/x', 'services', 'services/x', 'tasks', 'secrets', 'configs', 'swarm', 'swarm/unlockkey'].map(
    (path) => get(`/v1.41/${path}`),
  ),
  post('/v1.41/nodes/x/update?version=1', ACTIVE_MANAGER),
  del('/v1.41/nodes/x?force=1'),
  post('/v1.41/swarm/update?version=1', {}),
  post('/v1.41/swarm/unlock', { UnlockKey: 'nonsense' }),
  post('/v1.41/services/create', { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'busybox' } } }),
];

/** Requests to the manager about its worker. */
export const WORKER: readonly Row[] = [
  worker('ready'),
  get('/v1.41/nodes', { pick: count }),
  get('/info', { pick: (body) => [member(body, 'Swarm', 'Nodes'), member(body, 'Swarm', 'Managers')] }),
  del('/v1.41/nodes/$worker'),
  post('/v1.41/nodes/$worker/update?version=1', { Role: 'worker', Availability: 'active' }),
  post('/v1.41/nodes/$worker/update?version=$workerVersion', { Role: 'worker', Availability: 'drain' }),
  worker('ready'),
  post('/v1.41/nodes/$worker/update?version=$workerVersion', { Role: 'boss', Availability: 'drain' }),
  post('/v1.41/swarm/leave', undefined),
];

/** The worker leaves, which needs no force. */
export const LEAVING: readonly Row[] = [
  post('/v1.41/swarm/leave', undefined),
  get('/info', { pick: swarmPart }),
  post('/v1.41/swarm/leave', undefined),
];

/** The worker's node object remains until it is removed. Then its join token is rotated. */
export const LEFT: readonly Row[] = [
  worker('down'),
  del('/v1.41/nodes/$worker'),
  get('/v1.41/nodes/$worker'),
  del('/v1.41/nodes/$worker'),
  get('/v1.41/swarm', { remember: { version: ['Version', 'Index'] }, pick: () => undefined }),
  post('/v1.41/swarm/update?version=$version&rotateWorkerToken=1', {}),
];

/** An attempt to join with a token that is no longer valid. */
export const TOO_LATE: readonly Row[] = [join('$workerToken'), get('/info', { pick: swarmPart })];
