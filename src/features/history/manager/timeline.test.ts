import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished, vi } from 'vitest';

import { create, logReport, ReadChartRequestSchema, ReadTimelineRequestSchema } from '../../../api/index.js';
import { DAY_MS, HOUR_MS, MINUTE_MS, NEVER, Pace } from '../../../base/index.js';
import { SqliteHistoryFile } from '../../../platform/storage/history-file.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { addSample, expireSamples, readChart } from './charts.js';
import { commandEvent } from './command-events.js';
import { PAGE_SIZE } from './history-file.js';
import { readTimeline } from './read-timeline.js';
import { Timeline, type TimelineEvent } from './timeline.js';

function start() {
  const directory = mkdtempSync(`${tmpdir()}/history-`);
  const path = `${directory}/history.db`;
  const clock = new SimClock();
  const startMs = clock.nowMs();
  const file = new SqliteHistoryFile(path, clock);
  onTestFinished(async () => {
    await file.close();
    rmSync(directory, { recursive: true });
  });
  const timeline = new Timeline(file, clock);
  const pace = () => new Pace(clock, NEVER);
  const event = (what: string, minute: number, fields: Partial<TimelineEvent> = {}): TimelineEvent => ({
    topic: what,
    kind: 'task',
    tone: 'failed',
    what,
    startMs: startMs + minute * MINUTE_MS,
    ...fields,
  });
  const add = (...given: Parameters<typeof event>) => timeline.add([event(...given)]);
  const read = async (request = {}) =>
    (await readTimeline(timeline, create(ReadTimelineRequestSchema, request), pace())).entries;
  return { path, clock, startMs, file, timeline, pace, event, add, read };
}

it.each([1, 4, 2_000])(
  'counts frequent events in one entry a day, and slow ones from the third on, %d in a write',
  async (size) => {
    const { event, timeline, read } = start();
    const events = Array.from({ length: 1_500 }, (_, minute) => event('often', minute));
    for (const minute of [1, 31, 61, 91, 121, 600]) events.push(event('slow', minute));
    while (events.length > 0) await timeline.add(events.splice(0, size));
    const counts = (await read()).map(({ what, count }) => `${what} ${count}`);
    expect(counts).toEqual(['often 1440', 'slow 1', 'slow 1', 'slow 3', 'slow 1', 'often 60']);
  },
);

it('evicts only the subject with the most entries, and keeps ongoing ones beyond 35 days', async () => {
  const { add, read, file, timeline, clock, pace } = start();
  await add('quiet', 0, { service: 'db' });
  await add('lasting', 1, { kind: 'finding', isOngoing: true });
  for (let at = 2; at < 450; at++) await add(`loud ${at}`, at, { service: 'web' });
  expect(await read()).toHaveLength(450);
  while (await file.evict('timeline', 4));
  expect((await read()).map(({ what }) => what)).toEqual(['quiet', 'lasting', 'loud 448', 'loud 449']);
  await clock.advance(35 * DAY_MS + HOUR_MS);
  await timeline.trim(clock.nowMs(), pace());
  expect((await read()).map(({ what }) => what)).toEqual(['lasting', 'loud 448', 'loud 449']);
});

it('stores no quoted log line and no password of a URL', async () => {
  const { add, file, path } = start();
  await add('it fails', 0, { why: `no way to https://ann:sesame@db${logReport(['sesame'])}` });
  await file.close();
  expect(readFileSync(path, 'latin1').match(/no way|sesame/g)).toEqual(['no way']);
});

it('gives changes in the same second their own authors, which only admins see', async () => {
  const { add, read, timeline, startMs, clock } = start();
  const store = new MemoryStore({}, { clock });
  for (const [user, action, version] of [
    ['ann', 'service update', 5n],
    ['bob', 'service update', 6n],
    ['eve', 'user add', 6n],
    ['eve', 'task exec', 7n],
  ] as const) {
    const command = store.view((tx) =>
      commandEvent(tx, { user, action, object: 'web', address: '' }, startMs, version),
    );
    if (command !== undefined) await timeline.add([command]);
  }
  for (const [storeVersion, minute] of [
    [5n, 0],
    [6n, 0],
    [9n, 1],
  ] as const)
    await add(`change ${storeVersion}`, minute, { kind: 'change', changedObject: 'web', storeVersion });
  const lines = async (isRestricted: boolean) =>
    (await read({ isRestricted })).map((one) => `${one.what}:${one.author}`);
  expect(await lines(false)).toEqual(['change 5:ann', 'change 6:bob', 'user add web:eve', 'change 9:']);
  expect(await lines(true)).toEqual(['change 5:', 'change 6:', 'change 9:']);
});

