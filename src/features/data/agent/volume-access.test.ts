import type { MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import type { Executor } from '../../../agent/exec/index.js';
import { create, StandbyOrder_Step, VolumeAccessSchema } from '../../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import type { TunnelPart } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { SimVolumes } from '../../../sim/local-volumes.js';
import { volumeAccess } from './volume-access.js';
import { VolumeInspector } from './volume-inspector.js';

type Action = NonNullable<MessageInitShape<typeof VolumeAccessSchema>['action']>;

const SEND: Action = { case: 'send', value: true };
const MOVE_OUT: Action = {
  case: 'standby',
  value: { step: StandbyOrder_Step.MOVE_OUT, volumes: [{ name: 'pg', stampId: 'stamp' }] },
};
const RESERVE: Action = { case: 'reserve', value: { moveId: 'm' } };
const TAKE: Action = { case: 'takeStandby', value: 'm' };
const stamp = (movedTo: string): Action => ({ case: 'stamp', value: { movedTo } });

function begin() {
  const clock = new SimClock();
  const engine = new SimVolumes(clock);
  Object.assign(engine.ensure('pg'), { stamp: { id: 'stamp', movedTo: '' } }).files.push('row');
  const inspector = new VolumeInspector(engine.stamps, { clock, random: new SeededRandom(1), log: SILENT_LOGGER });
  const handle = volumeAccess({ localVolumes: engine } as unknown as Executor, inspector, (_, load) => load());
  /** Returns the error, if any. */
  const start = (action: Action, { volume = 'pg', beforeEnd = (): unknown => undefined } = {}) => {
    async function* input() {
      yield { case: 'copyPass', value: { isFinal: true } } as TunnelPart;
      beforeEnd();
      yield { case: 'endOfInput', value: {} } as TunnelPart;
    }
    const output = handle(create(VolumeAccessSchema, { volume, action }), input(), NEVER);
    return Array.fromAsync(output).then(() => '', String);
  };
  const ask: typeof start = async (...request) => {
    const outcome = start(...request);
    await clock.advance(5_000);
    return outcome;
  };
  return { engine, start, ask };
}

it('takes no path for a volume', async () => {
  const { engine, ask } = begin();
  engine.ensure('../pg');
  expect(await ask({ case: 'remove', value: true }, { volume: '../pg' })).toContain('must be a name');
  expect(engine.volumes.has('../pg')).toBe(true);
});

it.each([SEND, MOVE_OUT])('$case sends no empty volume in place of one that is gone', async (action) => {
  const { engine, ask } = begin();
  engine.volumes.clear();
  expect(await ask(action)).toMatch(/volume pg is (gone|not the recorded one)/);
  expect(engine.volumes.size).toBe(0);
});

it.each([SEND, MOVE_OUT])('$case fails if a container uses the volume at the last moment', async (action) => {
  const { engine, ask } = begin();
  const beforeEnd = () => engine.ensure('pg').mounts.push('mine');
  expect(await ask(action, { beforeEnd })).toContain('container mine has used volume pg');
});

it.each<[string, Action[], string | undefined]>([
  ['it has just been sent', [SEND], 'row'],
  ['its changes have just been sent', [MOVE_OUT], 'row'],
  ['it was never sent', [], undefined],
  ['it was sent in a move that failed', [SEND, stamp('')], undefined],
])('vouches for an outdated copy only right after its move: %s', async (_, earlier, fingerprint) => {
  const { engine, ask } = begin();
  for (const action of [...earlier, stamp('w2')]) expect(await ask(action)).toBe('');
  expect(engine.ensure('pg').stamp?.fingerprint).toBe(fingerprint);
});

it('does not vouch for a copy that could not be sent whole', async () => {
  const { engine, ask } = begin();
  await ask(SEND, { beforeEnd: () => engine.ensure('pg').mounts.push('mine') });
  await ask(stamp('w2'));
  expect(engine.ensure('pg').stamp).toMatchObject({ movedTo: 'w2' });
  expect(engine.ensure('pg').stamp?.fingerprint).toBeUndefined();
});

it('lets no clean-up overtake the copy that it undoes', async () => {
  const { engine, start, ask } = begin();
  const copying = start({ case: 'receive', value: { moveId: 'm', replace: true, aside: 'pg.swarmkit-old-1' } });
  const undoing = ask({ case: 'settle', value: '' });
  expect(await Promise.all([copying, undoing])).toEqual(['', '']);
  expect([...engine.volumes].map(([name, { files }]) => [name, files])).toEqual([['pg', ['row']]]);
});

describe('the target of a move', () => {
  const STANDBY = 'pg.swarmkit-standby';

  /** It has the move's round in a standby from before. */
  async function target() {
    const { engine, ask } = begin();
    engine.volumes.clear();
    engine.ensure(STANDBY).files.push('row', 'other row');
    await engine.standbys.adopt(STANDBY, { id: 'm', atMs: 1, copyId: 'c', serverImage: '' });
    expect(await ask(RESERVE)).toBe('');
    return { engine, ask, contents: () => [...engine.volumes].map(([name, { files }]) => [name, files]) };
  }

  it.each([
    ['m', 'pg'],
    ['', STANDBY],
  ])('has the files only once, after it has settled the move "%s": in %s', async (keptMoveId, holder) => {
    const { ask, contents } = await target();
    expect([await ask(TAKE), await ask({ case: 'settle', value: keptMoveId })]).toEqual(['', '']);
    expect(contents()).toEqual([[holder, ['row', 'other row']]]);
  });

  it('takes no standby with another round', async () => {
    const { engine, ask } = await target();
    await engine.standbys.adopt(STANDBY, { id: 'earlier', atMs: 1, copyId: 'c', serverImage: '' });
    expect(await ask(TAKE)).toContain('has removed the copy of pg');
  });

  it('sets aside what a container has written into the empty volume', async () => {
    const { engine, ask, contents } = await target();
    engine.ensure('pg').files.push('mine');
    expect(await ask(TAKE)).toContain('has used volume pg during the move');
    await ask({ case: 'settle', value: '' });
    expect(contents()).toEqual([
      [STANDBY, ['row', 'other row']],
      [expect.stringContaining('pg.swarmkit-old-'), ['mine']],
    ]);
  });
});
