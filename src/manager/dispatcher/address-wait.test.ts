import { beforeEach, expect, it } from 'vitest';

import {
  create,
  NetworkAttachmentSchema,
  TaskSpecSchema,
  type AssignmentsMessage,
  type Task,
} from '../../api/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { DispatcherFixture, nodeNamed, Reader, taskOn } from './testing/fixture.test-helper.js';

let clock: SimClock;
let fixture: DispatcherFixture;
let sessionId: string;

beforeEach(async () => {
  clock = new SimClock();
  fixture = new DispatcherFixture(clock, new SeededRandom(1));
  await fixture.start(nodeNamed('n1'));
  sessionId = await fixture.register('n1');
  return () => fixture.stop();
});

function onNetwork(driver = 'overlay'): Task['networks'] {
  const network = { id: 'open', driverState: { name: driver } };
  return [create(NetworkAttachmentSchema, { network, addresses: ['10.0.0.2/24'] })];
}

function attachment(id: string, driver?: string): Task {
  const spec = create(TaskSpecSchema, { runtime: { case: 'attachment', value: { containerId: id } } });
  return { ...taskOn('n1', id), spec, networks: onNetwork(driver) };
}

function giveAddress(): Promise<void> {
  return fixture.change('node', 'n1', (node) => ({ ...node, attachments: onNetwork() }));
}

function assignments(): Reader<AssignmentsMessage> {
  return new Reader((signal) => fixture.as('n1').assignments({ sessionId }, { signal })).start();
}

/** Returns after how many milliseconds the agent gets the task. */
async function waitedMs(reader: Reader<AssignmentsMessage>, { id }: Task): Promise<number> {
  const hasArrived = (): boolean =>
    reader.messages.some(({ changes }) => changes.some(({ assignment }) => assignment?.item.value?.id === id));
  const startMs = clock.monotonicMs();
  await clock.advance(0);
  while (!hasArrived() && clock.monotonicMs() - startMs < 1_000) await clock.advance(10);
  return clock.monotonicMs() - startMs;
}

async function assign(reader: Reader<AssignmentsMessage>, task: Task): Promise<number> {
  await fixture.put('task', task);
  return waitedMs(reader, task);
}

it("sends an attachment later than the node's new address in its network, and further ones at once", async () => {
  const reader = assignments();
  await giveAddress();
  expect([await assign(reader, attachment('a')), await assign(reader, attachment('b'))]).toEqual([100, 0]);
});

it('waits again when the node gets the same address anew', async () => {
  const reader = assignments();
  await giveAddress();
  await assign(reader, attachment('a'));
  await fixture.change('node', 'n1', (node) => ({ ...node, attachments: [] }));
  await giveAddress();
  expect(await assign(reader, attachment('b'))).toBe(100);
});

it('does not wait forever for an address that the node does not get', async () => {
  expect(await assign(assignments(), attachment('a'))).toBe(100);
});

it('holds back the first message of a stream too', async () => {
  await giveAddress();
  await fixture.put('task', attachment('a'));
  expect(await waitedMs(assignments(), attachment('a'))).toBe(100);
});

it('sends tasks of services, and attachments to networks without addresses for nodes, at once', async () => {
  const reader = assignments();
  await giveAddress();
  const tasks = [{ ...taskOn('n1', 't'), networks: onNetwork() }, attachment('a', 'macvlan')];
  for (const task of tasks) expect(await assign(reader, task)).toBe(0);
});
