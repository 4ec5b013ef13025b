import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  DataRecordSchema,
  Mount_Type,
  NetworkSchema,
  SecretSchema,
  ServiceSchema,
  TaskSchema,
  TaskState,
} from '../../../api/index.js';
import { parseJson, printJson, type HttpRequest } from '../../../engine-api/index.js';
import { putDataRecord } from '../../../features/data/model/index.js';
import { SeededRandom } from '../../../sim/index.js';
import { by } from '../../../store/index.js';
import type { World } from '../program.js';
import { TestWorld, workerNode } from '../world.test-helper.js';

type Engine = Parameters<World['docker']>[0];

/** Fields of answers that the docker command uses. */
interface Answer {
  readonly ID: string;
  readonly Version: { readonly Index: bigint | number };
  readonly Spec: object;
}

const STACK = { 'com.docker.stack.namespace': 'shop' };

let world: TestWorld;

beforeEach(async () => {
  world = new TestWorld();
  await world.put('node', workerNode('node1', 'alpha'));
});

/** Sends a request as the docker command does. Throws the message of a refusal. */
async function ask(engine: Engine, method: string, target: string, body?: object): Promise<Answer> {
  const [path = '', query] = target.split('?');
  const bytes = new TextEncoder().encode(body === undefined ? '' : printJson(body));
  const request: Omit<HttpRequest, 'version' | 'params'> = {
    method,
    path: `/v1.47${path}`,
    query: new URLSearchParams(query),
    headers: new Map([['content-type', 'application/json']]),
    body: async () => bytes,
    chunks: () => ReadableStream.from([]),
    signal: new AbortController().signal,
  };
  const answer = await engine.handle(request);
  if (!('status' in answer)) throw new Error('this request is for another engine');
  const text =
    typeof answer.body === 'string' ? answer.body : Buffer.from((answer.body ?? '') as Uint8Array).toString();
  const json = parseJson(text === '' ? '{}' : text);
  if (answer.status >= 400) throw new Error((json as { message: string }).message);
  return json as unknown as Answer;
}

const serviceJson = (name: string, image: string, cpus: number, secrets: readonly object[] = []): object => ({
  Name: name,
  Labels: STACK,
  TaskTemplate: {
    ContainerSpec: { Image: image, Secrets: secrets },
    Resources: { Reservations: { NanoCPUs: cpus * 1e9 } },
  },
  Mode: { Replicated: { Replicas: 1 } },
});

const secretJson = (name: string, data: string, labels: object = {}): object => ({
  Name: name,
  Labels: { ...STACK, ...labels },
  Data: Buffer.from(data).toString('base64'),
});

/** Runs the command, while `docker` does what the docker command would. */
async function plan(docker: (engine: Engine) => Promise<void>, flags = '', detail = '--verbose') {
  const given: (readonly string[])[] = [];
  world.docker = async (engine, args) => {
    given.push(args);
    try {
      await docker(engine);
      return { code: 0, err: '' };
    } catch (error) {
      return { code: 1, err: `${String(error)}\n` };
    }
  };
  const before = world.store.version;
  const outcome = await world.run(`stack deploy --plan --compose-file shop.yml ${detail} ${flags} shop`);
  expect(world.store.version).toBe(before);
  return { ...outcome, given };
}

it.each([false, true])(
  'shows what is new, and where tasks of all services go together (stock leader: %s)',
  async (isStock) => {
    world.isLeaderStock = isStock;
    const { code, out, given } = await plan(async (engine) => {
      await ask(engine, 'POST', '/networks/create', { Name: 'shop_default', Driver: 'overlay', Labels: STACK });
      const { ID } = await ask(engine, 'POST', '/secrets/create', secretJson('shop_db', 'one'));
      const secret = { SecretID: ID, SecretName: 'shop_db', File: { Name: 'db', UID: '0', GID: '0', Mode: 0o444 } };
      await ask(engine, 'POST', '/services/create', serviceJson('shop_web', 'web:1', 1.5, [secret]));
      await ask(engine, 'POST', '/services/create', serviceJson('shop_api', 'api:1', 1.5));
    });
    expect(out).toBe(`network shop_default: new
secret shop_db: new
service shop_api: new
  slot 1: start on alpha
service shop_web: new
  slot 1: wait for a node: no suitable node (insufficient resources on 1 node)
  1 task cannot be scheduled
    alpha: needs 1.5 CPUs, has 0.5 free
the nodes are a forecast: if several fit equally well, a task may start on any of them
`);
    expect(code).toBe(0);
    expect(given).toEqual([
      ['stack', 'deploy', '--resolve-image', 'never', '--detach', '--compose-file', 'shop.yml', '--', 'shop'],
    ]);
  },
);

