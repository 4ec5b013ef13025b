import fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { frame, frames, RecordReader, RecordWriter } from './records.js';

async function* cut(bytes: Buffer, sizes: readonly number[]): AsyncGenerator<Uint8Array, void, undefined> {
  let at = 0;
  for (const size of [...sizes, bytes.length]) {
    if (at < bytes.length) yield bytes.subarray(at, at + size);
    at += size;
  }
}

describe('records of ZooKeeper', () => {
  it('are read as they were written', () => {
    const values = fc.tuple(
      fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }),
      fc.bigInt({ min: -(1n << 63n), max: (1n << 63n) - 1n }),
      fc.boolean(),
      fc.string({ unit: 'binary' }),
    );
    fc.assert(
      fc.property(values, ([int, long, bool, text]) => {
        const reader = new RecordReader(new RecordWriter().int(int).long(long).bool(bool).text(text).finish());
        expect([reader.int(), reader.long(), reader.bool(), reader.text()]).toEqual([int, long, bool, text]);
      }),
    );
  });

  it('are found in a stream of any chunks', async () => {
    const chunks = fc.array(fc.integer({ min: 1, max: 9 }), { maxLength: 40 });
    await fc.assert(
      fc.asyncProperty(fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 8 }), chunks, async (records, sizes) => {
        const found: Uint8Array[] = [];
        for await (const record of frames(cut(Buffer.concat(records.map(frame)), sizes)))
          found.push(Uint8Array.from(record));
        expect(found).toEqual(records.map((record) => Uint8Array.from(record)));
      }),
    );
  });

  it('are refused when they are cut short, or of another protocol', async () => {
    expect(() => new RecordReader(Buffer.from([0, 0, 0, 9, 1])).text()).toThrow('cut short');
    const reading = frames(cut(Buffer.from('HTTP/1.1 400 Bad Request'), [])).next();
    await expect(reading).rejects.toThrow('does not speak the ZooKeeper protocol');
  });
});
