import { beforeEach, expect, test } from 'vitest';

import {
  create,
  LogMessageSchema,
  LogStream,
  SubscribeLogsMessageSchema,
  TaskSchema,
  TaskState,
  timestampFromMs,
  type LogMessage,
  type SubscribeLogsMessage,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { TestWorld, workerNode } from '../../../cli/swarmctl/world.test-helper.js';

let world: TestWorld;

function line(taskId: string, atMs: number, text: string): LogMessage {
  const [context, timestamp] = [{ taskId, nodeId: 'node1' }, timestampFromMs(atMs)];
  return create(LogMessageSchema, { context, timestamp, stream: LogStream.STDOUT, data: Buffer.from(`${text}\n`) });
}

function reply(...messages: LogMessage[]): SubscribeLogsMessage {
  return create(SubscribeLogsMessageSchema, { messages });
}

function putTask(id: string, slot: bigint, state: TaskState): Promise<void> {
  const { id: serviceId, spec } = world.service();
  const task = create(TaskSchema, { id, serviceId, slot, nodeId: 'node1', status: { state } });
  return world.put('task', { ...task, serviceAnnotations: spec?.annotations });
}

async function texts(command: string): Promise<string> {
  return (await world.run(command)).out.replace(/.*❯ /g, '').trim().replaceAll('\n', ' ');
}

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
  await world.run('service create --name web --image nginx --detach');
  await putTask('new', 1n, TaskState.RUNNING);
  await putTask('old123456', 1n, TaskState.SHUTDOWN);
  await putTask('other', 2n, TaskState.RUNNING);
});

test('lines come in order of time, and those of ended tasks are marked', async () => {
  world.logReplies = [
    reply(line('new', 30, 'v2'), line('gone', 5, 'v0')),
    reply(line('other', 20, 'b'), line('old123456', 10, 'v1')),
  ];
  expect((await world.run('service logs web')).out).toBe(
    'gone@alpha (ended)❯ v0\nweb.1@alpha (ended old123)❯ v1\nweb.2@alpha❯ b\nweb.1@alpha❯ v2\n',
  );
  expect((await world.run('service logs web -n')).out).toContain('\nold123456@node1❯ v1\n');
});

test('the lines of a task keep their order when its clock is set back', async () => {
  world.logReplies = [reply(line('new', 30, 'a'), line('new', 10, 'b'), line('other', 20, 'x'), line('new', 40, 'c'))];
  expect(await texts('service logs web')).toBe('x a b c');
});

test('a tail counts for each replica, across its tasks, and for each task that is named', async () => {
  world.logReplies = [
    reply(line('new', 30, 'n'), line('old123456', 10, 'o1'), line('old123456', 11, 'o2'), line('other', 1, 'x')),
  ];
  expect(await texts('service logs web --tail 2')).toBe('x o2 n');
  expect(await texts('service logs web --tail 1')).toBe('x n');
  expect(await texts('task logs new old123456 other --tail 2')).toBe('x o1 o2 n');
});

test.each([
  ['', 'x a b c late y'],
  ['--tail 1', 'x b c late y'],
  ['--tail 0', 'c late y'],
])('a follower gets the history in order, and then each new line once: %s', async (flags, expected) => {
  const history = [line('new', 90_000, 'a'), line('new', 90_000, 'b'), line('other', 80_000, 'x')];
  const later = [line('new', 90_000, 'c'), line('other', 85_000, 'late'), line('newest', 95_000, 'y')];
  world.logReplies = ({ options }) => [reply(...history), ...(options?.follow === true ? [reply(...later)] : [])];
  expect(await texts(`service logs web -f ${flags}`)).toBe(expected);
  // By the clocks of the nodes, which are far behind that of the client.
  expect(world.logRequests.at(-1)?.options?.since?.seconds).toBe(30n);
});

test('a node that is down fails the command after the other lines, and is only a warning for a follower', async () => {
  world.logReplies = function* ({ options }) {
    yield reply(line('new', 2, 'b'), line('other', 1, 'a'));
    if (options?.follow !== true) throw new SwarmError(Code.UNKNOWN, 'node n is not available');
  };
  const printed = { out: 'web.2@alpha❯ a\nweb.1@alpha❯ b\n', err: 'swarmctl: node n is not available\n' };
  expect(await world.run('service logs web')).toEqual({ code: 1, ...printed });
  expect(await world.run('service logs web -f')).toEqual({ code: 0, ...printed });
});

test.each([
  ['', 0],
  ['--tail 700', 300],
])(
  'a history too large for the memory is merged from its tasks, and printed while it is read: %s',
  async (flags, first) => {
    const padding = ' '.repeat(40_000);
    let [sent, sentAtFirstWrite] = [0, 0];
    const printed: number[] = [];
    world.terminal.write = async (data) => {
      sentAtFirstWrite ||= sent;
      printed.push(
        ...[
          ...Buffer.from(data)
            .toString()
            .matchAll(/❯ (\d+)/g),
        ].map(([, number]) => Number(number)),
      );
    };
    world.logReplies = function* ({ selector }) {
      for (const [odd, taskId] of ['new', 'old123456'].entries()) {
        if (selector?.taskIds.includes(taskId) === false && selector.serviceIds.length === 0) continue;
        for (let at = odd; at < 1_000; at += 2) {
          sent += selector?.taskIds.length ?? 0;
          yield reply(line(taskId, at, `${at}${padding}`));
        }
      }
    };
    expect(await world.run(`service logs web ${flags}`)).toMatchObject({ code: 0, err: '' });
    expect(printed).toEqual(Array.from({ length: 1_000 - first }, (_, at) => first + at));
    expect(sentAtFirstWrite).toBeLessThan(first + 100);
  },
);
