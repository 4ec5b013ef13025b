import { spawnSync } from 'node:child_process';

import { expect, it } from 'vitest';

import { NEVER } from '../../base/index.js';
import type { PackageFile } from '../../features/machines/client/machine.js';
import { parseSshTarget } from '../../features/machines/client/ssh-target.js';
import { NO_NETWORKS } from '../../features/machines/client/survey.js';
import { SimClock } from '../../sim/index.js';
import { logIn } from './ssh-machine.js';
import type { ScriptResult } from './ssh.js';

const DEB = { kind: 'deb', name: 'a.deb' } as PackageFile;
/** The words of dpkg 1.21. */
const LOCKED = `dpkg: error: dpkg frontend lock was locked by another process with pid 77
Note: removing the lock file is always wrong, can damage the locked area
and the entire system. See <https://wiki.debian.org/Teams/Dpkg/FAQ#db-lock>.`;

function machineWith(answer: (script: string) => Partial<ScriptResult>, clock = new SimClock()) {
  const shell = {
    run: async (script: string) => ({ code: 0, out: 'login as root', err: '', ...answer(script) }),
    contextObstacle: async () => undefined,
    [Symbol.asyncDispose]: async () => undefined,
  };
  return logIn(parseSshTarget('m1'), shell, clock, NEVER);
}

it.each([
  [5, 'installed'],
  [20, expect.stringContaining('locked by another process')],
])("waits for a program that holds dpkg's lock for %i minutes, and names it once", async (minutes, outcome) => {
  const [clock, remarks] = [new SimClock(), [] as string[]];
  const freeAtMs = clock.monotonicMs() + minutes * 60_000;
  const machine = await machineWith((script) => {
    if (script.includes('/proc/77/comm')) return { out: 'apt-get\n' };
    return script.includes('dpkg --install') && clock.monotonicMs() < freeAtMs ? { code: 1, err: LOCKED } : {};
  }, clock);
  const ended = machine.install(DEB, ({ text }) => void remarks.push(text)).then(() => 'installed', String);
  await clock.advance(16 * 60_000);
  expect(await ended).toEqual(outcome);
  expect(remarks).toEqual(["waiting up to 15 minutes for apt-get (process 77), which holds dpkg's lock"]);
});

it('takes from the staged program that a machine can have no networks', async () => {
  const out = `${NO_NETWORKS}nft refuses the rules\nmkdir -p /etc\n`;
  const machine = await machineWith((script) => (script.includes('--dry-run') ? { out } : {}));
  expect(await machine.setupObstacle(true)).toMatch(/^nft refuses the rules: upgrade/);
});

it.each([
  ['return 124', "timed out: check the machine's load"],
  ['echo no space >&2; return 255', 'failed: no space'],
])('says why a node has not started, if its command does this: %s', async (command, reason) => {
  const machine = await machineWith((script) => {
    const [change] = /said=.*/s.exec(script) ?? [];
    if (change === undefined) return {};
    const commands = `timeout() { ${command}; }; systemctl() { :; }`;
    const { status, stderr } = spawnSync('sh', ['-ec', `${commands}; ${change}`], { encoding: 'utf8' });
    return { code: status ?? 1, err: stderr };
  });
  await expect(machine.init('192.0.2.1')).rejects.toThrow(`m1: creating the swarm ${reason}`);
  await expect(machine.join('192.0.2.1', [], 'token')).rejects.toThrow(`m1: joining ${reason}`);
  await expect(machine.unlock('key')).rejects.toThrow(`m1: unlocking ${reason}`);
});

it("names sudo's requiretty", async () => {
  const answer = { code: 1, out: '', err: 'sudo: sorry, you must have a tty to run sudo\n' };
  await expect(machineWith(() => answer)).rejects.toThrow('turn requiretty off');
});
