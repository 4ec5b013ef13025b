import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

import { expect, it, onTestFinished, vi } from 'vitest';

/** An npm that installs version 2 of two packages. With a stuck network, not even Ctrl-C ends it. */
const NPM = `#!/bin/sh
echo "$1$npm_config_global" | tee -a "$ROOT/calls"
[ -z "$SLOW" ] || sleep 1
[ "$1" = ci ] || exit 0
trap '' INT
rm -rf node_modules
mkdir -p node_modules/tool node_modules/library
[ "$NETWORK" != off ] || exit 1
if [ "$NETWORK" = stuck ]; then echo $$ >"$ROOT/npm.pid"; sleep 1000; fi
for name in tool library; do echo '{ "version": "2" }' >node_modules/$name/package.json; done
touch node_modules/.package-lock.json
`;

const PACKAGES = {
  'node_modules/tool': { version: '2', dev: true },
  'node_modules/library': { version: '2' },
  'node_modules/linked': { resolved: 'scripts/linked', link: true },
  'scripts/linked': { name: 'linked', dev: true },
  'node_modules/foreign': { version: '2', optional: true, os: ['aix'], cpu: ['ppc64'] },
};

const INSTALLED = {
  'node_modules/.package-lock.json': '',
  'node_modules/tool/package.json': '{ "version": "2" }',
  'node_modules/library/package.json': '{ "version": "2" }',
};

const BUSY_MACHINE_MS = 60_000;

function checkout(more: Readonly<Record<string, string>> = {}, name = 'setup-'): string {
  const root = mkdtempSync(`${tmpdir()}/${name}`);
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const files = {
    'npm/npm': NPM,
    'package-lock.json': JSON.stringify({ packages: PACKAGES }),
    ...more,
    ...Object.fromEntries(
      ['buf.gen.yaml', 'package.json', 'tsconfig.json', 'tsconfig.build.json', 'proto/a', 'src/a']
        .concat(
          'scripts/bundle.mjs',
          'scripts/bundle-codecs.mjs',
          'scripts/bundle-modules.mjs',
          'scripts/bundle-page.mjs',
          'scripts/generate-codecs.ts',
          'scripts/generate-scripts.ts',
          'scripts/package/licences.ts',
          'scripts/prune-types.mjs',
        )
        .map((name) => [name, '']),
    ),
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(`${root}/${name}`), { recursive: true });
    writeFileSync(`${root}/${name}`, text, { mode: 0o755 });
  }
  for (const name of ['setup', 'prepare', 'dependencies', 'steps', 'children', 'commit', 'checkout-lock']) {
    copyFileSync(fileURLToPath(new URL(`${name}.mjs`, import.meta.url)), `${root}/scripts/${name}.mjs`);
  }
  return root;
}

const envIn = (root: string) => ({ ...process.env, ROOT: root, PATH: `${root}/npm:${process.env['PATH']}` });

function setUp(root: string, more: Readonly<Record<string, string>> = {}, script = 'setup'): ChildProcess {
  const env = { ...envIn(root), ...more };
  return spawn(process.execPath, [`${root}/scripts/${script}.mjs`], { env, stdio: ['ignore', 'pipe', 'ignore'] });
}

/** Runs as in a global installation, while the package's directory is a link to the checkout. */
async function prepareLinked(root: string): Promise<string> {
  const installed = `${root}/prefix/lib/node_modules/ours`;
  mkdirSync(dirname(installed), { recursive: true });
  symlinkSync(root, installed);
  const env = { npm_config_global: 'true', npm_config_global_prefix: `${root}/prefix`, npm_package_name: 'ours' };
  for (const resolved of ['null', root]) {
    const child = setUp(root, { ...env, npm_package_resolved: resolved }, 'prepare');
    expect(await Promise.all([once(child, 'exit'), child.stdout?.toArray()])).toEqual([[0, null], []]);
  }
  return installed;
}

const callsIn = (root: string): string[] => readFileSync(`${root}/calls`, 'utf8').trim().split('\n');

