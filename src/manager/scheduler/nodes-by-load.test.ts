import fc from 'fast-check';
import { expect, it } from 'vitest';

import { SeededRandom } from '../../sim/index.js';
import { NodeInfo } from './node-info.js';
import { NodesByLoad } from './nodes-by-load.js';
import { NO_CHANCE, node, runningTask } from './objects.test-helper.js';

function nodesWith(loads: readonly number[]): readonly NodeInfo[] {
  return loads.map((load, at) => {
    const info = new NodeInfo(node(`n${at}`));
    for (let task = 0; task < load; task += 1) info.addTask(runningTask(`n${at}-${task}`, `n${at}`));
    return info;
  });
}

it('names each node once, those with the fewest tasks first, however they came to them', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(3), fc.nat(3)), { maxLength: 12 }), fc.nat(), (changes, seed) => {
      const byLoad = new NodesByLoad();
      const infos = nodesWith(changes.map(([before]) => before));
      for (const info of infos) byLoad.update(info);
      for (const [at, [before, more]] of changes.entries()) {
        const info = infos[at] as NodeInfo;
        for (let task = 0; task < before; task += 1) info.removeTask(`n${at}-${task}`);
        for (let task = 0; task < more; task += 1) info.addTask(runningTask(`more-${task}`, `n${at}`));
        byLoad.update(info);
      }
      const [gone, ...left] = infos;
      if (gone !== undefined) byLoad.remove(gone);
      const named = [...byLoad.emptiestFirst(new SeededRandom(seed))];
      expect(new Set(named)).toEqual(new Set(left));
      expect(named.map((info) => info.activeTasks)).toEqual(left.map((info) => info.activeTasks).sort((a, b) => a - b));
    }),
  );
});

it('skips no node when nodes get tasks during the iteration', () => {
  const byLoad = new NodesByLoad();
  for (const info of nodesWith([0, 0, 0, 1])) byLoad.update(info);
  const turns: string[] = [];
  for (const info of byLoad.emptiestFirst(NO_CHANCE)) {
    if (turns.includes(info.node.id)) continue;
    turns.push(info.node.id);
    info.addTask(runningTask(`of-${info.node.id}`, info.node.id));
    byLoad.update(info);
  }
  expect(turns.toSorted()).toEqual(['n0', 'n1', 'n2', 'n3']);
});

it('lets chance decide which of equal nodes begins', () => {
  const byLoad = new NodesByLoad();
  for (const info of nodesWith([0, 0, 0])) byLoad.update(info);
  const random = new SeededRandom(1);
  const first = Array.from({ length: 50 }, () => byLoad.emptiestFirst(random).next().value?.node.id);
  expect(new Set(first)).toEqual(new Set(['n0', 'n1', 'n2']));
});

// If each task cost a step for each earlier one, this would take an hour.
it('gives a lone node half a million tasks, one after the other', () => {
  const byLoad = new NodesByLoad();
  const info = { activeTasks: 0 };
  byLoad.update(info as NodeInfo);
  while (info.activeTasks < 500_000 && byLoad.emptiestFirst(NO_CHANCE).next().value === info) {
    info.activeTasks += 1;
    byLoad.update(info as NodeInfo);
  }
  expect(info.activeTasks).toBe(500_000);
});