it.each([false, true])(
  'tells new data of a secret from the same, and names what stays or is refused (stock leader: %s)',
  async (isStock) => {
    world.isLeaderStock = isStock;
    const versions = { 'com.swarmkit.versions': '3' };
    for (const [name, labels] of Object.entries({ shop_db: { ...STACK, ...versions }, shop_key: STACK })) {
      const data = new TextEncoder().encode('one');
      await world.put('secret', create(SecretSchema, { id: name, spec: { annotations: { name, labels }, data } }));
    }
    for (const name of ['shop_api', 'shop_web', 'shop_left']) {
      const labels = 'com.docker.stack.namespace=shop,com.docker.stack.image=web:1';
      await world.run(`service create --name ${name} --image web:1 --label ${labels} --detach`);
    }
    const update = async (engine: Engine, path: string, change: (spec: object) => object): Promise<void> => {
      const { ID, Version, Spec } = await ask(engine, 'GET', path);
      const target = `${path.replace(/[^/]+$/, ID)}/update?version=${Version.Index}`;
      await ask(engine, 'POST', target, change(Spec));
    };
    const { code, out, err } = await plan(async (engine) => {
      await update(engine, '/secrets/shop_db', () => secretJson('shop_db', 'two', versions));
      await update(engine, '/secrets/shop_key', () => secretJson('shop_key', 'one'));
      await update(engine, '/services/shop_web', (spec) => spec);
      await update(
        engine,
        '/services/shop_api',
        (spec) => parseJson(printJson(spec).replaceAll('web:1', 'web:2')) as object,
      );
      await ask(engine, 'POST', '/services/create', serviceJson('shop web', 'web:1', 1));
    });
    expect(out).toBe(`secret shop_db: changes: new data
secret shop_key: stays as it is
service shop web: is refused: name must be valid as a DNS name component
service shop_api: changes
  ~ image: web:1 -> web:2
  slot 1: start on alpha
service shop_left: is not in the file, and stays without --prune
service shop_web: stays as it is
the nodes are a forecast: if several fit equally well, a task may start on any of them
`);
    expect(err).toBe('swarmctl: nothing was changed: service shop web: name must be valid as a DNS name component\n');
    expect(code).toBe(1);
  },
);

it('shows a refusal that ends the deployment, with what comes before it', async () => {
  const data = new TextEncoder().encode('one');
  const annotations = { name: 'shop_key', labels: STACK };
  await world.put('secret', create(SecretSchema, { id: 'key', spec: { annotations, data } }));
  const { code, out, err } = await plan(async (engine) => {
    await ask(engine, 'POST', '/networks/create', { Name: 'shop_default', Driver: 'overlay', Labels: STACK });
    const { Version } = await ask(engine, 'GET', '/secrets/key');
    await ask(engine, 'POST', `/secrets/key/update?version=${Version.Index}`, secretJson('shop_key', 'two'));
  });
  expect(out).toBe(`network shop_default: new
secret shop_key: is refused: only updates to Labels are allowed
`);
  expect(err).toContain('only updates to Labels are allowed');
  expect(code).toBe(1);
});

it('leaves deployments of stack files to the docker command', async () => {
  expect(await world.run('stack deploy -c shop.yml shop')).toMatchObject({
    code: 2,
    err: 'swarmctl: stack deploy: add --plan to see what would change; docker stack deploy makes the change, or use --file for a Compose project\n',
  });
});

it('manages with docker commands that lack the flag --detach', async () => {
  const given: (readonly string[])[] = [];
  world.docker = async (_engine, args) => {
    given.push(args);
    return args.includes('--detach') ? { code: 125, err: 'unknown flag: --detach\n' } : { code: 0, err: 'a warning\n' };
  };
  expect(await world.run('stack deploy --plan --verbose -c shop.yml --prune shop')).toEqual({
    code: 0,
    out: '',
    err: 'a warning\n',
  });
  const command = 'stack deploy --resolve-image never --compose-file shop.yml -- shop';
  expect(given.at(-1)).toEqual(command.split(' '));
});

