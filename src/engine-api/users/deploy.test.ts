import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import {
  ClusterSchema,
  create,
  isEncryptedNetwork,
  NetworkSchema,
  PREDEFINED_NETWORK_LABEL,
  TaskState,
  type Service,
} from '../../api/index.js';
import { NEVER } from '../../base/index.js';
import type { Plan } from '../../dashboard/model/details.js';
import { recordRevision } from '../../features/deployments/manager/history/stack-revision.js';
import { NETWORK_OPTIONS_LABEL } from '../../features/encryption/model/index.js';
import { Guard } from '../../features/users/manager/index.js';
import { SeededRandom } from '../../sim/index.js';
import { by, MemoryStore } from '../../store/index.js';
import { inStack, UserWorld } from './world.test-helper.js';

const SHOP = inStack('shop');
const BIND = { Mounts: [{ Type: 'bind', Source: '/srv', Target: '/srv' }] };
const FILE = { Name: 'f', UID: '0', GID: '0' };

function spec(container: object = {}, task: object = {}, service: object = {}): object {
  return {
    Name: 'shop_web',
    Labels: SHOP,
    TaskTemplate: { ContainerSpec: { Image: 'a', ...container }, ...task },
    ...service,
  };
}

const volume = (Source: string, rest = {}) => spec({ Mounts: [{ Type: 'volume', Source, Target: '/d', ...rest }] });
const bound = (Source: string, rest = {}) => volume(Source, { Type: 'bind', ReadOnly: true, ...rest });
const hooked = (label: string, hook = {}) =>
  spec({
    Labels: { 'com.swarmkit.post-start': label },
    Env: [`SWARM_POST_START=${JSON.stringify([{ command: ['id'], ...hook }])}`],
  });
const joining = (Target: string, Aliases: string[] = [], service = {}) =>
  spec({}, { Networks: [{ Target, Aliases }] }, service);
const port = (PublishedPort: number) =>
  spec({}, {}, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort, PublishMode: 'host' }] } });
const publish = (value: string) => spec({ Labels: { 'com.swarmkit.publish': value } });
const secret = (SecretID: string, SecretName: string) => spec({ Secrets: [{ SecretID, SecretName, File: FILE }] });
const refusal = (text: string) => ({ status: 403, text: expect.stringContaining(text) });

function stored(world: UserWorld): Service {
  return world.swarm.store.view((tx) => tx.find('service', by.name('shop_web')))[0] as Service;
}

function update(world: UserWorld, user: string, body: object, query = '') {
  const { id, meta } = stored(world);
  return world.ask(user, `POST /services/${id.slice(0, 6)}/update?version=${meta?.version?.index}${query}`, body);
}

