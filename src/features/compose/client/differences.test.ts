import type { MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';
import { create, NodeSchema, ServiceSchema, type ServiceSpecSchema } from '../../../api/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { OLDEST_LEVEL } from '../../../specs/oldest-release.js';
import { localImagesOf, withBuildersFirst } from '../model/builds.js';
import type { DeployTarget } from '../model/placement.js';
import type { Named, Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { translate } from '../model/translate.js';
import { checkHiddenVariables } from './variable-checks.js';

type Spec = MessageInitShape<typeof ServiceSpecSchema>;

const container = (value: object): Spec => ({ task: { runtime: { case: 'container', value } } });

/** A swarm with both architectures. It has the service `db` if there is a spec. */
function siteWith(deployed?: Spec): DeployTarget {
  const spec = { ...deployed, annotations: { name: 'shop_db' } } as Spec;
  return {
    directory: '/srv/shop',
    nodeId: 'n1',
    architecture: 'x86_64',
    hostnames: new Map(),
    services: deployed === undefined ? [] : [create(ServiceSchema, { spec })],
    nodes: ['x86_64', 'aarch64'].map((architecture) =>
      create(NodeSchema, { description: { platform: { architecture } } }),
    ),
    records: [],
    imageArchitectures: new Map([['foreign', 'arm64']]),
  };
}

function projectOf(services: Named<object>): Project {
  return { name: 'shop', services, networks: { back: { name: 'b', internal: true }, front: { name: 'f' } } };
}

function translated(db: object, deployed?: Spec, others = {}) {
  const remarks = new Remarks();
  const { services } = translate(projectOf({ db, ...others }), siteWith(deployed), remarks);
  const keys = (lines: readonly string[]) => lines.map((line) => /^services\.db\.?([^:]*)/.exec(line)?.[1]);
  return { db: services['db'], refused: keys(remarks.obstacles), noted: keys(remarks.noted.map(({ key }) => key)) };
}

describe('a port', () => {
  const PORT = { target: 5432, published: '5432', protocol: 'tcp' };
  const OPEN = { endpoint: { ports: [{ targetPort: 5432, publishedPort: 5432 }] } };
  const shut = { networks: { back: null }, ports: [PORT] };
  const ipv6 = { ...PORT, host_ip: '::' };

  it.each<[string, object, Spec | undefined, string[], string[]]>([
    ['of internal networks', shut, undefined, ['ports.0'], []],
    ['of internal networks that is added', shut, {}, ['ports.0'], []],
    ['of internal networks that is open already', shut, OPEN, ['ports.0'], []],
    ['with one way out', { ...shut, networks: { back: null, front: null } }, undefined, [], []],
    ['for IPv6 only', { ports: [ipv6] }, undefined, ['ports.0'], []],
    ['for IPv6 that is open already', { ports: [ipv6] }, OPEN, [], ['ports.0']],
    ['for both families', { ports: [{ ...PORT, host_ip: '0.0.0.0' }, ipv6] }, undefined, [], ['ports.1']],
    ['for IPv6 on the node', { ports: [{ ...ipv6, mode: 'host' }] }, undefined, [], ['ports.0', 'ports']],
  ])('%s is refused or noted', (_what, db, deployed, refused, noted) => {
    expect(translated(db, deployed)).toMatchObject({ refused, noted });
  });
});

describe('the hostname', () => {
  const OWN = 'db.task-{{.Task.Slot}}';

  it.each<[string, object, Spec | undefined, string | undefined]>([
    ['a new service', {}, undefined, OWN],
    ['one that has it', {}, container({ hostname: OWN }), OWN],
    ['one that has it and is scaled to 0', { scale: 0 }, container({ hostname: OWN }), OWN],
    ['one that runs without it', {}, container({}), undefined],
    ['one that names another', { hostname: 'pg' }, undefined, 'pg'],
    ['replicas', { scale: 2 }, container({ hostname: OWN }), undefined],
    ['a global service', { deploy: { mode: 'global' } }, undefined, undefined],
    ['a cron job', { scale: 0, deploy: { labels: { 'com.swarmkit.cron': '@daily' } } }, undefined, undefined],
    ["the machine's network", { network_mode: 'host' }, undefined, undefined],
  ])('of %s', (_what, db, deployed, wanted) => {
    expect(translated(db, deployed).db?.['hostname']).toBe(wanted);
  });

  it.each([
    ['curl http://db/', ['healthcheck']],
    ['kafka --server db:9092', ['healthcheck']],
    ['pg_isready -U db', []],
    ['curl http://localhost:80/db', []],
  ])('is missed by the check %s', (command, noted) => {
    expect(translated({ healthcheck: { test: ['CMD-SHELL', command] } }, container({}))).toMatchObject({ noted });
  });
});

describe('an image without a registry', () => {
  const MINE = { image: 'mine', pull_policy: 'never' };
  const tied = (name: string): Spec => ({ task: { placement: { constraints: [`node.platform.arch==${name}`] } } });

  it.each<[string, object, Spec | undefined, string | undefined]>([
    ['that is built', { build: {} }, undefined, 'x86_64'],
    ['that is not built', MINE, undefined, 'x86_64'],
    ['of another architecture', { ...MINE, image: 'foreign' }, undefined, 'aarch64'],
    ['for several platforms', { build: { platforms: ['linux/arm64', 'linux/amd64'] } }, undefined, 'x86_64'],
    ['for another platform', { build: { platforms: ['linux/arm64'] } }, undefined, 'aarch64'],
    ['that was tied, and is not here', MINE, tied('aarch64'), 'aarch64'],
    ['that runs without a constraint', MINE, {}, undefined],
  ])('%s gets its architecture, and a note', (_what, service, deployed, wanted) => {
    const { db, noted } = translated(service, deployed);
    expect([/arch==(\w+)/.exec(JSON.stringify(db))?.[1], noted]).toEqual([wanted, ['']]);
  });

  it('differs from one that is pushed, which has all platforms', () => {
    const build = { platforms: ['linux/arm64', 'linux/amd64'], isPushed: true };
    const { db } = translated({ image: 'hub.example/db', build });
    expect(JSON.stringify(db)).not.toContain('arch==');
  });

  it('keeps its builder and name when a service with the same build is added', () => {
    const project = projectOf({ seed: { build: {} }, web: { build: {} }, worker: { build: {} } });
    const settled = withBuildersFirst(project, ({ name }) => (name === 'seed' ? '' : 'swarmkit.invalid/shop-worker:1'));
    expect(localImagesOf(settled)).toMatchObject([{ builder: 'worker', repository: 'swarmkit.invalid/shop-worker' }]);
  });
});

it.each<[object, string | undefined, string[]]>([
  [{ condition: 'service_started', required: true }, 'log', []],
  [{ condition: 'service_started', required: false }, undefined, []],
  [{ condition: 'service_healthy', required: false }, 'log', ['depends_on.log.required']],
  [{ condition: 'service_started', restart: true }, 'log', ['depends_on.log.restart']],
])('waits for %j, or says what differs', (log, after, noted) => {
  const found = translated({ depends_on: { log } }, undefined, { log: {} });
  expect([found.db?.deploy.labels['com.swarmkit.after'], found.noted]).toEqual([after, noted]);
});

it('notes that a reservation is no soft limit', () => {
  expect(translated({ mem_reservation: '64' }).noted).toEqual(['mem_reservation']);
});

it.each([
  [null, ['entrypoint']],
  [[], ['entrypoint']],
  [['sh'], []],
])('refuses an empty entrypoint with the command %j', (command, refused) => {
  expect(translated({ entrypoint: [], command })).toMatchObject({ refused });
});

it.each<[string, Spec | undefined, number]>([
  ['is new', undefined, 1],
  ['would lose it', container({ env: ['KEY=1'] }), 1],
  ['runs without it', container({}), 0],
])(
  'under sudo names an unset variable of a service that %s, and those with defaults',
  async (_what, deployed, refusals) => {
    const remarks = new Remarks();
    const project = projectOf({ db: { environment: { KEY: null, EMPTY: '' } } });
    await checkHiddenVariables({ unsetVariables: async () => ['TAG'] }, project, siteWith(deployed), remarks);
    expect(remarks.obstacles).toHaveLength(refusals);
    expect(
      [...remarks.obstacles, ...remarks.noted.map(({ text }) => text)].map(
        (line) => /preserve-env=(\w+)/.exec(line)?.[1],
      ),
    ).toEqual(['KEY', 'TAG']);
  },
);

describe('the file of a secret', () => {
  const LABEL = 'com.swarmkit.private-files';
  const REMOTE = { isRemote: true };
  const deployedAs = (mode: number, uid = '0', labels = {}) =>
    container({ labels, secrets: [{ target: { case: 'file', value: { name: 'key', mode, uid, gid: uid } } }] });
  const GIVEN = deployedAs(0o400, '501', { [LABEL]: '["key"]' });

  interface Deployment extends Partial<DeployTarget> {
    readonly earlier?: Spec;
    readonly use?: object;
    readonly keys?: object;
  }

  it.each<[string, number, Deployment, string]>([
    ['that all may read', 0o664, {}, '444 :'],
    ['that is executable', 0o755, {}, '555 :'],
    ['that is deployed as executable', 0o755, { earlier: deployedAs(0o555) }, '555 :'],
    ['that is deployed as not executable', 0o755, { earlier: deployedAs(0o444) }, '444 : noted'],
    ['that is private', 0o600, {}, '400 1001:20'],
    ['that its group may read', 0o640, {}, '440 1001:20'],
    ['that is a private script', 0o700, {}, '500 1001:20'],
    ['that has got another owner', 0o600, { earlier: deployedAs(0o400) }, '400 1001:20'],
    ['that is no longer private', 0o644, { earlier: GIVEN }, '444 :'],
    ['with a mode of its own', 0o600, { ...REMOTE, use: { mode: '0444' } }, '444 :'],
    ['with an owner of its own', 0o600, { ...REMOTE, use: { uid: '999' } }, '400 999:20'],
    ['from a laptop', 0o600, REMOTE, '400 1001:20 given'],
    ['from a laptop, for a root without rights', 0o600, { ...REMOTE, keys: { cap_drop: ['all'] } }, '400 0:20 given'],
    ['from CI after a laptop', 0o600, { ...REMOTE, earlier: GIVEN }, '400 501:501 given'],
    ['from a manager after a laptop', 0o600, { earlier: GIVEN }, '400 501:501 given'],
    ['from CI after a manager', 0o600, { ...REMOTE, earlier: deployedAs(0o400, '999') }, '400 999:999'],
    ['that is deployed for all', 0o600, { earlier: deployedAs(0o444) }, '444 : refused'],
    ['that is deployed as a script for all', 0o700, { earlier: deployedAs(0o555) }, '555 : refused'],
    ['that stays readable on purpose', 0o600, { earlier: deployedAs(0o444), use: { mode: '0444' } }, '444 :'],
    ['with the new defaults', 0o600, { earlier: deployedAs(0o444), wantsNewDefaults: true }, '400 1001:20'],
  ])('%s has its mode and owner', (_what, fileMode, { earlier, use, keys, ...target }, wanted) => {
    const secrets = { key: { name: 'k', found: { mode: fileMode, uid: 1001, gid: 20 } } };
    const project = { ...projectOf({ db: { ...keys, secrets: [{ source: 'key', ...use }] } }), secrets };
    const remarks = new Remarks();
    const { db } = translate(project, { ...siteWith(earlier), ...target }, remarks).services;
    const { mode = 0o444, uid = '', gid = '' } = db?.secrets?.[0] ?? {};
    const marks = [
      db?.labels[LABEL] === '["key"]' && 'given',
      remarks.notes.length > 0 && 'noted',
      remarks.obstacles.length > 0 && 'refused',
    ];
    expect([mode.toString(8), `${uid}:${gid}`, ...marks].filter(Boolean).join(' ')).toBe(wanted);
  });

  it.each([
    [OLDEST_LEVEL, [expect.stringContaining('node upgrade for w1')]],
    [PROTOCOL_LEVEL, []],
  ])('from a laptop needs the upgrade of a node with the level %i to have finished', (level, obstacles) => {
    const secrets = { key: { name: 'k', found: { mode: 0o600, uid: 1001, gid: 20 } } };
    const project = { ...projectOf({ db: { secrets: [{ source: 'key' }] } }), secrets };
    const nodes = [create(NodeSchema, { description: { hostname: 'w1', engine: { labels: abilityLabels([level]) } } })];
    const remarks = new Remarks();
    translate(project, { ...siteWith(), ...REMOTE, nodes }, remarks);
    expect(remarks.obstacles).toEqual(obstacles);
  });
});

it.each([
  ['linux', undefined],
  ['windows', { file: 'a' }],
])('passes a credential spec on %s as %j', (platform, wanted) => {
  expect(translated({ platform, credential_spec: { file: 'a' } }).db?.['credential_spec']).toEqual(wanted);
});
