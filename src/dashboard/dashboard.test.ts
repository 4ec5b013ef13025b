import { gunzipSync } from 'node:zlib';

import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import {
  LogMessageSchema,
  NodeStatus_State,
  ServiceSchema,
  TaskSchema,
  TaskState,
  timestampFromMs,
} from '../api/index.js';
import { aborted, canceled, Code, SILENT_LOGGER, SwarmError, type LogFields } from '../base/index.js';
import type { HttpResponse } from '../engine-api/index.js';
import { SeededRandom, SimClock } from '../sim/index.js';
import { Dashboard } from './dashboard.js';
import type { Manager } from './manager.js';
import type { Plan } from './model/details.js';
import type { Changes, Role } from './model/rows.js';
import { Swarm } from './model/swarm.js';
import type { Usage } from './model/usage.js';
import { judge } from './model/verdict.js';
import { callDashboard, SITE, type Call } from './served-swarm.test-helper.js';
import { madeNode, madeService, madeTask, StoredSwarm } from './world.test-helper.js';

let clock: SimClock;
let swarm: StoredSwarm;
let dashboard: Dashboard;
let stop: AbortController;
let running: Promise<unknown>;
/** The manager that the dashboard finds. */
let manager: Manager | undefined;
/** What the log says of changes. */
let logged: LogFields[];

beforeEach(async () => {
  clock = new SimClock();
  logged = [];
  const log = { ...SILENT_LOGGER, info: (fields: LogFields) => void logged.push(fields) };
  const deps = { clock, random: new SeededRandom(1), log };
  swarm = new StoredSwarm(deps);
  manager = swarm.manager;
  const options = { hosts: [], origins: [], version: '1', linkHint: 'run it again' };
  const pageFile = async (name: string): Promise<Uint8Array> => new TextEncoder().encode(name);
  dashboard = new Dashboard(options, { ...deps, pageFile, manager: () => manager });
  stop = new AbortController();
  running = Promise.all([dashboard.run(stop.signal), swarm.run(stop.signal).catch(() => undefined)]);
  await swarm.fill(3, 2);
  await clock.advance(1_000);
});

afterEach(async () => {
  stop.abort(canceled('the test'));
  await clock.settle();
  await running;
});

async function call(target: string, options: Call = {}): Promise<HttpResponse> {
  return callDashboard({ dashboard, clock }, target, { signal: stop.signal, ...options });
}

async function enter(role: Role): Promise<string> {
  const code = dashboard.newLink({ name: 'ann', role, forMs: 3_600_000 }).replace('/#code=', '');
  const { headers } = await call('POST /login', { body: { code } });
  return headers?.['Set-Cookie']?.split(';')[0] ?? '';
}

/** The body of a response that is not a stream. */
async function textOf(answer: Promise<HttpResponse>): Promise<string> {
  const { body } = await answer;
  return typeof body === 'string' ? body : new TextDecoder().decode(body as Uint8Array);
}

async function answered<T>(target: string, options: Call): Promise<T> {
  return JSON.parse(await textOf(call(target, options))) as T;
}