describe('beside a database that writes to a recorded volume', () => {
  const STAY = { 'com.swarmkit.data': 'stay' };

  async function putDatabase(stack: string): Promise<void> {
    const annotations = { name: `${stack}_db`, labels: { ...STAY, 'com.docker.stack.namespace': stack } };
    const mounts = [{ type: Mount_Type.VOLUME, source: 'pg', target: '/pg' }];
    const task = { runtime: { case: 'container', value: { image: 'db:1', mounts } } } as const;
    const mode = { case: 'replicated', value: { replicas: 1n } } as const;
    await world.put('service', create(ServiceSchema, { id: 'db', spec: { annotations, task, mode } }));
    const record = create(DataRecordSchema, { volume: 'pg', nodeId: 'node1' });
    await world.store.update((tx) => putDataRecord(tx, new SeededRandom(1), record));
  }

  const successor = (engine: Engine, { Image = 'db:2', ReadOnly = false, labels = {} } = {}) =>
    ask(engine, 'POST', '/services/create', {
      Name: 'shop_postgres',
      Labels: { ...STACK, ...STAY, ...labels },
      TaskTemplate: { ContainerSpec: { Image, Mounts: [{ Type: 'volume', Source: 'pg', Target: '/pg', ReadOnly }] } },
      Mode: { Replicated: { Replicas: 1 } },
    });

  it.each([
    ['shop', {}, 'shop_postgres would write to volume pg beside shop_db, which has left the file: add --prune'],
    ['shop', { Image: 'other:1' }, 'which has left the file'],
  ])('refuses its successor (stack %s, %j)', async (stack, change, text) => {
    await putDatabase(stack);
    const { code, err } = await plan(async (engine) => void (await successor(engine, change)));
    expect([code, err]).toEqual([1, expect.stringContaining(text)]);
  });

  it.each([
    ['shop', { ReadOnly: true }],
    ['shop', { labels: { 'com.swarmkit.data.shared': 'true' } }],
    ['old', { Image: 'other:1' }],
  ])('lets a service share the volume (stack %s, %j)', async (stack, change) => {
    await putDatabase(stack);
    expect(await plan(async (engine) => void (await successor(engine, change)))).toMatchObject({ code: 0 });
  });

  it('takes the rename with --prune', async () => {
    await putDatabase('shop');
    const outcome = await plan(async (engine) => void (await successor(engine)), '--prune');
    expect(outcome.out).toContain('service shop_db: is removed');
    expect([outcome.code, outcome.out]).toEqual([0, expect.stringContaining('slot 1: start on alpha')]);
  });
});

describe('a replacement that cannot be scheduled', () => {
  /** Gives a service more or fewer of the node's two CPUs. */
  const resize = async (engine: Engine, name: string, cpus: number, more = {}): Promise<void> => {
    const { ID, Version } = await ask(engine, 'GET', `/services/${name}`);
    await ask(engine, 'POST', `/services/${ID}/update?version=${Version.Index}`, {
      ...serviceJson(name, 'b', cpus),
      ...more,
    });
  };

  /** A service whose tasks need one CPU each. */
  async function put(name: string, ...states: readonly TaskState[]): Promise<void> {
    await world.run(
      `service create --name ${name} --image a --cpu-reservation 1 --replicas ${states.length} --label com.docker.stack.namespace=shop --detach`,
    );
    const [service] = world.store.view((tx) => tx.find('service', by.name(name)));
    for (const [at, state] of states.entries()) {
      const own = { id: `${name}${at}`, slot: BigInt(at + 1), nodeId: state === TaskState.PENDING ? '' : 'node1' };
      const common = { serviceId: service?.id ?? '', spec: service?.spec?.task, desiredState: TaskState.RUNNING };
      await world.put('task', create(TaskSchema, { ...own, ...common, status: { state } }));
    }
  }

  beforeEach(() => put('shop_db', TaskState.RUNNING));

  it('is refused if its task runs', async () => {
    const { code, out, err } = await plan((engine) => resize(engine, 'shop_db', 3));
    expect(out).toMatch(/wait for a node: .*, then stop shop_db0 on alpha/);
    expect([code, err]).toEqual([1, expect.stringContaining('replacements of the running tasks of shop_db')]);
  });

  it.each<[string, (engine: Engine) => Promise<unknown>, number]>([
    ['shrinks', (engine) => resize(engine, 'shop_web', 0.5), 0],
    ['removes', async () => undefined, 0],
    ['keeps the size of', (engine) => resize(engine, 'shop_web', 1), 1],
  ])('counts the capacity that there is after the deployment %s another service', async (what, later, wanted) => {
    await put('shop_web', TaskState.RUNNING);
    const { code, out } = await plan(async (engine) => {
      await resize(engine, 'shop_db', 1.5);
      await later(engine);
    }, '--prune');
    expect([code, out.includes('wait for a node')]).toEqual([wanted, what !== 'removes']);
  });

  it('passes if the old task runs on until the new one does', async () => {
    const UpdateConfig = { Order: 'start-first' };
    expect(await plan((engine) => resize(engine, 'shop_db', 3, { UpdateConfig }))).toMatchObject({ code: 0 });
  });

  it('passes if as many tasks waited before', async () => {
    await put('shop_web', TaskState.PENDING, TaskState.RUNNING);
    const more = { Mode: { Replicated: { Replicas: 2 } }, UpdateConfig: { Parallelism: 0 } };
    const { code, out } = await plan((engine) => resize(engine, 'shop_web', 1, more));
    expect([code, out]).toEqual([0, expect.stringContaining('stop shop_web1 on alpha, then start on alpha')]);
  });
});

