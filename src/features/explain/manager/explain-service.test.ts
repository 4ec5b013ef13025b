import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it, onTestFinished, vi } from 'vitest';

import {
  NetworkSchema,
  PlanServiceResponseSchema,
  PortConfig_PublishMode,
  SecretSchema,
  TaskSpecSchema,
  TaskState,
  UpdateConfig_UpdateOrder,
  type TaskSpec,
} from '../../../api/index.js';
import { canceled, Code } from '../../../base/index.js';
import { PlacementTrial } from '../../../manager/scheduler/trial.js';
import { planText } from './plan-text.js';
import { shownPlan } from './shown-plan.js';
import { diffSpecs } from './spec-diff.js';
import { ExplainWorld, testNode, testService, testSpec, testTask } from './world.test-helper.js';

type TaskSpecInit = Exclude<MessageInitShape<typeof TaskSpecSchema>, TaskSpec>;
const taskSpec = (name: string, init: TaskSpecInit = {}) =>
  create(TaskSpecSchema, { runtime: { case: 'container', value: { image: name } }, ...init });
const image = (name: string) => testSpec({ task: taskSpec(name) });
const reserving = (cpus: bigint) => ({ resources: { reservations: { nanoCpus: cpus * 1_000_000_000n } } });
const slotTask = (id: string, slot: bigint, nodeId: string) => testTask(id, { slot, nodeId });

async function plan(world: ExplainWorld, request: Parameters<ExplainWorld['client']['planService']>[0]) {
  const before = world.store.version;
  const answer = await world.answer(world.client.planService(request, world.call));
  expect(world.store.version).toBe(before);
  return answer;
}

it('CompareSecret tells whether a secret has these data, and refuses unknown secrets', async () => {
  await using world = new ExplainWorld();
  const data = new TextEncoder().encode('one');
  await world.put('secret', create(SecretSchema, { id: 'db', spec: { annotations: { name: 'db' }, data } }));
  const same = async (text: string) =>
    (await world.client.compareSecret({ secretId: 'db', data: new TextEncoder().encode(text) }, world.call)).same;
  expect([await same('one'), await same('two'), await same('')]).toEqual([true, false, false]);
  for (const [secretId, code] of [['', Code.INVALID_ARGUMENT] as const, ['gone', Code.NOT_FOUND] as const]) {
    await expect(world.client.compareSecret({ secretId }, world.call)).rejects.toMatchObject({ code });
  }
});

describe('ExplainTask', () => {
  it('tells node by node why a task waits, as the scheduler sees it', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'), testNode('b', { description: { hostname: 'b' } }));
    await world.put('service', testService({ spec: testSpec({ task: reserving(6n) }) }));
    const waiting = { nodeId: '', status: { state: TaskState.PENDING }, spec: reserving(6n) };
    await world.put('task', testTask('t', waiting));
    const answer = await world.client.explainTask({ taskId: 't' }, world.call);
    expect(answer.summary).toBe('The task is PENDING: no suitable node (insufficient resources on 2 nodes).');
    expect(answer.nodes.map(({ hostname, fits, filter, reason }) => [hostname, fits, filter, reason])).toEqual([
      ['b', false, 'resources', 'needs 6 CPUs, has 0 free'],
      ['host-a', false, 'resources', 'needs 6 CPUs, has 4 free'],
    ]);
  });

  it.each([
    ['', Code.INVALID_ARGUMENT],
    ['nothing', Code.NOT_FOUND],
  ])('refuses %j', async (taskId, code) => {
    await using world = new ExplainWorld();
    await expect(world.client.explainTask({ taskId }, world.call)).rejects.toMatchObject({ code });
  });
});

