import { del, get, member, post, type Row } from './rows.js';
import { INIT } from './swarm.js';

const SECOND = { ListenAddr: '10.77.0.2:2378', AdvertiseAddr: '10.77.0.2:2378', RemoteAddrs: ['10.77.0.2:2377'] };

const count = (body: unknown): unknown => member(body, 'length');

const statuses = (body: unknown): readonly unknown[] =>
  (Array.isArray(body) ? body : []).map((node) => member(node, 'ManagerStatus'));

/** Status of both managers, the leader first, and their addresses. On a busy machine, either of them may lead. */
const standing = (body: unknown): readonly unknown[] => [
  statuses(body)
    .toSorted((a, b) => Number(member(b, 'Leader') === true) - Number(member(a, 'Leader') === true))
    .map((status) => ({ ...(status as object), Addr: '' })),
  statuses(body)
    .map((status) => String(member(status, 'Addr')))
    .toSorted(),
];

const bothReachable = (body: unknown): boolean =>
  statuses(body).filter((status) => member(status, 'Reachability') === 'reachable').length === 2;

const hasLeader = (body: unknown): boolean => statuses(body).some((status) => member(status, 'Leader') === true);

const says =
  (text: string) =>
  (body: unknown): boolean =>
    String(member(body, 'message')).includes(text);

const version = (name: 'first' | 'second'): Row =>
  get(`/v1.41/nodes/$${name}`, {
    remember: { [`${name}Version`]: ['Version', 'Index'] },
    settled: true,
    until: (body) => member(body, 'Status', 'State') === 'ready',
    pick: (body) => [member(body, 'Spec'), member(body, 'ManagerStatus', 'Reachability')],
  });

const setRole = (name: 'first' | 'second', Role: string): readonly Row[] => [
  version(name),
  post(
    `/v1.41/nodes/$${name}/update?version=$${name}Version`,
    { Role, Availability: 'active' },
    // A Docker manager writes to the node at its own times, for instance when it notices that it is reachable.
    { versionFrom: version(name) },
  ),
];

const isManager = (available: boolean): Row =>
  get('/info', {
    pick: swarmPartWithoutOrder,
    until: (body) => member(body, 'Swarm', 'ControlAvailable') === available,
  });

/** Omits the order of the remote managers, which varies. */
function swarmPartWithoutOrder(body: unknown): unknown {
  const managers = member(body, 'Swarm', 'RemoteManagers');
  return [
    member(body, 'Swarm', 'LocalNodeState'),
    member(body, 'Swarm', 'ControlAvailable'),
    member(body, 'Swarm', 'NodeAddr'),
    member(body, 'Swarm', 'Error'),
    Array.isArray(managers) && managers.length > 0,
  ];
}

const bothBack = get('/v1.41/nodes', { until: bothReachable, pick: standing });

/** For the second engine: it joins as a manager. */
export const SECOND_JOINS: readonly Row[] = [
  post('/v1.41/swarm/join', { ...SECOND, JoinToken: '$managerToken' }),
  get('/info', {
    remember: { second: ['Swarm', 'NodeID'] },
    until: (body) => count(member(body, 'Swarm', 'RemoteManagers')) === 2,
    pick: swarmPartWithoutOrder,
  }),
  get('/v1.41/nodes', { until: bothReachable, pick: standing }),
  get('/info', { pick: (body) => [member(body, 'Warnings'), member(body, 'Swarm', 'Managers')] }),
  post('/v1.41/swarm/leave', undefined),
  post('/v1.41/swarm/init', INIT),
  post('/v1.41/swarm/join', { ...SECOND, JoinToken: '$managerToken' }),
  post('/v1.41/swarm/unlock', { UnlockKey: 'nonsense' }),
  get('/v1.41/swarm/unlockkey'),
  post('/v1.41/secrets/create', { Name: 'through-the-follower', Data: 'c2VjcmV0' }),
  get('/v1.41/secrets', { pick: count, until: (body) => count(body) === 1 }),
];

/** For the first engine, which is the leader. */
export const FIRST_LEADS: readonly Row[] = [
  get('/info', { remember: { first: ['Swarm', 'NodeID'] }, pick: swarmPartWithoutOrder }),
  get('/v1.41/secrets', { pick: count, until: (body) => count(body) === 1 }),
  get('/v1.41/nodes?filters={"role":["manager"]}', { pick: count }),
  post('/v1.41/swarm/leave', undefined),
  del('/v1.41/nodes/$second'),
  del('/v1.41/nodes/$second?force=1'),
  del('/v1.41/nodes/$first?force=1'),
  ...setRole('second', 'worker'),
  get('/v1.41/nodes/$second', {
    until: (body) => member(body, 'ManagerStatus') === undefined && member(body, 'Spec', 'Role') === 'worker',
    pick: (body) => [member(body, 'Spec'), member(body, 'ManagerStatus')],
  }),
  post('/v1.41/swarm/leave', undefined),
];

/** For the second engine, which is now a worker. */
export const SECOND_WORKS: readonly Row[] = [isManager(false), get('/v1.41/nodes'), get('/v1.41/secrets')];

/** For the first engine: it promotes the second. */
export const SECOND_PROMOTED: readonly Row[] = [...setRole('second', 'manager'), bothBack];

/** For the second engine: it demotes the first, which is the leader. */
export const FIRST_DEMOTED: readonly Row[] = [
  isManager(true),
  ...setRole('first', 'worker'),
  get('/v1.41/nodes/$first', {
    until: (body) => member(body, 'ManagerStatus') === undefined && member(body, 'ID') !== undefined,
    pick: (body) => member(body, 'Spec'),
  }),
  get('/v1.41/nodes', { until: hasLeader, pick: standing }),
  ...setRole('second', 'worker'),
  post('/v1.41/swarm/leave', undefined),
];

/** For the first engine, which is now a worker. Then the second engine promotes it again. */
export const FIRST_WORKS: readonly Row[] = [isManager(false), get('/v1.41/nodes'), get('/v1.41/swarm')];
export const FIRST_PROMOTED: readonly Row[] = [
  ...setRole('first', 'manager'),
  bothBack,
  // A new manager counts as reachable before it has the log. If its leader dies just then, a Docker manager waits for
  // that leader forever. A write needs both managers, so after it both have the log.
  post('/v1.41/secrets/create', { Name: 'in-both-logs', Data: 'c2VjcmV0' }),
];

/** For the first engine after the second was killed: one of two managers is no quorum. */
export const QUORUM_LOST: readonly Row[] = [
  // A Docker manager takes up to a minute to detect the loss. Until then, requests time out.
  get('/v1.41/nodes', { until: says('does not have a leader') }),
  get('/v1.41/nodes/$second'),
  get('/v1.41/swarm'),
  post('/v1.41/secrets/create', { Name: 'refused', Data: 'c2VjcmV0' }),
  del('/v1.41/nodes/$second?force=1'),
  post('/v1.41/swarm/leave', undefined),
  get('/info', { pick: (body) => [swarmPartWithoutOrder(body), member(body, 'Swarm', 'Cluster')] }),
  post('/v1.41/swarm/leave?force=1', undefined),
];
