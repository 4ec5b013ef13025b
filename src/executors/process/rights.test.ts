import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NEEDS_PRIVILEGES } from '../../base/needs.test-helper.js';
import { capabilitySet } from './capabilities.js';
import { launchersOf } from './launchers.js';
import { NEVER, World, linesOf, shell } from './process.test-helper.js';

const everything = (): boolean => true;
const set = (capabilityAdd: string[], capabilityDrop: string[], has = everything) =>
  capabilitySet({ capabilityAdd, capabilityDrop }, has);

describe('capabilities', () => {
  it.each([
    [[], [], undefined],
    [['CAP_NET_ADMIN'], [], undefined],
    [[], ['CAP_CHOWN', 'kill'], '-chown,-kill'],
    [['chown'], ['CAP_CHOWN', 'KILL'], '-kill'],
    [['ALL'], ['KILL'], undefined],
    [['NET_BIND_SERVICE'], ['ALL'], '-all,+net_bind_service'],
    [['ALL'], ['ALL'], undefined],
  ])('added %j and dropped %j are %s for setpriv', (added, dropped, expected) => {
    expect(set(added, dropped)).toBe(expected);
  });

  it('that are unknown, or that the agent lacks, reject the task and name the field', () => {
    expect(() => set(['CAP_FLY'], [])).toThrow('capability_add: unknown capability "CAP_FLY"');
    expect(() => set([], ['x'])).toThrow('capability_drop: unknown capability "x"');
    expect(() => set(['SYS_ADMIN'], [], () => false)).toThrow(
      'capability_add: not possible on this machine: the agent itself does not have sys_admin',
    );
    expect(() => set([], ['ALL'], () => false)).toThrow('capability_drop: not possible on this machine');
  });
});

it('the hostname is set before the privileges for it are dropped', () => {
  const launchers = launchersOf(
    { account: undefined, noNewPrivileges: false, capabilities: '-all,+chown', hostname: 'h', ulimits: [] },
    (program) => `/x/${program}`,
  );
  expect(launchers.slice(0, 2)).toEqual(['/x/unshare', '--uts']);
  expect(launchers.slice(-3)).toEqual(['/x/setpriv', '--bounding-set=-all,+chown', '--inh-caps=-all']);
});

describe('a process of root', NEEDS_PRIVILEGES, () => {
  let world: World;
  beforeEach(() => {
    world = new World();
  });
  afterEach(() => world.dispose());

  async function output(...given: Parameters<typeof shell>): Promise<string> {
    const controller = await world.run(shell(...given));
    await controller.wait(NEVER);
    return (await linesOf(controller)).join('');
  }

  it('has its own hostname, and the machine keeps its own', async () => {
    const before = hostname();
    expect(await output('cat /proc/sys/kernel/hostname; echo $HOSTNAME', { hostname: 'of-task.1' })).toBe(
      'of-task.1\nof-task.1\n',
    );
    expect(hostname()).toBe(before);
    await expect(world.run(shell('true', { hostname: 'a b' }))).rejects.toThrow('hostname: "a b" is not a valid');
  });

  it('lacks the capabilities that it drops', async () => {
    const container = { capabilityDrop: ['ALL'], capabilityAdd: ['CAP_CHOWN', 'CAP_KILL'] };
    expect(await output('grep -e CapEff -e CapBnd /proc/self/status', container)).toBe(
      'CapEff:\t0000000000000021\nCapBnd:\t0000000000000021\n',
    );
  });

  it('has the oom_score_adj of its spec, or else that of the agent', async () => {
    const own = readFileSync('/proc/self/oom_score_adj', 'latin1');
    expect(await output('cat /proc/self/oom_score_adj', { oomScoreAdj: 321n })).toBe('321\n');
    expect(await output('cat /proc/self/oom_score_adj')).toBe(own);
    await expect(world.run(shell('true', { oomScoreAdj: 1001n }))).rejects.toThrow('oom_score_adj: must be between');
  });
});