describe('PlanService', () => {
  it('of a new service places its tasks, and writes nothing', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'), testNode('b'));
    const answer = await plan(world, { spec: testSpec() });
    expect(answer.slots.map(({ slot, wave, start }) => [slot, wave, start?.error])).toEqual([
      ['1', 0n, ''],
      ['2', 0n, ''],
    ]);
    expect(new Set(answer.slots.map(({ start }) => start?.hostname))).toEqual(new Set(['host-a', 'host-b']));
    expect(answer.changes.map(({ field, after }) => [field, after])).toEqual([
      ['annotations.name', '"web"'],
      ['task.container.image', '"nginx:1"'],
      ['replicated.replicas', '"2"'],
    ]);
  });

  it('says which tasks cannot be scheduled, and why no node takes them', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'));
    const spec = testSpec({ task: taskSpec('i', reserving(3n)) });
    const answer = await plan(world, { spec });
    expect(answer.slots.map(({ start }) => start?.error)).toEqual([
      '',
      'no suitable node (insufficient resources on 1 node)',
    ]);
    expect(answer.refusals.map(({ hostname, reason }) => [hostname, reason])).toEqual([
      ['host-a', 'needs 3 CPUs, has 1 free'],
    ]);
  });

  it('of an update lists the waves, and counts the tasks that stay', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'), testNode('b'));
    await world.put('service', testService());
    await world.put('task', slotTask('t1', 1n, 'a'), slotTask('t2', 2n, 'b'));
    const same = await plan(world, { serviceId: 's', spec: testSpec() });
    expect([same.changes, same.slots, same.kept]).toEqual([[], [], 2n]);
    const answer = await plan(world, { serviceId: 's', spec: image('nginx:2') });
    expect(answer.changes).toMatchObject([{ field: 'task.container.image', before: '"nginx:1"', after: '"nginx:2"' }]);
    expect(answer.slots.map(({ slot, wave, stops, start }) => [slot, wave, stops[0]?.taskId, start?.first])).toEqual([
      ['1', 1n, 't1', false],
      ['2', 2n, 't2', false],
    ]);
    expect(answer.order).toBe('2 tasks are replaced, 1 at a time; each old task stops before the new one starts');
  });

  it('knows that start-first needs capacity for both, and stop-first does not', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'));
    const task = (name: string) => taskSpec(name, reserving(3n));
    const mode = { case: 'replicated', value: { replicas: 1n } } as const;
    await world.put('service', testService({ spec: testSpec({ task: task('nginx:1'), mode }) }));
    await world.put('task', testTask('t1', { spec: task('nginx:1') }));
    const order = async (orderOfUpdate: UpdateConfig_UpdateOrder) => {
      const spec = testSpec({ task: task('nginx:2'), mode, update: { order: orderOfUpdate } });
      return (await plan(world, { serviceId: 's', spec })).slots[0]?.start;
    };
    expect(await order(UpdateConfig_UpdateOrder.STOP_FIRST)).toMatchObject({ nodeId: 'a', error: '', first: false });
    expect(await order(UpdateConfig_UpdateOrder.START_FIRST)).toMatchObject({ nodeId: '', first: true });
  });

  it('of scaling lists the tasks that stop and those that start', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'), testNode('b'));
    await world.put('service', testService());
    await world.put('task', slotTask('t1', 1n, 'a'), slotTask('t2', 2n, 'a'));
    const scaled = (replicas: bigint) => testSpec({ mode: { case: 'replicated', value: { replicas } } });
    const down = await plan(world, { serviceId: 's', spec: scaled(1n) });
    expect(down.slots.map(({ slot, stops, start }) => [slot, stops.length, start])).toEqual([['2', 1, undefined]]);
    const up = await plan(world, { serviceId: 's', spec: scaled(3n) });
    expect(up.slots.map(({ slot, start }) => [slot, start?.nodeId])).toEqual([['3', 'b']]);
  });

  it('of a global service starts one on every node that may have it', async () => {
    await using world = new ExplainWorld();
    await world.put(
      'node',
      testNode('a'),
      testNode('b'),
      testNode('c', { spec: { annotations: { labels: { z: '1' } } } }),
    );
    const global = (constraints: string[]) =>
      testSpec({
        task: taskSpec('i', { placement: { constraints } }),
        mode: { case: 'global', value: {} },
      });
    const all = await plan(world, { spec: global([]) });
    expect(all.slots.map(({ slot, start }) => [slot, start?.nodeId])).toEqual([
      ['a', 'a'],
      ['b', 'b'],
      ['c', 'c'],
    ]);
    const some = await plan(world, { spec: global(['node.labels.z==1']) });
    expect(some.slots.map(({ slot }) => slot)).toEqual(['c']);
  });

  it('of a job starts as many as may run at once', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'));
    const mode = { case: 'replicatedJob', value: { totalCompletions: 5n, maxConcurrent: 2n } } as const;
    expect((await plan(world, { spec: testSpec({ mode }) })).slots.length).toBe(2);
  });

  it('checks host ports and networks of the new tasks', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'), testNode('b', { description: { hostname: 'b', engine: {} } }));
    await world.put('network', create(NetworkSchema, { id: 'n', driverState: { name: 'weave' } }));
    const port = { publishedPort: 80, publishMode: PortConfig_PublishMode.HOST };
    const spec = testSpec({ endpoint: { ports: [port] }, task: taskSpec('i', { networks: [{ target: 'n' }] }) });
    const answer = await plan(world, { spec });
    expect(answer.refusals.map(({ filter, reason }) => [filter, reason])).toEqual([
      ['host-ports', 'host port 80/tcp is in use'],
      ['plugins', 'has no network plugin weave'],
    ]);
  });

  it('of a rollback goes back to the previous spec', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'));
    await world.put('service', testService({ spec: image('nginx:2'), previousSpec: testSpec() }));
    const answer = await plan(world, { serviceId: 's', spec: image('nginx:2'), rollback: true });
    expect(answer.changes).toMatchObject([{ before: '"nginx:2"', after: '"nginx:1"' }]);
  });

  it.each([
    ['no spec', {}, Code.INVALID_ARGUMENT],
    ['a service that is not there', { serviceId: 'x', spec: testSpec() }, Code.NOT_FOUND],
    ['a name that is taken', { spec: testSpec({ annotations: { name: 'taken' } }) }, Code.ALREADY_EXISTS],
    ['a network that is not there', { spec: testSpec({ networks: [{ target: 'x' }] }) }, Code.INVALID_ARGUMENT],
  ])('refuses %s as the change itself would be', async (_what, request, code) => {
    await using world = new ExplainWorld();
    await world.put('service', testService({ spec: testSpec({ annotations: { name: 'taken' } }) }));
    await expect(world.answer(world.client.planService(request, world.call))).rejects.toMatchObject({ code });
  });
});

