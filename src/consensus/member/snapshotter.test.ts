import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';
import { StoreSnapshotSchema } from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import { EMPTY_CONF_STATE } from '../../raft/index.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { PlainCipher } from '../log/cipher.js';
import type { SegmentLog } from '../log/segment-log.js';
import { listSnapshots } from '../log/snapshot-file.js';
import { NEVER } from './member.test-helper.js';
import { NO_MEMBERS } from './membership.js';
import { contentsOf } from './snapshot-message.js';
import { Snapshotter } from './snapshotter.js';

const stateAt = (index: bigint) => ({
  index,
  term: 1n,
  confState: EMPTY_CONF_STATE,
  membership: NO_MEMBERS,
  store: create(StoreSnapshotSchema),
});

describe('a snapshot from another member', () => {
  it('is kept although the snapshot for a key rotation has just failed', async () => {
    const disk = new SimDisk();
    await disk.makeDirectory('/snap', 0o700);
    const snapshotter = new Snapshotter(
      { directory: '/snap', index: 0n, bytes: 0, intervalBytes: 1_000 },
      {
        disk,
        clock: new SimClock(),
        random: new SeededRandom(1),
        log: SILENT_LOGGER,
        cipher: new PlainCipher(),
        segments: {} as SegmentLog,
        compact: (index) => index,
      },
    );
    disk.failNext('write', 'ENOSPC');
    const rotation = snapshotter.saveNow(stateAt(5n), NEVER);
    rotation.catch(() => undefined);
    await snapshotter.adopt(contentsOf(stateAt(9n)), NEVER);
    await expect(rotation).rejects.toThrow();
    expect((await listSnapshots(disk, '/snap')).map(({ index }) => index)).toEqual([9n]);
  });
});
