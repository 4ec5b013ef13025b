import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { StandInFiles } from './bound-files.js';

it('gives an ended task empty files for its configs, until the last copy has ended', async () => {
  const runtimeDir = mkdtempSync(`${tmpdir()}/bound-`);
  onTestFinished(() => rmSync(runtimeDir, { recursive: true }));
  const config = { Source: `${runtimeDir}/task/configs/0`, Destination: '/etc/app.ini' };
  const bind = { Source: `${runtimeDir}/users-file`, Destination: '/etc/own.ini' };
  const container = { Mounts: [config, bind] };
  const files = new StandInFiles('task', { runtimeDir });
  await expect(files.provide(container, 'etc/app.ini')).rejects.toThrow('only while it runs');
  const first = await files.provide(container, '/data');
  const second = await files.provide(container, '/data');
  await first[Symbol.asyncDispose]();
  expect([existsSync(config.Source), existsSync(bind.Source)]).toEqual([true, false]);
  await second[Symbol.asyncDispose]();
  expect(existsSync(`${runtimeDir}/task`)).toBe(false);
});