describe('Rebalance', () => {
  const unbalanced = async (world: ExplainWorld): Promise<void> => {
    await world.put('node', testNode('a'), testNode('b'));
    await world.put(
      'service',
      testService({ spec: testSpec({ mode: { case: 'replicated', value: { replicas: 4n } } }) }),
    );
    await world.put('task', ...[1, 2, 3, 4].map((slot) => slotTask(`t${slot}`, BigInt(slot), 'a')));
  };

  it('lists the moves, and makes them unless it is a dry run', async () => {
    await using world = new ExplainWorld();
    await unbalanced(world);
    const before = world.store.version;
    const dry = await world.answer(world.client.rebalance({ serviceIds: ['s'], dryRun: true }, world.call));
    expect(dry.moves.map(({ fromHostname, toHostname }) => `${fromHostname}>${toHostname}`)).toEqual([
      'host-a>host-b',
      'host-a>host-b',
    ]);
    await world.clock.settle();
    expect(world.store.version).toBe(before);
    await world.answer(world.client.rebalance({ all: true }, world.call));
    await world.clock.settle();
    expect(world.store.view((tx) => tx.count('task'))).toBe(5);
  });

  it('lists no move into capacity that another move has yet to free', async () => {
    await using world = new ExplainWorld();
    await world.put('node', testNode('a'), testNode('b'));
    const service = (id: string, cpus: bigint) =>
      testService({ id, spec: testSpec({ annotations: { name: id }, task: taskSpec('i', reserving(cpus)) }) });
    await world.put('service', service('s1', 2n), service('s2', 1n));
    const tasks = (serviceId: string, cpus: bigint, nodeId: string) =>
      [1n, 2n].map((slot) =>
        testTask(`${serviceId}-${slot}`, { serviceId, slot, nodeId, spec: taskSpec('i', reserving(cpus)) }),
      );
    await world.put('task', ...tasks('s1', 2n, 'a'), ...tasks('s2', 1n, 'b'));
    const { moves } = await world.answer(world.client.rebalance({ all: true, dryRun: true }, world.call));
    expect(moves.map(({ serviceName, toNodeId }) => `${serviceName}>${toNodeId}`)).toEqual(['s1>b']);
  });

  it('leaves alone what cannot be moved, and says so', async () => {
    await using world = new ExplainWorld();
    await world.put('service', testService({ spec: testSpec({ mode: { case: 'global', value: {} } }) }));
    const answer = await world.answer(world.client.rebalance({ serviceIds: ['s'] }, world.call));
    expect(answer.notes).toEqual(['service web is left as it is: only tasks of replicated services can be moved']);
  });

  it.each([
    ['neither services nor all', {}, Code.INVALID_ARGUMENT],
    ['services and all', { all: true, serviceIds: ['s'] }, Code.INVALID_ARGUMENT],
    ['a service that is not there', { serviceIds: ['x'] }, Code.NOT_FOUND],
    ['a budget beyond all measure', { all: true, budget: 2n ** 60n }, Code.INVALID_ARGUMENT],
  ])('refuses %s', async (_what, request, code) => {
    await using world = new ExplainWorld();
    await expect(world.client.rebalance(request, world.call)).rejects.toMatchObject({ code });
  });
});

