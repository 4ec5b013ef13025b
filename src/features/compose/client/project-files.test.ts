import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { create, Mount_Type, NodeRole, NodeSchema, ServiceSchema } from '../../../api/index.js';
import { processDocker } from '../../../platform/docker-command/process-docker.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { Checkout } from '../model/checkout.js';
import type { DeployTarget } from '../model/placement.js';
import { withProjectFiles } from '../model/project-files.js';
import type { Project, ProjectService } from '../model/project.js';
import { Remarks } from '../model/remarks.js';

const root = mkdtempSync(`${tmpdir()}/project-`);
afterAll(() => rmSync(root, { recursive: true }));

const FILES: Readonly<Record<string, string>> = {
  'shop/nginx.conf': 'a',
  'shop/key': 'a',
  'shop/init/1.sql': 'a',
  'shop/init/more/2.sh': 'a',
  'shop/init/.gitkeep': '',
  'shop/linked/a': 'a',
  'shop/large': 'a'.repeat(512_001),
  'shared/a.conf': 'a',
  ...Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`shop/many/${at}`, 'a'])),
};
for (const [path, text] of Object.entries(FILES)) {
  mkdirSync(dirname(`${root}/${path}`), { recursive: true });
  writeFileSync(`${root}/${path}`, text);
  chmodSync(`${root}/${path}`, path.endsWith('.sh') ? 0o775 : path.endsWith('key') ? 0o600 : 0o664);
}
symlinkSync('a', `${root}/shop/linked/b`);

/** A swarm with a stock worker, where folders become configs too. */
const TARGET: DeployTarget = {
  directory: `${root}/shop`,
  nodeId: 'n1',
  isRemote: true,
  architecture: 'x86_64',
  hostnames: new Map(Object.entries({ n1: 'm1', n2: 'm2' })),
  services: [],
  nodes: [create(NodeSchema, { description: { engine: {} } })],
  records: [],
};

const PG = { type: 'volume', source: 'pg', target: '/pg' };
const bind = (path: string, read_only = true) => ({ type: 'bind', source: `${root}/${path}`, target: '/t', read_only });

function sent(
  service: ProjectService,
  deployTarget: Partial<DeployTarget> = {},
  volumes: Project['volumes'] = { pg: { name: 'shop_pg' } },
) {
  using docker = processDocker();
  const remarks = new Remarks();
  const facts = {
    deployTarget: { ...TARGET, ...deployTarget },
    checkout: new Checkout(
      docker,
      { folders: [], earlier: [], kept: new Map(), deleted: new Set() },
      { ...TARGET, home: '/' },
    ),
    relativePaths: new Map([[`${root}/shared/a.conf`, '../shared/a.conf']]),
  };
  const { services, configs } = withProjectFiles({ name: 'shop', services: { web: service }, volumes }, facts, remarks);
  return { web: services['web'], configs, notes: remarks.notes.join('\n'), obstacles: remarks.obstacles.join('\n') };
}

function deployed(container: object, constraints: string[] = []): Partial<DeployTarget> {
  const task = { runtime: { case: 'container', value: container } as const, placement: { constraints } };
  return { services: [create(ServiceSchema, { spec: { annotations: { name: 'shop_web' }, task } })] };
}

it('sends read-only files and folders as configs, with modes that two checkouts share', () => {
  const { web, configs } = sent({ volumes: [bind('shop/nginx.conf'), PG] });
  expect(web).toEqual({ volumes: [PG], configs: [{ source: expect.any(String), target: '/t', mode: 0o644 }] });
  expect(Object.values(configs ?? {})).toEqual([
    { name: expect.stringMatching(/^shop_file\.nginx\.conf\.\w{8}$/), file: `${root}/shop/nginx.conf` },
  ]);
  const folder = sent({ volumes: [bind('shop/init')] });
  expect(folder.web?.configs).toMatchObject([
    { target: '/t/1.sql', mode: 0o644 },
    { target: '/t/more/2.sh', mode: 0o755 },
  ]);
  expect(folder.notes).toContain('./init: the files will live in the swarm');
  expect(sent({ volumes: [bind('shop/key')] }).web?.configs).toMatchObject([
    { mode: 0o600, uid: String(process.getuid?.()) },
  ]);
  expect(sent({ volumes: [bind('shared/a.conf')] }).web?.configs).toHaveLength(1);
});

