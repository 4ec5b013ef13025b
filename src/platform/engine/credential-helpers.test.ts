import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { NEVER } from '../../base/index.js';
import { askHelper } from '../../features/logins/manager/ask-helper.js';
import { SimClock } from '../../sim/clock.js';
import { NodeCredentialHelpers } from './credential-helpers.js';

function installed(script: string, mode = 0o755) {
  const directory = mkdtempSync(`${tmpdir()}/helpers-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = `${directory}/docker-credential-made-up`;
  writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode });
  const credentialHelpers = new NodeCredentialHelpers({ PATH: `${directory}:/usr/bin:/bin` });
  const ask = (helper = 'made-up') =>
    askHelper({ helper, prefix: 'example.org/shop' }, { clock: new SimClock(), credentialHelpers }, NEVER);
  return { path, credentialHelpers, ask };
}

it('gives a helper the server, and reads its answer', async () => {
  const { credentials } = await installed(`printf '{"Username":"%s","secret":"%s"}\\r\\n' "$1" "$(cat)"`).ask();
  expect(credentials).toEqual({ username: 'get', password: 'example.org' });
});

it.each([
  ['echo credentials not found; echo hunter2 >&2; exit 1', 'exit code 1: credentials not found'],
  [`echo '{"Secret": "hunter2"}'; exit 2`, 'exit code 2'],
  ['echo hunter2; exit 2', 'exit code 2'],
  ['echo hunter2', 'printed no JSON with Username and Secret'],
  ['yes', 'printed more than 32768 characters'],
])('reports `%s` without a secret', async (script, reason) => {
  expect(await installed(script).ask()).toEqual({ error: `docker-credential-made-up: ${reason}` });
});

it('tells a missing helper from one that may not run', async () => {
  expect((await installed('').ask('absent')).error).toContain('not in the PATH');
  expect((await installed('', 0o644).ask()).error).toContain('EACCES');
});

it('gives up on a helper that hangs', async () => {
  const { path, credentialHelpers } = installed('touch "$0.began"; sleep 600');
  const abort = new AbortController();
  const asked = credentialHelpers.get('made-up', '', abort.signal);
  await expect.poll(() => existsSync(`${path}.began`), { timeout: 30_000 }).toBe(true);
  abort.abort();
  await expect(asked).rejects.toThrow('aborted');
});