it('a set-up that is interrupted ends npm and its rest, so that the next one works', async () => {
  const root = checkout();
  const interrupted = setUp(root, { NETWORK: 'stuck' });
  const ended = once(interrupted, 'exit');
  const begun = (): number => {
    const text = readFileSync(`${root}/npm.pid`, 'utf8');
    expect(text).toMatch(/^\d+\n$/);
    return Number(text);
  };
  const pid = await vi.waitFor(begun, { timeout: BUSY_MACHINE_MS });
  interrupted.kill('SIGINT');
  expect(await ended).toEqual([130, null]);
  expect(() => process.kill(pid, 0)).toThrow('ESRCH');
  expect(existsSync(`${root}/node_modules`)).toBe(false);
  expect(readdirSync(`${root}/.tmp`)).toEqual([]);
  expect(await once(setUp(root), 'exit')).toEqual([0, null]);
  expect(existsSync(`${root}/node_modules/tool`)).toBe(true);
});

it.each([
  ['darwin', '22.12.0', 'install Node.js 24 or later'],
  ['linux', '18.20.0', 'is too old: install Node.js'],
  ['win32', '24.0.0', 'run this in WSL'],
])('a set-up on %s with Node.js %s names the remedy before it installs anything', (platform, version, remedy) => {
  const root = checkout({
    'disguise.cjs': `Object.defineProperty(process, 'platform', { value: '${platform}' });
      Object.defineProperty(process.versions, 'node', { value: '${version}' });`,
  });
  const args = ['--require', `${root}/disguise.cjs`, `${root}/scripts/setup.mjs`];
  const { status, stderr } = spawnSync(process.execPath, args, { env: envIn(root), encoding: 'utf8' });
  expect([status, stderr, existsSync(`${root}/calls`)]).toEqual([1, expect.stringContaining(remedy), false]);
});

it('set-ups that start together install and build once', async () => {
  const root = checkout({ 'dist/a': '', 'src/api/gen/a': '' });
  const ends = await Promise.all([1, 2, 3].map(() => once(setUp(root, { SLOW: 'yes' }), 'exit')));
  expect(ends.map(([code]) => code)).toEqual([0, 0, 0]);
  expect(callsIn(root)).toEqual(['ci', 'run']);
});

it.each([-60_000, 3_600_000])('a set-up takes over an abandoned lock, dated %d ms from now', async (offsetMs) => {
  const root = checkout({ '.tmp/setup.lock': '' });
  const time = new Date(Date.now() + offsetMs);
  utimesSync(`${root}/.tmp/setup.lock`, time, time);
  expect(await once(setUp(root), 'exit')).toEqual([0, null]);
  expect(readdirSync(`${root}/.tmp`)).toEqual([]);
});

it('a set-up needs no network after the user has installed the dependencies', async () => {
  const root = checkout(INSTALLED);
  expect(await once(setUp(root, { NETWORK: 'off' }), 'exit')).toEqual([0, null]);
  expect(callsIn(root)).toEqual(['run']);
});

it.each(Object.keys(INSTALLED))('a set-up installs again if %s is missing', async (file) => {
  const root = checkout(INSTALLED);
  rmSync(`${root}/${file}`);
  expect(await once(setUp(root), 'exit')).toEqual([0, null]);
  expect(existsSync(`${root}/${file}`)).toBe(true);
});

it('a set-up keeps outdated dependencies until it has the new ones', async () => {
  const tool = 'node_modules/tool/package.json';
  const root = checkout({ ...INSTALLED, [tool]: '{ "version": "1" }' });
  expect(await once(setUp(root, { NETWORK: 'off' }), 'exit')).toEqual([1, null]);
  expect(readFileSync(`${root}/${tool}`, 'utf8')).toContain('"1"');
  expect(await once(setUp(root), 'exit')).toEqual([0, null]);
  expect(readFileSync(`${root}/${tool}`, 'utf8')).toContain('"2"');
  expect(readdirSync(`${root}/.tmp`)).toEqual([]);
});

it('a global installation from git builds with its tools, and does not depend on the temporary clone', async () => {
  const root = checkout({}, 'git-clone');
  const installed = await prepareLinked(root);
  expect(callsIn(root)).toEqual(['ci', 'run']);
  expect([readdirSync(installed), readdirSync(`${installed}/node_modules`)]).toEqual([['node_modules'], ['library']]);
});

it('a global installation from a checkout stays a link to it', async () => {
  const root = checkout();
  expect(readdirSync(await prepareLinked(root))).toEqual(readdirSync(root));
});
