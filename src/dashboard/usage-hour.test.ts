import { describe, expect, it } from 'vitest';

import { timestampFromMs } from '../api/index.js';
import { Code, NEVER, SwarmError } from '../base/index.js';
import { measuredSwarm } from '../features/usage/manager/world.test-helper.js';
import type { Feed } from './feed.js';
import type { Manager } from './manager.js';
import { nodeOf, serviceOf, swarmWith, taskOf } from './model/swarm.test-helper.js';
import { STATE } from './model/task-kind.js';
import type { UsageQuery } from './model/usage.js';
import { HourReader } from './usage-hour.js';

const CONTAINER = 'ab'.repeat(32);

/** Ten minutes of `web` on `n1`, which reports, and on the stock node `n2`, where it uses a quarter of a processor. */
async function world({ hasMeter = true, isStockLeader = false }) {
  const { clock, start, reader } = await measuredSwarm();
  const startMs = clock.nowMs();
  start('n1');
  await clock.advance(615_000);
  const task = (id: string, service: string, node: string) =>
    taskOf(service, 1, STATE.running, 0, { id, node, service });
  const swarm = swarmWith({
    nodes: ['n1', 'n2'].map((id) => nodeOf(id, { cpus: 4 })),
    services: hasMeter ? [serviceOf('swarm-usage', 1, { id: 'meter' })] : [],
    tasks: [task('on-n1', 'web', 'n1'), task('on-n2', 'web', 'n2'), task('m', 'meter', 'n2')],
  });
  let reads = 0;
  async function* subscribeLogs(): AsyncGenerator<object> {
    reads++;
    for (let round = 0; round <= 61; round++) {
      const lines = [
        `cpu ${round} 0 0 ${round} MemTotal: 4 kB MemAvailable: 1 kB /dev/vda1 10 9 1 90% /etc/hosts`,
        `docker/${CONTAINER}/cpu.stat:usage_usec ${2_500_000 * round}`,
        `docker/${CONTAINER}/memory.current:50`,
      ];
      const timestamp = timestampFromMs(startMs + 10_000 * round);
      yield { messages: lines.map((line) => ({ context: { taskId: 'm' }, timestamp, data: Buffer.from(line) })) };
    }
  }
  const stock = { readUsageHistory: () => Promise.reject(new SwarmError(Code.UNIMPLEMENTED, 'unknown service')) };
  const manager = { usage: isStockLeader ? stock : reader, logs: { subscribeLogs } } as unknown as Manager;
  const feed = { swarm, containers: new Map([['on-n2', CONTAINER]]) } as Feed;
  const hours = new HourReader({ clock, feed, manager: () => manager });
  return { read: (query: UsageQuery) => hours.read(query, NEVER), reads: () => reads };
}

describe('the last hour', () => {
  it('of a node has the minutes that were measured', async () => {
    const { minutes, notes } = await (await world({})).read({ node: 'n1' });
    expect(minutes.map((minute) => minute?.cpus)).toEqual([...Array<undefined>(49), ...Array<number>(11).fill(0.5)]);
    expect(notes).toEqual([]);
  });

  it('includes stock nodes, whose logs are read once for all browsers', async () => {
    const { read, reads } = await world({});
    expect((await read({ service: 'web' })).minutes.at(-1)).toEqual({ cpus: 0.75, memory: 150, tasks: 2 });
    const { minutes, notes } = await read({ node: 'n2' });
    expect(minutes.at(-1)).toMatchObject({ cpus: 2, memory: 3072 });
    expect(notes).toEqual(['The log of swarm-usage on n2 goes back 10 min.']);
    expect(reads()).toBe(1);
  });

  it('names the nodes that nothing measures', async () => {
    const { minutes, notes } = await (await world({ hasMeter: false })).read({ service: 'web' });
    expect(minutes.at(-1)).toMatchObject({ cpus: 0.5, tasks: 1 });
    expect(notes.at(-1)).toContain('No history of n2');
  });

  it('comes from the logs alone under a stock leader', async () => {
    const { minutes, notes } = await (await world({ isStockLeader: true })).read({ service: 'web' });
    expect(minutes.at(-1)).toMatchObject({ cpus: 0.25, tasks: 1 });
    expect(notes[0]).toContain('The leader keeps no history');
  });
});
