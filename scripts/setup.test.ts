import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

import { expect, it, onTestFinished, vi } from 'vitest';

/** An npm whose first installation ends neither by itself nor by Ctrl-C. */
const NPM = `#!/bin/sh
[ "$1" = ci ] || exit 0
trap '' INT
mkdir node_modules || exit 1
if [ ! -e npm.pid ]; then echo $$ >npm.pid; sleep 1000; fi
mkdir node_modules/.bin
`;

const BUSY_MACHINE_MS = 60_000;

/** A checkout without dependencies. */
function checkout(): string {
  const root = mkdtempSync(`${tmpdir()}/setup-`);
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const files = {
    'npm/npm': NPM,
    'package-lock.json': '{ "packages": {} }',
    ...Object.fromEntries(
      ['buf.gen.yaml', 'package.json', 'tsconfig.json', 'tsconfig.build.json', 'proto/a', 'src/a']
        .concat('scripts/bundle.mjs', 'scripts/bundle-page.mjs', 'scripts/generate-codecs.ts')
        .map((name) => [name, '']),
    ),
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(`${root}/${name}`), { recursive: true });
    writeFileSync(`${root}/${name}`, text, { mode: 0o755 });
  }
  for (const name of ['setup.mjs', 'children.mjs']) {
    copyFileSync(fileURLToPath(new URL(name, import.meta.url)), `${root}/scripts/${name}`);
  }
  return root;
}

function setUp(root: string): ChildProcess {
  const env = { ...process.env, PATH: `${root}/npm:${process.env['PATH']}` };
  return spawn(process.execPath, [`${root}/scripts/setup.mjs`], { env, stdio: 'ignore' });
}

it('a set-up that is interrupted ends npm and its rest, so that the next one works', async () => {
  const root = checkout();
  const interrupted = setUp(root);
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
  expect(await once(setUp(root), 'exit')).toEqual([0, null]);
  expect(existsSync(`${root}/node_modules/.bin`)).toBe(true);
});
