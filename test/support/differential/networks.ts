import { del, get, member, post, type Row } from './rows.js';

/** The swarm networks in a list, sorted by name. Omits the engines' own networks. */
const inSwarm = (body: unknown): unknown => {
  if (!Array.isArray(body)) return body;
  const networks = body.filter((one) => member(one, 'Scope') === 'swarm').map(comparable);
  return networks.sort((a, b) => (String(member(a, 'Name')) < String(member(b, 'Name')) ? -1 : 1));
};

/**
 * Omits fields that depend on the version: newer engines also report IPv4, and old ones no containers of cluster
 * networks.
 */
const comparable = (body: unknown): unknown => {
  if (typeof body !== 'object' || body === null) return body;
  const {
    EnableIPv4: _ipv4,
    Containers: _containers,
    Peers: _peers,
    ConfigFrom,
    ...rest
  } = body as Record<string, unknown>;
  return { ...rest, ConfigFrom: { Network: '', ...(ConfigFrom as object) } };
};

/** When a Docker manager's engine has created the network too, it reports empty labels instead of null. */
const withoutLabels = (body: unknown): unknown => ({ ...(comparable(body) as object), Labels: null });

/** Our engine warns about published ports if all nodes run tasks as processes. */
const withoutWarnings = (body: unknown): unknown => {
  const { Warnings: _warnings, ...rest } = body as Record<string, unknown>;
  return rest;
};

const byText = (a: string, b: string): number => (a < b ? -1 : 1);

const names = (body: unknown): unknown =>
  Array.isArray(body)
    ? body
        .filter((one) => member(one, 'Scope') === 'swarm')
        .map((one) => String(member(one, 'Name')))
        .sort(byText)
    : body;

const create = (body: Readonly<Record<string, unknown>>, rest: Partial<Row> = {}): Row =>
  post(
    '/v1.41/networks/create',
    { CheckDuplicate: true, ...body },
    { pick: (answer) => ('Id' in Object(answer) ? 'created' : answer), ...rest },
  );

const overlay = (Name: string, changes: Readonly<Record<string, unknown>> = {}, rest: Partial<Row> = {}): Row =>
  create(
    {
      Name,
      Driver: 'overlay',
      IPAM: { Driver: 'default', Options: {}, Config: [] },
      Options: {},
      Labels: {},
      ...changes,
    },
    rest,
  );

const allocated = (body: unknown): boolean => Number(member(body, 'IPAM', 'Config', 'length')) > 0;

const look = (name: string): Row => get(`/v1.41/networks/${name}`, { until: allocated, pick: comparable });

const service = (Name: string, Networks: readonly object[], EndpointSpec?: object): Row =>
  post(
    '/v1.41/services/create',
    {
      Name,
      TaskTemplate: {
        ContainerSpec: { Image: 'differential.invalid/none:1' },
        Placement: { Constraints: ['node.labels.never==true'] },
        Networks,
      },
      Mode: { Replicated: { Replicas: 1 } },
      ...(EndpointSpec === undefined ? {} : { EndpointSpec }),
    },
    { pick: withoutWarnings },
  );

const endpoint = (name: string, vips: number): readonly Row[] => [
  get(`/v1.41/services/${name}`, {
    until: (body) => vips === 0 || member(body, 'Endpoint', 'VirtualIPs', 'length') === vips,
    pick: (body) => member(body, 'Endpoint'),
  }),
  get(`/v1.41/tasks?filters={"service":["${name}"]}`, {
    until: (body) => member(body, 0, 'Status', 'State') === 'pending',
    pick: (body) => attachments(member(body, 0, 'NetworksAttachments')),
  }),
];

/** The allocated networks. Omits the IPAM options in the spec, where a Docker manager adds the gateway. */
const attachments = (list: unknown): unknown =>
  Array.isArray(list)
    ? list.map((each) => {
        const { Spec, ...network } = member(each, 'Network') as Record<string, unknown>;
        const { IPAMOptions: _asked, ...spec } = Spec as Record<string, unknown>;
        return { ...(each as object), Network: { ...network, Spec: spec } };
      })
    : list;

