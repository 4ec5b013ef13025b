import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { thisWorkstation } from '../../../cli/swarmctl/process-machines.js';
import { SimClock } from '../../../sim/index.js';
import { Fleet, packageNamed } from './fleet.test-helper.js';
import { choosePackage } from './packages.js';

const ALL = ['a_amd64.deb', 'a_amd64.tar.gz', 'a_arm64.deb', 'a_arm64.tar.gz'];
const INSTALLED = { version: '1', build: 'b', architecture: 'amd64' };

function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(`${tmpdir()}/packages-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(`${folder}/${name}`, text);
  return folder;
}

it.each([
  [{}, ALL, 'a_amd64.deb'],
  [{ processor: 'aarch64', hasDpkg: false }, ALL, 'a_arm64.tar.gz'],
  [{ installed: INSTALLED }, ALL, 'a_amd64.tar.gz'],
  [{}, ['a_amd64.tar.gz'], 'a_amd64.tar.gz'],
  [{}, ['renamed.deb'], 'renamed.deb'],
  [{ isInDpkg: true }, ['a_amd64.tar.gz'], 'it needs a package for amd64 (.deb), and there is only a_amd64.tar.gz'],
  [{}, ['a_amd64.deb', 'b_amd64.deb'], 'several packages match'],
  [{}, [], 'none was found: make it with "npm run package"'],
])('chooses for %j among %j', async (facts, names, wanted) => {
  const chosen = choosePackage(names.map(packageNamed), { ...(await new Fleet().add('m1').gatherFacts()), ...facts });
  expect(typeof chosen === 'string' ? chosen : chosen.name).toContain(wanted);
});

it('refuses a package that differs from the checksum beside it', async () => {
  const folder = folderWith({ 'swarmkit-ts_1_amd64.deb': 'x', 'swarmkit-ts_1_arm64.deb': 'y', 'other_amd64.deb': '' });
  execFileSync('sh', ['-c', 'sha256sum *.deb >SHA256SUMS; echo >>swarmkit-ts_1_arm64.deb'], { cwd: folder });
  const [good, damaged, other] = await thisWorkstation(new SimClock()).packages(folder);
  expect((await good?.open())?.path).toBe(`${folder}/swarmkit-ts_1_amd64.deb`);
  await expect(damaged?.open()).rejects.toThrow('differs from its checksum');
  expect(other).toBeUndefined();
});

it('refuses a path without a package', async () => {
  const folder = folderWith({ 'notes.txt': '' });
  for (const path of [folder, `${folder}/notes.txt`, `${folder}/absent.deb`]) {
    await expect(thisWorkstation(new SimClock()).packages(path)).rejects.toThrow('name a .deb or .tar.gz');
  }
});

it('packs the tarball from which it runs', async () => {
  const home = folderWith({ 'build.json': JSON.stringify(INSTALLED), 'install.sh': '', 'a.cjs.compiled': '' });
  const [own] = await thisWorkstation(new SimClock(), home).packages(undefined);
  const listed = execFileSync('tar', ['-tf', (await own!.open()).path], { encoding: 'utf8' });
  expect(listed.trim().split('\n').sort()).toEqual([
    'swarmkit-ts/',
    'swarmkit-ts/build.json',
    'swarmkit-ts/install.sh',
  ]);
});
