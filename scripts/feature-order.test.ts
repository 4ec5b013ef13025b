import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';

import { expect, it, onTestFinished } from 'vitest';

/** Lints a project that has our rules and only these files, each with one import of types. */
function lint(imports: Readonly<Record<string, string>>): { readonly status: number | null; readonly stdout: string } {
  const cwd = mkdtempSync(join(tmpdir(), 'feature-order-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const file of ['package.json', 'oxlint.config.ts', 'docs/architecture.md']) cpSync(file, join(cwd, file));
  symlinkSync(resolve('node_modules'), join(cwd, 'node_modules'));
  for (const [file, target] of Object.entries(imports)) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), `import type { A } from '${target}';\nexport type B = A;\n`);
  }
  return spawnSync(process.execPath, ['node_modules/.bin/oxlint', '-f', 'unix', 'src'], { cwd, encoding: 'utf8' });
}

it('refuses imports against the order of features or layers, also through shared files', () => {
  const wrong = {
    'src/features/jobs/manager/later.ts': '../../backups/model/index.js',
    'src/features/hooks/model/detour.ts': '../../../specs/needs.js',
    'src/features/data/client/list.ts': '../../index.js',
    'src/features/backups/model/layer.ts': '../../data/manager/index.js',
    'src/features/shared.ts': './data/model/index.js',
    'src/specs/shared.ts': '../features/data/model/index.js',
  };
  const { stdout } = lint({ ...wrong, 'src/features/backups/manager/right.ts': '../../jobs/manager/index.js' });
  expect(stdout.match(/^src[^:]+(?=.*no-restricted-imports)/gm)?.sort()).toEqual(Object.keys(wrong).sort());
});

it('refuses a feature that the architecture page does not list', () => {
  expect(lint({ 'src/features/unlisted/feature.ts': '../feature.js' })).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('add unlisted to the table of features'),
  });
});
