import { expect, it } from 'vitest';

import { Code } from '../../base/index.js';
import { EntryType, message, MessageType, type Entry } from '../../raft/index.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { PlainCipher } from '../raft-log/cipher.js';
import { SegmentLog } from '../raft-log/index.js';
import { AppendLoop } from './append-loop.js';
import { Durations } from './durations.js';
import { MemoryLog } from './memory-log.js';

const ENTRY: Entry = { Term: 1n, Index: 1n, Type: EntryType.EntryNormal, Data: Uint8Array.of(1) };

/** Writes {@link ENTRY} ahead, and then hands out these entries. */
async function handOut(entries: Entry[]): Promise<{ reports: number; stored: readonly Entry[]; failure: unknown }> {
  const [clock, disk, controller] = [new SimClock(), new SimDisk(), new AbortController()];
  await disk.makeDirectory('/wal', 0o700);
  const deps = { disk, random: new SeededRandom(1), cipher: new PlainCipher() };
  const segments = await SegmentLog.create({ directory: '/wal' }, deps, new Uint8Array());
  let reports = 0;
  const loop = new AppendLoop({
    clock,
    segments,
    memory: new MemoryLog({ bytesMax: 1_024 }),
    syncs: new Durations(),
    restore: () => Promise.resolve(),
    collect: () => undefined,
    writing: () => undefined,
    applyFirst: () => false,
    written: () => void reports++,
  });
  const ended = loop.run(controller.signal).catch((error: unknown) => error);
  loop.writeAhead(ENTRY);
  loop.push(message(MessageType.MsgStorageAppend, { entries }));
  loop.writeNow();
  await clock.advance(10);
  controller.abort('stopped');
  return { failure: await ended, reports, stored: await segments.read(1n, segments.lastIndex + 1n) };
}

it('reports an entry that was written ahead', async () => {
  expect(await handOut([{ ...ENTRY }])).toEqual({ reports: 1, stored: [ENTRY], failure: 'stopped' });
});

it.each([
  ['other data', [{ ...ENTRY, Data: Uint8Array.of(2) }]],
  ['another term', [{ ...ENTRY, Term: 2n }]],
  ['further entries', [ENTRY, { ...ENTRY, Index: 2n }]],
])('fails without a report if the core hands out %s', async (_, entries) => {
  expect(await handOut(entries)).toMatchObject({ reports: 0, failure: { code: Code.INTERNAL } });
});