describe('something new', () => {
  let world: UserWorld;

  beforeAll(async () => {
    world = await UserWorld.start();
    const network = (name: string, labels = {}) =>
      create(NetworkSchema, { id: `id-${name}`, spec: { annotations: { name, labels } } });
    const host = network('host', { [PREDEFINED_NETWORK_LABEL]: 'true' });
    await world.swarm.put('network', host, network('proxy'), network('private'), network('shop_default', SHOP));
    for (const stack of ['blog', 'shop_eu'])
      await world.make('services', spec({}, {}, { Name: `${stack}_web`, Labels: inStack(stack) }));
    await world.make('secrets', { Name: 'shop_unlabelled', Data: 'eA==' });
  });
  afterAll(() => world[Symbol.asyncDispose]());

  test.each([
    ['--stack-add blog', spec({}, {}, { Name: 'blog_db', Labels: inStack('blog') })],
    ['--stack-add shop_eu', spec({}, {}, { Name: 'shop_eu_db', Labels: inStack('shop_eu') })],
    ['--stack-add NAME', spec({}, {}, { Labels: inStack('a; b') })],
    ['belongs to another stack', spec({}, {}, { Name: 'shop_eu_db' })],
    ['must begin with shop_', spec({}, {}, { Name: 'web' })],
    ['in no stack', spec({}, {}, { Labels: {} })],
    ['mounts[0].type: a bind mount', spec(BIND)],
    ['a bind mount', spec({ mOUNTS: [{ source: '/srv', target: '/srv' }] })],
    ['mount /etc/localtime read-only', bound('/etc/localtime', { ReadOnly: false })],
    ['a bind mount', bound('/etc/localtime/../hosts')],
    ['bind_options.propagation', bound('/etc/timezone', { BindOptions: { Propagation: 'rshared' } })],
    ['a privileged hook', hooked('privileged', { privileged: true })],
    ['--volume-add blog_data', volume('blog_data')],
    ['--volume-add shop_eu_data', volume('shop_eu_data')],
    ['--volume-add shop_disk', volume('shop_disk', { Type: 'cluster' })],
    ['the template', volume('{{"blog"}}_data')],
    ['the template', volume('shop_{{"eu"}}_data')],
    ['the template', volume('shop_{{.Node.Hostname}}_data')],
    ['the option device', volume('shop_data', { VolumeOptions: { DriverConfig: { Options: { device: '/srv' } } } })],
    ['capability_add', spec({ CapabilityAdd: ['CAP_NET_ADMIN'] })],
    ['seccomp.mode', spec({ Privileges: { Seccomp: { Mode: 'unconfined' } } })],
    ['apparmor.mode', spec({ Privileges: { AppArmor: { Mode: 'disabled' } } })],
    ['selinux_context', spec({ Privileges: { SELinuxContext: { Disable: true } } })],
    ['sysctls', spec({ Sysctls: { 'kernel.shmmax': '1' } })],
    ['ulimits[0]', spec({ Ulimits: [{ Name: 'rtprio', Soft: 1, Hard: 1 }] })],
    ['oom_score_adj', spec({ OomScoreAdj: -1 })],
    ['log_driver', spec({}, { LogDriver: { Name: 'syslog' } })],
    ['the option syslog-address', spec({}, { LogDriver: { Options: { 'syslog-address': 'x' } } })],
    [
      'task.generic',
      spec({}, { ContainerSpec: undefined, Runtime: 'plugin', PluginSpec: { Name: 'p' } }, { Mode: { Global: {} } }),
    ],
    ['the network host', joining('host')],
    ['the network host', spec({}, {}, { Networks: [{ Target: 'id-ho' }] })],
    ['--network-add private', joining('id-pri')],
    ['the alias db', joining('proxy', ['db'])],
    ['the alias shop_eu_web', joining('proxy', ['shop_eu_web'])],
    ['BLOG_web is the name', joining('proxy', ['BLOG_web'], { Name: 'shop_BLOG_web' })],
    ['the hostname blog_web', spec({ Hostname: 'blog_web' }, { Networks: [{ Target: 'proxy' }] })],
    ['the template could yield', spec({ Hostname: '{{"blog_web"}}' }, { Networks: [{ Target: 'proxy' }] })],
    ['the template could yield', spec({ Hostname: '{{.Service.Labels.a}}' }, { Networks: [{ Target: 'proxy' }] })],
    ['the hostname blog_db{{', spec({ Hostname: 'blog_db{{.Task.Slot}}' }, { Networks: [{ Target: 'proxy' }] })],
    ['--ports-add 8100', port(8100)],
    ['without a number', port(0)],
    ['--ports-add 8100', publish('127.0.0.1:8099-8100:80-81')],
    ['without a number', publish('127.0.0.1::80')],
    ['--secret-add shop_unlabelled', secret('gone', 'shop_unlabelled')],
  ])('a service is refused with: %s', async (text, body) => {
    expect(await world.ask('deploy', 'POST /services/create', body)).toEqual(refusal(text));
  });

  test.each([
    volume(''),
    bound('/etc/localtime'),
    bound('/etc/timezone', { BindOptions: { CreateMountpoint: true } }),
    hooked('true', { user: 'root' }),
    volume('shop_db_data-{{ .Task.Slot }}'),
    volume('{{.Service.Name}}-{{.Task.Slot}}', { VolumeOptions: { Labels: SHOP, DriverConfig: { Name: 'local' } } }),
    joining('proxy', ['web', 'shop_www']),
    joining('shop_default', ['db']),
    spec({ Hostname: '{{.Node.Hostname}}' }, { Networks: [{ Target: 'proxy' }] }),
    spec({ Hostname: '{{.Service.Name}}-{{.Task.Slot}}' }, { Networks: [{ Target: 'proxy' }] }),
    port(8099),
    publish('127.0.0.1:8000:80'),
    spec(
      { Privileges: { NoNewPrivileges: true }, Isolation: 'default' },
      { LogDriver: { Name: 'local', Options: { 'max-size': '1m' } } },
    ),
  ])('ordinary service %# is taken', async (body) => {
    expect(await world.ask('deploy', 'POST /services/create', body)).toEqual({ status: 201, text: expect.any(String) });
    expect(await world.ask('deploy', 'DELETE /services/shop_web')).toMatchObject({ status: 200 });
  });

  test.each([
    ['networks', { Driver: 'overlay', Options: { encrypted: '' } }],
    ['secrets', { Data: 'eA==' }],
    ['configs', { Data: 'eA==' }],
  ])('%s of the stack come and go', async (kind, body) => {
    expect(await world.ask('deploy', `POST /${kind}/create`, { Name: 'shop_y', Labels: SHOP, ...body })).toMatchObject({
      status: 201,
    });
    expect(await world.ask('deploy', `DELETE /${kind}/shop_y`)).toMatchObject({ status: 204 });
  });

  test.each([
    ['secrets', 'driver', { Driver: { Name: 'vault' } }],
    ['configs', 'only managers', { Labels: { ...SHOP, 'com.swarmkit.version.of': 'db' } }],
    ['networks', 'driver_config', { Driver: 'macvlan', Scope: 'swarm' }],
    ['networks', 'this machine alone', { Driver: 'bridge' }],
    ['networks', 'ingress', { Driver: 'overlay', Ingress: true }],
    [
      'networks',
      'vxlanid',
      { Driver: 'overlay', Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' } },
    ],
    ['networks', 'predefined', { Driver: 'overlay', Labels: { ...SHOP, [PREDEFINED_NETWORK_LABEL]: 'true' } }],
  ])('%s are refused with: %s', async (kind, text, body) => {
    expect(await world.ask('deploy', `POST /${kind}/create`, { Name: 'shop_x', Labels: SHOP, ...body })).toEqual(
      refusal(text),
    );
  });
});

describe('a network with a name of its own', () => {
  const add = (world: UserWorld, Name: string) =>
    world.ask('deploy', 'POST /networks/create', { Name, Labels: SHOP, Driver: 'overlay' });

  test('is refused if anybody else has a claim on the name', async () => {
    await using world = await UserWorld.start();
    await world.make('services', spec({}, {}, { Name: 'blog_web', Labels: inStack('blog') }));
    await world.setUser('view', { stacks: ['wiki'], networks: ['planned'] });
    const id = await world.make('networks', { Name: 'taken', Driver: 'overlay' });
    for (const [text, names] of Object.entries({
      'is reserved': ['Ingress', 'docker_gwbridge', 'swarm-proxy', 'swarm-proxy-2', `overlay-${id}`],
      'belongs to another stack': ['BLOG_back', 'wiki_back', 'later_default'],
      'granted to another user': ['planned'],
      'the id of another network': [id, id.slice(0, 12)],
      'taken exists': ['Taken'],
    })) {
      for (const name of names) expect(await add(world, name), name).toEqual(refusal(text));
    }
  });

  test("is the user's only while no other stack is in it", async () => {
    await using world = await UserWorld.start();
    const join = () => world.ask('deploy', 'POST /services/create', joining('app_net', ['db']));
    expect(await add(world, 'app_net')).toMatchObject({ status: 201 });
    expect(await join()).toMatchObject({ status: 201 });
    expect(await world.ask('deploy', 'DELETE /services/shop_web')).toMatchObject({ status: 200 });
    await world.make('services', joining('app_net', [], { Name: 'blog_web', Labels: inStack('blog') }));
    expect(await join()).toEqual(refusal('--network-add app_net'));
    expect(await world.ask('deploy', 'DELETE /networks/app_net')).toEqual(refusal('not only for'));
    await world.ask('admin', 'DELETE /services/blog_web');
    expect(await world.ask('deploy', 'DELETE /networks/app_net')).toMatchObject({ status: 204 });
  });
});

test('a hook gets no more rights than exec', async () => {
  await using world = await UserWorld.start();
  const unmarked = await world.ask('deploy', 'POST /services/create', hooked('true', { privileged: true }));
  expect(unmarked).toEqual({ status: 400, text: expect.stringContaining('must be privileged') });
  for (const ofAdmin of [spec(BIND), hooked('privileged', { privileged: true })]) {
    await world.make('services', ofAdmin);
    expect(await update(world, 'deploy', hooked('true'))).toEqual(refusal('as it is now'));
    await world.ask('admin', 'DELETE /services/shop_web');
  }
});

test('encryption of the whole swarm cannot be avoided', async () => {
  await using world = await UserWorld.start();
  const { store } = world.swarm;
  const annotations = { name: 'default', labels: { [NETWORK_OPTIONS_LABEL]: 'encrypted' } };
  await store.update((tx) => tx.create('cluster', create(ClusterSchema, { id: 'c1', spec: { annotations } })));
  for (const [Name, Options] of Object.entries({ shop_a: {}, shop_b: { encrypted: 'false' } })) {
    await world.ask('deploy', 'POST /networks/create', { Name, Labels: SHOP, Driver: 'overlay', Options });
    expect(store.view((tx) => tx.find('network', by.name(Name))).map(isEncryptedNetwork)).toEqual([true]);
  }
  expect(await world.ask('deploy', 'POST /swarm/update?version=1', { Labels: {} })).toMatchObject({ status: 403 });
});

test('a container_name opens a task only to those who may enter it, and only while it is unique', async () => {
  await using world = await UserWorld.start();
  const Labels = { ...SHOP, 'com.swarmkit.container-name': 'site' };
  await world.make('services', spec(BIND, {}, { Labels }));
  await world.runTask('shop_web', TaskState.RUNNING);
  for (const route of [
    'POST /containers/site/exec',
    'GET /containers/site/logs?stdout=1',
    'GET /containers/site/archive?path=/',
  ]) {
    expect(await world.ask('deploy', route, { Cmd: ['sh'] })).toEqual(refusal('bind mount'));
    expect(await world.ask('view', route, { Cmd: ['sh'] })).toMatchObject({ status: 403 });
  }
  for (const route of ['GET /containers/site/json', 'GET /containers/site/logs?stdout=1'])
    expect(await world.ask('view', route)).toEqual(refusal('docker service logs'));
  await world.make('services', spec({}, {}, { Name: 'shop_copy', Labels }));
  await world.runTask('shop_copy', TaskState.RUNNING);
  const exec = () => world.ask('deploy', 'POST /containers/site/exec', { Cmd: ['sh'] });
  expect(await exec()).toEqual({ status: 404, text: expect.stringContaining('shop_copy and shop_web') });
  await world.ask('admin', 'DELETE /services/shop_web');
  expect(await exec()).toMatchObject({ status: 201 });
  expect(await world.ask('deploy', 'POST /containers/site/kill')).toMatchObject({ status: 404 });
});

test("an admin's bind mount cannot be kept, entered or brought back", async () => {
  await using world = await UserWorld.start();
  const service = await world.make('services', spec(BIND));
  await world.runTask('shop_web');
  const revision = { stack: 'shop', services: [stored(world)], state: 'good' } as const;
  await world.swarm.store.update((tx) => recordRevision(tx, new SeededRandom(9), revision));
  expect(await update(world, 'deploy', spec())).toEqual(refusal('as it is now'));
  await update(world, 'admin', spec());
  expect(await world.ask('deploy', 'POST /containers/shop_web.1/exec', { Cmd: ['sh'] })).toEqual(refusal('bind mount'));
  expect(await update(world, 'deploy', spec(), '&rollback=previous')).toEqual(refusal('previous spec'));
  for (const request of ['1', 'previous']) {
    const Labels = { ...SHOP, 'com.swarmkit.stack.rollback': request };
    expect(await update(world, 'deploy', spec({}, {}, { Labels }))).toEqual(refusal('revision 1'));
    expect(await world.ask('deploy', 'POST /services/create', spec({}, {}, { Name: 'shop_b', Labels }))).toEqual(
      refusal('revision 1'),
    );
  }
  const cookie = await world.logIn('deploy');
  const click = async (action: object) => {
    // A plan that is refused has no version.
    const { version = 'none' } = await world.read<Partial<Plan>>('POST /plan', cookie, action);
    return world.visit('POST /do', cookie, { action, version });
  };
  expect(await click({ kind: 'rollback', service })).toMatchObject(refusal('previous spec'));
  expect(await click({ kind: 'rollback-stack', stack: 'shop', revision: 1 })).toMatchObject(refusal('revision 1'));
  expect(await click({ kind: 'restart', service })).toMatchObject({ status: 204 });
  expect(await update(world, 'deploy', spec(), '&rollback=previous')).toMatchObject({ status: 200 });
  expect(await click({ kind: 'stop-stack', stack: 'blog' })).toMatchObject(refusal('--stack-add blog'));
  expect(await click({ kind: 'stop', service })).toMatchObject({ status: 204 });
});

test('new data do not reach a service that the user could not change', async () => {
  await using world = await UserWorld.start();
  const payload = { Name: 'shop_key', Labels: { ...SHOP, 'com.swarmkit.versions': '3' }, Data: 'eA==' };
  const id = await world.make('secrets', payload);
  const target = `POST /secrets/${id}/update?version=${world.swarm.store.version}`;
  await world.make('services', { ...secret(id, 'shop_key'), Name: 'backup', Labels: {} });
  expect(await world.ask('deploy', target, { ...payload, Data: 'eQ==' })).toEqual(
    refusal('service backup, which would get'),
  );
  await world.ask('admin', 'DELETE /services/backup');
  expect(await world.ask('deploy', target, { ...payload, Data: 'eQ==' })).toMatchObject({ status: 200 });
  expect(await world.ask('deploy', 'POST /services/create', secret(id, 'shop_key'))).toMatchObject({ status: 201 });
});

test('the runs of a cron job are in its stack', async () => {
  await using world = await UserWorld.start();
  const Labels = { ...SHOP, 'com.swarmkit.cron': '@daily', 'com.swarmkit.cron.run': 'now' };
  await world.ask(
    'deploy',
    'POST /services/create',
    spec({ Env: ['A=mine'] }, {}, { Labels, Mode: { Replicated: { Replicas: 0 } } }),
  );
  const run = 'shop_web-20200101-0000a';
  expect((await world.ask('deploy', `GET /services/${run}`)).text).toContain('A=mine');
  expect(await world.ask('deploy', `DELETE /services/${run}`)).toMatchObject({ status: 200 });
});

test('a one-off command is in the stack of its service, and has no more rights', async () => {
  await using world = await UserWorld.start();
  await world.make('services', spec());
  await world.make('services', spec({}, {}, { Name: 'blog_web', Labels: inStack('blog') }));
  const run = (of: string, Name: string, container: object = {}) =>
    world.ask(
      'deploy',
      'POST /services/create',
      spec(container, {}, { Name, Labels: { 'com.swarmkit.one-off.of': of }, Mode: { ReplicatedJob: {} } }),
    );
  expect(await run('shop_web', 'shop_web-run-1', { Env: ['A=mine'] })).toMatchObject({ status: 201 });
  expect((await world.ask('deploy', 'GET /services/shop_web-run-1')).text).toContain('A=mine');
  expect(await world.ask('deploy', 'DELETE /services/shop_web-run-1')).toMatchObject({ status: 200 });
  expect(await run('blog_web', 'blog_web-run-1')).toEqual(refusal('--stack-add blog'));
  expect(await run('shop_web', 'blog_web-run-1')).toEqual(refusal('in no stack'));
  expect(await run('shop_gone', 'shop_gone-run-1')).toEqual(refusal('in no stack'));
  expect(await run('shop_web', 'shop_web-run-1', BIND)).toEqual(refusal('a bind mount'));
});

test("the Engine API and the dashboard refuse the role deploy another stack's logs", async () => {
  await using world = await UserWorld.start();
  await world.make('services', spec());
  const blog = await world.make('services', spec({}, {}, { Name: 'blog_web', Labels: inStack('blog') }));
  await world.runTask('blog_web');
  const cookie = await world.logIn('deploy');
  const refused = 'user update deploy --stack-add blog';
  for (const route of ['GET /services/blog_web/logs?stdout=1', 'GET /tasks/blog_web-task/logs?stdout=1']) {
    expect((await world.ask('deploy', route)).text).toContain(refused);
    expect((await world.ask('view', route)).text).toContain('hello');
  }
  expect((await world.ask('deploy', 'GET /services/shop_web/logs?stdout=1')).text).toContain('hello');
  for (const route of [`GET /logs?service=${blog}`, 'GET /logs/search?stack=blog', 'GET /logs/search?service=blog_web'])
    expect((await world.visit(route, cookie)).text).toContain(refused);
});

test('a follower that lags behind judges by the objects of the leader', async () => {
  await using world = await UserWorld.start();
  const id = await world.make('services', spec());
  const store = new MemoryStore({}, { clock: world.clock });
  const guard = new Guard(world.users.passes.admit('deploy', undefined), { control: world.manager.control, store });
  await expect(guard.allowService(id, { signal: NEVER })).resolves.toBeUndefined();
});

test('a wider grant counts at once and keeps logins; a narrower one ends them', async () => {
  await using world = await UserWorld.start();
  const cookie = await world.logIn('deploy');
  const body = secret(await world.make('secrets', { Name: 'tls', Data: 'eA==' }), 'tls');
  expect(await world.ask('deploy', 'POST /services/create', body)).toEqual(
    refusal('user update deploy --secret-add tls'),
  );
  await world.setUser('deploy', { stacks: ['shop'], ports: ['8000-8099'], networks: ['proxy'], secrets: ['tls'] });
  expect(await world.ask('deploy', 'POST /services/create', body)).toMatchObject({ status: 201 });
  expect(await world.read('GET /viewer', cookie)).toMatchObject({ role: 'deploy', stacks: ['shop'] });
  await world.setUser('deploy', { stacks: ['blog'] });
  await world.clock.advance(1_000);
  expect(await world.visit('GET /viewer', cookie)).toMatchObject({ status: 401 });
  await world.clock.advance(3_600_000);
  expect(await world.ask('deploy', 'GET /services')).toEqual(refusal('user renew deploy'));
});

test('changes wait for the audit log, which holds names and no bodies', async () => {
  await using world = await UserWorld.start();
  const body = spec({ Env: ['A=MARKER'] });
  world.disk.isFull = true;
  expect(await world.ask('deploy', 'POST /services/create', body)).toEqual({
    status: 503,
    text: expect.stringContaining('audit log'),
  });
  expect(await world.ask('deploy', 'GET /services')).toEqual({ status: 200, text: '[]\n' });
  world.disk.isFull = false;
  await world.ask('deploy', 'POST /services/create', body);
  await world.runTask('shop_web');
  await world.ask('deploy', 'POST /containers/shop_web.1/exec', { Cmd: ['MARKER'] });
  await world.ask('deploy', 'POST /containers/shop_web.1/exec', { Cmd: ['sh'], privileged: true });
  await world.ask('deploy', 'GET /v1.41/containers/shop_web.1/%61rchive?path=/');
  await world.ask('deploy', 'POST /services/create', spec({ Env: ['A={{MARKER'] }));
  await world.ask('deploy', `DELETE /services/${stored(world).id}`);
  expect(await world.audit('deploy')).toEqual([
    'service create shop_web: refused',
    'service create shop_web: ok',
    'container exec shop_web.1: ok',
    'container exec shop_web.1: refused',
    'container read archive shop_web.1: ok',
    'service create shop_web: failed',
    'service remove shop_web: ok',
  ]);
  expect(Buffer.from(await world.disk.readFile('/state/audit.log')).toString()).not.toContain('MARKER');
});

test('a sidecar may use only the network of an own service, and only one that the user may join', async () => {
  await using world = await UserWorld.start();
  await world.make('networks', { Name: 'closed', Driver: 'overlay' });
  await world.make('services', spec({}, {}, { Name: 'bank_db', Labels: inStack('bank') }));
  await world.make('services', joining('closed', [], { Name: 'shop_gate' }));
  await world.make('services', spec({}, {}, { Name: 'shop_vpn' }));
  const beside = (owner: string, Name = 'shop_web') =>
    world.ask(
      'deploy',
      'POST /services/create',
      spec({ Labels: { 'com.swarmkit.network-mode': `service:${owner}` } }, {}, { Name }),
    );
  expect(await beside('bank_db')).toEqual(refusal("bank_db is not a service of the user's stacks"));
  expect(await beside('shop_later')).toEqual(refusal('shop_later is not a service'));
  expect(await beside('shop_gate')).toEqual(refusal('closed'));
  expect(await beside('shop_vpn')).toMatchObject({ status: 201 });
  expect(await beside('shop_web', 'shop_next')).toEqual(refusal('shop_web is a sidecar itself'));
});
