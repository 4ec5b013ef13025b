import { describe, expect, test } from 'vitest';

import { NEVER, Pace } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { pictureText } from '../picture-text.js';
import { fits, parseFilter, taskTexts } from './filter.js';
import { plainLine } from './log-text.js';
import { boxOf, layoutMap, moved, placeAt } from './map-layout.js';
import { parseRoute } from './route.js';
import type { Changes } from './rows.js';
import { Swarm } from './swarm.js';
import { NOW_MS, nodeOf, serviceOf, swarmWith, taskOf } from './swarm.test-helper.js';
import { STATE } from './task-kind.js';
import { bytes, duration, imageName, inOrder, names, number } from './text.js';

describe('texts', () => {
  test('are short, and sorted in natural order', () => {
    expect([0, 59_999, 60_000, 47 * 3_600_000, 48 * 3_600_000].map(duration)).toEqual([
      '0 s',
      '59 s',
      '1 min',
      '47 h',
      '2 days',
    ]);
    expect([0, 512, 1536, 64 * 2 ** 30].map(bytes)).toEqual(['0', '512 B', '1.5 KB', '64 GB']);
    expect(number(1234567)).toBe('1,234,567');
    expect(names(['a', 'b', 'c', 'd'], 2)).toBe('a, b and 2 more');
    expect(inOrder(['w10', 'W2', 'a'], (name) => name)).toEqual(['a', 'W2', 'w10']);
    expect(imageName('nginx:1@sha256:0a')).toBe('nginx:1');
  });

  test('of logs lose colours and control characters, never markup', () => {
    expect(plainLine('\u001b[31m<b>red</b>\u001b[0m\u0007\u001b]0;title\u0007\tx')).toBe('<b>red</b>\tx');
    expect(plainLine('progress 10%\rprogress 99%\rdone\r\u001b[0m')).toBe('done');
  });
});

test('a damaged URL opens a view instead of an error', () => {
  expect(parseRoute('#/services/a%20b?filter=x')).toMatchObject({ view: 'services', item: 'a b' });
  expect(parseRoute('#/services/%E0%A4%A')).toMatchObject({ view: 'services', item: '%E0%A4%A' });
  expect(parseRoute('#/constructor/x')).toMatchObject({ view: 'now', item: '' });
});

describe('the state in the browser', () => {
  test('is the same after changes as after a reload', async () => {
    const first = swarmWith({ services: [serviceOf('web', 1)], tasks: [taskOf('web', 1, STATE.ready, 1)] });
    const [task] = [...first.tasks.values()];
    const moving = { ...(task ?? taskOf('web', 1, 0, 0)), node: 'n2', state: STATE.running, error: 'slow', cpus: 0.5 };
    first.apply({ seq: 2, atMs: 2, put: { task: [moving], node: [nodeOf('n2')] }, gone: { node: ['n1'] } });
    const copy = new Swarm();
    const text = await pictureText(first.whole(2, 2), new Pace(new SimClock(), NEVER));
    copy.apply(JSON.parse(text) as Changes);
    for (const swarm of [first, copy]) {
      expect([...swarm.tasksOfNode('n2').values()]).toEqual([moving]);
      expect(swarm.tasksOfNode('n1').size).toBe(0);
      expect(swarm.summary(serviceOf('web', 1))).toMatchObject({ running: 1 });
      expect([...swarm.nodes.keys()]).toEqual(['n2']);
    }
  });
});

describe('the map', () => {
  const nodes = Array.from({ length: 30 }, (_, at) =>
    nodeOf(`n${at + 1}`, at === 11 ? { state: 'down' } : { labels: { zone: 'a' } }),
  );
  const tasks = nodes.flatMap(({ id }, at) => [taskOf('web', at + 1, STATE.running, 1, { node: id })]);
  const swarm = swarmWith({
    nodes,
    services: [serviceOf('web', 32)],
    tasks: [
      ...tasks,
      taskOf('web', 31, STATE.pending, 1, { node: '' }),
      taskOf('web', 1, STATE.failed, 9 * 60_000),
      taskOf('web', 2, STATE.failed, 11 * 60_000),
    ],
  });
  const layout = layoutMap(swarm, parseFilter(''), 1_000, NOW_MS);

  test('begins with tasks without a node, then unhealthy nodes, and omits old failures', () => {
    expect(layout.tiles.slice(0, 4).map(({ node }) => node?.id)).toEqual([undefined, 'n12', 'n1', 'n2']);
    expect(Object.fromEntries(layout.counts)).toEqual({ running: 30, waiting: 1, failed: 1 });
  });

  test('finds each task at its position', () => {
    layout.tiles.forEach((tile, at) => {
      tile.tasks.forEach((_, cell) => {
        const box = boxOf(layout, { tile: at, cell });
        expect(placeAt(layout, (box?.x ?? 0) + 1, (box?.y ?? 0) + 1)).toEqual({ tile: at, cell });
      });
      expect(tile.x + tile.width).toBeLessThanOrEqual(1_000);
    });
  });

  test('can be reached completely with the arrow keys', () => {
    const seen = new Set([0]);
    for (const at of seen) {
      for (const key of ['ArrowRight', 'ArrowLeft', 'ArrowDown', 'ArrowUp'])
        seen.add(moved(layout, { tile: at, cell: -1 }, key).tile);
    }
    expect(seen.size).toBe(31);
  });

  test('shows only what matches every word of the filter', () => {
    const found = layoutMap(swarm, parseFilter('service:web state:failed'), 1_000, NOW_MS);
    expect(found.tiles.map(({ node }) => node?.id)).toEqual(['n1']);
    expect(layoutMap(swarm, parseFilter('label:zone=a'), 1_000, NOW_MS).tiles).toHaveLength(29);
    const [task] = tasks;
    expect(task !== undefined && fits(parseFilter('WEB node:n1 running'), taskTexts(swarm, task))).toBe(true);
    expect(task !== undefined && fits(parseFilter('state:web'), taskTexts(swarm, task))).toBe(false);
  });
});
