import { describe, expect, it } from 'vitest';

import { reportingBytes } from '../../features/transfer.js';
import { SimClock } from '../../sim/index.js';
import { byteProgress } from './byte-progress.js';
import { FakeTerminal } from './terminal.test-helper.js';

describe('byteProgress', () => {
  it.each([
    [80, 100, ''],
    [80, 1_000, '\r\u001b[Kcopied: 10 MiB, 10 MiB/s\r\u001b[K'],
    [undefined, 1_000, ''],
    [undefined, 10_000, 'copied: 10 MiB, 1 MiB/s\n'],
  ])('with %s columns after %i ms shows %j', async (errorColumns, tookMs, shown) => {
    const [terminal, clock] = [Object.assign(new FakeTerminal(), { errorColumns }), new SimClock()];
    const chunks = ReadableStream.from([new Uint8Array(10 * 2 ** 20)]);
    for await (const _ of reportingBytes(chunks, byteProgress({ terminal, clock }, 'copied')))
      await clock.advance(tookMs);
    expect(terminal.err).toBe(shown);
  });
});