it('finds the author of a removal in a command of 0.13, which has no action', async () => {
  const { add, read } = start();
  await add('service update remove', 0, { kind: 'command', changedObject: 'remove', storeVersion: 9n, author: 'bob' });
  await add('service remove remove', 0, { kind: 'command', changedObject: 'remove', storeVersion: 5n, author: 'ann' });
  await add('remove was removed', 0, { kind: 'change', changedObject: 'remove' });
  expect(await read()).toMatchObject([{ what: 'remove was removed', author: 'ann' }]);
});

it('reads any number of entries in short stretches, between which other work runs', async () => {
  const { add, file, timeline, clock } = start();
  const kinds = ['task', 'command', 'change', 'deployment'] as const;
  const count = 10 * PAGE_SIZE;
  for (let at = 0; at < count; at++) {
    const fields = { kind: kinds[at % 4] ?? 'task', changedObject: 'web', specVersions: [String(at)] };
    await add(`entry ${at}`, (at * 7_919) % count, fields);
  }

  // The work of a stretch is the number of entries that it decodes or looks at. Its time is always up.
  const touched = new Set<unknown>();
  let touchedMax = 0;
  let elapsedMs = 0;
  const pace = new Pace(Object.assign(clock, { monotonicMs: () => (elapsedMs += 1_000) }), NEVER);
  const endStretch = async (): Promise<void> => {
    touchedMax = Math.max(touchedMax, touched.size);
    touched.clear();
  };
  vi.spyOn(pace, 'rest').mockImplementation(endStretch);
  const after = file.after.bind(file);
  vi.spyOn(file, 'after').mockImplementation(async (...args) => {
    const records = await after(...args);
    for (const record of records) touched.add(record);
    return records;
  });
  const watched = <T extends object>(entry: T): T =>
    new Proxy(entry, { get: (target, key) => touched.add(target) && Reflect.get(target, key) });
  const since: Timeline['since'] = async (...args) => (await timeline.since(...args)).map(watched);

  const { entries, hasMore } = await readTimeline({ since }, create(ReadTimelineRequestSchema, { limit: 50 }), pace);
  await endStretch();
  expect(touchedMax).toBeLessThanOrEqual(PAGE_SIZE);
  const starts = entries.map(({ startMs }) => startMs);
  const all = (await timeline.since(0, pace)).filter(({ kind }) => kind !== 'command').map(({ startMs }) => startMs);
  expect([starts, hasMore]).toEqual([all.sort((a, b) => a - b).slice(-50), true]);
});

it('keeps the average and the peak of each step, and fine steps only as long as a chart shows them', async () => {
  const { file, startMs, pace } = start();
  for (const [minute, cpus] of [
    [0, 1],
    [1, 7],
    [61, 1],
  ] as const)
    await addSample(file, new Map([['stack shop', { cpus }]]), startMs + minute * MINUTE_MS, pace());
  const chart = async (range: string) =>
    (await readChart(file, create(ReadChartRequestSchema, { range, stack: 'shop' }), startMs + 62 * MINUTE_MS)).map(
      ({ measures: { cpus } }) => `${cpus?.sum}/${cpus?.minutes} ${cpus?.peak}`,
    );
  expect(await Promise.all(['hour', 'day', 'month'].map(chart))).toEqual([['1/1 1'], ['8/2 7', '1/1 1'], ['9/3 7']]);
  await expireSamples(file, startMs + 30 * DAY_MS);
  expect(await Promise.all(['hour', 'day', 'month'].map(chart))).toEqual([[], [], ['9/3 7']]);
});

it.each([0, 8_192])('sets a file aside that is damaged from byte %d on', async (offset) => {
  const { add, read, file, path } = start();
  await add('lost', 0);
  await file.close();
  writeFileSync(path, readFileSync(path).fill(7, offset));
  await add('new', 1);
  expect(await read()).toMatchObject([{ what: 'new' }]);
  expect(existsSync((await file.damage())?.asidePath ?? '')).toBe(true);
});
