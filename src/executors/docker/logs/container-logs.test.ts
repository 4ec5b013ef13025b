import { expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { SimClock } from '../../../sim/index.js';
import { ContainerLog } from './container-logs.js';
import type { Engine } from '../engine/engine.js';

it('a line reaches each follower of a container in a turn of its own', async () => {
  const FOLLOWERS = 20;
  const clock = new SimClock();
  const written = Promise.withResolvers<void>();
  const line = Buffer.from('2026-01-01T00:00:01Z  text\n');
  const client = {
    stream: async function* () {
      await written.promise;
      yield Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, line.length]), line]);
    },
  };
  const container = { Id: 'web', Config: { Tty: false } } as ContainerInspect;
  const turnsLeft: number[] = [];
  const followers = Array.from({ length: FOLLOWERS }, async () => {
    const log = new ContainerLog({ client, clock } as unknown as Engine, container);
    for await (const { data } of log.read({ follow: true }, NEVER)) {
      expect(Buffer.from(data).toString()).toBe('text\n');
      turnsLeft.push(clock.pendingTimers);
    }
  });
  written.resolve();
  await Promise.all(followers);
  expect(turnsLeft).toEqual(Array.from({ length: FOLLOWERS }, (_, served) => FOLLOWERS - 1 - served));
});
