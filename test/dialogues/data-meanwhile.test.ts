import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NAMESPACE_LABEL, type DataRecord } from '../../src/api/index.js';
import { dataRecord, oldCopyLabels, putDataRecord } from '../../src/features/data/model/index.js';
import { SeededRandom } from '../../src/sim/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const MOVE = 'data move pg --to w2';

let dialogue: ServiceDialogue;

const volumesOn = (node: string) => dialogue.world.host(node).executor.localVolumes;
const record = () => dialogue.world.store.view((tx) => dataRecord(tx, 'pg')) as DataRecord;
const overwrite = (change: Partial<DataRecord>) =>
  dialogue.world.store.update((tx) => putDataRecord(tx, new SeededRandom(1), { ...record(), ...change }));

/** Lets something happen when w2 begins to fill its copy. */
function duringCopy(event: () => unknown): void {
  const volumes = volumesOn('w2');
  const afterWrite = volumes.afterWrite.bind(volumes);
  volumes.afterWrite = async (signal) => {
    volumes.afterWrite = afterWrite;
    await event();
    return afterWrite(signal);
  };
}

// The volume pg is on w1, and its service is gone.
beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  for (const command of [
    'nodes w1',
    'service create --name db --image db:1 --volume pg:/pg --label com.swarmkit.data=stay',
    'advance 5s',
    'service rm db',
    'advance 10s',
    'nodes w2 w3',
  ]) {
    expect(await dialogue.answer(command)).not.toContain('swarmctl:');
  }
});

afterEach(() => dialogue.stop());

describe('a move', () => {
  it('does not switch to a copy that differs from its source', async () => {
    volumesOn('w1').canCopyLive = false;
    duringCopy(() => volumesOn('w2').ensure('pg').files.push('garbage'));
    expect(await dialogue.answer(MOVE)).toContain('differs from the source');
    expect(record().nodeId).toBe('w1');
  });

  it('does not switch if the volume has got another node during the copy', async () => {
    duringCopy(() => overwrite({ nodeId: 'w3' }));
    expect(await dialogue.answer(MOVE)).toContain('changed meanwhile');
    expect(record().nodeId).toBe('w3');
  });

  it('does not switch if its mark was taken from the record, so that tasks may have written', async () => {
    volumesOn('w1').canCopyLive = false;
    duringCopy(() => overwrite({ movingTo: '' }));
    expect(await dialogue.answer(MOVE)).toContain('changed meanwhile');
    expect(record().nodeId).toBe('w1');
  });

  it('lets no task start if the copy is removed at the switch', async () => {
    const volumes = volumesOn('w2');
    const inspect = volumes.inspect.bind(volumes);
    volumes.inspect = (name, signal) => {
      if (record().arriving) volumes.volumes.delete('pg');
      return inspect(name, signal);
    };
    expect(await dialogue.answer(MOVE)).toContain('the copy of pg was removed from w2');
    expect(record().arriving).toBe(true);
  });

  it('replaces no volume that has appeared on the target since the checks', async () => {
    const volumes = volumesOn('w2');
    const measure = volumes.measure.bind(volumes);
    volumes.measure = async (name, signal) => {
      const measured = await measure(name, signal);
      volumes.volumes.set('pg', { labels: {}, files: ['mine'], mounts: [] });
      return measured;
    };
    expect(await dialogue.answer(MOVE)).toContain('exists already');
    await dialogue.answer('advance 30s');
    expect(volumes.volumes.get('pg')?.files).toEqual(['mine']);
  });
});

describe('data prune', () => {
  const FIRST = 'a.swarmkit-old-20270101-000000';
  const SECOND = 'b.swarmkit-old-20270101-000000';
  const setAside = (name: string) => volumesOn('w2').ensure(name, oldCopyLabels('files', ''));

  it('deletes only the copies that are named', async () => {
    for (const name of [FIRST, SECOND]) setAside(name);
    expect(await dialogue.answer(`data prune ${FIRST} typo --yes`)).toContain('found no old copy typo');
    expect([...volumesOn('w2').volumes.keys()]).toEqual([FIRST, SECOND]);
    await dialogue.answer(`data prune ${FIRST} --yes`);
    expect([...volumesOn('w2').volumes.keys()]).toEqual([SECOND]);
  });
});

describe('stack rm --volumes', () => {
  const REMOVE = 'stack rm app --volumes';

  beforeEach(async () => {
    volumesOn('w1').volumes.set('pg', { labels: { [NAMESPACE_LABEL]: 'app' }, files: ['row'], mounts: [] });
    await overwrite({ stack: 'app' });
  });

  it.each([
    ['n', true],
    ['y', false],
  ])('follows the answer %s', async (answer, isKept) => {
    dialogue.typed = answer;
    expect(await dialogue.answer(REMOVE)).toContain('delete volume pg on w1');
    expect(volumesOn('w1').volumes.has('pg')).toBe(isKept);
  });

  it('deletes no volume that it has listed as kept, even if the reason is gone by the answer', async () => {
    await overwrite({ externalIn: ['app'] });
    dialogue.typed = () => overwrite({ externalIn: [] }).then(() => 'y');
    expect(await dialogue.answer(REMOVE)).toContain('keep volume pg on w1');
    expect(volumesOn('w1').volumes.has('pg')).toBe(true);
  });
});
