import { describe, expect, it } from 'vitest';
import {
  create,
  DataRecordSchema,
  NodeRole,
  NodeSchema,
  PortConfig_PublishMode,
  ServiceSchema,
  type Service,
} from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import type { DeployTarget } from './placement.js';
import { mapValues, type Named, type Project } from './project.js';
import { Remarks } from './remarks.js';
import type { StackFile } from './stack-file.js';
import { translate } from './translate.js';

const mounts = (...sources: readonly string[]) => ({
  volumes: sources.map((source) => ({
    type: source.startsWith('/') ? 'bind' : 'volume',
    source,
    target: `/${source}`,
  })),
});
const on = (node: string) => ({ deploy: { placement: { constraints: [`node.hostname==${node}`] } } });
const PROXY = { image: 'traefik:3', ...mounts('/var/run/docker.sock'), networks: { front: null } };
const ROUTED = { labels: { 'traefik.enable': 'true' }, networks: { back: null, front: null } };
const SPREAD = { deploy: { placement: { max_replicas_per_node: 1 } } };
const HOST = { network_mode: 'host' };
const SIDECAR = { network_mode: 'service:a' };

const deployed = (name: string, task = {}): Service => create(ServiceSchema, { spec: { annotations: { name }, task } });

/** @param records the node of each volume that has one. */
function translated(
  services: Named<object>,
  records: Named<string> = {},
  existing: readonly Service[] = [],
  wantsNewDefaults = false,
) {
  const engineOf = (id: string) => ({
    labels: abilityLabels([PROTOCOL_LEVEL, 'containers', ...(id === 'w1' ? ['privileged'] : [])]),
  });
  const deployTarget: DeployTarget = {
    directory: '/srv/shop',
    nodeId: 'm1',
    architecture: 'x86_64',
    hostnames: new Map(['m1', 'w1'].map((id) => [id, id])),
    services: existing,
    wantsNewDefaults,
    nodes: ['m1', 'w1'].map((id) =>
      create(NodeSchema, { id, spec: {}, role: NodeRole.MANAGER, description: { hostname: id, engine: engineOf(id) } }),
    ),
    records: Object.entries(records).map(([volume, nodeId]) => create(DataRecordSchema, { volume, nodeId })),
  };
  const project: Project = {
    name: 'shop',
    services,
    volumes: { x: { name: 'x' }, y: { name: 'y' }, nfs: { name: 'nfs', driver_opts: { type: 'nfs' } } },
    networks: { back: { name: 'shop_back' }, front: { name: 'shop_front' }, web: { name: 'web', external: true } },
  };
  const remarks = new Remarks();
  const file = translate(project, deployTarget, remarks);
  const groups = Object.values(file.services).map(({ deploy }) => deploy.labels['com.swarmkit.group'] ?? '-');
  return { file, remarks, groups: groups.join(' ') };
}

