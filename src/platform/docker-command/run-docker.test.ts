import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';

import { canceled } from '../../base/index.js';
import { ps } from '../system/ps.js';
import { spawnDocker } from './run-docker.js';

/** A plugin that hangs, and a program of its own. Both ignore SIGTERM. */
const PLUGIN = `sh -c 'trap "" TERM; sleep 100 & echo $$ $! >"$HOME/new"; mv "$HOME/new" "$HOME/pids"; wait'`;

const PATIENTLY = { timeout: 60_000 };

function running(pids: readonly string[]): readonly unknown[] {
  return ps(['-p', pids.join()], ['state']).filter(([state]) => state?.startsWith('Z') === false);
}

it.each([
  ['waits for its plugin', `trap '' TERM; ${PLUGIN}`],
  ['leaves its plugin behind', `${PLUGIN} & wait`],
])('kills all that an interrupted docker command has started, if it %s', PATIENTLY, async (_what, script) => {
  const home = mkdtempSync(`${tmpdir()}/run-docker-`);
  onTestFinished(() => rmSync(home, { recursive: true }));
  writeFileSync(`${home}/docker`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const interruption = new AbortController();
  const env = { HOME: home, PATH: `${home}:/usr/bin:/bin` };
  const result = spawnDocker(['compose', 'config'], { env, input: '' }, interruption.signal);
  await expect.poll(() => existsSync(`${home}/pids`), PATIENTLY).toBe(true);
  const pids = readFileSync(`${home}/pids`, 'utf8').trim().split(' ');
  expect(running(pids)).toHaveLength(2);
  interruption.abort(canceled('swarmctl'));
  await expect(result).rejects.toBe(interruption.signal.reason);
  await expect.poll(() => running(pids), PATIENTLY).toEqual([]);
});