/** Networks of the cluster: creation, allocation, lists and refusals. */
export const NETWORKS: readonly Row[] = [
  get('/v1.41/networks', { until: (body) => Array.isArray(body) && body.some(allocated), pick: inSwarm }),
  get('/v1.41/networks/ingress', { until: allocated, pick: withoutLabels }),
  overlay('plain'),
  look('plain'),
  overlay('full', {
    EnableIPv6: false,
    Internal: true,
    Attachable: true,
    Labels: { tier: 'data', empty: '' },
    Options: { encrypted: '', 'com.docker.network.driver.mtu': '1400' },
    IPAM: {
      Driver: 'default',
      Options: { a: 'b' },
      Config: [{ Subnet: '10.44.0.0/16', IPRange: '10.44.9.0/24', Gateway: '10.44.0.9' }],
    },
  }),
  look('full'),
  overlay('two', { IPAM: { Config: [{ Subnet: '10.45.0.0/24' }, { Subnet: '10.46.0.0/24' }] } }),
  look('two'),
  overlay('named', { Options: { 'com.docker.network.driver.overlay.vxlanid_list': '7000' } }),
  look('named'),
  create({ Name: 'near', Driver: 'macvlan', Scope: 'swarm', Options: { parent: 'eth0' } }),
  get('/v1.41/networks/near', { until: (body) => member(body, 'Driver') === 'macvlan', pick: comparable }),
  overlay('plain'),
  overlay('PLAIN'),
  overlay('host'),
  overlay('none'),
  overlay('bad name'),
  overlay('x'.repeat(64)),
  overlay('ingress2', { Ingress: true }),
  overlay('ingress2', { Ingress: true, Attachable: true }),
  overlay('bad1', { Scope: 'local' }),
  overlay('bad2', { Labels: { 'com.docker.swarm.predefined': 'true' } }),
  overlay(
    'bad3',
    { IPAM: { Config: [{ Subnet: '10.47.0.0/24', Gateway: '10.48.0.1' }] } },
    {
      path: '/v1.40/networks/create',
      ours: {
        status: 400,
        body: {
          message:
            'rpc error: code = InvalidArgument desc = ipam configuration: subnet 10.47.0.0/24 does not contain gateway 10.48.0.1',
        },
        why: 'below API 1.44, subnets are checked as by 20.10, which accepts more',
      },
    },
  ),
  overlay(
    'bad4',
    { IPAM: { Driver: 'weird' } },
    {
      ours: {
        status: 400,
        body: {
          message:
            'rpc error: code = InvalidArgument desc = error during lookup of plugin weird: leave out the IPAM driver to use the default one',
        },
        why: 'stock does not say what to do',
      },
    },
  ),
  overlay('bad5', { ConfigOnly: true, Attachable: true }),
  overlay('bad6', { ConfigFrom: { Network: 'other' }, Labels: { a: 'b' } }),
  create({ Name: 'bad7', Driver: 'bridge', Ingress: true }),
  create(
    { Name: 'bad8', Driver: 'weird' },
    {
      ours: {
        status: 404,
        body: {
          message:
            'plugin "weird" not found: swarm networks have no driver plugins: use overlay, or bridge, host, ipvlan or macvlan, which are local to each node',
        },
        why: 'stock does not say what to do',
      },
    },
  ),
  get('/v1.41/networks', { pick: names }),
  ...[
    '{"name":["plain"]}',
    '{"driver":["macvlan"]}',
    '{"label":["tier"]}',
    '{"label":["tier=data"]}',
    '{"label":["tier=other"]}',
    '{"scope":["swarm"]}',
    '{"scope":["local"]}',
    '{"type":["custom"],"scope":["swarm"]}',
    '{"type":["weird"]}',
    '{"dangling":["true"]}',
  ].map((filters) => get(`/v1.41/networks?filters=${filters}`, { pick: names })),
  ...['la', '^p'].map((text) =>
    get(`/v1.41/networks?filters={"name":["${text}"]}`, {
      pick: names,
      ours: { status: 200, body: ['plain'], why: 'stock searches only in the names of local networks' },
    }),
  ),
  get('/v1.41/networks/plain?verbose=maybe'),
  get('/v1.41/networks/nope'),
  get('/v1.41/networks/host?scope=swarm', { pick: comparable }),
  del('/v1.41/networks/nope'),
  del('/v1.41/networks/host'),
  post('/v1.41/networks/plain/connect', { Container: 'nope' }),
  post('/v1.41/networks/plain/disconnect', { Container: 'nope' }),
];

