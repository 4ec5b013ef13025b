import type { DescMessage } from '@bufbuild/protobuf';
import { describe, expect, test } from 'vitest';

import { ConfigSpecSchema, NetworkSpecSchema, SecretSpecSchema, ServiceSpecSchema } from '../../api/index.js';
import { ACTION_TARGETS } from '../../dashboard/actions.js';
import { plantMarkers } from '../../dashboard/marked-swarm.test-helper.js';
import { ROUTES } from '../../dashboard/routes.js';
import { LABELS } from '../../features/labels/model/list.js';
import { FIELD_RULES, innerSchema } from '../../features/users/manager/field-rules.js';
import { USER_ROLES } from '../../features/users/model/index.js';
import { roleOfRoute, ROUTE_ROLES } from './route-roles.js';
import { inStack, UserWorld } from './world.test-helper.js';

/** Objects of {@link plantMarkers}. None is in a stack of the user `deploy`. */
const FOREIGN: Readonly<Record<string, string>> = {
  services: 'web',
  tasks: 'failed',
  containers: 'web.1',
  nodes: 'node1',
  secrets: 'db',
  configs: 'site',
  networks: 'front',
  volumes: 'disk',
};

const SPEC = { Name: 'blog_web', Labels: inStack('blog'), TaskTemplate: { ContainerSpec: { Image: 'a' } } };

async function marked(): Promise<UserWorld> {
  const world = await UserWorld.start();
  await plantMarkers(world.swarm, world.clock.nowMs());
  return world;
}

/** Asks every route about somebody else's object. */
async function walk(world: UserWorld, user: string | undefined) {
  const answers = [];
  for (const { method, path } of world.routes) {
    const target = path.replace(/:\w+/, FOREIGN[path.split('/')[1] ?? ''] ?? 'x').replace('*', 'x/y');
    const answer = await world.ask(user, `${method} ${target}?version=1&stdout=1&details=1&until=1&path=/`, SPEC);
    answers.push({ route: `${method} ${path}`, ...answer });
  }
  return answers;
}

describe('every route of the Engine API', () => {
  test('has exactly one role', async () => {
    await using world = await UserWorld.start();
    expect(Object.values(ROUTE_ROLES).flat().sort()).toEqual(
      world.routes.map(({ method, path }) => `${method} ${path}`).sort(),
    );
    expect(ROUTE_ROLES.view.filter((name) => !/^(GET|HEAD) /.test(name))).toEqual(['POST /swarmkit/control']);
    expect(roleOfRoute('GET /new')).toBe('admin');
  });

  test.each(['view', 'deploy'])('lets %s only read what is not its own, without hidden values', async (role) => {
    await using world = await marked();
    await world.clock.advance(5_000);
    const { version } = world.swarm.store;
    const answers = await walk(world, role);
    const statusOf = (route: string): number => {
      if (route === 'GET /distribution/*') return role === 'deploy' ? 200 : 403;
      // It is asked without an upgrade. control.test.ts has its calls.
      if (route === 'POST /swarmkit/control') return 400;
      if (route === 'GET /exec/:id/json' && role === 'deploy') return 404;
      return roleOfRoute(route) === 'view' && !route.includes('/containers/') ? 200 : 403;
    };
    expect(answers.filter(({ route, status }) => status !== statusOf(route))).toEqual([]);
    expect(
      answers.filter(({ status, text }) => status === 403 && !text.includes(`"user ${role} (role ${role})`)),
    ).toEqual([]);
    const all = answers.map(({ text }) => text).join();
    // Only the labels of services, which proxies need.
    expect(new Set(all.match(/MARKER[\w-]*/g))).toEqual(new Set(['MARKER-new-label', 'MARKER-old-label']));
    expect(all).not.toContain(btoa('MARKER'));
    expect(all).toMatch(/MODE=\(hidden\).*hello/s);
    expect(world.swarm.store.version).toBe(version);
    expect(world.reached).toEqual(['/version', '/info', ...(role === 'deploy' ? ['/distribution/x/y'] : [])]);
  });

  test('is open to admin, and closed to strangers and removed users', async () => {
    await using world = await marked();
    const open = async (user?: string) =>
      (await walk(world, user)).filter(({ status }) => status !== 403).map(({ route }) => route);
    expect(await open()).toEqual([]);
    expect(await open('gone')).toEqual(['GET /_ping', 'HEAD /_ping']);
    expect(await open('admin')).toHaveLength(world.routes.length);
  });
});

describe('the dashboard', () => {
  const REFUSED = {
    view: [
      'GET /snapshots',
      'POST /plan',
      'POST /do',
      'POST /dismiss',
      'POST /paths',
      'POST /terminal',
      'POST /terminal/input',
    ],
    deploy: ['GET /snapshots', 'POST /dismiss', 'POST /paths'],
    admin: [],
  };

  test.each(USER_ROLES)('refuses %s exactly the routes above its role', async (role) => {
    await using world = await marked();
    const refused = [];
    await world.logIn(role);
    await world.clock.advance(1_000);
    for (const route of ROUTES.keys()) {
      if ((await world.visit(route, await world.logIn(role))).status === 403) refused.push(route);
    }
    expect(new Set(refused)).toEqual(new Set(REFUSED[role]));
  });

  test('refuses deploy every action outside its stacks', async () => {
    await using world = await marked();
    const cookie = await world.logIn('deploy');
    for (const kind of Object.keys(ACTION_TARGETS)) {
      const action = { kind, service: 'web', stack: 'blog', node: 'node1', volume: 'data', replicas: 1, revision: 1 };
      for (const route of ['POST /plan', 'POST /do']) {
        expect(await world.visit(route, cookie, { ...action, action, version: '1' }), kind).toMatchObject({
          status: 403,
        });
      }
    }
    expect(await world.audit('deploy')).toContain('dashboard drain node-1: refused');
    expect((await world.visit('POST /terminal', cookie, { task: 'failed', rows: 1, columns: 1 })).status).toBe(403);
  });
});

describe('for the role deploy', () => {
  test('every field of a spec has a rule', () => {
    const schemas = new Set<DescMessage>([ServiceSpecSchema, NetworkSpecSchema, SecretSpecSchema, ConfigSpecSchema]);
    for (const { typeName, fields } of schemas) {
      const rules = FIELD_RULES.get(typeName) ?? {};
      expect(Object.keys(rules).sort(), typeName).toEqual(fields.map(({ localName }) => localName).sort());
      for (const field of fields) {
        const inner = innerSchema(field);
        if (inner !== undefined && rules[field.localName] !== 'admin') schemas.add(inner);
      }
    }
  });

  test('the rule of each label holds on services and on containers', async () => {
    await using world = await UserWorld.start();
    for (const label of [...LABELS.keys(), 'com.swarmkit.new', ' COM.swarmkit.privileged']) {
      if (LABELS.get(label)?.deploy === 'checked') continue;
      for (const [outer, Labels] of [
        [{ [label]: 'x' }, {}],
        [{}, { [label]: 'x' }],
      ]) {
        const spec = {
          Name: 'shop_web',
          Labels: { ...inStack('shop'), ...outer },
          TaskTemplate: { ContainerSpec: { Image: 'a', Labels } },
        };
        const { status } = await world.ask('deploy', 'POST /services/create', spec);
        expect(status !== 403, label).toBe(LABELS.get(label)?.deploy === 'free');
      }
    }
  });
});
