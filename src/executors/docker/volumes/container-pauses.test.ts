import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { ContainerPauses } from './container-pauses.js';
import type { Engine } from '../engine/engine.js';

/** A plain file stands in for a freezer of cgroup v1, which shows the state that was last written to it. */
function start() {
  const directory = mkdtempSync(`${tmpdir()}/pauses-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const freezer = `${directory}/freezer.state`;
  writeFileSync(freezer, 'THAWED');
  const pauses = new ContainerPauses({} as Engine, directory);
  const plan = { ids: [], freezers: [freezer], limitMs: 1_000 };
  return { directory, freezer, pauses, plan, state: () => readFileSync(freezer, 'utf8') };
}

it('keeps a container frozen for the work, and no longer', async () => {
  const { directory, pauses, plan, state } = start();
  expect(await pauses.during(plan, async () => state())).toBe('FROZEN');
  expect(state()).toBe('THAWED');
  expect(existsSync(`${directory}/paused`)).toBe(false);
});

it('rejects a copy during which somebody has thawed the container', async () => {
  const { freezer, pauses, plan } = start();
  const copy = pauses.during(plan, async () => writeFileSync(freezer, 'THAWED'));
  await expect(copy).rejects.toThrow('resumed before its files were copied');
});

it('thaws the container if the work fails', async () => {
  const { pauses, plan, state } = start();
  await expect(pauses.during(plan, () => Promise.reject(new Error('disk full')))).rejects.toThrow('disk full');
  expect(state()).toBe('THAWED');
});

it('thaws a container that a crash has left frozen', async () => {
  const { directory, freezer, pauses, state } = start();
  writeFileSync(freezer, 'FROZEN');
  writeFileSync(`${directory}/paused`, freezer);
  await pauses.resumeLeftovers(NEVER);
  expect(state()).toBe('THAWED');
});