/** Services with networks, and the addresses of their tasks. */
export const NETWORK_USERS: readonly Row[] = [
  service('alone', [{ Target: 'plain' }]),
  ...endpoint('alone', 1),
  service('rr', [{ Target: 'plain', Aliases: ['a', 'b'] }], { Mode: 'dnsrr' }),
  ...endpoint('rr', 0),
  // Avoid networks with two subnets: a Docker manager picks one of them at random.
  service('both', [{ Target: 'full' }, { Target: 'plain' }], {
    Ports: [
      { TargetPort: 80, PublishedPort: 8080 },
      { TargetPort: 81, PublishedPort: 8081, PublishMode: 'host' },
    ],
  }),
  ...endpoint('both', 3),
  service('mesh', [], { Ports: [{ TargetPort: 80 }] }),
  ...endpoint('mesh', 1),
  service('onhost', [{ Target: 'host' }]),
  ...endpoint('onhost', 1),
  service('unknown', [{ Target: 'nonet' }]),
  service('ingressed', [{ Target: 'ingress' }]),
  del('/v1.41/networks/plain'),
  del('/v1.41/networks/ingress', {
    pick: (body) => String(member(body, 'message')).replace(/service \w+/, 'service S'),
  }),
  get('/v1.41/services/both', { remember: { version: ['Version', 'Index'] }, settled: true, pick: () => '' }),
  post('/v1.41/services/both/update?version=$version', {
    Name: 'both',
    TaskTemplate: { ContainerSpec: { Image: 'differential.invalid/none:1' }, Networks: [{ Target: 'plain' }] },
    Mode: { Replicated: { Replicas: 0 } },
    // Without an endpoint spec, a Docker manager changes all addresses of the service.
    EndpointSpec: { Mode: 'vip' },
  }),
  get('/v1.41/services/both', {
    until: (body) => member(body, 'Endpoint', 'VirtualIPs', 'length') === 1,
    pick: (body) => member(body, 'Endpoint'),
  }),
  ...['alone', 'rr', 'both', 'mesh', 'onhost'].map((name) => del(`/v1.41/services/${name}`)),
  get('/v1.41/tasks', { until: (body) => Array.isArray(body) && body.length === 0, pick: () => '' }),
  post('/v1.41/networks/prune?filters={"label":["tier"]}', undefined),
  post('/v1.41/networks/prune?filters={"label!":["nothing"]}', undefined, {
    pick: (body) => (member(body, 'NetworksDeleted') as string[]).filter((name) => name !== 'docker_gwbridge').sort(),
  }),
  get('/v1.41/networks', { pick: names }),
  del('/v1.41/networks/ingress'),
  // The Docker manager's own engine removes the network a moment later.
  get('/v1.41/networks', { pick: names, until: (body) => !(names(body) as string[]).includes('ingress') }),
  service('mesh', [], { Ports: [{ TargetPort: 80 }] }),
  overlay('mesh', { Ingress: true }),
  get('/v1.41/networks/mesh', { until: allocated, pick: (body) => ({ ...(comparable(body) as object), IPAM: null }) }),
  get('/v1.41/networks/mesh', {
    pick: (body) => member(body, 'IPAM'),
    ours: {
      status: 200,
      body: { Driver: 'default', Options: null, Config: [{ Subnet: '10.0.3.0/24', Gateway: '10.0.3.1' }] },
      why: 'Engine 28 reuses a subnet at once, while nodes may still hold it',
    },
  }),
];