it.each([
  bind('shop/nginx.conf', false),
  ...['missing', 'linked', 'large', 'many', 'init/.gitkeep'].map((path) => bind(`shop/${path}`)),
])('makes no config of $source, which needs a volume', (mount) => {
  expect(sent({ volumes: [mount] }).configs).toEqual({});
});

it('makes no new configs of a folder in a swarm without stock nodes', () => {
  const description = { engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } };
  const nodes = [create(NodeSchema, { role: NodeRole.MANAGER, description })];
  const namesOf = (path: string, more = {}) =>
    Object.values(sent({ volumes: [bind(path)] }, { nodes, ...more }).configs ?? {}).map(({ name }) => name);
  expect([namesOf('shop/init').length, namesOf('shop/nginx.conf').length]).toEqual([0, 1]);
  const beside = { nodes: [...nodes, ...TARGET.nodes] };
  expect(namesOf('shop/init', beside)).toHaveLength(2);
  const configs = [{ configName: 'shop_file.init', target: { case: 'file', value: { name: '/t/1.sql' } } }];
  expect(namesOf('shop/init', deployed({ configs }))).toHaveLength(2);
  const mounts = [{ type: Mount_Type.BIND, source: '/srv/shop/init', target: '/t', readonly: true }];
  expect(namesOf('shop/init', deployed({ mounts }))).toHaveLength(2);
});

it("refuses a volume whose device is in the project, and leaves the node's paths alone", () => {
  const volumes = { pg: { name: 'shop_pg', driver_opts: { device: `${root}/shop/pg` } } };
  expect(sent({ volumes: [PG] }, {}, volumes).obstacles).toContain('volumes.pg.driver_opts.device');
  const service = { volumes: [bind('elsewhere', false)] };
  expect(sent(service)).toMatchObject({ web: service, obstacles: '', notes: '' });
});

it('keeps bind mounts on a manager, except those that have travelled', () => {
  const service = { volumes: [bind('shop/init')] };
  expect(sent(service, { isRemote: false })).toMatchObject({ web: service, notes: '', obstacles: '' });
  const { web, configs } = sent(service);
  const configName = `${Object.values(configs ?? {})[0]?.name}.v2`;
  const deployTarget = deployed({
    mounts: [{ type: Mount_Type.TMPFS, target: '/t' }],
    configs: [{ configName, target: { case: 'file', value: { name: '/t/1.sql' } } }],
  });
  expect(sent(service, { ...deployTarget, isRemote: false })).toEqual({ web, configs, notes: '', obstacles: '' });
});

it("hides the image's files in a folder", () => {
  const service = { volumes: [bind('shop/init')] };
  const { web, configs } = sent(service);
  expect(web?.volumes).toMatchObject([{ type: 'tmpfs', target: '/t', read_only: true }]);
  const configName = Object.values(configs ?? {})[0]?.name;
  const deployTarget = deployed({ configs: [{ configName, target: { case: 'file', value: { name: '/t/1.sql' } } }] });
  expect(sent(service, deployTarget)).toMatchObject({ web, notes: '' });
});

it('keeps a service on its node if only its files had tied it to its other data', () => {
  const deployTarget = deployed({}, ['node.id==n2']);
  const volumes = [bind('shop/nginx.conf'), PG];
  const placement = (service: ProjectService, more = {}) =>
    sent(service, { ...deployTarget, ...more }).web?.deploy?.placement;
  expect(placement({ volumes })).toBeUndefined();
  expect(placement({ volumes }, { unpinnedVolumes: new Set(['shop_pg']) })).toEqual({ constraints: ['node.id==n2'] });
  expect(placement({ volumes, deploy: { placement: { max_replicas_per_node: 1 } } })?.constraints).toEqual([
    'node.id==n2',
  ]);
  const chosen = { constraints: ['node.hostname==m1'], max_replicas_per_node: 1 };
  expect(placement({ volumes, deploy: { placement: chosen } })).toEqual(chosen);
});

it('lends a text without /dev/shm, in a private folder that it removes', () => {
  const docker = processDocker(`${root}/none`);
  const path = docker.temporaryFile('sesame');
  expect([readFileSync(path, 'utf8'), statSync(dirname(path)).mode & 0o777]).toEqual(['sesame', 0o700]);
  docker[Symbol.dispose]();
  expect(existsSync(dirname(path))).toBe(false);
});
