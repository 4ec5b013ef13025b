import { beforeEach, describe, expect, test } from 'vitest';

import { create } from '@bufbuild/protobuf';

import { NodeSpec_Availability, TaskSchema, TaskState, withServiceDefaults, type Node } from '../../../api/index.js';
import { serviceSpecToJson } from '../../../engine-api/convert/service.js';
import { ApiVersion, printJson } from '../../../engine-api/index.js';
import { DRAIN_LABEL } from '../../../specs/labels.js';
import { TestWorld, workerNode } from '../world.test-helper.js';

let world: TestWorld;

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
});

const node = (): Node => world.store.view((tx) => tx.get('node', 'node1')) as Node;

describe('a plan', () => {
  test('of a new service shows its spec and where tasks would run, and creates nothing', async () => {
    const { code, out } = await world.run('service plan --name web --image nginx --replicas 2 --memory-reservation 3g');
    expect({ code, lines: out.split('\n') }).toEqual({
      code: 0,
      lines: expect.arrayContaining([
        '+ image: nginx',
        'slot 1: start on alpha',
        'slot 2: wait for a node: no suitable node (insufficient resources on 1 node)',
        '1 task cannot be scheduled',
        '  alpha: needs 3072 MiB of memory, has 1024 MiB free',
      ]),
    });
    expect(world.store.view((tx) => tx.count('service'))).toBe(0);
  });

  test('of an update takes flags or a file, and shows which tasks stop and start', async () => {
    await world.run('service create --name web --image nginx:1 --detach');
    await world.putTasks(TaskState.RUNNING);
    const byFlags = await world.run('service plan web --image nginx:2');
    expect(byFlags.out).toContain(
      '~ image: nginx:1 -> nginx:2\nslot 1 (wave 1): stop task1 on alpha, then start on alpha\n',
    );
    world.terminal.files.set(
      '/spec.json',
      (await world.run('service inspect web --json')).out.replace('nginx:1', 'nginx:2'),
    );
    expect((await world.run('service plan web --file /spec.json')).out).toBe(byFlags.out);
    expect((await world.run('service plan web')).out).toContain('1 task stays as it is');
    const json = JSON.parse((await world.run('service plan web --image nginx:2 --json')).out) as { order: string };
    expect(json.order).toContain('1 task is replaced');
  });

  test('hides passwords, also in JSON and in the answer to the label, unless values are asked for', async () => {
    await world.run('service create --name web --image nginx:1 --args old123 --detach');
    const change = 'web --args new456 --env PW=new456';
    for (const command of ['plan', 'plan --json', 'update --label com.swarmkit.plan=true']) {
      const { out, err } = await world.run(`service ${command} ${change}`);
      expect(out + err).toContain('variable PW');
      expect(out + err).not.toMatch(/old123|new456/);
    }
    expect((await world.run(`service plan --show-values ${change}`)).out).toContain('["old123"] -> ["new456"]');
  });

  test('takes the output of docker service inspect, and counts only what was edited in it', async () => {
    await world.run('service create --name web --image nginx:1 --label tier=front --detach');
    await world.putTasks(TaskState.RUNNING);
    const [service] = world.store.save().services;
    const spec = printJson(serviceSpecToJson(withServiceDefaults(service!.spec!), ApiVersion.parse('1.51')));
    const planOf = (text: string, name = 'web') => {
      world.terminal.files.set('/spec.json', text);
      return world.run(`service plan --file /spec.json ${name}`);
    };
    const byFlags = await world.run('service plan web --image nginx:2');
    for (const text of [spec, `{"Spec": ${spec}}`, `[{"ID": "x", "Spec": ${spec}}]`]) {
      expect((await planOf(text)).out).toContain('1 task stays as it is');
      expect(await planOf(text.replace('nginx:1', 'nginx:2'))).toEqual(byFlags);
    }
    expect((await planOf(spec.replace('"tier":"front"', ''))).out).toMatch(/^- .*tier/m);
    world.terminal.input = spec.replace('nginx:1', 'nginx:2');
    expect(await world.run('service plan web --file -')).toEqual(byFlags);
    expect((await planOf(spec, '')).err).toContain('for an update, write: service plan SERVICE');
    expect(await planOf(spec, '--name copy')).toMatchObject({ code: 0, out: expect.stringContaining('nginx:1') });
  });

  test.each([
    ['[{}, {}]', 'it lists 2 services, expected one'],
    ['services:\n  web: {}', 'use swarmctl stack deploy --plan --compose-file /file STACK'],
    ['ID: x', 'start from the output of docker service inspect SERVICE'],
  ])('names the remedy for the file %j', async (text, remedy) => {
    world.terminal.files.set('/file', text);
    expect(await world.run('service plan --file /file')).toMatchObject({
      code: 2,
      err: expect.stringContaining(remedy),
    });
  });

  test('is refused for an invalid spec or an unknown service', async () => {
    world.terminal.files.set('/bad.json', '{"spec": 5}');
    expect(await world.run('service plan --file /bad.json')).toMatchObject({ code: 2 });
    world.terminal.files.set('/latin1.json', Buffer.from('{"annotations": {\n"name": "größe"}}', 'latin1'));
    expect(await world.run('service plan --file /latin1.json')).toMatchObject({
      code: 2,
      err: expect.stringContaining('--file /latin1.json: is not UTF-8 text'),
    });
    expect(await world.run('service plan --rollback')).toMatchObject({ code: 2 });
    expect(await world.run('service plan nothing')).toMatchObject({
      code: 1,
      err: 'swarmctl: service nothing not found\n',
    });
  });

  test('requested by label is returned as the error of the command', async () => {
    const planned = await world.run('service create --name web --image nginx --label com.swarmkit.plan=true --detach');
    expect(planned.code).toBe(1);
    expect(planned.err).toContain('only planned, because of the label com.swarmkit.plan; nothing was changed');
    expect(planned.err).toContain('slot 1: start on alpha');
    expect(world.store.view((tx) => tx.count('service'))).toBe(0);
    const made = await world.run('service create --name web --image nginx --label com.swarmkit.plan=false --detach');
    expect(made.code).toBe(0);
  });
});

