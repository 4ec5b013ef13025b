import { describe, expect, test } from 'vitest';

import {
  create,
  ListSnapshotsResponseSchema,
  SubscribeLogsMessageSchema,
  PlanRestoreResponseSchema,
  StartRestoreResponseSchema,
  TestBackupResponseSchema,
  type Service,
} from '../api/index.js';
import { Code, NEVER, SwarmError } from '../base/index.js';
import { ACTION_TARGETS } from './actions.js';
import { failedTask, MARKER, plantDeployment, plantMarkers, QUOTING_ERROR } from './marked-swarm.test-helper.js';
import { maskedManagers, type MaskedManager } from './mask.js';
import type { Action, Plan } from './model/details.js';
import { ROLES, type Changes } from './model/rows.js';
import { ROUTES } from './routes.js';
import { ServedSwarm, type Received } from './served-swarm.test-helper.js';

interface Visit {
  readonly query?: string;
  readonly body?: object;
  /** Proves that the answer is a real one. Without it, the answer must be 204. */
  readonly shows?: string;
}

/** In this order. */
const VISITS: Readonly<Record<string, readonly Visit[]>> = {
  'GET /viewer': [{ shows: 'ann' }],
  'GET /picture': [{ shows: 'cannot use (hidden)' }, { shows: 'token==(hidden)' }, { shows: '"cron:backup"' }],
  'GET /live': [{ query: 'after=SEQ', shows: 'cannot use (hidden)' }],
  'GET /service': [
    { query: 'id=web', shows: 'check --password=(hidden)' },
    { query: 'id=picky', shows: 'token==' },
  ],
  'GET /task': [
    { query: 'id=failed', shows: '"summary"' },
    { query: 'id=waiting', shows: 'does not hold' },
  ],
  'GET /networks': [{ shows: '"networks"' }],
  'GET /stacks': [{ shows: '"revisions":2' }],
  'GET /stack': [
    { query: 'id=shop', shows: 'web: variable MODE changes' },
    { query: 'id=shop', shows: 'it failed (cannot use (hidden)' },
  ],
  'GET /requests': [{ query: 'id=shop', shows: 'routes' }],
  'GET /links': [{ query: 'id=shop', shows: '[]' }],
  'GET /cron': [{ shows: 'cannot use (hidden)' }],
  'GET /secrets': [{ shows: 'db.v1' }],
  'GET /configs': [{ shows: 'site' }],
  'GET /volumes': [{ shows: '"disk"' }],
  'GET /snapshots': [{ query: 'id=data', shows: '"test":"failed"' }],
  'GET /usage': [{ shows: '"nodes"' }, { query: 'service=web', shows: '"tasks"' }],
  'GET /charts': [
    { query: 'range=hour&service=web', shows: '"steps"' },
    { query: 'range=month&node=node1', shows: '"steps"' },
  ],
  'GET /history': [{ shows: 'cannot use (hidden)' }],
  'GET /logs': [{ query: 'service=web', shows: 'printed password=as-it-is' }],
  'GET /logs/search': [{ query: 'service=web&grep=as-it', shows: 'printed password=as-it-is' }],
  'POST /plan': [{ body: { kind: 'rollback', service: 'web' }, shows: 'image: shop:new → shop:old' }],
  'POST /do': [{ body: { action: { kind: 'rollback', service: 'web' }, version: '1' } }],
  'POST /dismiss': [{ body: { id: 'cron:backup' } }],
  'POST /paths': [{ body: {}, shows: 'Paths between nodes' }],
  'POST /logout': [{}],
};

/** Each with a part of its plan. */
const ACTIONS: readonly (readonly [Action, string])[] = [
  [{ kind: 'rollback', service: 'web' }, 'variable MODE changes'],
  [{ kind: 'rollback-stack', stack: 'shop', revision: 2 }, 'web: variable MODE changes'],
  [{ kind: 'scale', service: 'web', replicas: 2 }, 'web.2'],
  [{ kind: 'restart', service: 'web' }, '--force'],
  [{ kind: 'stop', service: 'web' }, 'stack stop shop web'],
  [{ kind: 'start', service: 'web' }, 'stack start shop web'],
  [{ kind: 'stop-stack', stack: 'shop' }, 'stack stop shop'],
  [{ kind: 'start-stack', stack: 'shop' }, 'stack start shop'],
  [{ kind: 'restart-stack', stack: 'shop' }, 'stack restart shop'],
  [{ kind: 'run', service: 'backup' }, 'starts now'],
  [{ kind: 'test-backup', volume: 'data' }, 'data restore data --test'],
  [{ kind: 'fail-over', stack: 'shop' }, 'data on node-2 gets its standby copy of 1970-01-01 00:01:00 UTC'],
  [{ kind: 'drain', node: 'node1' }, 'node drain node-1'],
  [{ kind: 'activate', node: 'node1' }, 'new tasks again'],
  [{ kind: 'rebalance' }, 'spread evenly'],
];

test('every route and every action is searched for hidden values', () => {
  // A shell shows all that its task has.
  const unmasked = ['POST /terminal', 'POST /terminal/input'];
  expect(unmasked.map((route) => ROUTES.get(route)?.role)).toEqual(['exec', 'exec']);
  expect([...Object.keys(VISITS), ...unmasked].sort()).toEqual([...ROUTES.keys()].sort());
  expect(ACTIONS.map(([{ kind }]) => kind).sort()).toEqual(Object.keys(ACTION_TARGETS).sort());
});

/** The role deploy needs a user, and gets the same answers in its stacks. */
const SETTINGS = ROLES.filter((role) => role !== 'deploy').flatMap((role) =>
  [true, false].map((hasStore) => ({ role, hasStore })),
);

