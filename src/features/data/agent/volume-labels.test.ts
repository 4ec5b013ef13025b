import { expect, it } from 'vitest';

import { create, LabelRemovalSchema } from '../../../api/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { removeLabel } from './volume-labels.js';

const ASIDE = 'pg.swarmkit-old-20270101-000000';
const STAMP = { id: 'recorded', movedTo: '' };
const WHOLE = { labels: { project: 'shop' }, files: ['a', 'b'], stamp: STAMP };

/** Each call to the simulated engine ends in one of these intervals. */
const MOMENTS_MS = Array.from({ length: 60 }, (_, at) => 5 + 10 * at);

function begin() {
  const clock = new SimClock();
  const engine = new SimVolumes(clock);
  engine.volumes.set('pg', { labels: { project: 'shop', hash: '1' }, files: ['a', 'b'], mounts: [], stamp: STAMP });
  const remove = async (crashMs?: number): Promise<string> => {
    const crash = new AbortController();
    if (crashMs !== undefined) clock.setTimer(crashMs, () => crash.abort(new Error('crash')));
    const removal = create(LabelRemovalSchema, { label: 'hash', aside: ASIDE });
    const outcome = removeLabel('pg', removal, engine, crash.signal).then(() => '', String);
    await clock.advance(5_000);
    return outcome;
  };
  const volumes = () =>
    Object.fromEntries([...engine.volumes].map(([name, { labels, files, stamp }]) => [name, { labels, files, stamp }]));
  return { engine, remove, volumes };
}

it('keeps the files, the other labels and the stamp, after a crash at any moment too', async () => {
  const outcomes = new Set<string>();
  for (const crashMs of MOMENTS_MS) {
    const { remove, volumes } = begin();
    outcomes.add(await remove(crashMs));
    const { pg } = volumes();
    if (pg?.stamp?.id === STAMP.id) expect(pg.files).toEqual(WHOLE.files);
    expect(await remove()).toBe('');
    expect(volumes()).toEqual({ pg: WHOLE });
  }
  expect([...outcomes]).toEqual(['Error: crash', '']);
});

it.each(['emptied', 'removed'])(
  'sets aside what a server has created after a crash left the volume %s',
  async (state) => {
    const crashes = MOMENTS_MS.map(async (crashMs) => {
      const node = begin();
      await node.remove(crashMs);
      const { pg } = node.volumes();
      const isEmptied = pg?.files.length === 0 && 'hash' in pg.labels;
      return (state === 'removed' ? pg === undefined : isEmptied) ? [node] : [];
    });
    const nodes = (await Promise.all(crashes)).flat();
    expect(nodes).not.toEqual([]);
    for (const { engine, remove, volumes } of nodes) {
      const { stamp } = volumes()['pg'] ?? {};
      engine.volumes.set('pg', {
        labels: { project: 'shop', hash: '2' },
        files: ['a'],
        mounts: [],
        ...(stamp && { stamp }),
      });
      await remove();
      expect(volumes()).toEqual({ pg: WHOLE, [ASIDE]: expect.objectContaining({ files: ['a'] }) });
    }
  },
);

it('takes no files from a container that has started after a crash', async () => {
  const { engine, remove, volumes } = begin();
  await remove(100);
  engine.addUser('db', { volumes: ['pg'], isTask: false, isRunning: () => true });
  expect(await remove()).toContain('container db uses volume pg');
  expect(volumes()['pg']?.files).toEqual(WHOLE.files);
});

it.each<[string, (engine: SimVolumes) => unknown]>([
  [
    'a stopped container mounts',
    (engine) => engine.addUser('db', { volumes: ['pg'], isTask: false, isRunning: () => false }),
  ],
  ['a task uses', (engine) => engine.addUser('db', { volumes: ['pg'], isTask: true, isRunning: () => true })],
  ['is outdated', (engine) => Object.assign(engine.volumes.get('pg') ?? {}, { stamp: { id: 'a', movedTo: 'w2' } })],
  ['can have no stamp', (engine) => (engine.stamps.read = async () => ({ exists: true }))],
  [
    'has options',
    (engine) =>
      (engine.inspect = async (name) =>
        name === 'pg' ? { labels: { hash: '1' }, isPlain: false, users: [] } : undefined),
  ],
])('leaves a volume that %s as it is', async (_, prepare) => {
  const { engine, remove, volumes } = begin();
  prepare(engine);
  const before = structuredClone(volumes());
  expect(await remove()).toBe('');
  expect(volumes()).toEqual(before);
});

it.each<[string, object]>([
  ['has no stamp yet', { stamp: undefined }],
  ['is a folder of the host', { device: '/srv/pg' }],
  ['does not have the label', { labels: {} }],
])('does not make a volume anew that %s', async (_, change) => {
  const { engine, remove } = begin();
  const volume = Object.assign(engine.ensure('pg'), change);
  expect(await remove()).toBe('');
  expect([...engine.volumes.keys()]).toEqual(['pg']);
  expect(engine.volumes.get('pg')).toBe(volume);
});
