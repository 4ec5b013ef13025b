import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, test } from 'vitest';

import {
  NodeSpec_Availability,
  TaskSchema,
  TaskState,
  Watch,
  WatchMessageSchema,
  type WatchRequest,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { bindService } from '../../../rpc/index.js';
import { sampleObject } from '../../../store/objects.test-helper.js';
import { TestWorld, workerNode } from '../world.test-helper.js';

let world: TestWorld;
let requests: WatchRequest[];
let failure: SwarmError | undefined;

const TASK = create(TaskSchema, {
  id: 't1',
  slot: 2n,
  serviceAnnotations: { name: 'web' },
  desiredState: TaskState.RUNNING,
  status: { state: TaskState.FAILED, err: 'exit\ncode 1' },
});

const MESSAGES = [
  {},
  { events: [{ action: 1, object: { Object: { case: 'task' as const, value: TASK } } }], version: { index: 7n } },
  {
    events: [
      { action: 2, object: { Object: { case: 'node' as const, value: workerNode('n1', 'alpha') } } },
      { action: 4, object: { Object: { case: 'secret' as const, value: sampleObject.secret('s1', 'a') } } },
      { action: 1, object: { Object: { case: 'resource' as const, value: sampleObject.resource('r1', 'a') } } },
    ],
    version: { index: 9n },
  },
];

beforeEach(async () => {
  world = new TestWorld();
  requests = [];
  failure = undefined;
  await world.put('node', workerNode('n1', 'alpha'));
  world.extraServices = [
    bindService(Watch, {
      async *watch(request) {
        requests.push(request);
        for (const message of MESSAGES) yield create(WatchMessageSchema, message);
        if (failure !== undefined) throw failure;
      },
    }),
  ];
});

describe('watch', () => {
  test('prints a line for each change', async () => {
    const { code, out } = await world.run('watch');
    expect(code).toBe(0);
    expect(out.split('\n')).toEqual([
      '7  create  task  t1  web.2.t1  FAILED (desired RUNNING)  exit code 1',
      `9  update  node  n1  alpha  READY ${NodeSpec_Availability[0]}`,
      '9  remove  secret  s1  Name-a',
      '9  create  resource  r1  Name-a  kind-a',
      '',
    ]);
    expect(requests[0]?.entries).toHaveLength(10);
    expect(requests[0]?.entries.every(({ action, filters }) => (action as number) === 7 && filters.length === 0)).toBe(
      true,
    );
    expect(requests[0]?.resumeFrom).toBeUndefined();
  });

  test('prints one JSON object per line, without secret data', async () => {
    const { out } = await world.run('watch --json');
    const lines = out.trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
      { version: 7, action: 'create', kind: 'task', object: { id: 't1', status: { state: 'FAILED' } } },
      { version: 9, action: 'update', kind: 'node', object: { id: 'n1' } },
      { version: 9, action: 'remove', kind: 'secret', object: { id: 's1' } },
      { version: 9, action: 'create', kind: 'resource', object: { id: 'r1' } },
    ]);
    expect(lines[2]).not.toContain('"data"');
  });

  test('requests only the selected changes', async () => {
    const { code } = await world.run('watch --kind task,gadget --action create,remove --id x --resume-from 12 --old');
    expect(code).toBe(0);
    expect(requests[0]).toMatchObject({
      entries: ['task', 'gadget'].map((kind) => ({ kind, action: 5, filters: [{ By: { case: 'id', value: 'x' } }] })),
      resumeFrom: { index: 12n },
      includeOldObject: true,
    });
    await world.run('watch --node alpha --name web.1.x');
    expect(requests[1]?.entries).toMatchObject([
      { kind: 'task', filters: [{ By: { case: 'name' } }, { By: { case: 'nodeId', value: 'n1' } }] },
    ]);
  });

  test('prints how to resume if it ends early', async () => {
    failure = new SwarmError(Code.UNAVAILABLE, 'transport is closing');
    expect(await world.run('watch')).toMatchObject({
      code: 1,
      err: 'to continue: swarmctl watch --resume-from 9\nswarmctl: transport is closing\n',
    });
    failure = new SwarmError(Code.OUT_OF_RANGE, 'compacted');
    expect(await world.run('watch')).toMatchObject({ code: 1, err: 'swarmctl: compacted\n' });
  });

  test.each([
    ['watch --action make', '--action: "make" is not allowed; write create, update or remove'],
    ['watch --resume-from now', '--resume-from: "now" is not allowed; write the version of a change'],
    ['watch --service web --kind node', 'watch: --service and --node select tasks'],
    ['watch --kind services', '--kind: "services" is not allowed; write service'],
    ['watch --kind Task', '--kind: "Task" is not allowed; write task'],
    ['watch --node nobody', 'node nobody not found'],
  ])('refuses %s', async (command, message) => {
    const { code, err } = await world.run(command);
    expect(code).toBeGreaterThan(0);
    expect(err).toContain(message);
    expect(requests).toEqual([]);
  });
});

describe('extensions and resources', () => {
  test('are created, shown, changed and removed', async () => {
    world.terminal.files.set('/f', 'payload');
    const extension = (await world.run('extension create gadget --description things --label a=b')).out.trim();
    expect((await world.run(['extension', 'inspect', extension])).out).toMatch(
      /Name +: gadget\nDescription +: things\n/,
    );
    const resource = (
      await world.run('resource create one --kind gadget -f /f --payload-type t --label x=y')
    ).out.trim();
    expect((await world.run('resource ls')).out).toMatch(/ID +Name +Kind +Size +Created\n\S+ +one +gadget +7 B/);
    expect((await world.run('resource ls -q --kind gadget')).out).toBe(`${resource}\n`);
    expect((await world.run('resource ls -q --kind other')).out).toBe('');
    expect((await world.run('resource inspect one')).out).toMatch(/Payload type +: t\nPayload size +: 7 B\n/);
    expect(await world.run('resource update one --add-label p=q')).toMatchObject({ code: 0 });
    world.terminal.input = 'longer payload';
    expect(await world.run('resource update one -f -')).toMatchObject({ code: 0 });
    expect(JSON.parse((await world.run('resource inspect one --json')).out)).toMatchObject({
      annotations: { labels: { x: 'y', p: 'q' } },
      payload: { value: Buffer.from('longer payload').toString('base64') },
    });
    expect((await world.run(['extension', 'rm', extension])).err).toContain('in use by the following resource: one');
    expect(await world.run('resource rm one')).toEqual({ code: 0, out: 'one\n', err: '' });
    expect(await world.run(['extension', 'rm', extension])).toEqual({ code: 0, out: `${extension}\n`, err: '' });
  });

  test.each([
    ['resource create x', "required option '--kind <extension>' not specified"],
    ['resource create x --kind nope', 'Kind nope is not registered'],
    ['resource create x --kind gadget --payload-type t', '--payload-type: only valid with --file'],
    ['resource update x', 'nothing to change'],
    ['resource inspect x', 'resource x not found'],
    ['extension create node', 'extension node already exists'],
    ['extension inspect x', 'extension x not found'],
  ])('refuse %s', async (command, message) => {
    expect(await world.run(command)).toMatchObject({ out: '', err: expect.stringContaining(message) });
  });
});