describe.each(SETTINGS)('role $role, local store $hasStore', ({ role, hasStore }) => {
  test('no route or stream shows a hidden value', async () => {
    await using world = await markedWorld(hasStore);
    const cookie = await world.enter(role);
    const { seq } = await world.read<Changes>('GET /picture', cookie);
    await world.swarm.put('task', failedTask('later', web(world), world.clock.nowMs()));
    await world.clock.advance(20_000);
    const answers: Received[] = [];
    for (const [route, visits] of Object.entries(VISITS)) {
      const isAllowed = role !== 'view' || ROUTES.get(route)?.role === role;
      for (const { query = '', body, shows } of visits) {
        const answer = await world.visit(`${route}?${query.replace('SEQ', String(seq))}`, cookie, body);
        const real = { status: shows === undefined ? 204 : 200, text: expect.stringContaining(shows ?? '') };
        expect({ route, ...answer }).toMatchObject({ route, ...(isAllowed ? real : { status: 403 }) });
        answers.push(answer);
        await world.clock.advance(500);
      }
    }
    expect(markersIn(answers)).toEqual([]);
  });

  test('no action shows a hidden value, or loses one', async () => {
    await using world = await markedWorld(hasStore);
    const stored = (): unknown => [web(world).spec, world.swarm.store.view((tx) => tx.get('node', 'node1'))];
    const before = markersIn(stored()).length;
    const cookie = await world.enter(role);
    for (const [action, shows] of ACTIONS) {
      const plan = await world.visit('POST /plan', cookie, action);
      const done = await world.visit('POST /do', cookie, { action, version: (JSON.parse(plan.text) as Plan).version });
      const real = [
        { status: 200, text: expect.stringContaining(shows) },
        { status: 204, text: '' },
      ];
      expect([plan, done]).toMatchObject(role !== 'view' ? real : [{ status: 403 }, { status: 403 }]);
      expect(markersIn([plan, done])).toEqual([]);
    }
    expect(markersIn(stored())).toHaveLength(before);
  });
});

test('a refusal does not quote a hidden value', async () => {
  await using world = await markedWorld(true);
  const refuse = (): Promise<never> => Promise.reject(new SwarmError(Code.INVALID_ARGUMENT, QUOTING_ERROR));
  const { control, explain } = world.manager;
  world.manager = {
    ...world.manager,
    control: { ...control, updateService: refuse },
    explain: { ...explain, planService: refuse },
  };
  const [cookie, action] = [await world.enter('operate'), { kind: 'restart', service: 'web' }];
  for (const route of ['POST /plan', 'POST /do']) {
    const answer = await world.visit(route, cookie, { ...action, action, version: '1' });
    expect(answer).toMatchObject({ status: 400, text: expect.stringMatching(/"cannot use( \(hidden\))+"/) });
  }
});

test('a route that sent whole objects would show no hidden value, and could not store them', async () => {
  await using world = await markedWorld(true);
  const { control, explain } = maskedManagers(() => world.manager)() as MaskedManager;
  const call = { signal: NEVER };
  const lists = Object.keys(control).filter((name) => name.startsWith('list')) as 'listNodes'[];
  const { spec } = web(world);
  const answers = await Promise.all([
    ...lists.map((name) => control[name]({}, call)),
    explain.planService({ serviceId: 'web', spec, rollback: true }, call),
  ]);
  expect(answers.length).toBeGreaterThan(9);
  expect(markersIn(answers)).toEqual([]);
  await expect(control.updateService({ serviceId: 'web', spec }, call)).rejects.toThrow('could store a masked spec');
});

async function markedWorld(hasStore: boolean): Promise<ServedSwarm> {
  const world = new ServedSwarm();
  await plantMarkers(world.swarm, world.clock.nowMs());
  await plantDeployment(world.swarm);
  const { store: _, ...remote } = world.manager;
  const line = { data: Buffer.from('printed password=as-it-is'), attrs: [{ key: 'MODE', value: MARKER }] };
  world.manager = {
    ...(hasStore ? world.manager : remote),
    restores: {
      listSnapshots: async () =>
        create(ListSnapshotsResponseSchema, {
          snapshots: [{ id: 'aa' }],
          tests: [{ results: [{ snapshotId: 'aa', error: 'it failed', errorLines: [`${MARKER}-row`] }] }],
        }),
      testBackup: async () => create(TestBackupResponseSchema),
      planRestore: async () =>
        create(PlanRestoreResponseSchema, {
          restore: { volumes: [{ place: { volume: 'data' }, nodeName: 'node-2', standbyAt: { seconds: 60n } }] },
        }),
      startRestore: async () => create(StartRestoreResponseSchema),
    },
    logs: {
      async *subscribeLogs() {
        yield create(SubscribeLogsMessageSchema, { messages: [line] });
        throw new SwarmError(Code.UNKNOWN, `cannot reach https://ann:${MARKER}-log-error@logs`);
      },
    },
  };
  await world.clock.advance(1_000);
  return world;
}

function web({ swarm }: ServedSwarm): Service {
  return swarm.store.view((tx) => tx.get('service', 'web')) as Service;
}

/** Also as bytes, and in base64. */
function markersIn(value: unknown): readonly string[] {
  const text = JSON.stringify(value, (_key, part: unknown) => {
    if (part instanceof Uint8Array) return [...part];
    return typeof part === 'bigint' ? String(part) : part;
  });
  return text.match(new RegExp(`(${MARKER}|${btoa(MARKER)}|${Buffer.from(MARKER).join()})[\\w-]*`, 'g')) ?? [];
}
