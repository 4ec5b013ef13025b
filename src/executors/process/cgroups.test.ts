import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, rmdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { needs } from '../../base/needs.test-helper.js';
import { create, ResourceRequirementsSchema } from '../../api/index.js';
import { SystemClock } from '../../platform/clock.js';
import { Cgroups } from './cgroups.js';
import { NEVER, World, linesOf, shell } from './process.test-helper.js';

const LIMITS = { memoryBytes: 1_048_576n, nanoCpus: 1_500_000_000n, pids: 9n };
const NONE = { memoryBytes: 0n, nanoCpus: 0n, pids: 0n };
const CLOCK = new SystemClock();
const LIVE = '/sys/fs/cgroup';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'swarmkit-cgroup-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function content(...path: readonly string[]): string {
  return readFileSync(join(root, ...path), 'utf8');
}

describe('control groups', () => {
  it('of version 2 hold all limits in one group', async () => {
    writeFileSync(join(root, 'cgroup.controllers'), 'memory cpu pids');
    const files = await new Cgroups(root, CLOCK).create('t1', LIMITS);
    expect(files).toEqual([join(root, 'swarmkit-ts', 't1', 'cgroup.procs')]);
    expect(content('swarmkit-ts', 't1', 'memory.max')).toBe('1048576');
    expect(content('swarmkit-ts', 't1', 'cpu.max')).toBe('150000 100000');
    expect(content('swarmkit-ts', 't1', 'pids.max')).toBe('9');
    expect(content('cgroup.subtree_control')).toBe('+memory +cpu +pids');
    expect(content('swarmkit-ts', 'cgroup.subtree_control')).toBe('+memory +cpu +pids');
  });

  it('of version 2 are below the group that systemd delegates, and are also found at the top', async () => {
    const unit = join('system.slice', 'swarmd.service');
    writeFileSync(join(root, 'cgroup.controllers'), 'memory cpu pids');
    mkdirSync(join(root, unit, 'swarmd'), { recursive: true });
    writeFileSync(join(root, unit, 'cgroup.procs'), '77\n');
    const [earlier = ''] = await new Cgroups(root, CLOCK, `0::/${unit}\n`).create('t0', LIMITS);
    writeFileSync(earlier, '');
    const cgroups = new Cgroups(root, CLOCK, `0::/${unit}/swarmd\n`);
    expect(await cgroups.create('t1', LIMITS)).toEqual([join(root, unit, 'swarmkit-ts', 't1', 'cgroup.procs')]);
    expect(content(unit, 'cgroup.subtree_control')).toBe('+memory +cpu +pids');
    expect(content(unit, 'swarmd', 'cgroup.procs')).toBe('77');
    expect(cgroups.entrances('t0')).toEqual([join(root, 'swarmkit-ts', 't0', 'cgroup.procs')]);
  });

  it('allow as much swap as memory, if the kernel counts it', async () => {
    writeFileSync(join(root, 'cgroup.controllers'), 'memory cpu pids');
    mkdirSync(join(root, 'swarmkit-ts', 't1'), { recursive: true });
    writeFileSync(join(root, 'swarmkit-ts', 't1', 'memory.swap.max'), 'max');
    await new Cgroups(root, CLOCK).create('t1', LIMITS);
    expect(content('swarmkit-ts', 't1', 'memory.swap.max')).toBe('1048576');
  });

  it('of version 1 hold each limit in a group of its controller', async () => {
    for (const controller of ['memory', 'cpu', 'pids']) mkdirSync(join(root, controller));
    const files = await new Cgroups(root, CLOCK).create('t1', LIMITS);
    expect(files).toHaveLength(3);
    expect(content('memory', 'swarmkit-ts', 't1', 'memory.limit_in_bytes')).toBe('1048576');
    expect(content('cpu', 'swarmkit-ts', 't1', 'cpu.cfs_quota_us')).toBe('150000');
    expect(content('pids', 'swarmkit-ts', 't1', 'pids.max')).toBe('9');
  });

  it('are not made for a task without limits', async () => {
    expect(await new Cgroups(root, CLOCK).create('t1', NONE)).toEqual([]);
    expect(existsSync(join(root, 'swarmkit-ts'))).toBe(false);
  });

  it('that cannot be created reject the task and name its fields', async () => {
    writeFileSync(join(root, 'cgroup.controllers'), '');
    writeFileSync(join(root, 'swarmkit-ts'), 'in the way');
    const cgroups = new Cgroups(root, CLOCK);
    await expect(cgroups.create('t1', LIMITS)).rejects.toThrow(
      'resources.limits.memory_bytes, resources.limits.nano_cpus, pids_limit: not possible on this machine: ',
    );
    await expect(cgroups.create('t2', NONE)).resolves.toEqual([]);
  });
});

describe('limits of a task', () => {
  let world: World;
  beforeEach(() => {
    world = new World();
  });
  afterEach(() => world.dispose());

  it(
    'are named when the kernel kills it for its memory',
    needs('the right to create control groups', canLimit()),
    async () => {
      const task = shell('exec tail /dev/zero');
      const resources = create(ResourceRequirementsSchema, { limits: { memoryBytes: 16n << 20n } });
      const controller = await world.run({ ...task, spec: task.spec && { ...task.spec, resources } });
      await expect(controller.wait(NEVER)).rejects.toThrow('(137): killed for lack of memory: its limit is 16 MiB');
      await controller.remove(NEVER);
    },
  );

  it('are enforced', needs('the right to create control groups', canLimit()), async () => {
    const task = shell('for i in 1 2 3 4 5 6 7 8; do sleep 60 & done; echo reached', { pidsLimit: 4n });
    const controller = await world.run(task);
    await expect(controller.wait(NEVER)).rejects.toThrow('non-zero exit');
    const lines = await linesOf(controller);
    expect(lines.join('')).toMatch(/fork/i);
    expect(lines).not.toContain('reached\n');
    await controller.remove(NEVER);
  });

  it(
    'leave no control group behind, even if processes end slowly',
    needs('the right to create control groups', canLimit()),
    async () => {
      const cgroups = new Cgroups(LIVE, CLOCK);
      const id = `test${process.pid}`;
      const [file = ''] = await cgroups.create(id, { ...NONE, pids: 100n });
      const line = `echo 0 >${file}; for i in 1 2 3 4 5 6 7 8; do setsid sleep 60 & done`;
      execFileSync('/bin/sh', ['-c', line], { stdio: 'ignore' });
      await cgroups.remove(id);
      expect(existsSync(dirname(file))).toBe(false);
    },
  );
});

/** Whether this machine allows groups that limit the number of processes. */
function canLimit(): boolean {
  const folder = [join(LIVE, 'pids'), LIVE].find((path) => existsSync(join(path, 'cgroup.procs')));
  if (process.getuid?.() !== 0 || folder === undefined) return false;
  const probe = join(folder, `swarmkit-ts-probe-${process.pid}`);
  try {
    mkdirSync(probe);
    const possible = existsSync(join(probe, 'pids.max'));
    rmdirSync(probe);
    return possible;
  } catch {
    return false;
  }
}
