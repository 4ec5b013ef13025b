import { expect, it } from 'vitest';

import type { WorkerTask } from '../../../agent/worker.js';
import { create, SwarmProxy, TaskSchema, TaskState, UrlOrderSchema } from '../../../api/index.js';
import { NEVER, SILENT_LOGGER, sleep } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { PROXY_LABEL } from '../../../specs/labels.js';
import { urlTaker } from './url-orders.js';

it('runs at most six checks in a slow proxy, and answers all orders when it is fast again', async () => {
  const clock = new SimClock();
  const commands = { running: 0, most: 0, takeMs: 100_000 };
  const reported: number[] = [];
  async function* access() {
    commands.most = Math.max(commands.most, ++commands.running);
    await sleep(clock, commands.takeMs, NEVER);
    commands.running--;
    yield { case: 'data', value: Buffer.from('0 200\n') };
  }
  const spec = { runtime: { case: 'container', value: { labels: { [PROXY_LABEL]: 'true' } } } } as const;
  const task = create(TaskSchema, { spec, status: { state: TaskState.RUNNING } });
  function* tasks() {
    yield { task, controller: { access } } as unknown as WorkerTask;
  }
  const leader = bindService(SwarmProxy, {
    reportUrls: async ({ orderId, statuses }) => {
      if (orderId === 'last') reported.push(...statuses);
      return {};
    },
  });
  const channel = new LocalChannel([leader], () => ({ nodeId: 'n', role: 'swarm-worker', clusterId: 'c' }), { clock });
  const { takes } = urlTaker(channel, { worker: { tasks }, clock, log: SILENT_LOGGER });
  const orderSix = (id: string) => {
    const order = create(UrlOrderSchema, { id, targets: [{ url: 'http://shop.example/' }] });
    for (let count = 0; count < 6; count++) void takes.urlOrder?.(order, NEVER);
    return clock.advance(15_000);
  };
  for (let round = 0; round < 7; round++) await orderSix('earlier');
  commands.takeMs = 100;
  await orderSix('last');
  expect([commands.most, reported]).toEqual([6, Array(6).fill(200)]);
});
