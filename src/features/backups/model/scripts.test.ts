import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { BACKUP_FAILURES, PARTIAL_SUFFIX } from './backup-failures.js';
import { ownScript, scriptOf } from './dump-programs.js';
import { SECRET_FILE } from './job-settings.js';
import { NO_SERVER, PIPE_DIRECTORY, SERVED_VARIABLE } from './pipe.js';
import { RESTORE_ROOT } from './script.js';
import { SWARM_SH, VOLUME_SH } from './scripts.gen.js';
import { serverSettings } from './server-settings.js';
import { TAGS } from './snapshots.js';
import { STATE_HOST } from './swarm-series.js';

const BEGINNING = readFileSync(new URL('../scripts/parts/database.sh', import.meta.url), 'utf8');

it.each<[string | string[], string]>([
  [['--port=7', '--requirepass', `it's "$(touch new)"\n>a.conf x`], `7|it's "$(touch new)"\n>a.conf x|`],
  [['redis-server', '/etc/my redis.conf', '--requirepass a b'], '|a b|/etc/my redis.conf'],
  ['echo "requirepass $WORD" >a.conf; exec redis-server a.conf', '||a.conf'],
  ['echo trust >"$HERE/a.conf"; exec postgres', '||./a.conf'],
  ['cp a.conf b.conf && redis-server \\\n b.conf --port 7>new', '7||b.conf'],
  ['redis-server --port=${PORT:-7} --requirepass "${WORD:?is missing}"', '7|$(touch new) *|'],
  [String.raw`redis-server --requirepass a\ 'b$c'"\"\d'$"$HERE`, String.raw`|a b$c"\d'$.|`],
  ['redis-server --requirepass "x$(cat "$HERE/a.conf")y"', '|xkepty|'],
  ['redis-server --requirepass `cat a.conf`', '|kept|'],
  ['redis-server --requirepass $(<${HERE}/a.conf)', '|kept|'],
  ['redis-server --requirepass "$(date | tee $HERE/a.conf)" --port $(touch new)', '|kept|'],
])('reads the settings in the command %j, and runs none of it', (command, settings) => {
  const cwd = mkdtempSync(`${tmpdir()}/settings-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(`${cwd}/a.conf`, 'kept\n');
  const args = typeof command === 'string' ? ['sh', '-c', command] : command;
  const printer = { script: `${BEGINNING}printf %s "$server_port|$server_password|$server_file"` };
  const env = { PATH: process.env['PATH'], HERE: '.', WORD: '$(touch new) *' };
  const script = scriptOf(printer, 'dump', serverSettings({ args }));
  expect(execFileSync('sh', ['-c', script], { cwd, env, encoding: 'utf8' })).toBe(settings);
  expect([readdirSync(cwd), readFileSync(`${cwd}/a.conf`, 'utf8')]).toEqual([['a.conf'], 'kept\n']);
});

it.each([['sh'], ['bash', '--posix']])('notices under %s that the producer of a pipe has failed', (shell, ...flags) => {
  const run = (script: string) => spawnSync(shell, [...flags, '-c', script], { encoding: 'utf8' });
  const piped = (producer: string, consumer: string) =>
    run(scriptOf({ script: `${BEGINNING}piped '${producer}' '${consumer}'` }, 'load', []));
  expect(piped('echo rows', 'cat')).toMatchObject({ status: 0, stdout: 'rows\n' });
  expect([piped('echo half; exit 3', 'cat').status, piped('echo rows', 'cat; false').status]).toEqual([1, 1]);
  expect(run(ownScript(`echo "it's" | cat`))).toMatchObject({ status: 0, stdout: "it's\n" });
  expect(run(ownScript('(echo half; exit 3) | cat')).status).toBe(3);
});

it("reports the storage's refusal without restic's message about being stopped", () => {
  const work = mkdtempSync(`${tmpdir()}/repository-`);
  onTestFinished(() => rmSync(work, { recursive: true }));
  const script = `${readFileSync(new URL('../scripts/parts/repository.sh', import.meta.url), 'utf8')}
    timeout() { printf '%s\\n' 'Access Denied' 'signal terminated received, cleaning up' >&2; return 1; }
    fail() { echo "$1"; exit; }
    is_there`;
  const result = spawnSync('sh', ['-c', script], { env: { PATH: process.env['PATH'], work }, encoding: 'utf8' });
  expect(result).toMatchObject({ stdout: 'keys\n', stderr: 'Access Denied\n' });
});

it('has the same failures, paths and tags in the scripts as in the code that reads them', () => {
  expect(new Set((VOLUME_SH + SWARM_SH).match(/(?<=\bfail )\w+/g))).toEqual(new Set(Object.keys(BACKUP_FAILURES)));
  const shared = [PARTIAL_SUFFIX, SECRET_FILE, NO_SERVER, PIPE_DIRECTORY, SERVED_VARIABLE, RESTORE_ROOT];
  expect([...shared, ...Object.values(TAGS)].filter((text) => !VOLUME_SH.includes(text))).toEqual([]);
  expect(SWARM_SH).toContain(`--host ${STATE_HOST} `);
});

it('says why it waits for the repository, while restic still tries', () => {
  const work = mkdtempSync(`${tmpdir()}/repository-`);
  onTestFinished(() => rmSync(work, { recursive: true }));
  const script = `${readFileSync(new URL('../scripts/parts/repository.sh', import.meta.url), 'utf8')}
    sleep() { command sleep 0.01; }
    timeout() { echo 'Stat returned error, retrying after 1.5s: no such host' >&2; for _ in $(seq 200); do [ -s "$work/log" ] || sleep; done; }
    create >"$work/log"; cat "$work/log"`;
  const { stdout } = spawnSync('sh', ['-c', script], { env: { PATH: process.env['PATH'], work }, encoding: 'utf8' });
  expect(stdout).toMatch(/^(waiting for the repository: no such host\n)+the wait for the repository is over\n$/);
});
