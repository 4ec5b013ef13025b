import { expect, it } from 'vitest';

import type { Stamp } from '../../../agent/exec/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { VolumeInspector } from './volume-inspector.js';

const OUTDATED = { id: 's', movedTo: 'w2', fingerprint: 'at the move' };

function begin(stamp: Stamp) {
  const clock = new SimClock();
  const engine = new SimVolumes(clock);
  const volume = Object.assign(engine.ensure('pg'), { stamp });
  const inspector = new VolumeInspector(engine.stamps, { clock, random: new SeededRandom(1), log: SILENT_LOGGER });
  return { engine, volume, inspector };
}

it.each<[string, Stamp, string | undefined, string | undefined]>([
  ['becomes outdated', { id: 's', movedTo: '' }, 'w2', 'now'],
  ['is only looked at', OUTDATED, undefined, 'at the move'],
  ['hears of a further move', OUTDATED, 'w3', 'at the move'],
  ['hears of a further move, and had none', { id: 's', movedTo: 'w2' }, 'w3', undefined],
  ['counts again', OUTDATED, '', undefined],
])('notes the fingerprint of the move in a volume that %s', async (_, stamp, movedTo, fingerprint) => {
  const { volume, inspector } = begin(stamp);
  await inspector.take('pg', NEVER, movedTo, 'now');
  expect(volume.stamp).toMatchObject({ id: 's', movedTo: movedTo ?? stamp.movedTo });
  expect(volume.stamp.fingerprint).toBe(fingerprint);
});

it.each(['', 's'])('fails if it cannot mark a volume with the stamp "%s" as outdated', async (id) => {
  const { engine, inspector } = begin({ id, movedTo: '' });
  engine.stamps.write = () => Promise.reject(new Error('no space left'));
  await expect(inspector.take('pg', NEVER, 'w2')).rejects.toThrow('no space left');
});