describe.each([false, true])('a password in a stack file (stock leader: %s)', (isStock) => {
  const deploy = (password: string) => async (engine: Engine) => {
    const ContainerSpec = { Image: 'web:1', Args: ['--requirepass', password], Env: [`PW=${password}`] };
    const { ID, Version } = await ask(engine, 'GET', '/services/shop_web');
    const spec = { Name: 'shop_web', Labels: { ...STACK, url: password }, TaskTemplate: { ContainerSpec } };
    await ask(engine, 'POST', `/services/${ID}/update?version=${Version.Index}`, { ...spec, Mode: { Global: {} } });
  };

  beforeEach(async () => {
    world.isLeaderStock = isStock;
    await world.putCluster();
    await world.put('node', workerNode('node2', 'beta\u001b[31m\u009b'));
    const label = '--label com.docker.stack.namespace=shop';
    await world.run(`service create --name shop_web --image web:1 --env PW=old123 ${label} --mode global --detach`);
  });

  it('is in neither the text nor the JSON of the plan, and nor are the escapes in a name', async () => {
    const [text, json] = [await plan(deploy('new456')), await plan(deploy('new456'), '--json')];
    expect(text.out).toContain('  + label url: (hidden)\n  ~ variable PW: (hidden)\n  + command: (hidden)\n');
    const brief = await plan(deploy('new456'), '', '');
    expect(brief.out).toContain('adds label url; adds command; PW changes');
    for (const { out } of [text, json]) expect(out).toContain('beta');
    for (const { out, err } of [text, json, brief]) {
      expect(out + err).not.toMatch(/old123|new456|(?!\n)\p{Cc}/u);
    }
  });

  it('is not quoted by the refusal of a value that looks like a template', async () => {
    // Only the planner that stands in for a stock leader checks templates in this world.
    world.isLeaderStock = true;
    const { code, out, err } = await plan(deploy('new{{word456}}'));
    expect([code, err]).toEqual([1, expect.stringContaining('"PW=(hidden)": it is not a valid template')]);
    expect(out + err).not.toContain('word456');
  });

  it('is shown with --show-values', async () => {
    expect((await plan(deploy('new456'), '--show-values')).out).toContain('~ variable PW: old123 -> new456');
  });
});

it.each([false, true])('warns of a change that docker ignores in a network (stock leader: %s)', async (isStock) => {
  world.isLeaderStock = isStock;
  for (const name of ['shop_back', 'shop_front', 'shop_outer']) {
    await world.put('network', create(NetworkSchema, { id: name, spec: { annotations: { name, labels: STACK } } }));
  }
  const { code, out } = await plan(async (engine) => {
    const filters = JSON.stringify({ label: { 'com.docker.stack.namespace=shop': true } });
    expect(await ask(engine, 'GET', `/networks?filters=${filters}`)).toEqual([]);
    await ask(engine, 'GET', '/networks/shop_outer');
    await ask(engine, 'POST', '/networks/create', { Name: 'shop_front', Driver: 'overlay', Labels: STACK });
    await ask(engine, 'POST', '/networks/create', {
      Name: 'shop_back',
      Driver: 'overlay',
      Labels: STACK,
      Internal: true,
    });
  });
  expect(out).toMatch(/^network shop_back: stays as it is: warning: internal is true in the file, .*\n$/);
  expect(code).toBe(0);
});
