import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rmdir, writeFile } from 'node:fs/promises';

import { expect, it, onTestFinished } from 'vitest';

import { freeze, freezerIn, isFrozen, thaw } from './freezer.js';

it.each([
  ['0::/system.slice/docker-c0ffee.scope/init.scope', '/sys/fs/cgroup/system.slice/docker-c0ffee.scope/cgroup.freeze'],
  ['6:freezer:/docker/c0ffee\n0::/docker/c0ffee', '/sys/fs/cgroup/freezer/docker/c0ffee/freezer.state'],
  ['0::/system.slice/ssh.service', undefined],
  ['0::/../docker-c0ffee.scope', undefined],
])("takes only the container's own cgroup from %j", (cgroups, path) => {
  expect(freezerIn(cgroups, 'c0ffee')).toBe(path);
});

const HIERARCHIES = [
  ['/sys/fs/cgroup', 'cgroup.freeze'],
  ['/sys/fs/cgroup/unified', 'cgroup.freeze'],
  ['/sys/fs/cgroup/freezer', 'freezer.state'],
].filter(([root]) => existsSync(`${root}/cgroup.procs`));

it.for(HIERARCHIES)('freezes and thaws a process in %s', async ([root, file], { skip }) => {
  const group = await mkdtemp(`${root}/swarmkit-freezer-`).catch(() => skip('needs the right to create a cgroup'));
  const [child, freezer] = [spawn('cat'), `${group}/${file}`];
  onTestFinished(async () => {
    await thaw(freezer);
    child.kill();
    await once(child, 'exit');
    await rmdir(group);
  });
  await writeFile(`${group}/cgroup.procs`, `${child.pid}`);
  await freeze(freezer, 60_000);
  child.stdin.write('a');
  expect([await isFrozen(freezer), child.stdout.readableLength]).toEqual([true, 0]);
  await thaw(freezer);
  expect([String(await once(child.stdout, 'data')), await isFrozen(freezer)]).toEqual(['a', false]);
});