describe('task why', () => {
  test('says what a task waits for', async () => {
    await world.run('service create --name web --image nginx --detach');
    await world.putTasks(TaskState.PREPARING);
    expect(await world.run('task why task1')).toEqual({
      code: 0,
      out: 'The task is PREPARING: node alpha has been preparing it (image nginx) for 1 min 0 s.\nIts desired state is RUNNING.\n',
      err: '',
    });
    expect(await world.run('task why web.1')).toEqual(await world.run('task why task1'));
    for (const unknown of ['nothing', 'db.1']) {
      const err = `swarmctl: task ${unknown} not found\n`;
      expect(await world.run(`task why ${unknown}`)).toMatchObject({ code: 1, err });
    }
    expect(await world.run('task why web')).toEqual(await world.run('task why task1'));
    expect((await world.run('task why web.2')).err).toContain('task web.2 not found: write it like web.1');
  });
});

describe('rebalancing', () => {
  test('shows the moves, or says that there are none', async () => {
    await world.run('service create --name web --image nginx --replicas 3 --detach');
    await world.putTasks(TaskState.RUNNING);
    expect((await world.run('service rebalance web --dry-run')).out).toBe('spread evenly: nothing to move\n');
    await world.put('node', workerNode('node2', 'beta'));
    expect((await world.run('service rebalance --all --dry-run')).out).toBe(
      'web.1: alpha -> beta\n1 move, not begun\n',
    );
    expect((await world.run('service rebalance web --budget 2')).out).toContain('1 move begun');
    expect(await world.run('service rebalance')).toMatchObject({ code: 2 });
    expect(await world.run('service rebalance web --all')).toMatchObject({ code: 2 });
    expect(await world.run('service rebalance web --budget x')).toMatchObject({ code: 2 });
  });
});

describe('a drain that waits', () => {
  const setNode = (change: Partial<NonNullable<Node['spec']>>): Promise<void> =>
    world.put('node', { ...node(), spec: { ...node().spec!, ...change } });

  test('pauses the node, requests moves, and ends when the node is drained', async () => {
    await world.run('service create --name web --image nginx --detach');
    await world.putTasks(TaskState.RUNNING);
    const drained = world.run('node drain alpha --verbose');
    await world.clock.advance(2000);
    expect(node().spec).toMatchObject({ availability: NodeSpec_Availability.PAUSE });
    expect(node().spec?.annotations?.labels).toEqual({ zone: 'a', [DRAIN_LABEL]: 'true' });
    await setNode({ availability: NodeSpec_Availability.DRAIN });
    await world.clock.runUntil(() => world.terminal.err.includes('stopping'), 10_000);
    await world.putTasks(TaskState.SHUTDOWN);
    await world.clock.advance(2000);
    const { code, err } = await drained;
    expect([code, err.split('\n')]).toEqual([
      0,
      ['node alpha: 1 task left, 0 being replaced', 'node alpha: 1 task stopping', 'node alpha: drained', ''],
    ]);
  });

  test('shows why it takes long, and stops waiting after the timeout', async () => {
    await world.run('service create --name web --image nginx --detach');
    await world.putTasks(TaskState.RUNNING);
    const waiting = create(TaskSchema, {
      id: 'replacement',
      serviceId: world.service().id,
      desiredState: TaskState.READY,
      status: { state: TaskState.PENDING, err: 'no suitable node' },
      annotations: { labels: { 'com.swarmkit.move.from': 'task1' } },
    });
    await world.put('task', waiting);
    const { code, err } = await world.runInTime('node drain alpha --wait --timeout 3s');
    expect(code).toBe(1);
    expect(err).toContain('> node alpha  1 task left, 1 being replaced: no suitable node');
    expect(err).toContain('swarmctl node activate alpha cancels it');
  });

  test('says what a stalled drain waits for, names the ways on, and gives up after ten minutes', async () => {
    await world.run('service create --name report --image report --mode replicated-job --detach');
    await world.putTasks(TaskState.RUNNING);
    const draining = world.run('node drain alpha');
    await world.clock.advance(31_000);
    expect(world.terminal.err).toMatch(/job report has not finished.*node activate alpha.*node drain alpha --now/s);
    await world.clock.advance(600_000);
    expect(await draining).toMatchObject({ code: 1, err: expect.stringContaining('gave up waiting: 1 task left') });
  });

  test('ends when somebody takes it back with activate', async () => {
    await world.run('service create --name web --image nginx --detach');
    await world.putTasks(TaskState.RUNNING);
    const drained = world.runInTime('node drain alpha --wait');
    await world.clock.advance(1000);
    await setNode({
      availability: NodeSpec_Availability.ACTIVE,
      annotations: { ...node().spec!.annotations!, labels: {} },
    });
    expect(await drained).toMatchObject({ code: 1, err: expect.stringContaining('the drain was cancelled') });
    await world.run('node drain alpha --now');
    expect(node().spec?.availability).toBe(NodeSpec_Availability.DRAIN);
    await world.run('node activate alpha');
    expect(node().spec).toMatchObject({ availability: NodeSpec_Availability.ACTIVE });
    expect(await world.run('node drain alpha --now --timeout 3s')).toMatchObject({ code: 2 });
  });
});
