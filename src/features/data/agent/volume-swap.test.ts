import { describe, expect, it } from 'vitest';

import { create, NAMESPACE_LABEL, VolumeSwapSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/clock.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { oldCopyLabels, RESTORE_ASIDE_CONTENT } from '../model/index.js';
import { discardScratch, removeUnused, swapFiles } from './volume-swap.js';

const SCRATCH = 'pg.swarmkit-restore-abc';
const ASIDE = 'pg.swarmkit-old-20270101-000000';

/** The container of an ended task mounts the volume. */
function begin(name: string) {
  const clock = new SimClock();
  const engine = new SimVolumes(clock);
  engine.addUser('ended', { volumes: [name], isTask: true, isRunning: () => false });
  const outcomeOf = async (work: Promise<unknown>): Promise<string> => {
    const outcome = work.then(() => '', String);
    await clock.advance(5_000);
    return outcome;
  };
  const left = () => [...engine.volumes.keys(), ...engine.users.keys()];
  return { engine, outcomeOf, left };
}

it.each([removeUnused, discardScratch])('%o deletes a volume with the containers of ended tasks', async (remove) => {
  const { engine, outcomeOf, left } = begin(SCRATCH);
  expect([await outcomeOf(remove(SCRATCH, engine, NEVER)), left()]).toEqual(['', []]);
});

it.each([
  ['a stopped plain container', removeUnused, { isTask: false, isRunning: () => false }],
  ['a running task', removeUnused, { isTask: true, isRunning: () => true }],
  ['somebody who looks at a restored copy', discardScratch, { isTask: false, isRunning: () => false }],
])('deletes neither a volume nor any container while it is mounted by %s', async (_, remove, user) => {
  const { engine, outcomeOf, left } = begin(SCRATCH);
  engine.addUser('other', { volumes: [SCRATCH], ...user });
  expect(await outcomeOf(remove(SCRATCH, engine, NEVER))).toContain('container other mounts volume');
  expect(left()).toEqual([SCRATCH, 'ended', 'other']);
});

it('discards no other volume than that of a restore', async () => {
  const { engine, outcomeOf, left } = begin('pg');
  expect(await outcomeOf(discardScratch('pg', engine, NEVER))).toContain('not one that a restore has filled');
  expect(left()).toEqual(['pg', 'ended']);
});

it('labels the files that a restore replaces, so that they can go with their stack', async () => {
  const { engine, outcomeOf } = begin('pg');
  engine.ensure('pg').files.push('old');
  engine.ensure(SCRATCH).files.push('new');
  const swap = create(VolumeSwapSchema, {
    id: 'r',
    incoming: SCRATCH,
    aside: ASIDE,
    labels: { [NAMESPACE_LABEL]: 'shop' },
  });
  expect(await outcomeOf(swapFiles('pg', swap, engine, NEVER))).toBe('');
  expect(engine.volumes.get('pg')?.files).toEqual(['new']);
  expect(engine.volumes.get(ASIDE)).toMatchObject({
    files: ['old'],
    labels: oldCopyLabels(RESTORE_ASIDE_CONTENT, 'shop'),
  });
});

it.each(['pg', SCRATCH])('swaps no files while a container runs on %s', async (used) => {
  const { engine, outcomeOf } = begin('pg');
  engine.ensure('pg').files.push('old');
  engine.ensure(SCRATCH).files.push('new');
  engine.addUser('other', { volumes: [used], isTask: false, isRunning: () => true });
  const swap = create(VolumeSwapSchema, { id: 'r', incoming: SCRATCH, aside: ASIDE });
  expect(await outcomeOf(swapFiles('pg', swap, engine, NEVER))).toContain(`container other uses volume ${used}`);
  const files = Object.fromEntries([...engine.volumes].map(([name, volume]) => [name, volume.files]));
  expect(files).toEqual({ pg: ['old'], [SCRATCH]: ['new'] });
});

it('swaps no files of a folder while a container runs on another volume that is bound to it', async () => {
  const { engine, outcomeOf } = begin(SCRATCH);
  for (const name of ['pg', 'renamed']) engine.bind(name, '/srv/pg', 'true');
  engine.filesIn('/srv/pg').push('old');
  engine.addUser('other', { volumes: ['renamed'], isTask: true, isRunning: () => true });
  const swap = create(VolumeSwapSchema, { id: 'r', incoming: SCRATCH, aside: ASIDE });
  expect(await outcomeOf(swapFiles('pg', swap, engine, NEVER))).toContain('container other uses volume renamed');
  expect(engine.filesIn('/srv/pg')).toEqual(['old']);
});

describe('a swap', () => {
  function beginSwap() {
    const { engine, outcomeOf } = begin('pg');
    engine.ensure('pg').files.push('old');
    engine.ensure(SCRATCH).files.push('new');
    const swap = (change = {}) => {
      const order = create(VolumeSwapSchema, { id: 'r', incoming: SCRATCH, aside: ASIDE, ...change });
      return outcomeOf(swapFiles('pg', order, engine, NEVER));
    };
    const files = () => Object.fromEntries([...engine.volumes].map(([name, volume]) => [name, volume.files.join()]));
    return { engine, swap, files };
  }

  it.each(['incoming', 'aside'])("takes no volume of a user's as %s", async (field) => {
    const { engine, swap, files } = beginSwap();
    engine.ensure('notes').files.push('note');
    expect(await swap({ [field]: 'notes' })).toContain('must name volumes of a restore');
    expect(files()).toEqual({ pg: 'old', [SCRATCH]: 'new', notes: 'note' });
  });

  it('does not begin if the incoming files are gone', async () => {
    const { engine, swap, files } = beginSwap();
    engine.volumes.delete(SCRATCH);
    expect(await swap()).toContain('was removed');
    expect(files()).toEqual({ pg: 'old' });
  });

  it('does not begin if it cannot note its steps', async () => {
    const { engine, swap, files } = beginSwap();
    engine.stamps.write = async () => undefined;
    expect(await swap()).toContain('must run as root');
    expect(files()).toEqual({ pg: 'old', [SCRATCH]: 'new' });
  });

  it('clears nothing that it could not set aside', async () => {
    const { engine, swap, files } = beginSwap();
    engine.disk = 'full';
    expect(await swap()).toContain('no space left');
    expect(files()['pg']).toBe('old');
  });

  it.each(['r.arriving', 'r'])('keeps the files that have arrived when it is repeated at %s', async (id) => {
    const { engine, swap, files } = beginSwap();
    await swap();
    engine.ensure('pg').stamp = { id, movedTo: '' };
    expect(await swap()).toBe('');
    expect(files()).toEqual({ pg: 'new', [SCRATCH]: '', [ASIDE]: 'old' });
  });
});