describe('groups', () => {
  it.each<[string, Named<object>, string]>([
    ['volumes, transitively', { a: mounts('x'), b: mounts('x', 'y'), c: mounts('y'), d: {} }, 'a a a -'],
    ['no network file system', { a: mounts('nfs'), b: mounts('nfs') }, '- -'],
    ['no spread service', { a: mounts('x'), b: { ...mounts('x'), ...SPREAD } }, '- -'],
    ['a volume, also with constraints', { a: mounts('x'), b: { ...mounts('x'), ...on('w1') } }, 'a a'],
    ['a sidecar', { a: {}, b: SIDECAR, c: { network_mode: 'none' } }, 'a a -'],
    ['no sidecar of a global owner', { a: { deploy: { mode: 'global' } }, b: SIDECAR }, '- -'],
    [
      'localhost',
      { a: HOST, b: { ports: [{ target: 1, host_ip: '127.0.0.1' }] }, c: { ports: [{ target: 1 }] } },
      'a a -',
    ],
    [
      'a dependency on the machine',
      { a: HOST, b: { ...HOST, depends_on: { a: { condition: 'x' } } }, c: HOST },
      'a a -',
    ],
    ['the project of a proxy', { a: PROXY, b: ROUTED, c: {}, d: on('w1'), e: SPREAD }, 'a a a - -'],
    ['no service that only another node allows', { a: PROXY, b: ROUTED, c: { privileged: true } }, 'a a -'],
    ['nothing for a swarm provider', { a: { ...PROXY, command: ['--providers.swarm'] }, b: {} }, '- -'],
    [
      'a label of the file',
      { a: mounts('x'), b: { ...mounts('x'), deploy: { labels: { 'com.swarmkit.group': 'g' } } } },
      'g g',
    ],
  ])('join %s', (_what, services, wanted) => {
    const { groups, remarks } = translated(services);
    expect([groups, remarks.obstacles]).toEqual([wanted, []]);
  });

  it('leave a database on its node when a proxy is added', () => {
    const { groups, remarks } = translated({ a: PROXY, b: ROUTED, db: mounts('x') }, { x: 'w1' });
    expect([groups, remarks.obstacles]).toEqual(['a a -', []]);
  });

  it('change nothing in a stack without the Compose defaults, and say what helps', () => {
    const services = { a: PROXY, b: { ...ROUTED, ...mounts('x'), expose: ['80'] }, c: mounts('x') };
    const { groups, file, remarks } = translated(
      services,
      {},
      ['a', 'b', 'c'].map((name) => deployed(`shop_${name}`)),
    );
    expect([groups, file.services['b']?.labels]).toEqual(['- - -', ROUTED.labels]);
    expect(remarks.notes.join()).toContain(
      "where a does not find them in the engine's socket: deploy once with --new-defaults",
    );
  });

  it.each<[Named<object>, Named<string>, string]>([
    [
      { a: { ...mounts('x'), ...on('m1') }, b: { ...mounts('x'), ...on('w1') } },
      {},
      'services.b.deploy.placement: a, b need one node, because they share volume x, but b may run only on w1, and a only on m1',
    ],
    [{ a: PROXY, b: { ...ROUTED, ...mounts('x') } }, { x: 'w1' }, 'first run swarmctl data move x --to m1'],
    [{ a: mounts('x'), b: { ...SIDECAR, ...mounts('y') } }, { x: 'm1', y: 'w1' }, 'swarmctl data move y --to m1'],
    [{ a: {}, b: { ...SIDECAR, ...SPREAD } }, {}, 'services.b.deploy asks for several nodes'],
    [{ a: {}, b: { ...SIDECAR, ports: [{ target: 1 }] } }, {}, 'services.b.ports: the service uses the network of a'],
    [{ b: { network_mode: 'container:other' } }, {}, 'move that container into the project'],
  ])('refuse a contradiction: %#', (services, records, text) => {
    expect(translated(services, records).remarks.obstacles).toEqual([expect.stringContaining(text)]);
  });
});

it('keeps a sidecar from nodes that would give it a network, and lets it wait for health', () => {
  const b = { network_mode: 'container:box', depends_on: { a: { condition: 'service_healthy', restart: true } } };
  const { file, remarks } = translated({ a: { container_name: 'box' }, b });
  expect(file.services['b']).toMatchObject({
    labels: { 'com.swarmkit.network-mode': 'service:shop_a:healthy' },
    deploy: { placement: { constraints: ['engine.labels.com.swarmkit.can.compose==true'] } },
  });
  expect(remarks.notes).toEqual([]);
});

describe('a backend', () => {
  it("names the network that it shares with Traefik, also if the file has left out the project's name", () => {
    const labels = (name: string) => ({ ...ROUTED, labels: { 'traefik.docker.network': name } });
    const { file } = translated({ a: PROXY, b: ROUTED, c: labels('front'), d: labels('shop_back') });
    expect(mapValues(file.services, (one) => one.labels['traefik.docker.network'])).toMatchObject({
      b: 'shop_front',
      c: 'shop_front',
      d: 'shop_back',
    });
  });

  it('runs beside the proxy of another stack, or where that will be deployed', () => {
    const container = { image: 'traefik:3', mounts: [{ source: '/run/docker.sock' }] };
    const task = { runtime: { case: 'container', value: container }, placement: { constraints: ['node.id==w1'] } };
    const placement = (existing: readonly Service[]) =>
      translated({ b: { ...ROUTED, networks: { web: null } } }, {}, existing).file.services['b']?.deploy['placement'];
    expect(placement([deployed('edge_proxy', task)])).toEqual({ constraints: ['node.id==w1'] });
    expect(placement([])).toEqual({ constraints: ['node.id==m1'] });
  });
});

