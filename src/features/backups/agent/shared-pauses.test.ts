import { expect, it } from 'vitest';

import type { WatchedVolume } from '../../../agent/exec/index.js';
import { BackupPipeSchema, create, TaskSchema, TaskState } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { pipeParts } from '../model/pipe.js';
import { SharedPauses } from './shared-pauses.js';

const PARTNERS = { a: ['b'], b: ['a'] };

function twoRuns(durationMs = 1) {
  const clock = new SimClock();
  const tasks = Object.entries(PARTNERS).map(([volume, partners]) => {
    const { labels, env } = pipeParts(create(BackupPipeSchema, { pause: { volume, partners } }));
    const value = { labels, env: Object.entries(env).map((entry) => entry.join('=')) };
    const spec = { runtime: { case: 'container', value } } as const;
    return { task: create(TaskSchema, { id: volume, desiredState: TaskState.COMPLETE, spec }) };
  });
  const pauses = new SharedPauses(clock, () => tasks);
  const [events, copied] = [[] as string[], { files: 1, bytes: 1, durationMs }];
  const watched: WatchedVolume = {
    rootInode: '',
    copy: async () => copied,
    copyPaused: async (_ms, _signal, others = []) => (events.push(`pause of ${1 + others.length}`), copied),
    listUnchanged: async () => undefined,
    [Symbol.dispose]: () => undefined,
  };
  const run = async (volume: 'a' | 'b', state: string) => {
    using meeting = await pauses.meet(
      { taskId: volume, volume, partners: PARTNERS[volume], limitMs: 3_000, watched },
      NEVER,
    );
    if (state === 'gone') return;
    const instant = await meeting?.capture(state === 'changed', NEVER);
    events.push(instant === undefined ? 'alone' : instant.volumes.toSorted().join('+') || 'failed');
  };
  return { clock, pauses, events, run };
}

it.each([
  ['unchanged', 'changed', 1, 'pause of 2,a+b,a+b'],
  ['unchanged', 'unchanged', 1, 'a+b,a+b'],
  ['changed', 'gone', 1, 'pause of 1,a'],
  ['changed', 'changed', 9_000, 'failed,failed'],
])('a volume that is %s waits for one that is %s, with copies of %d ms', async (first, second, ms, expected) => {
  const { clock, events, run } = twoRuns(ms);
  const waiting = run('a', first);
  await clock.advance(2_000);
  await Promise.all([waiting, run('b', second), clock.advance(1_000)]);
  expect(events.join()).toBe(expected);
});

it.each(['has left', 'takes too long'])('continues alone if the other run %s', async (what) => {
  const { clock, pauses, events, run } = twoRuns();
  const waiting = run('a', 'changed');
  if (what === 'has left') pauses.leave('b');
  else await clock.advance(30 * 60_000);
  await Promise.all([waiting, clock.advance(1_000)]);
  expect(events).toEqual(['alone']);
});
