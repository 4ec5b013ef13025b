import { expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { fingerprintAtRest, otherWritesTo } from './other-writes.js';

it.each([
  { user: 'an ended task', isTask: true, isRunning: false, otherWrites: 'none' },
  { user: 'a running task', isTask: true, isRunning: true, otherWrites: 'unknown' },
  { user: 'a running plain container', isTask: false, isRunning: true, otherWrites: 'unknown' },
  { user: 'a stopped plain container', isTask: false, isRunning: false, otherWrites: 'unknown' },
])('judges the other writes to a copy that $user has mounted at the end of a move: $otherWrites', async (row) => {
  const clock = new SimClock();
  const engine = new SimVolumes(clock);
  engine.addUser('db', { volumes: ['pg'], isTask: row.isTask, isRunning: () => row.isRunning });
  const stampAndJudge = async () => {
    const fingerprint = await fingerprintAtRest('pg', engine, NEVER);
    await engine.stamps.write('pg', { id: 'stamp', movedTo: 'w2', fingerprint }, NEVER);
    return otherWritesTo('pg', engine, NEVER);
  };
  const otherWrites = stampAndJudge();
  await clock.advance(5_000);
  expect(await otherWrites).toBe(row.otherWrites);
});
