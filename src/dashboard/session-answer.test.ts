import { expect, test } from 'vitest';

import { create, SubscribeLogsMessageSchema } from '../api/index.js';
import { sleep } from '../base/index.js';
import type { Changes } from './model/rows.js';
import { ServedSwarm } from './served-swarm.test-helper.js';
import { madeService } from './world.test-helper.js';

const SESSION_MS = 25_500;

const ENDS: Readonly<Record<string, (world: ServedSwarm, cookie: string) => Promise<unknown>>> = {
  'you have logged out': (world, cookie) => world.visit('POST /logout', cookie),
  'your session has expired': (world) => world.clock.advance(SESSION_MS - 2_000),
  'was replaced by a new one': async (world) => {
    for (let made = 1; made < 1_000; made++) await world.enter('view');
  },
};

test.each(Object.entries(ENDS))('the streams of a session, and no others, end with: %s', async (reason, end) => {
  await using world = new ServedSwarm();
  const { clock, swarm } = world;
  await swarm.fill(1, 1);
  world.manager = {
    ...swarm.manager,
    logs: {
      async *subscribeLogs(_request, { signal }) {
        for (;;) {
          yield create(SubscribeLogsMessageSchema, { messages: [{ data: Buffer.from('a line') }] });
          await sleep(clock, 1_000, signal);
        }
      },
    },
  };
  const [cookie, other] = [await world.enter('view', SESSION_MS), await world.enter('view')];
  const { seq } = await world.read<Changes>('GET /picture', cookie);
  const live = await world.visit(`GET /live?after=${seq}`, cookie);
  const logs = await world.visit('GET /logs?service=service1&follow=1', cookie);
  const others = await world.visit(`GET /live?after=${seq}`, other);
  await swarm.put('service', madeService(2, 'earlier'));
  await clock.advance(2_000);
  expect([live.text, logs.text]).toEqual([expect.stringContaining('earlier'), expect.stringContaining('a line')]);

  await end(world, cookie);
  await clock.settle();
  const closed = {
    hasEnded: true,
    text: expect.stringMatching(`event: closed\ndata: .*${reason}.*run it again"\n\n$`),
  };
  expect([live, logs]).toMatchObject([closed, closed]);
  expect(await world.visit('GET /viewer', cookie)).toMatchObject({ status: 401 });
  await swarm.put('service', madeService(3, 'later'));
  await clock.advance(2_000);
  expect(others).toMatchObject({ hasEnded: false, text: expect.stringContaining('later') });
});

test('an answer that is ready only after the end of the session is not sent', async () => {
  await using world = new ServedSwarm();
  await world.swarm.fill(1, 1);
  const { control } = world.manager;
  const getService: typeof control.getService = async (request, call) => {
    const answer = await control.getService(request, call);
    await new Promise<void>((resolve) => void world.clock.setTimer(2_000, resolve));
    return answer;
  };
  world.manager = { ...world.manager, control: { ...control, getService } };
  expect(await world.visit('GET /service?id=service1', await world.enter('view', 1_000))).toMatchObject({
    status: 401,
  });
});
