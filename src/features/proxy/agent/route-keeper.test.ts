import { expect, it } from 'vitest';

import type { WorkerTask } from '../../../agent/worker.js';
import { create, SwarmProxy, TaskSchema, TaskState } from '../../../api/index.js';
import { aborted, NEVER, SILENT_LOGGER, sleep } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/clock.js';
import { PROXY_LABEL } from '../../../specs/labels.js';
import { RouteKeeper } from './route-keeper.js';

it('runs one command at a time in a slow proxy, and reports its answer', async () => {
  const clock = new SimClock();
  const running = { now: 0, most: 0 };
  const reported = new Set<string>();
  async function* access() {
    running.most = Math.max(running.most, ++running.now);
    await sleep(clock, 40_000, NEVER);
    running.now--;
    yield { case: 'data', value: Buffer.from('v1\n') };
  }
  const spec = { runtime: { case: 'container', value: { labels: { [PROXY_LABEL]: 'true' } } } } as const;
  const task = create(TaskSchema, { spec, status: { state: TaskState.RUNNING } });
  function* tasks() {
    yield { task, controller: { access } } as unknown as WorkerTask;
  }
  const leader = bindService(SwarmProxy, {
    async *followRoutes(_request, { signal }) {
      yield { version: 'v1' };
      await aborted(signal);
    },
    reportRoutes: async ({ version }) => {
      reported.add(version);
      return {};
    },
  });
  const channel = new LocalChannel([leader], () => ({ nodeId: 'n', role: 'swarm-worker', clusterId: 'c' }), { clock });
  const life = new AbortController();
  const keeping = new RouteKeeper({ worker: { tasks }, clock, log: SILENT_LOGGER }).run(channel, life.signal);
  await clock.advance(300_000);
  life.abort();
  await keeping.catch(() => undefined);
  expect([running.most, [...reported]]).toEqual([1, ['v1']]);
});
