import { atVersion, get, member, post, type Row } from './rows.js';

/** The network beside the task template, and the one in it. */
type Lists = readonly [beside: string, inside: string];

const IMAGE = 'differential.invalid/none:1';
const NO_TASKS = { Replicated: { Replicas: 0 } };

const TWO_NETWORKS: readonly Row[] = ['a', 'b'].map((name) =>
  post('/v1.41/networks/create', { Name: `net-${name}`, Driver: 'overlay' }, { remember: { [name]: ['Id'] } }),
);

/** The alias tells the networks apart, because ids are not compared. */
const list = (Target: string): object[] => (Target === '' ? [] : [{ Target, Aliases: [Target.slice(-1)] }]);

const spec = (Name: string, [beside, inside]: Lists): object => ({
  Name,
  Networks: list(beside),
  TaskTemplate: { ContainerSpec: { Image: IMAGE }, Networks: list(inside) },
  Mode: NO_TASKS,
});

const specs = (body: unknown): unknown => [member(body, 'Spec'), member(body, 'PreviousSpec')];

const read = (name: string): Row =>
  get(`/v1.41/services/${name}`, { remember: { version: ['Version', 'Index'] }, pick: specs });

const update = (name: string, lists: Lists, query = ''): Row =>
  post(`/v1.41/services/${name}/update?version=$version${query}`, spec(name, lists), { versionFrom: read(name) });

const life = (name: string, created: Lists, updated: Lists): readonly Row[] => [
  post('/v1.41/services/create', spec(name, created)),
  read(name),
  update(name, updated),
  ...atVersion('1.24', [read(name)]),
  get(`/v1.41/services?filters={"name":["${name}"]}`, { pick: (body) => specs(member(body, 0)) }),
  update(name, updated, '&rollback=previous'),
  read(name),
];

/** Networks beside the task template, and other fields of early API versions. */
export const OLD_CLIENTS: readonly Row[] = [
  ...TWO_NETWORKS,
  ...life('stays-beside', ['net-a', ''], ['net-a', '']),
  ...life('moves-in', ['net-a', ''], ['', 'net-a']),
  ...life('moves-out', ['', 'net-a'], ['net-b', '']),
  ...life('gets-both', ['net-a', ''], ['$a', 'net-b']),
  ...life('has-both', ['$a', 'net-b'], ['net-a', '']),
  read('stays-beside'),
  {
    ...update('stays-beside', ['net-b', '']),
    pick: (body) => member(body, 'message'),
    ours: { status: 200, body: undefined, why: 'stock refuses a change of that list alone; our releases accept it' },
  },
  post('/v1.41/services/create', spec('by-names', ['net-a', 'net-b'])),
  get('/v1.41/services/by-names', {
    pick: (body) => member(body, 'Spec', 'Networks', 0, 'Target'),
    ours: { status: 200, body: '<id>', why: 'stock keeps the name, which leaders of our earlier releases refuse' },
  }),
  // Ports in Endpoint instead of EndpointSpec are ignored.
  post('/v1.41/services/create', { ...spec('old-ports', ['', '']), Endpoint: { Ports: [{ TargetPort: 80 }] } }),
  read('old-ports'),
];

const NEWER_CONTAINER = {
  Image: IMAGE,
  OomScoreAdj: 5,
  Healthcheck: { Test: ['CMD', 'true'], StartPeriod: 3_000_000_000, StartInterval: 1_000_000_000 },
  Privileges: { NoNewPrivileges: true, Seccomp: { Mode: 'custom', Profile: 'e30=' }, AppArmor: { Mode: 'disabled' } },
  Mounts: [
    { Type: 'volume', Source: 'v', Target: '/v', VolumeOptions: { Subpath: 'below' } },
    { Type: 'tmpfs', Target: '/t', TmpfsOptions: { Options: [['noexec']] } },
  ],
};

const BIND_OPTIONS = { CreateMountpoint: true, ReadOnlyForceRecursive: true };

/** Needs Engine 28. */
export const NEWER_FIELDS: readonly Row[] = [
  ...TWO_NETWORKS,
  ...atVersion('1.43', life('moves-in', ['net-a', ''], ['', 'net-a'])),
  post('/v1.44/services/create', spec('still-beside', ['net-a', ''])),
  ...atVersion('1.43', [read('still-beside')]),
  get('/v1.44/services/still-beside', { pick: (body) => member(body, 'Spec', 'Networks') }),
  get('/v1.44/services/still-beside', {
    pick: (body) => member(body, 'Spec', 'TaskTemplate', 'Networks'),
    ours: { status: 200, body: [{ Target: '<id>', Aliases: ['a'] }], why: 'newer clients may know only this list' },
  }),
  ...[41, 43, 44, 45, 46].flatMap((minor) => [
    post(`/v1.${minor}/services/create`, {
      Name: `at-${minor}`,
      TaskTemplate: { ContainerSpec: NEWER_CONTAINER },
      Mode: NO_TASKS,
    }),
    read(`at-${minor}`),
  ]),
  ...[
    { Subnet: 'x' },
    { Subnet: '10.47.0.1/24' },
    { Subnet: '10.47.0.0/24', Gateway: '10.48.0.1' },
    { Subnet: '10.47.0.0/24', Gateway: 'x', IPRange: '10.48.0.1/16', AuxiliaryAddresses: { a: '::1' } },
  ].map((config) => post('/v1.44/networks/create', { Name: 'bad', Driver: 'overlay', IPAM: { Config: [config] } })),
  get('/v1.41/networks/net-a', { pick: (body) => member(body, 'EnableIPv4') }),
  post('/v1.48/services/create', {
    Name: 'with-bind',
    TaskTemplate: {
      ContainerSpec: {
        Image: IMAGE,
        Mounts: [{ Type: 'bind', Source: '/a', Target: '/a', BindOptions: BIND_OPTIONS }],
      },
    },
    Mode: NO_TASKS,
  }),
  get('/v1.48/services/with-bind', {
    pick: (body) => member(body, 'Spec', 'TaskTemplate', 'ContainerSpec', 'Mounts', 0, 'BindOptions'),
    ours: {
      status: 200,
      body: { Propagation: 'rprivate', ...BIND_OPTIONS },
      why: 'stock drops these options silently',
    },
  }),
  ...['swarm', 'nodes', 'volumes', 'volumes/nope'].map((path) => get(`/v1.48/${path}`)),
  get('/v1.48/_ping', { headersCompared: ['swarm'] }),
  get('/v1.41/_ping', { headersCompared: ['swarm'] }),
];
