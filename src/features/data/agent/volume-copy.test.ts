import { expect, it } from 'vitest';

import { create, VolumeCopySchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { DATA_MOVE_LABEL } from '../model/index.js';
import { IncomingVolume } from './volume-copy.js';

/** Each call to the simulated engine ends in one of these intervals. */
const MOMENTS_MS = Array.from({ length: 60 }, (_, at) => 5 + 10 * at);

const ASIDE = 'pg.swarmkit-old-20270101-000000';

class Target {
  readonly clock = new SimClock();
  readonly engine = new SimVolumes(this.clock);

  /** @param aside empty for an older leader. */
  constructor(private readonly aside = '') {
    this.put('old');
  }

  put(file: string): void {
    this.engine.volumes.set('pg', { labels: {}, files: [file], mounts: [] });
  }

  get files(): Record<string, string> {
    return Object.fromEntries([...this.engine.volumes].map(([name, { files }]) => [name, files.join()]));
  }

  receive(crashMs?: number): Promise<string> {
    const archive = async function* () {
      yield new TextEncoder().encode('new');
    };
    return this.#run(
      (volume) =>
        volume.receive(create(VolumeCopySchema, { moveId: 'm', replace: true, aside: this.aside }), archive()),
      crashMs,
    );
  }

  settle(keptMoveId: string, crashMs?: number): Promise<string> {
    return this.#run((volume) => volume.settle(keptMoveId), crashMs);
  }

  /** Returns the error, if any. */
  async #run(work: (volume: IncomingVolume) => Promise<unknown>, crashMs: number | undefined): Promise<string> {
    const crash = new AbortController();
    if (crashMs !== undefined) this.clock.setTimer(crashMs, () => crash.abort(new Error('crash')));
    const volume = new IncomingVolume(
      'pg',
      this.engine,
      async () => undefined,
      crashMs === undefined ? NEVER : crash.signal,
    );
    const outcome = work(volume).then(() => '', String);
    await this.clock.advance(1_000);
    return outcome;
  }
}

it('has the old or the new files after a crash at any moment of the copy or the clean-up', async () => {
  const outcomes = new Set<string>();
  for (const crashMs of MOMENTS_MS) {
    const [copying, undoing, keeping] = [new Target(), new Target(), new Target()];
    outcomes.add(await copying.receive(crashMs));
    await copying.settle('');
    for (const [target, kept] of [
      [undoing, ''],
      [keeping, 'm'],
    ] as const) {
      await target.receive();
      await target.settle(kept, crashMs);
      await target.settle(kept);
    }
    expect([copying.files, undoing.files, keeping.files]).toEqual([{ pg: 'old' }, { pg: 'old' }, { pg: 'new' }]);
  }
  expect([...outcomes]).toEqual(['Error: crash', '']);
});

it('never undoes a copy that it has kept, not even for a manager from an older backup', async () => {
  const target = new Target();
  await target.receive();
  await target.settle('m');
  await target.settle('');
  expect(target.files).toEqual({ pg: 'new' });
});

it.each([100, undefined])('does not take restored files for the copy (crash of the undo: %s)', async (crashMs) => {
  const target = new Target();
  await target.receive();
  await target.settle('', crashMs);
  await target.settle('m');
  expect(target.files).toEqual({ pg: 'old' });
  expect(target.engine.volumes.get('pg')?.labels[DATA_MOVE_LABEL]).not.toBe('m');
});

it('removes nothing if somebody has recreated the volume before the clean-up', async () => {
  const target = new Target();
  await target.receive();
  target.put('restored');
  expect(await target.settle('')).toContain('remove one of them');
  expect(target.files).toMatchObject({ pg: 'restored', 'pg.swarmkit-replaced': 'old' });
  target.engine.volumes.delete('pg.swarmkit-replaced');
  await target.settle('');
  expect(target.files).toEqual({ pg: 'restored' });
});

it('keeps a half copy while a container mounts it', async () => {
  const target = new Target();
  await target.receive();
  target.engine.addUser('curious', { volumes: ['pg'], isTask: false, isRunning: () => false });
  expect(await target.settle('')).toContain('container curious mounts the half copy');
  target.engine.users.clear();
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old' });
});

it('keeps the files that it replaces in an old copy, after a crash at any moment too', async () => {
  for (const crashMs of MOMENTS_MS) {
    const copying = new Target(ASIDE);
    await copying.receive(crashMs);
    await copying.settle('');
    expect(copying.files).toEqual({ pg: 'old' });
    for (const [kept, files] of [
      ['', { pg: 'old' }],
      ['m', { pg: 'new', [ASIDE]: 'old' }],
    ] as const) {
      const target = new Target(ASIDE);
      await target.receive();
      await target.settle(kept, crashMs);
      await target.settle(kept);
      expect(target.files).toEqual(files);
    }
  }
});

it('brings back the files that have reached the old copy, if the move is undone after all', async () => {
  const target = new Target(ASIDE);
  await target.receive();
  await target.settle('m', 145);
  expect(target.files).toMatchObject({ [ASIDE]: 'old', 'pg.swarmkit-incomplete': '' });
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old' });
});

it('fills the old copy through an engine whose directory is out of reach', async () => {
  const target = new Target(ASIDE);
  target.engine.stamps.read = async () => ({ exists: true });
  target.engine.transfer = () => Promise.reject(new Error('cannot reach the files'));
  await target.receive();
  await target.settle('m');
  expect(target.files).toEqual({ pg: 'new', [ASIDE]: 'old' });
});

it('never mixes the replaced files with those of another old copy', async () => {
  const target = new Target(ASIDE);
  target.engine.volumes.set(ASIDE, { labels: {}, files: ['older'], mounts: [] });
  expect(await target.receive()).toContain('exists already');
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old', [ASIDE]: 'older' });
});
