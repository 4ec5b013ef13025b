import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';

import { expect, it, onTestFinished } from 'vitest';

import { measureCgroup, usageCgroupIn } from './cgroup-usage.js';

const ID = 'c0ffee';

function measure(cgroups: string, files: Readonly<Record<string, string>>) {
  const root = mkdtempSync(`${tmpdir()}/cgroups-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, text);
  }
  const cgroup = usageCgroupIn(cgroups, ID, root);
  return cgroup && measureCgroup(cgroup);
}

function filesOfVersion2(path: string): Record<string, string> {
  return {
    [`${path}/cpu.stat`]: 'usage_usec 2500\nuser_usec 2000\n',
    [`${path}/memory.current`]: '9000\n',
    [`${path}/memory.stat`]: 'active_file 5\ninactive_file 1000\n',
  };
}

it.each([`/docker/${ID}`, `/system.slice/docker-${ID}.scope`])('measures %s in both versions of cgroups', (path) => {
  const sample = { cpuMs: 2.5, memoryBytes: 8000 };
  const filesOfVersion1 = {
    [`/cpuacct${path}/cpuacct.usage`]: '2500000\n',
    [`/memory${path}/memory.usage_in_bytes`]: '9000\n',
    [`/memory${path}/memory.stat`]: 'inactive_file 7\ntotal_inactive_file 1000\n',
  };
  expect(measure(`4:memory:${path}\n2:cpu,cpuacct:${path}\n0::${path}\n`, filesOfVersion1)).toEqual(sample);
  expect(measure(`0::${path}\n`, filesOfVersion2(path))).toEqual(sample);
  expect(measure(`0::${path}/init.scope\n`, filesOfVersion2(path))).toEqual(sample);
});

it('measures neither the cgroup of another process, nor one without a memory controller', () => {
  expect(measure('0::/user.slice\n', filesOfVersion2('/user.slice'))).toBeUndefined();
  expect(measure(`0::/${ID}\n`, { [`/${ID}/cpu.stat`]: 'usage_usec 2500\n' })).toBeUndefined();
});
