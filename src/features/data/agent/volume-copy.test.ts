import { expect, it } from 'vitest';

import { create, VolumeCopySchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { DATA_MOVE_LABEL, DIRECTORY_LABEL } from '../model/index.js';
import { IncomingVolume } from './volume-copy.js';

/** Each call to the simulated engine ends in one of these intervals. */
const MOMENTS_MS = Array.from({ length: 60 }, (_, at) => 5 + 10 * at);

const ASIDE = 'pg.swarmkit-old-20270101-000000';
const SPARE = 'pg.swarmkit-replaced';

class Target {
  readonly clock = new SimClock();
  readonly engine = new SimVolumes(this.clock);

  replace = true;

  /** @param old an `unchanged` copy is as a move has left it, so it is not set aside. */
  constructor(old: 'unchanged' | 'unknown' = 'unchanged') {
    this.put('old');
    if (old === 'unknown') return;
    this.engine.ensure('pg').stamp = { id: 's', movedTo: 'w2', fingerprint: 'same' };
    this.engine.fingerprint = async () => 'same';
  }

  put(file: string): void {
    this.engine.volumes.set('pg', { labels: {}, files: [file], mounts: [] });
  }

  /** Lets something happen just after the volume was opened. */
  whenOpened(name: string, event: () => unknown): void {
    const open = this.engine.open.bind(this.engine);
    this.engine.open = async (opened, signal) => {
      const volume = await open(opened, signal);
      if (opened === name) event();
      return volume;
    };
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
        volume.receive(create(VolumeCopySchema, { moveId: 'm', replace: this.replace, aside: ASIDE }), archive()),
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
      this.clock,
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
  target.engine.ensure('pg').files.push('written');
  target.engine.users.clear();
  await target.settle('');
  expect(Object.values(target.files).sort()).toEqual(['new,written', 'old']);
  expect(target.files['pg']).toBe('old');
});

it('sets a half copy aside if a container has come and gone during the copy', async () => {
  const target = new Target();
  target.engine.volumes.clear();
  target.whenOpened('pg', () => {
    target.engine.ensure('pg').mounts.push('mine');
    target.engine.ensure('pg').files.push('written');
  });
  expect(await target.receive()).toContain('container mine has used volume pg');
  await target.settle('');
  expect(Object.entries(target.files)).toEqual([
    [expect.stringMatching(/^pg\.swarmkit-old-/), expect.stringContaining('written')],
  ]);
});

it('keeps the files that it replaces in an old copy, after a crash at any moment too', async () => {
  for (const crashMs of MOMENTS_MS) {
    const copying = new Target('unknown');
    await copying.receive(crashMs);
    await copying.settle('');
    expect(copying.files).toEqual({ pg: 'old' });
    for (const [kept, files] of [
      ['', { pg: 'old' }],
      ['m', { pg: 'new', [ASIDE]: 'old' }],
    ] as const) {
      const target = new Target('unknown');
      await target.receive();
      await target.settle(kept, crashMs);
      await target.settle(kept);
      expect(target.files).toEqual(files);
    }
  }
});

it('brings back the files that have reached the old copy, if the move is undone after all', async () => {
  const target = new Target('unknown');
  await target.receive();
  await target.settle('m', 145);
  expect(target.files).toMatchObject({ [ASIDE]: 'old', 'pg.swarmkit-incomplete': '' });
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old' });
});

it('fills the old copy through an engine whose directory is out of reach', async () => {
  const target = new Target('unknown');
  target.engine.stamps.read = async () => ({ exists: true });
  target.engine.transfer = () => Promise.reject(new Error('cannot reach the files'));
  await target.receive();
  await target.settle('m');
  expect(target.files).toEqual({ pg: 'new', [ASIDE]: 'old' });
});

it('never mixes the replaced files with those of another old copy', async () => {
  const target = new Target('unknown');
  target.engine.volumes.set(ASIDE, { labels: {}, files: ['older'], mounts: [] });
  expect(await target.receive()).toContain('exists already');
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old', [ASIDE]: 'older' });
});

it.each<[string, string, (target: Target) => unknown]>([
  ['nobody has asked to replace it', 'exists already', (target) => (target.replace = false)],
  [
    'it has a driver',
    'exists already',
    ({ engine }) => {
      const inspect = engine.inspect.bind(engine);
      engine.inspect = async (name, signal) => {
        const volume = await inspect(name, signal);
        return volume && { ...volume, isPlain: false };
      };
    },
  ],
  [
    'a container uses it while its files are saved',
    'container mine has used volume pg during',
    (target) => target.whenOpened('pg', () => target.engine.ensure('pg').mounts.push('mine')),
  ],
  [
    'a container uses the saved files',
    'container mine has used volume pg.swarmkit-replaced',
    (target) => target.whenOpened(SPARE, () => target.engine.ensure(SPARE).mounts.push('mine')),
  ],
  [
    'the saved files differ from it',
    'differs from volume pg',
    (target) => target.whenOpened(SPARE, () => target.engine.ensure(SPARE).files.push('garbage')),
  ],
])('does not replace a volume if %s', async (_, error, prepare) => {
  const target = new Target();
  prepare(target);
  expect(await target.receive()).toContain(error);
  expect(target.files['pg']).toBe('old');
});

it('removes no stopped container of a user to make room', async () => {
  const target = new Target();
  target.engine.addUser('mine', { volumes: ['pg'], isTask: false, isRunning: () => false });
  expect(await target.receive()).toContain('volume is in use');
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old' });
  expect([...target.engine.users.keys()]).toEqual(['mine']);
});

it('fills no volume that another program has removed, and that would come back without its labels', async () => {
  const target = new Target();
  target.engine.create = async () => undefined;
  expect(await target.receive()).toContain('another program has removed volume');
  expect(target.files).toEqual({ pg: 'old' });
});

it('brings the replaced files back if the copy was removed before it could be kept', async () => {
  const target = new Target();
  await target.receive();
  target.engine.volumes.delete('pg');
  await target.settle('m');
  expect(target.files).toEqual({ pg: 'old' });
});

it.each([
  ['an earlier move', 'pg.swarmkit-old-20260101-000000', 'earlier'],
  ['another volume of the move', 'wal.swarmkit-old-20270101-000000', 'm'],
  ['a volume that is no old copy', 'pg.wal', 'm'],
])('undoes a move without touching the files of %s', async (_, name, moveId) => {
  const target = new Target('unknown');
  target.engine.ensure(name, { [DATA_MOVE_LABEL]: moveId }).files.push('other');
  await target.receive();
  await target.settle('');
  expect(target.files).toEqual({ pg: 'old', [name]: 'other' });
});

it('keeps the files of a volume that only remembers the folder which it has replaced', async () => {
  const target = new Target('unknown');
  target.engine.volumes.set('pg', { labels: { [DIRECTORY_LABEL]: '/srv/pg' }, files: ['old'], mounts: [] });
  await target.receive();
  await target.settle('m');
  expect(target.files).toEqual({ pg: 'new', [ASIDE]: 'old' });
});
