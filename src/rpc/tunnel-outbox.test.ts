import { describe, expect, it } from 'vitest';

import { TunnelOutbox } from './tunnel-outbox.js';

describe('TunnelOutbox', () => {
  it.each([
    [false, [200_000, 200_000, 200_000, 'exitCode']],
    [true, [400_000, 200_000, 'exitCode']],
  ])('sends the pieces of a slow source at once, unless it gathers: %s', async (gathers, expected) => {
    const outbox = new TunnelOutbox();
    if (gathers) outbox.gather();
    const sent: unknown[] = [];
    const read = async (): Promise<void> => {
      for await (const { part } of outbox) sent.push(part.case === 'data' ? part.value.length : part.case);
    };
    const reading = read();
    for (let piece = 0; piece < 3; piece++) {
      await outbox.put({ case: 'data', value: new Uint8Array(200_000) });
      await new Promise(setImmediate);
    }
    await outbox.put({ case: 'exitCode', value: 0 });
    outbox.close();
    await reading;
    expect(sent).toEqual(expected);
  });
});
