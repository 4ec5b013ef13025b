import { expect, test } from 'vitest';

import { create, TaskState, TimelineEntrySchema, type ReadTimelineRequest, type Service } from '../api/index.js';
import { NEVER } from '../base/index.js';
import { historyList, type HistoryContext } from './history.js';
import { failedTask, MARKER, plantDeployment, plantMarkers } from './marked-swarm.test-helper.js';
import type { ChartData, HistoryList } from './model/history.js';
import { swarmWith } from './model/swarm.test-helper.js';
import { ServedSwarm } from './served-swarm.test-helper.js';

test('the history links to pages and logs, and holds no hidden value', async () => {
  await using world = new ServedSwarm();
  const { swarm, clock } = world;
  world.keepHistory();
  await plantMarkers(swarm, clock.nowMs());
  await plantDeployment(swarm);
  const cookie = await world.enter('view');
  for (const name of ['web', 'backup-1']) {
    await clock.advance(10_000);
    const service = swarm.store.view((tx) => tx.get('service', name)) as Service;
    const task = { ...failedTask(`of-${name}`, service, clock.nowMs()), serviceAnnotations: service.spec?.annotations };
    await swarm.put('task', { ...task, status: task.status && { ...task.status, state: TaskState.RUNNING } });
    await swarm.put('task', task);
  }
  await clock.advance(1_000);
  const { rows } = await world.read<HistoryList>('GET /history', cookie);
  expect(rows.slice(0, 2)).toMatchObject([
    { what: 'a run of backup failed on node-1', logsHref: expect.stringMatching(/service=backup&since=.*&until=/) },
    { what: 'a task of web failed on node-1', why: expect.stringContaining('(hidden)'), href: '#/tasks/of-web' },
  ]);
  expect(JSON.stringify(rows)).not.toMatch(new RegExp(`${MARKER}|backup-1 was`));
});

test('a chart has the stored steps in their places, and wrong queries are refused', async () => {
  await using world = new ServedSwarm();
  world.keepHistory();
  await world.swarm.fill(1, 0);
  await world.clock.advance(7 * 60_000);
  const cookie = await world.enter('view');
  await world.clock.advance(1_000);
  const { steps, capacity } = await world.read<ChartData>('GET /charts?range=day&node=node1', cookie);
  expect([steps.length, capacity.cpus, ...steps.slice(-3).map(({ cpus }) => cpus)]).toEqual([288, 16, undefined, 2, 2]);
  for (const path of ['charts?range=year&node=node1', 'charts', 'history?since=x', 'history?since=2&until=1'])
    expect(await world.visit(`GET /${path}`, cookie)).toMatchObject({ status: 400 });
});

test.each([
  ['finds an entry on a later page once', 4_000, { rows: [{ what: 'entry_2001.' }], hasMore: false }],
  ['says how far it has searched a very long period', 20_000, { rows: [], hasMore: true, searchedSinceMs: 10_005 }],
])('a filter %s', async (_what, length, expected) => {
  const all = Array.from({ length }, (_, at) =>
    create(TimelineEntrySchema, { id: `${at}`, startMs: at + 1, what: `entry_${at + 1}.` }),
  );
  const readTimeline = async ({ untilMs, limit }: ReadTimelineRequest) => {
    const entries = all.slice(0, untilMs || length);
    return { entries: entries.slice(-limit), hasMore: entries.length > limit, warnings: [] };
  };
  const context = {
    request: { query: new URLSearchParams({ since: '1', filter: 'y_2001.' }), signal: NEVER },
    session: { role: 'view' },
    manager: () => ({ history: { readTimeline } }),
    feed: { swarm: swarmWith({}) },
  };
  expect(await historyList(context as unknown as HistoryContext)).toMatchObject(expected);
});
