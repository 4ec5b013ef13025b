import { create } from '@bufbuild/protobuf';
import { expect, test } from 'vitest';

import {
  timestampFromMs,
  WatchActionKind,
  WatchMessageSchema,
  type WatchMessage,
  type WatchRequest,
  TaskState,
} from '../api/index.js';
import { Code, NEVER, SwarmError } from '../base/index.js';
import type { Manager } from './manager.js';
import type { Changes } from './model/rows.js';
import { nodeOf, NOW_MS, swarmWith } from './model/swarm.test-helper.js';
import { NOTHING_KNOWN, readPast } from './past.js';
import { ServedSwarm } from './served-swarm.test-helper.js';
import { madeNode, madeService, madeTask } from './world.test-helper.js';

const { WATCH_ACTION_CREATE: CREATE, WATCH_ACTION_UPDATE: UPDATE, WATCH_ACTION_REMOVE: REMOVE } = WatchActionKind;

type Wrapped = { readonly case: 'node' | 'service' | 'task'; readonly value: object };

function message(index: number, action: WatchActionKind, wrapped: Wrapped) {
  const meta = { version: { index: BigInt(index) }, updatedAt: timestampFromMs(NOW_MS + 1_000 * index) };
  const object = { Object: { case: wrapped.case, value: { ...wrapped.value, meta } } };
  return create(WatchMessageSchema, { events: [{ action, object }], version: { index: BigInt(index) } });
}

const LOG = [
  message(601, CREATE, { case: 'service', value: madeService(1, 'web', 2) }),
  message(602, UPDATE, { case: 'service', value: madeService(1, 'web', 5) }),
  message(603, UPDATE, { case: 'task', value: madeTask(0, 1, NOW_MS, TaskState.FAILED) }),
  message(604, REMOVE, { case: 'node', value: madeNode(7) }),
];

test('tells what happened before somebody looked, as far as the log reaches', async () => {
  const asked: bigint[] = [];
  async function* watch({ resumeFrom }: WatchRequest): AsyncGenerator<object> {
    asked.push(resumeFrom?.index ?? 0n);
    if (asked.length === 1) throw new SwarmError(Code.OUT_OF_RANGE, 'requested index is unavailable due to compaction');
    yield create(WatchMessageSchema);
    yield* LOG;
    throw new Error('nobody reads further than the newest version');
  }
  const swarm = swarmWith({ nodes: [nodeOf('node1', { name: 'w1' })] });
  const history = await readPast(
    { watch: { watch } } as unknown as Manager,
    swarm,
    { known: NOTHING_KNOWN, upTo: 604n, nowMs: NOW_MS },
    NEVER,
  );
  expect(asked).toEqual([1n, 204n]);
  expect(history.map(({ text }) => text)).toEqual([
    'Earlier changes are no longer available',
    'web was created',
    'web was scaled from 2 to 5',
    'service1.1 failed on w1',
    'node node-7 left the swarm',
    'web was removed',
  ]);
});

test.each([true, false])('counts nothing twice when the page is opened again; log kept: %s', async (hasLog) => {
  await using world = new ServedSwarm();
  const { swarm, clock } = world;
  await swarm.fill(1, 1);
  const log: WatchMessage[] = [];
  async function* watch({
    resumeFrom,
  }: {
    readonly resumeFrom?: { readonly index?: bigint } | undefined;
  }): AsyncGenerator<WatchMessage> {
    if (hasLog) yield* log.filter(({ version }) => (version?.index ?? 0n) > (resumeFrom?.index ?? 0n));
    throw new SwarmError(Code.DEADLINE_EXCEEDED, 'nothing more came');
  }
  world.manager = { ...world.manager, watch: { watch } };
  const fail = async (id: string): Promise<void> => {
    const value = { ...madeTask(0, 1, clock.nowMs(), TaskState.FAILED), id };
    await swarm.put('task', value);
    log.push(message(Number(swarm.store.version), UPDATE, { case: 'task', value }));
  };
  const lookAndLeave = async (): Promise<unknown> => {
    const cookie = await world.enter('view');
    await clock.advance(1_000);
    const { history = [] } = await world.read<Changes>('GET /picture', cookie);
    await clock.advance(3 * 60_000);
    return history.map(({ times }) => times);
  };
  for (const id of 'abcd') await fail(id);
  expect([await lookAndLeave(), await lookAndLeave()]).toEqual([[4], [4]]);
  // A failed task is written again when it is told to shut down.
  for (const id of 'ae') await fail(id);
  expect([await lookAndLeave(), await lookAndLeave()]).toEqual([[5], [5]]);
});