describe('a difference of specs', () => {
  it('names what is set, changed and taken away, and shows no credentials', () => {
    const auth = (registryAuth: string) => ({
      task: { runtime: { case: 'container', value: { image: 'i', pullOptions: { registryAuth } } } },
    });
    const before = testSpec({
      ...(auth('secret-1') as object),
      annotations: { name: 'web', labels: { 'a.b': '1', c: '2' } },
    });
    const after = testSpec({
      ...(auth('secret-2') as object),
      annotations: { name: 'web', labels: { 'a.b': '2', d: '3' } },
    });
    expect(diffSpecs(before, after)).toEqual([
      { field: 'annotations.labels["a.b"]', before: '"1"', after: '"2"' },
      { field: 'annotations.labels.c', before: '"2"', after: '' },
      { field: 'annotations.labels.d', before: '', after: '"3"' },
      { field: 'task.container.pullOptions.registryAuth', before: '(hidden)', after: '(hidden)' },
    ]);
  });

  it('compares payloads of types it does not know', () => {
    const generic = (value: number) =>
      testSpec({
        task: {
          runtime: {
            case: 'generic',
            value: { kind: 'thing', payload: { typeUrl: 'x/y', value: new Uint8Array([value]) } as never },
          },
        },
      });
    expect(diffSpecs(generic(1), generic(2))).toEqual([
      { field: 'task.generic.payload.value', before: '"AQ=="', after: '"Ag=="' },
    ]);
  });
});

it('a plan reads as text', () => {
  const text = planText(
    shownPlan(
      create(PlanServiceResponseSchema, {
        changes: [
          { field: 'task.container.image', before: '"a"', after: '"b"' },
          { field: 'x', before: '1', after: '' },
          { field: 'y', before: '', after: '2' },
        ],
        slots: [
          { slot: '1', wave: 1n, stops: [{ taskId: 't1', hostname: 'h1' }], start: { hostname: 'h2' } },
          {
            slot: '2',
            wave: 2n,
            stops: [{ taskId: 't2', nodeId: 'n2' }],
            start: { error: 'no suitable node', first: true },
          },
          { slot: '3', stops: [{ taskId: 't3', hostname: 'h3' }] },
        ],
        kept: 1n,
        order: '2 tasks are replaced',
        refusals: [{ hostname: 'h1', reason: 'needs 2 CPUs, has 1 free' }],
      }),
    ),
  );
  expect(text.split('\n')).toEqual([
    '~ image: a -> b',
    '- x: 1',
    '+ y: 2',
    'slot 1 (wave 1): stop t1 on h1, then start on h2',
    'slot 2 (wave 2): wait for a node: no suitable node, then stop t2 on n2',
    'slot 3: stop t3 on h3',
    '2 tasks are replaced',
    '1 task stays as it is',
    '1 task cannot be scheduled',
    '  h1: needs 2 CPUs, has 1 free',
    'the nodes are a forecast: if several fit equally well, a task may start on any of them',
  ]);
  expect(planText(shownPlan(create(PlanServiceResponseSchema)))).toBe('nothing would change');
});

it('places only the first 5,000 of a million new tasks, and counts the others', async () => {
  await using world = new ExplainWorld();
  await world.put('node', testNode('a'));
  const answer = await plan(world, {
    spec: testSpec({ mode: { case: 'replicated', value: { replicas: 1_000_000n } } }),
  });
  expect([answer.slots.length, answer.unlisted]).toEqual([5_000, 995_000n]);
  expect(planText(shownPlan(answer))).toContain('995000 further tasks are created');
});

it('places no more tasks once the caller has cancelled the plan', async () => {
  await using world = new ExplainWorld();
  await world.put('node', testNode('a'));
  const caller = new AbortController();
  const place = vi.spyOn(PlacementTrial.prototype, 'place');
  const placedCount = (): number => place.mock.calls.flatMap(([tasks]) => tasks).length;
  // Each task takes a millisecond, so that the plan yields.
  const nowMs = world.clock.monotonicMs();
  vi.spyOn(world.clock, 'monotonicMs').mockImplementation(() => nowMs + placedCount());
  onTestFinished(() => void vi.restoreAllMocks());
  const spec = testSpec({ mode: { case: 'replicated', value: { replicas: 1_000_000n } } });
  const outcome = world.client.planService({ spec }, { signal: caller.signal }).catch((error: unknown) => error);
  await world.clock.runUntil(() => placedCount() > 0, 60_000);
  caller.abort(canceled('the plan'));
  await world.clock.advance(60_000);
  expect(await outcome).toMatchObject({ code: Code.CANCELED });
  expect(placedCount()).toBe(1_000);
});
