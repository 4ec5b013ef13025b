import { beforeEach, describe, expect, it } from 'vitest';

import { create, NodeSchema } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { by } from '../../../store/index.js';
import { Fleet, type FakeMachine } from './fleet.test-helper.js';

const RESTORE = '--context prod node add root@m1 --restore /recovery.env';
const CHANGES = ['m1 install', 'm1 config', 'm1 restore', 'm1 setup', 'm1 unlock', 'context prod'];

let fleet: Fleet;
let m1: FakeMachine;

beforeEach(async () => {
  fleet = new Fleet();
  m1 = fleet.add('m1');
  fleet.unlockKey = 'SWMKEY-1-key';
  fleet.backup = {
    isKept: false,
    createdMs: 0,
    flags: ['--listen-users', ':2376'],
    unlockKey: fleet.unlockKey,
    formerManagerIds: ['lost'],
    images: ['swarmkit.invalid/shop-web:1'],
    missingImages: [],
  };
  await fleet.world.disk.writeFileAtomic('/recovery.env', Buffer.from('keys'), 0o600);
  for (const id of ['lost', 'worker']) {
    await fleet.world.put('node', create(NodeSchema, { id, spec: {}, description: { hostname: id } }));
  }
});

describe('node add --restore', () => {
  it('makes an unlocked manager with the old flags and limited logs, and removes only the lost managers', async () => {
    const { code, err } = await fleet.run(RESTORE);
    expect(code, err).toBe(0);
    expect(err).toMatch(/with 1 built image.*removing the lost manager lost.*data restore --all/s);
    // The nodes have yet to return or to count as down, so nobody knows whether a service waits.
    expect(err).toMatch(/to see whether services wait.*cluster doctor.*if nodes were lost.*data restore --all/s);
    expect([fleet.changes, m1.flags]).toEqual([CHANGES, ['--listen-users', ':2376']]);
    expect(m1.engineConfig).toContain('max-size');
    expect(
      fleet.world.store
        .view((tx) => tx.find('node', by.all()))
        .map(({ id }) => id)
        .sort(),
    ).toEqual(['m1', 'worker']);
  });

  it.each(CHANGES.map((change, at) => [change, at + 1] as const))(
    'continues after it was cut off at %s',
    async (_, count) => {
      fleet.changesMax = count;
      expect((await fleet.run(RESTORE)).err).toContain('The same command resumes from here');
      fleet.changesMax = Infinity;
      const { code, err } = await fleet.run(RESTORE);
      expect([code, fleet.changes], err).toEqual([0, CHANGES]);
    },
  );

  it('does not suggest joining the lost swarm if the context points to it', async () => {
    fleet.contexts.set('old', 'ssh://root@lost');
    const { err } = await fleet.run('--context old node add root@m1 --restore /recovery.env');
    expect(err).toContain('choose another name with --context NAME. Nothing was changed');
  });

  it('changes nothing if the backup cannot be read', async () => {
    fleet.backup = refusal('the password does not open the repository');
    expect(await fleet.run(RESTORE)).toMatchObject({ code: 1, err: expect.stringContaining('the password does not') });
    expect([fleet.changes, m1.staged]).toEqual([[], undefined]);
  });

  it.each([
    ['--restore /missing', 'cannot read /missing'],
    ['--restore /recovery.env --key-file /missing', 'cannot read /missing'],
    ['--snapshot 12', 'need --restore'],
  ])('refuses %s', async (flags, text) => {
    expect(await fleet.run(`node add root@m1 ${flags}`)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
  });
});
