import { beforeEach, describe, expect, it } from 'vitest';

import { Fleet, type FakeMachine } from './fleet.test-helper.js';

const ALL = 'node upgrade w1 m1 m2 m3';
const CHANGES = ['m2', 'm3', 'm1', 'w1'].flatMap((name) => [`${name} install`, `${name} restart`]);

let fleet: Fleet;

beforeEach(() => {
  fleet = new Fleet();
});

/** Nodes that were set up from npm. Their names begin with the letter of their role. */
function swarmOf(names: string): (name: string) => FakeMachine {
  for (const name of names.split(' ')) {
    Object.assign(fleet.add(name), { role: name.startsWith('m') ? 'manager' : 'worker', running: 'npm' });
  }
  return (name) => fleet.machines.get(name)!;
}

async function run(command: string, code = 0): Promise<string> {
  const outcome = await fleet.run(command);
  expect(outcome.code, outcome.err).toBe(code);
  return outcome.err + outcome.out;
}

describe('node upgrade', () => {
  it('takes followers, the leader and workers in this order, and has nothing to do the next time', async () => {
    swarmOf('m1 m2 m3 w1');
    expect(await run(ALL)).toMatch(/Upgraded 4 of 4.*the report of m/s);
    expect(await run(ALL)).toContain('Nothing to do');
    expect(fleet.changes).toEqual(CHANGES);
  });

  it('updates the proxy after the last machine, and fails if that goes back', async () => {
    swarmOf('m1 m2 m3 w1')('m2').upgradeProxy = async () => ({ hasFailed: true, text: 'update rolled back\n' });
    expect(await run(ALL, 1)).toMatch(/w1 +back with.*m2: update rolled back.*but the proxy is not.*the report of m/s);
  });

  it.each(CHANGES.map((change, at) => [change, at + 1] as const))('continues after "%s"', async (_change, count) => {
    swarmOf('m1 m2 m3 w1');
    fleet.changesMax = count;
    expect(await run(ALL, 1)).toContain('run the same command again');
    fleet.changesMax = Infinity;
    await run(ALL);
    expect(fleet.changes).toEqual(CHANGES);
    expect([...fleet.machines.values()].filter(({ staged }) => staged !== undefined)).toEqual([]);
  });

  it('stops at the first machine that stays away, also when repeated, and can go back', async () => {
    const machine = swarmOf('m1 m2 m3 w1');
    await run(`${ALL} --package old`);
    fleet.changes.length = 0;
    machine('m2').failsWith = 'new';
    for (const _ of [1, 2]) {
      expect(await run(ALL, 1)).toMatch(/m2 has not come back.*\nnot touched: m3 m1 w1\n.*node upgrade m2 --package/s);
    }
    expect(fleet.changes).toEqual(['m2 install', 'm2 restart']);
    expect(await run('node upgrade m2 --package old')).toContain('back with 1 (build old)');
  });

  it("names npm's swarmd as the way back", async () => {
    swarmOf('m1 m2 m3 w1')('m2').failsWith = 'new';
    expect(await run(ALL, 1)).toContain('sudo /usr/lib/node_modules/swarmkit-ts/bin/swarmd setup --upgrade');
  });

  it.each([
    ['m1 m2 m3', 1],
    ['m1 m2 m3 m4', 1],
    ['m1 m2 m3 m4 m5', 0],
  ])('with m3 away among %s, restarts m2 only if the quorum stays', async (names, code) => {
    swarmOf(names)('m3').failsWith = 'npm';
    expect(await run('node upgrade m2', code)).toMatch(code === 0 ? /back with/ : /lose its quorum.* not reach m3/);
    expect(fleet.changes.length).toBe(code === 0 ? 2 : 0);
  });

  it('restarts a machine with a member of a replicated group only while the other members are healthy', async () => {
    swarmOf('m1 m2 m3 w1');
    const member = (name: string, nodeId?: string) => ({ group: 'shop/db', name, nodeId });
    fleet.members = [member('db1', 'm1'), member('db2', 'm2'), member('db3')];
    expect(await run('node upgrade m2', 1)).toContain('m2 was not restarted: it runs db2, whose group lacks db3');
    expect(fleet.changes).toEqual([]);
    await run('node upgrade m3');
    fleet.members = [member('db1', 'm1'), member('db2', 'm2'), member('db3', 'm3')];
    await run('node upgrade m2');
    expect(fleet.changes).toEqual(['m3 install', 'm3 restart', 'm2 install', 'm2 restart']);
  });

  it('looks at the quorum again just before the restart', async () => {
    const machine = swarmOf('m1 m2 m3');
    const install = machine('m2').install.bind(machine('m2'));
    machine('m2').install = () => ((machine('m3').failsWith = 'npm'), install());
    await run('node upgrade m2', 1);
    expect(fleet.changes).toEqual(['m2 install']);
  });

  it('begins with a manager that is down, even without a leader', async () => {
    swarmOf('m1 m2')('m2').failsWith = 'npm';
    await run('node upgrade m1 m2 --yes');
    expect(fleet.changes).toEqual(['m2 install', 'm2 restart', 'm1 install', 'm1 restart']);
  });

  it.each(['m1', 'm1 m2'])('asks before it pauses the swarm of %s', async (names) => {
    swarmOf(names);
    expect(await run(`node upgrade ${names}`, 2)).toMatch(/accepts no changes.*confirm with --yes/s);
    expect(fleet.changes).toEqual([]);
    Object.assign(fleet.world.terminal, { isInputTyped: true, typed: ['y'] });
    await run(`node upgrade ${names}`);
  });

  it('unlocks managers that come back locked', async () => {
    swarmOf('m1 m2 m3');
    fleet.unlockKey = 'SWMKEY-1-secret';
    expect(await run('node upgrade m1 m2 m3')).not.toContain('SWMKEY');
    expect(fleet.changes.slice(0, 4)).toEqual(['m2 install', 'm2 restart', 'm2 unlock', 'm3 install']);
  });

  it('skips stock nodes, and asks a stock manager about the swarm', async () => {
    swarmOf('m1 w1')('m1').running = undefined;
    expect(await run('node upgrade m1 w1')).toContain('m1: skipped: it runs stock Docker');
    expect(fleet.changes).toEqual(['w1 install', 'w1 restart']);
  });

  it('takes the word of a worker if no manager can be asked', async () => {
    swarmOf('m1 w1');
    expect(await run('node upgrade w1')).toContain('✔ w1  back with');
  });

  it('restarts no manager while no leader answers', async () => {
    swarmOf('m1 m2')('m2').failsWith = 'npm';
    expect(await run('node upgrade m1 --yes', 1)).toContain('m1 was not restarted: no leader answers');
    expect(fleet.changes).toEqual([]);
  });

  it('checks all machines before it changes one', async () => {
    const machine = swarmOf('m1 m2 m3 w1 w2');
    fleet.add('empty');
    machine('m3').facts = { processor: 'aarch64' };
    machine('w1').facts = { hasSocketUnit: false };
    machine('w2').facts = { docker: undefined, savedNodeId: 'foreign' };
    expect(await run('node upgrade m1 m2 m3 w1 w2 empty', 1)).toMatch(
      /4 reasons:\n.*m3: .*arm64.*\n.*w1: .*without Docker.*\n.*w2: .*same swarm.*\n.*empty: .*node add/,
    );
    expect(await run('node upgrade m1 unknown', 1)).toContain('unknown: ssh fails');
    expect(fleet.changes).toEqual([]);
  });
});

