import { beforeAll, describe, expect, it } from 'vitest';

import { Code } from '../../base/index.js';
import { AesGcm } from '../../platform/index.js';
import { SeededRandom, SimDisk } from '../../sim/index.js';
import { entry, hardState, textOf } from '../member/fakes.test-helper.js';
import { AuthenticatedCipher } from './cipher.js';
import { HEADER_BYTES } from './segment.js';
import { SegmentLog, type SegmentLogDeps } from './segment-log.js';

/** Everything is in one segment. */
const OPTIONS = { directory: '/wal', segmentBytesMax: 100_000, growthBytes: 64 };
const PATH = '/wal/0000000000000001.wal';
const TEXTS = ['one', 'two'.repeat(9), 'three', 'four'.repeat(20), 'five'];

function deps(disk: SimDisk): SegmentLogDeps {
  const random = new SeededRandom(1);
  return { disk, random, cipher: new AuthenticatedCipher({ dek: new Uint8Array(32) }, { aead: new AesGcm(), random }) };
}

async function emptyDisk(): Promise<SimDisk> {
  const disk = new SimDisk();
  await disk.makeDirectory('/wal', 0o700);
  await disk.syncDirectory('/');
  return disk;
}

async function diskOf(file: Uint8Array): Promise<SimDisk> {
  const disk = await emptyDisk();
  await disk.writeFileAtomic(PATH, file, 0o600);
  return disk;
}

async function opened(disk: SimDisk): Promise<SegmentLog> {
  return (await SegmentLog.open(OPTIONS, deps(disk))) ?? expect.fail('there is no log');
}

async function textsOf(log: SegmentLog): Promise<readonly string[]> {
  return (await log.read(log.firstIndex, log.lastIndex + 1n)).map(textOf);
}

/** Continues the log, and checks that it is complete after a crash. */
async function expectGoesOn(disk: SimDisk, log: SegmentLog, texts: readonly string[]): Promise<void> {
  await log.append([entry(texts.length + 1, 1, 'next')]);
  expect(await textsOf(await opened(disk.crash()))).toEqual([...texts, 'next']);
}

describe('a log whose file is not whole', () => {
  let file: Buffer;
  /** The end of each batch. The first batch belongs to the log itself. */
  let ends: number[];

  beforeAll(async () => {
    const disk = await emptyDisk();
    const log = await SegmentLog.create(OPTIONS, deps(disk), new Uint8Array([7]));
    const end = async (): Promise<number> => usedBytes(await disk.readFile(PATH));
    ends = [await end()];
    for (const [at, text] of TEXTS.entries()) {
      await log.append([entry(at + 1, 1, text)], hardState(1, at));
      ends.push(await end());
    }
    file = Buffer.from(await disk.readFile(PATH));
  });

  it('has every batch that is whole, wherever it is cut, and continues after them', async () => {
    for (let length = ends[0] ?? 0; length <= file.length; length++) {
      const disk = await diskOf(file.subarray(0, length));
      const log = await opened(disk);
      const found = await textsOf(log);
      const whole = ends.filter((end) => end <= length).length - 1;
      // If only padding is cut off, the batch before it may still be complete.
      expect([whole, whole + 1], `cut at ${length}`).toContain(found.length);
      expect(found).toEqual(TEXTS.slice(0, found.length));
      await expectGoesOn(disk, log, found);
    }
  });

  it('has every complete batch, wherever the rest is zero', async () => {
    for (let from = ends[0] ?? 0; from <= (ends.at(-1) ?? 0); from++) {
      const disk = await diskOf(Buffer.from(file).fill(0, from));
      const log = await opened(disk);
      const found = await textsOf(log);
      expect(found).toEqual(TEXTS.slice(0, found.length));
      // A batch may end in zero bytes, but a complete one is never dropped.
      expect(found.length).toBeGreaterThanOrEqual(ends.filter((end) => end <= from).length - 1);
      await expectGoesOn(disk, log, found);
    }
  });

  it('is refused when it is cut before its first batch is whole, and left as it is', async () => {
    for (let length = 0; length < (ends[0] ?? 0) - 8; length++) {
      const disk = await diskOf(file.subarray(0, length));
      await expect(SegmentLog.open(OPTIONS, deps(disk)), `cut at ${length}`).rejects.toMatchObject({
        code: Code.DATA_LOSS,
        details: { path: PATH },
      });
      expect(await disk.readFile(PATH)).toHaveLength(length);
    }
  });

  it('loses at most its last batch when one bit of that is flipped', async () => {
    const [from = HEADER_BYTES, until = 0] = ends.slice(-2);
    let without = 0;
    for (let bit = from * 8; bit < until * 8; bit++) {
      const flipped = Buffer.from(file);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      const found = await textsOf(await opened(await diskOf(flipped)));
      expect(found).toEqual(TEXTS.slice(0, found.length));
      expect(found.length).toBeGreaterThanOrEqual(TEXTS.length - 1);
      if (found.length < TEXTS.length) without++;
    }
    expect(without).toBeGreaterThan((until - from) * 4);
  });
});

describe('a log whose directory entries are not durable', () => {
  it.each(['EIO', 'ENOSPC'] as const)(
    'acknowledges nothing in a segment whose directory entry was not synced (%s)',
    async (failure) => {
      const small = { ...OPTIONS, segmentBytesMax: 300 };
      const disk = await emptyDisk();
      const log = await SegmentLog.create(small, deps(disk), new Uint8Array([7]));
      let acknowledged = 0;
      const fill = async (): Promise<void> => {
        for (let index = 1; index < 40; index++) {
          if (index === 4) disk.failNext('syncDirectory', failure);
          await log.append([entry(index, 1, `text ${index}`)]);
          acknowledged = index;
        }
      };
      await expect(fill()).rejects.toMatchObject({ name: 'SwarmError' });
      expect(acknowledged).toBeLessThan(39);
      for (const unsynced of [{ kind: 'lost' }, { kind: 'kept' }] as const) {
        const again = (await SegmentLog.open(small, deps(disk.crash(unsynced)))) ?? expect.fail('there is no log');
        expect((await textsOf(again)).length).toBeGreaterThanOrEqual(acknowledged);
      }
    },
  );

  it('is not made when its directory cannot be made durable', async () => {
    const disk = await emptyDisk();
    disk.failNext('syncDirectory', 'EIO');
    await expect(SegmentLog.create(OPTIONS, deps(disk), new Uint8Array([7]))).rejects.toMatchObject({
      name: 'SwarmError',
    });
  });
});

/** Size without the zeros written ahead, rounded up to complete records. */
function usedBytes(bytes: Uint8Array): number {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return Math.ceil(end / 8) * 8;
}
