import { afterEach, describe, expect, it } from 'vitest';
import { SILENT_LOGGER } from '../../base/index.js';
import { MessageType } from '../../raft/index.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { proposeCreation } from './fakes.test-helper.js';
import { ids, type Running, startMember } from './member.test-helper.js';
import type { RaftNodeOptions } from './options.js';
import { TestGroup } from './raft-group.test-helper.js';

const KB = 1_000;
const MB = 1_000 * KB;

/** The default sizes, divided by about a thousand. */
const SMALL = { snapshotIntervalBytes: 32 * KB, segmentBytesMax: 16 * KB, growthBytes: KB };

async function usedBytes(disk: SimDisk): Promise<number> {
  let total = 0;
  for (const folder of ['/state/raft/wal', '/state/raft/snap']) {
    for (const { name } of await disk.list(folder)) total += (await disk.readFile(`${folder}/${name}`)).length;
  }
  return total;
}

describe('the log of a single member', () => {
  const clock = new SimClock();
  const start = (disk: SimDisk, options: Partial<RaftNodeOptions>): Promise<Running> =>
    startMember({ disk, clock, random: new SeededRandom(1), log: SILENT_LOGGER }, options);

  async function write({ node, store }: Running, all: readonly string[], dataBytes: number): Promise<void> {
    for (const id of all) {
      await proposeCreation(node, store, id, dataBytes);
      await clock.settle();
    }
  }

  it('stays below 60 MB by default while few large entries leave a small state', async () => {
    const disk = new SimDisk();
    const running = await start(disk, {});
    for (let round = 0; round < 12; round++) {
      await write(running, ids(10 * round + 1, 10 * round + 10), MB);
      expect(await usedBytes(disk)).toBeLessThan(60 * MB);
    }
    await running.stop();
    const again = await start(disk, {});
    expect(again.store.ids).toEqual(ids(1, 120));
    await again.stop();
  });

  it('is limited in bytes even if no number of entries causes a snapshot', async () => {
    const disk = new SimDisk();
    const running = await start(disk, { ...SMALL, snapshotIntervalEntries: 0 });
    await write(running, ids(1, 300), KB);
    expect(await usedBytes(disk)).toBeLessThan(70 * KB);
    await running.stop();
  });

  it('causes snapshots less often as the state grows, also after a restart', async () => {
    const disk = new SimDisk();
    const large = (id: string): string => id.padEnd(KB, '-');
    const running = await start(disk, SMALL);
    await write(running, ids(1, 150).map(large), 0);
    const { snapshotIndex } = running.node.status();
    expect(snapshotIndex).toBeGreaterThan(80n);
    expect(snapshotIndex).toBeLessThan(100n);
    await running.stop();
    const again = await start(disk, SMALL);
    await write(again, ids(151, 200).map(large), 0);
    expect(again.node.status().snapshotIndex).toBe(snapshotIndex);
    await again.stop();
  });

  it('never fills a disk that has less room than the interval between snapshots', async () => {
    const disk = new SimDisk();
    const running = await start(disk, SMALL);
    for (const id of ids(1, 200)) {
      disk.free = BigInt(20 * KB - (await usedBytes(disk)));
      expect(disk.free).toBeGreaterThan(0n);
      await write(running, [id], KB / 2);
    }
    await running.stop();
    const again = await start(disk, SMALL);
    expect(again.store.ids).toEqual(ids(1, 200));
    await again.stop();
  });

  it('that has filled the disk shrinks at the next start, before anything is added to it', async () => {
    const disk = new SimDisk();
    const unlimited = await start(disk, { ...SMALL, snapshotIntervalBytes: 100 * MB, growthBytes: 0 });
    await write(unlimited, ids(1, 300), KB);
    await unlimited.stop();
    // There is room for the snapshot, and for nothing else until a segment is gone.
    let hasRoom = false;
    disk.intercept = ({ kind, path }) => {
      hasRoom ||= kind === 'remove' && path.endsWith('.wal');
      disk.isFull = !hasRoom && path.includes('/wal/');
    };
    const running = await start(disk, SMALL);
    await write(running, ['after'], KB);
    expect(running.store.ids).toEqual([...ids(1, 300), 'after']);
    expect(await usedBytes(disk)).toBeLessThan(32 * KB);
    await running.stop();
  });
});

describe('the log of a leader', () => {
  const group = new TestGroup(1, SMALL);
  afterEach(() => group.stopAll());

  it('does not grow for a follower that answers heartbeats and takes no entries', async () => {
    await group.grow(['a', 'b', 'c']);
    const { node, store } = group.process('a');
    const slow = group.node('c').memberId;
    group.network.filter = ({ type, to }) => type !== MessageType.MsgApp || to !== slow;
    for (const id of ids(1, 300)) await group.until(proposeCreation(node, store, id, KB));
    expect(await usedBytes(group.machine('a').disk)).toBeLessThan(70 * KB);
    group.network.heal();
    await group.agree(['a', 'b', 'c'], ids(1, 300));
  });
});