describe("a database's port", () => {
  const PORT = { target: 5432, published: '15432', mode: 'ingress' };
  const db = { image: 'postgres:17', ports: [PORT], ...mounts('x') };
  const having = (publishMode: PortConfig_PublishMode): Service[] => {
    const endpoint = { ports: [{ targetPort: 5432, publishedPort: 15_432, publishMode }] };
    return [create(ServiceSchema, { spec: { annotations: { name: 'shop_db' }, endpoint } })];
  };
  const modesIn = ({ services }: StackFile) => services['db']?.ports?.map(({ mode }) => mode).join();

  it.each<[string, object, string]>([
    ['a known image', db, 'host'],
    ['a server without files', { image: 'redis:8', ports: [{ ...PORT, target: 7000 }] }, 'host'],
    ["a server's command", { image: 'mine', command: ['mongod'], ports: [PORT] }, 'host'],
    ['an unknown image with files', { ...db, image: 'mine' }, 'host'],
    ['a proxy', { image: 'haproxy', ports: [PORT] }, 'ingress'],
    ["a site beside a database's files", { ...db, image: 'mine', ports: [{ ...PORT, target: 80 }] }, 'ingress'],
    ['replicas', { ...db, scale: 2 }, 'ingress'],
    ['a load balancer', { ...db, deploy: { endpoint_mode: 'vip' } }, 'ingress'],
  ])('of %s has its mode, and ties the service to no node', (_what, service, mode) => {
    const { file } = translated({ db: service });
    expect([modesIn(file), file.services['db']?.deploy.placement?.constraints]).toEqual([mode, []]);
  });

  it('is refused while it is open on every node, until the user chooses', () => {
    const open = translated({ db }, {}, having(PortConfig_PublishMode.INGRESS));
    expect(open.remarks.obstacles).toEqual([expect.stringContaining('15432 of this database is open on every node')]);
    const kept = translated(
      { db: { ...db, deploy: { endpoint_mode: 'vip' } } },
      {},
      having(PortConfig_PublishMode.INGRESS),
    );
    expect([modesIn(kept.file), kept.remarks.obstacles]).toEqual(['ingress', []]);
    const closed = translated({ db }, {}, having(PortConfig_PublishMode.HOST));
    expect([modesIn(closed.file), closed.remarks.notes]).toEqual(['host', []]);
    const asked = translated({ db }, {}, having(PortConfig_PublishMode.INGRESS), true);
    expect([modesIn(asked.file), asked.remarks.obstacles]).toEqual(['host', []]);
  });

  it('opens for no more families of addresses than under Compose', () => {
    const on = (...addresses: string[]) =>
      translated({ db: { ...db, ports: addresses.map((host_ip) => ({ ...PORT, host_ip })) } });
    expect(on('0.0.0.0').file.services['db']?.labels['com.swarmkit.ipv6']).toBe('false');
    expect(on('0.0.0.0', '::').file.services['db']?.labels['com.swarmkit.ipv6']).toBeUndefined();
    expect(on('::').remarks.obstacles).toEqual([expect.stringContaining('would open it for IPv4 too')]);
  });

  it('is on the node of the services that connect to their own machine', () => {
    const gateway = { extra_hosts: ['host.docker.internal=host-gateway'] };
    expect(translated({ a: HOST, b: gateway, c: {}, db }).groups).toBe('a a - a');
  });
});

describe('a port with mode: host', () => {
  const a = { ports: [{ target: 80, published: '80', mode: 'host' }] };
  const endpoint = { ports: [{ targetPort: 80, publishedPort: 80, publishMode: PortConfig_PublishMode.HOST }] };
  const holding = (name: string, ...constraints: string[]): Service =>
    create(ServiceSchema, { spec: { annotations: { name }, endpoint, task: { placement: { constraints } } } });

  it.each<[string, Parameters<typeof translated>, string]>([
    ['a new service', [{ a }], 'm1'],
    ['a new service with a volume', [{ a: { ...a, ...mounts('x') } }], 'm1'],
    ['a service that gets the port', [{ a }, {}, [deployed('shop_a')]], 'm1'],
    ['a service that another manager has tied', [{ a }, {}, [holding('shop_a', 'node.id==w1')]], 'w1'],
  ])('ties %s to a node', (_what, given, node) => {
    const { file, remarks } = translated(...given);
    expect(file.services['a']?.deploy.placement?.constraints).toEqual([`node.id==${node}`]);
    expect(remarks.notes).toEqual([`services.a: runs only on ${node}, because it uses a port with mode: host`]);
  });

  it.each<[string, Parameters<typeof translated>]>([
    ['was deployed without the tie', [{ a }, {}, [holding('shop_a')]]],
    ['has its data on another node', [{ a: { ...a, ...mounts('x') } }, { x: 'w1' }]],
    ['may have unrecorded data', [{ a: { ...a, ...mounts('x') } }, {}, [deployed('shop_a')]]],
    ['has its group on another node', [{ a: { ...a, ...mounts('x') }, b: { ...mounts('x'), ...on('w1') } }]],
    ['is allowed only on another node', [{ a: { ...a, privileged: true } }]],
    ['has two replicas', [{ a: { ...a, scale: 2 } }]],
    ['shares the number with another stack', [{ a }, {}, [holding('blog_a')]]],
    ['shares the number within the project', [{ a, b: a }]],
  ])('gets only a note if the service %s', (_what, given) => {
    const { file, remarks } = translated(...given);
    expect([file.services['a']?.deploy.placement?.constraints, remarks.obstacles]).toEqual([[], []]);
    expect(remarks.noted).toContainEqual(expect.objectContaining({ kind: 'host-port', key: 'services.a.ports' }));
  });

  it("leaves the file's own placement alone", () => {
    for (const placed of [on('w1'), SPREAD]) expect(translated({ a: { ...a, ...placed } }).remarks.notes).toEqual([]);
  });
});