describe('the dashboard', () => {
  test('serves the empty page to everybody, and data only after a login', async () => {
    expect(await call('GET /', { headers: { host: 'localhost' } })).toMatchObject({ status: 200 });
    const packed = await call('GET /page.js', { headers: { host: 'localhost', 'accept-encoding': 'gzip' } });
    expect(gunzipSync(packed.body as Uint8Array).toString()).toBe('page.js');
    for (const target of [
      'GET /picture',
      'GET /live?after=0',
      'GET /logs?service=a',
      'GET /service?id=a',
      'POST /do',
      'GET /nothing',
    ]) {
      expect(await call(target)).toMatchObject({ status: 401, body: expect.stringContaining('run it again') });
    }
    expect(await call('POST /login', { body: { code: 'x' } })).toMatchObject({ status: 401 });
  });

  test.each([
    ['https://localhost', true],
    ['http://localhost', false],
  ])('keeps the cookie of a page at %s off plain HTTP: %s', async (origin, isSecure) => {
    const code = dashboard.newLink({ name: 'ann', role: 'view', forMs: 60_000 }).replace('/#code=', '');
    const { headers } = await call('POST /login', { body: { code }, headers: { ...SITE, origin } });
    expect(headers?.['Set-Cookie']?.includes('; Secure')).toBe(isSecure);
  });

  test('forbids foreign and inline scripts in the Content-Security-Policy of each response', async () => {
    for (const target of ['GET /', 'GET /picture']) {
      const policy = (await call(target)).headers?.['Content-Security-Policy'] ?? '';
      expect(policy).toContain("default-src 'none'");
      expect(policy).toContain("require-trusted-types-for 'script'");
      expect(policy).not.toContain('unsafe');
    }
  });

  test('refuses foreign hosts and origins before it checks the session', async () => {
    const cookie = await enter('operate');
    expect(await call('GET /', { headers: { host: 'evil.example' } })).toMatchObject({ status: 421 });
    const foreign = { host: 'localhost', origin: 'https://evil.example' };
    expect(await call('POST /do', { cookie, headers: foreign })).toMatchObject({ status: 403 });
    expect(await call('GET /picture', { cookie, headers: { ...SITE, 'sec-fetch-site': 'cross-site' } })).toMatchObject({
      status: 403,
    });
  });

  test('lets a viewer see, but not change anything', async () => {
    const cookie = await enter('view');
    expect(await answered('GET /viewer', { cookie })).toEqual({ name: 'ann', role: 'view', version: '1' });
    for (const target of ['POST /plan', 'POST /do']) {
      const body = { action: { kind: 'restart', service: 'service1' }, version: '1' };
      expect(await call(target, { cookie, body })).toMatchObject({
        status: 403,
        body: expect.stringContaining('--role operate'),
      });
    }
    expect(await call('POST /logout', { cookie })).toMatchObject({ status: 204 });
    expect(await call('GET /viewer', { cookie })).toMatchObject({ status: 401 });
  });

  test('sends its data compressed, then each change, and missed changes after a reconnect', async () => {
    const cookie = await enter('view');
    const picture = await pictureFor(cookie);
    expect(picture.tasks?.flatMap(({ rows }) => rows)).toHaveLength(20);
    expect(picture.connection?.state).toBe('live');
    await swarm.put('task', madeTask(0, 3, 1, TaskState.FAILED));
    await swarm.put('node', madeNode(2, NodeStatus_State.DOWN));
    const missed = await events(`GET /live?after=${picture.seq}`, cookie);
    expect(missed).toMatchObject([{ put: { task: [{ state: 704 }], node: [{ name: 'node-2', state: 'down' }] } }]);
    expect(await events(`GET /live?after=${picture.seq}`, cookie)).toEqual(missed);
    expect(await events('GET /live?after=999', cookie)).toEqual(['reset']);
    expect(await call('GET /live?after=x', { cookie })).toMatchObject({ status: 400 });
  });

  test('gives a browser that returns after a long time a new picture', async () => {
    const cookie = await enter('view');
    const { seq } = await pictureFor(cookie);
    await clock.advance(10 * 60_000);
    expect(await events(`GET /live?after=${seq}`, cookie)).toEqual(['reset']);
    const next = await pictureFor(cookie);
    expect(next.tasks?.flatMap(({ rows }) => rows)).toHaveLength(20);
    expect(await events(`GET /live?after=${next.seq}`, cookie)).toEqual([]);
  });

  test('shows why it has no data instead of an empty swarm, and recovers', async () => {
    const listNodes = async (): Promise<never> => {
      throw new SwarmError(Code.UNAVAILABLE, 'the swarm does not have a leader');
    };
    const { store: _, ...remote } = swarm.manager;
    manager = { ...remote, control: { ...remote.control, listNodes } };
    const cookie = await enter('view');
    const picture = (): Promise<Changes> => pictureFor(cookie);
    expect((await picture()).connection).toMatchObject({
      state: 'lost',
      problem: expect.stringContaining('there is no leader'),
    });
    manager = undefined;
    await clock.advance(5_000);
    expect((await picture()).connection?.problem).toContain('not a manager at the moment');
    // Beside the manager itself, its store answers, also without a leader.
    manager = { ...swarm.manager, control: { ...remote.control, listNodes } };
    await clock.advance(5_000);
    expect(await picture()).toMatchObject({ connection: { state: 'live' }, put: { node: expect.any(Array) } });
  });

  test('hides secrets in environment variables, flags and labels', async () => {
    const cookie = await enter('view');
    const labels = { 'traefik.http.middlewares.a.basicauth.users': 'ann:hunter2', team: 'x' };
    const env = ['PASSWORD=hunter2', 'MODE'];
    const args = ['serve', '--db-password', 'hunter2', '--api-token=hunter2', '--port=80'];
    const runtime = { case: 'container' as const, value: { image: 'db', env, args } };
    const spec = { annotations: { name: 'db', labels }, task: { runtime } };
    await swarm.put('service', create(ServiceSchema, { id: 'service9', spec }));
    await clock.advance(1_000);
    const told = await textOf(call('GET /service?id=service9', { cookie }));
    expect(told).toContain('PASSWORD, MODE');
    expect(told).toContain('team=x');
    expect(told).toContain('serve --db-password (hidden) --api-token=(hidden) --port=80');
    const picture = await textOf(call('GET /picture', { cookie }));
    expect(picture).toContain('"db"');
    expect(told + picture).not.toContain('hunter2');
  });

  test('plans a change, applies it, and refuses an outdated plan', async () => {
    const cookie = await enter('operate');
    const action = { kind: 'scale', service: 'service1', replicas: 11 };
    const plan = await answered<Plan>('POST /plan', { cookie, body: action });
    expect(plan).toMatchObject({ title: 'Scale service-1 to 11', command: 'swarmctl service scale service-1=11' });
    expect(plan.steps.join('\n')).toMatch(/service-1\.11 starts on node-\d/);
    expect(await call('POST /do', { cookie, body: { action, version: plan.version } })).toMatchObject({ status: 204 });
    const replicas = swarm.store.view((tx) => tx.get('service', 'service1')?.spec?.mode.value);
    expect(replicas).toMatchObject({ replicas: 11n });
    expect(logged).toContainEqual({ module: 'dashboard', by: 'ann', ...action });
    expect(await call('POST /do', { cookie, body: { action, version: plan.version } })).toMatchObject({
      status: 409,
      body: expect.stringContaining('changed it in the meantime'),
    });
  });

  test('drains a node and activates it again', async () => {
    const cookie = await enter('operate');
    for (const [kind, availability] of [
      ['drain', 1],
      ['activate', 0],
    ] as const) {
      const action = { kind, node: 'node2' };
      const { version, steps } = await answered<Plan>('POST /plan', { cookie, body: action });
      expect(steps.length).toBeGreaterThan(0);
      expect(await call('POST /do', { cookie, body: { action, version } })).toMatchObject({ status: 204 });
      expect(swarm.store.view((tx) => tx.get('node', 'node2')?.spec?.availability)).toBe(availability);
    }
  });

  test('plans and starts an even spread of the tasks', async () => {
    const cookie = await enter('operate');
    const action = { kind: 'rebalance' };
    const { version, ...plan } = await answered<Plan>('POST /plan', { cookie, body: action });
    expect(plan).toMatchObject({ title: 'Rebalance', command: 'swarmctl service rebalance --all' });
    expect(plan.steps[0]).toContain('spread evenly');
    expect(await call('POST /do', { cookie, body: { action, version } })).toMatchObject({ status: 204 });
  });

  test('has tasks explained that wait for too long', async () => {
    const cookie = await enter('view');
    const resources = { reservations: { nanoCpus: 99_000_000_000n } };
    const service = madeService(8, 'big', 1);
    await swarm.put('service', service);
    const waiting = { serviceId: 'service8', slot: 1n, desiredState: TaskState.RUNNING, spec: { resources } };
    await swarm.put('task', create(TaskSchema, { id: 'big1', ...waiting, status: { state: TaskState.PENDING } }));
    await clock.advance(60_000);
    const picture = new Swarm();
    picture.apply(await pictureFor(cookie));
    expect(judge(picture).problems).toMatchObject([
      {
        what: 'big does not run',
        why: 'no suitable node (insufficient resources on 3 nodes); node-1: needs 99 CPUs, has 12.5 free',
        task: 'big1',
      },
    ]);
  });

  test('reads what stock nodes use from the log of a service', async () => {
    const cookie = await enter('view');
    const lines = [
      'cpu 100 0 0 900 0 0 0 0 0 0 MemTotal: 4000 kB MemAvailable: 1000 kB /dev/vda1 10000 9500 500 95% /etc/hosts',
      'cpu 600 0 0 1400 0 0 0 0 0 0 MemTotal: 4000 kB MemAvailable: 2000 kB /dev/vda1 10000 9500 500 95% /etc/hosts',
    ];
    const id = 'ab'.repeat(32);
    const rounds = [
      [lines[0], `docker/${id}/cpu.stat:usage_usec 1000000`, `docker/${id}/memory.current:5000`],
      [lines[1], `docker/${id}/cpu.stat:usage_usec 6000000`, `docker/${id}/memory.stat:inactive_file 1000`],
    ];
    const nowMs = clock.nowMs();
    async function* subscribeLogs(): AsyncGenerator<object> {
      for (const [round, texts] of rounds.entries()) {
        const timestamp = timestampFromMs(nowMs + 10_000 * round);
        const data = texts.map((text) => new TextEncoder().encode(`${text}\n`));
        const printed = data.map((line) => ({ context: { nodeId: 'node1' }, timestamp, data: line }));
        yield { messages: printed.map((line) => create(LogMessageSchema, line)) };
      }
      await aborted(stop.signal);
    }
    const runtimeStatus = { case: 'container' as const, value: { containerId: id } };
    const status = { state: TaskState.RUNNING, runtimeStatus };
    await swarm.put('task', create(TaskSchema, { id: 'metered', serviceId: 'service1', nodeId: 'node1', status }));
    manager = { ...swarm.manager, logs: { subscribeLogs } as unknown as Manager['logs'] };
    expect((await answered<Usage>('GET /usage', { cookie })).command).toContain('docker service create');
    await swarm.put('service', madeService(9, 'swarm-usage'));
    await clock.advance(10_000);
    expect((await answered<Usage>('GET /usage?node=node1', { cookie })).tasks).toEqual({
      metered: { atMs: nowMs + 10_000, cpus: 0.5, memory: 4000 },
    });
    const { nodes, command, missing } = await answered<Usage>('GET /usage', { cookie });
    expect(nodes).toMatchObject({
      node1: { cpus: 8, memory: 2000 * 1024, disk: 9500 * 1024, diskTotal: 10_000 * 1024 },
    });
    expect([command, missing]).toEqual([undefined, undefined]);
    await clock.advance(60_000);
    const { health } = await pictureFor(cookie);
    expect(health?.findings.map(({ what }) => what)).toContain('the disk of node node-1 is nearly full');
  });

  test('says what is wrong with a request', async () => {
    const cookie = await enter('operate');
    const plan = async (body: object): Promise<HttpResponse> => call('POST /plan', { cookie, body });
    expect(await plan({ kind: 'scale', service: 'service1', replicas: -1 })).toMatchObject({ status: 400 });
    expect(await plan({ kind: 'remove', service: 'service1' })).toMatchObject({ status: 400 });
    expect(await plan({ kind: 'restart', service: 'gone' })).toMatchObject({ status: 404 });
    expect(await plan({ kind: 'rollback', service: 'service1' })).toMatchObject({ status: 409 });
    expect(await call('GET /logs', { cookie })).toMatchObject({ status: 400 });
    expect(await call('GET /nothing', { cookie })).toMatchObject({ status: 404 });
  });
});

async function pictureFor(cookie: string): Promise<Changes> {
  const { body } = await call('GET /picture', { cookie, headers: { ...SITE, 'accept-encoding': 'gzip, br' } });
  return JSON.parse(gunzipSync(body as Uint8Array).toString()) as Changes;
}

/** The messages that a stream sends immediately. */
async function events(target: string, cookie: string): Promise<readonly unknown[]> {
  const leave = new AbortController();
  const { body } = await call(target, { cookie, signal: leave.signal });
  const found: unknown[] = [];
  const reading = (async () => {
    for await (const chunk of body as AsyncIterable<string | Uint8Array>) {
      for (const event of chunk.toString().split('\n\n')) {
        if (event.startsWith('event: reset')) found.push('reset');
        const data = /^id: \d+\ndata: (.*)$/s.exec(event)?.[1];
        if (data !== undefined) found.push(JSON.parse(data));
      }
    }
  })();
  await clock.advance(1_000);
  leave.abort(canceled('the browser'));
  await clock.settle();
  await reading;
  return found;
}