describe('node upgrade and earlier releases', () => {
  let machine: (name: string) => FakeMachine;

  /** The checkout has 0.15.0, as has m2, which comes first. The other machines have 0.16.0. */
  beforeEach(async () => {
    fleet.versions.set('npm', '0.15.0').set('new', '0.15.0').set('later', '0.16.0');
    machine = swarmOf('m1 m2 m3 w1');
    await run('node upgrade m1 m3 w1 --package later');
    fleet.changes.length = 0;
  });

  it.each([' --yes', ' --package new'])('refuses a downgrade before any machine changes:%s', async (flag) => {
    expect(await run(ALL + flag, 1)).toMatch(
      /m3: the package is release 0.15.0, and 0.16.0\S* works there.*m1: .*w1: /s,
    );
    expect([fleet.changes, machine('m2').staged]).toEqual([[], undefined]);
  });

  it('takes the printed way back after a failed upgrade', async () => {
    fleet.versions.set('broken', '0.17.0');
    machine('m3').failsWith = 'broken';
    const rollbackCommand =
      /to go back:\s+swarmctl (.*)/.exec(await run('node upgrade m3 --package broken', 1))?.[1] ?? '';
    fleet.versions.set('new', '0.14.0');
    expect(await run(rollbackCommand.replace('EARLIER_PACKAGE', 'new'), 1)).toContain('none before 0.15.0');
    expect(await run(rollbackCommand.replace('EARLIER_PACKAGE', 'later'))).toContain('back with 0.16.0');
  });

  it('installs another build of the same release', async () => {
    fleet.versions.set('new', '0.16.0');
    expect(await run(ALL)).toContain('Upgraded 4 of 4');
  });

  it('refuses a machine whose swarmd is too old for an upgrade in service', async () => {
    fleet.versions.set('npm', '0.14.0');
    expect(await run(`${ALL} --package later`, 1)).toMatch(/m2: it runs a swarmd older than 0.15.0.*managers first/s);
    expect(fleet.changes).toEqual([]);
  });
});
