import { expect, it } from 'vitest';
import {
  create,
  DataRecordSchema,
  NodeInventorySchema,
  NodeRole,
  NodeSchema,
  ServiceSchema,
} from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { localImagesOf } from '../model/builds.js';
import { conflictingProjects, VolumeHolders, volumesToClaim } from '../model/local-data.js';
import { withNamedVolumes } from '../model/mounts.js';
import type { DeployTarget } from '../model/placement.js';
import type { Named, Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { stackText } from '../model/stack-file.js';
import { translate } from '../model/translate.js';

const TARGET: DeployTarget = {
  directory: '/srv/shop',
  nodeId: 'n1',
  architecture: 'x86_64',
  hostnames: new Map(Object.entries({ n1: 'm1', n2: 'm2' })),
  services: [],
  nodes: [],
  records: [],
};

const HOSTNAME = 'web.task-{{.Task.Slot}}';
const PG = { type: 'volume', source: 'pg', target: '/pg' };
const bind = (source: string) => ({ type: 'bind', source, target: '/app' });
const on = (...constraints: string[]) => ({ placement: { constraints } });
const projectOf = (services: Named<object>): Project => ({
  name: 'shop',
  services,
  volumes: { pg: { name: 'shop_pg' } },
});

function translated(services: Named<object>, deployTarget = TARGET) {
  const remarks = new Remarks();
  const text = stackText(translate(withNamedVolumes(projectOf(services), remarks), deployTarget, remarks), new Map());
  return { ...(JSON.parse(text) as { services: Named<Named<unknown>> }), text, obstacles: remarks.obstacles };
}

it.each<[string, object, object]>([
  [
    'values',
    { environment: { A$: '$&', B: null, C: '', D: '{{x}} {{.Task.Slot}}' } },
    { environment: { A$: '$$&', C: '', D: '{{"{{"}}x}} {{.Task.Slot}}' } },
  ],
  [
    'limits',
    { cpus: 0.5, mem_limit: '64', scale: 0 },
    { deploy: { replicas: 0, resources: { limits: { cpus: '0.5', memory: '64' } } } },
  ],
  ['limits of 0', { ulimits: { core: {} } }, { ulimits: { core: { soft: 0, hard: 0 } } }],
  [
    'retries',
    { restart: 'on-failure:4' },
    { deploy: { restart_policy: { condition: 'on-failure', max_attempts: 4 } } },
  ],
  ['octal modes', { secrets: [{ source: 's', mode: '0400' }] }, { secrets: [{ source: 's', mode: 256 }] }],
  ['hosts', { extra_hosts: ['a=::1'] }, { extra_hosts: ['a:::1'] }],
  [
    'the host network',
    { network_mode: 'host', ports: [{ target: 1 }] },
    { hostname: undefined, networks: { 'swarmkit-host': {} } },
  ],
  ['names', { container_name: 'c', networks: { back: null } }, { networks: { back: { aliases: ['c'] } } }],
  ['a network named image', { networks: { image: null } }, { networks: { image: {} } }],
  ['tmpfs', { tmpfs: ['/run:size=2k,rw'] }, { volumes: [{ type: 'tmpfs', target: '/run', tmpfs: { size: 2048 } }] }],
  [
    'ports',
    {
      ports: [
        { target: 1, host_ip: '0.0.0.0' },
        { target: 2, published: '20', host_ip: '::1' },
        { target: 3, host_ip: '127.0.0.1' },
      ],
    },
    {
      ports: [{ target: 1, protocol: 'tcp' }],
      labels: { 'com.swarmkit.publish': '[::1]:20:2/tcp,127.0.0.1::3/tcp' },
      deploy: on('node.id==n1'),
    },
  ],
  [
    'hardware',
    { privileged: true, gpus: [{ count: -1 }], devices: [{ source: '/dev/a' }] },
    {
      labels: {
        'com.swarmkit.privileged': 'true',
        'com.swarmkit.gpus': 'all',
        'com.swarmkit.devices': '/dev/a:/dev/a:rwm',
      },
    },
  ],
])('translates %s', (_what, service, wanted) => {
  expect(translated({ web: service }).services['web']).toEqual({ hostname: HOSTNAME, ...wanted });
});

it.each<[string, object, object | undefined]>([
  ['files of the project', { volumes: [bind('/srv/shop/a')], deploy: on('a==b') }, on('a==b', 'node.id==n1')],
  ['other files', { volumes: [bind('/data')] }, on('node.id==n1')],
  ['other files and a constraint', { volumes: [bind('/srv/shop2')], deploy: on('a==b') }, on('a==b')],
  ['the time zone', { volumes: [bind('/etc/localtime')] }, undefined],
  [
    'replicas that share a volume',
    { volumes: [PG], scale: 2 },
    { replicas: 2, labels: { 'com.swarmkit.data': 'stay' } },
  ],
  ['a volume on every node', { volumes: [PG], deploy: { mode: 'global' } }, { mode: 'global' }],
  ['node_modules', { volumes: [bind('/srv/shop'), { type: 'volume', target: '/app/m' }] }, on('node.id==n1')],
  ['a build', { build: {} }, on('node.platform.arch==x86_64', 'engine.labels.com.swarmkit.can.containers==true')],
])('places a service with %s', (_what, service, wanted) => {
  expect(translated({ web: service }).services['web']?.['deploy']).toEqual(wanted);
});

it.each<[string, object, number[][], boolean]>([
  ['no restart', {}, [[PROTOCOL_LEVEL]], true],
  ['no restart and a stock manager', {}, [[PROTOCOL_LEVEL], []], false],
  ['restart', { restart: 'always' }, [[PROTOCOL_LEVEL]], false],
  ['a restart policy', { deploy: { restart_policy: { delay: '1s' } } }, [[PROTOCOL_LEVEL]], false],
])('decides by a label whether a service with %s may run once', (_what, service, managers, isLabelled) => {
  const nodes = managers.map((abilities) =>
    create(NodeSchema, { role: NodeRole.MANAGER, description: { engine: { labels: abilityLabels(abilities) } } }),
  );
  const web = translated({ web: service }, { ...TARGET, nodes }).services['web'];
  expect(JSON.stringify(web).includes('"com.swarmkit.restart":"unless-completed"')).toBe(isLabelled);
});

it('does not take a service away from its files when another manager deploys', () => {
  const spec = { annotations: { name: 'shop_db' }, task: on('node.id==n2') };
  const deployTarget = { ...TARGET, services: [create(ServiceSchema, { spec })] };
  expect(translated({ db: { volumes: [bind('/data')] } }, deployTarget).services['db']?.['deploy']).toEqual(
    on('node.id==n2'),
  );
  expect(translated({ db: { volumes: [bind('/srv/shop/a')] } }, deployTarget).obstacles.join()).toContain(
    'files on m2 now',
  );
});

it.each([
  ['127.0.0.1', 'n2', []],
  ['::1', 'n2', ['node.id==n1']],
  ['192.0.2.2', 'n2', []],
  ['192.0.2.1', 'n1', []],
])('ties a service with the address %s and a volume on n2 to %s, after %j', (host_ip, nodeId, earlier) => {
  const deployTarget = {
    ...TARGET,
    nodes: [1, 2].map((at) => create(NodeSchema, { id: `n${at}`, status: { addr: `192.0.2.${at}` } })),
    records: [create(DataRecordSchema, { volume: 'shop_pg', nodeId: 'n2' })],
    services: [create(ServiceSchema, { spec: { annotations: { name: 'shop_db' }, task: on(...earlier) } })],
  };
  const { services, obstacles } = translated(
    { db: { volumes: [PG], ports: [{ target: 5432, host_ip }] } },
    deployTarget,
  );
  expect([services['db']?.['deploy'], obstacles]).toMatchObject([on(`node.id==${nodeId}`), []]);
});

it('makes a job of what must complete, and waits for no service whose profile is off', () => {
  const depends_on = {
    migrate: { condition: 'service_completed_successfully' },
    off: { condition: 'service_started' },
  };
  const migrate = { restart: 'always', deploy: { update_config: { order: 'start-first' } } };
  expect(translated({ migrate, web: { depends_on } }).services).toEqual({
    migrate: { deploy: { mode: 'replicated-job', restart_policy: { condition: 'on-failure', max_attempts: 2 } } },
    web: { hostname: HOSTNAME, deploy: { labels: { 'com.swarmkit.after': 'migrate' } } },
  });
});

it('escapes what YAML would take for the end of a line', () => {
  expect(translated({ web: { user: 'a\u0085b' } }).text).toContain('"a\\u0085b"');
});

it('builds once for services that share a build or its name, and names each image for a copy', () => {
  const build = { context: '/srv/shop' };
  const images = localImagesOf(
    projectOf({
      a: { build },
      b: { build },
      c: { build, image: 'me/app' },
      d: { image: 'me/app:latest' },
      e: { build, image: 'hub.example:5000/app:2' },
      f: { image: 'mine', pull_policy: 'never' },
      g: { image: 'redis' },
    }),
  );
  expect(images.map(({ builder, repository, users }) => [builder, repository, users.length])).toEqual([
    ['a', 'swarmkit.invalid/shop-a', 2],
    ['c', 'swarmkit.invalid/me/app', 2],
    ['e', 'swarmkit.invalid/hub.example.5000/app', 1],
    [undefined, 'swarmkit.invalid/mine', 1],
  ]);
});

it.each<[string, string, string[], Named<object>, string[]]>([
  ['is new', 'other', [], {}, []],
  ['is here', 'shop_pg', [], {}, ['shop_pg']],
  ['has moved away', 'shop_pg', ['shop_pg'], {}, []],
  ['a service of this node shares', 'other', [], { backup: { volumes: [PG, bind('/b')] } }, ['shop_pg']],
  ['Compose filled under another name', 'app_pg', [], {}, [expect.stringContaining('give it "name: app_pg"')]],
])('decides about a volume that %s', (_what, Name, recorded, others, wanted) => {
  const remarks = new Remarks();
  const node = create(NodeInventorySchema, { nodeId: TARGET.nodeId, volumes: [{ name: Name, driver: 'local' }] });
  const deployTarget = { ...TARGET, records: recorded.map((volume) => create(DataRecordSchema, { volume })) };
  const facts = { holders: new VolumeHolders([node], new Map()), usualName: 'app', isAdmin: true };
  const { claims } = volumesToClaim(projectOf({ db: { volumes: [PG] }, ...others }), deployTarget, facts, remarks);
  expect([...claims.keys(), ...remarks.obstacles]).toEqual(wanted);
});

it('finds the Compose project whose database still has the volume open', () => {
  const container = (project: string, more = {}) => ({
    Labels: { 'com.docker.compose.project': project, 'com.docker.compose.service': 'db', ...more },
    Mounts: [{ Name: 'shop_pg' }],
  });
  const containers = [container('app'), container('shop', { 'com.docker.swarm.task.id': 't' })];
  expect(conflictingProjects(projectOf({ db: {} }), { containers, volumes: [], networks: [] })).toEqual(['app']);
});
