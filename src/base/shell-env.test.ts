import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

import { shellEnvLines } from './shell-env.js';

const directory = mkdtempSync(join(tmpdir(), 'shell-env-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** The password as a backup job reads it. Undefined if the job refuses the file. */
function readByJob(bytes: Uint8Array): { value: string; isCut: boolean } | undefined {
  const path = join(directory, 'restic.env');
  writeFileSync(path, bytes);
  const script = 'fail() { exit 1; }; . "$1"; read_secret "$2"; printf %s "${cut:+cut}|$RESTIC_PASSWORD"';
  const args = ['-c', script, 'sh', 'src/features/backups/scripts/parts/secret.sh', path];
  const { status, stdout } = spawnSync('sh', args, { encoding: 'utf8', env: { PATH: process.env['PATH'] } });
  return status === 0 ? { value: stdout.replace(/^\w*\|/, ''), isCut: stdout.startsWith('cut') } : undefined;
}

const fileWith = (line: string): string => `# the keys\n\nRESTIC_REPOSITORY=r\n${line}\n`;

it.each([
  ['RESTIC_PASSWORD=a=b#c', 'a=b#c', false],
  ['  export RESTIC_PASSWORD = correct #1 horse', 'correct', true],
  ['RESTIC_PASSWORD=#a b ', '#a b', false],
  [String.raw`RESTIC_PASSWORD=' $a\" #b ' # it's new`, String.raw` $a\" #b `, false],
  [String.raw`RESTIC_PASSWORD="\"a\" \\ \$b \n" # "new"`, String.raw`"a" \ $b \n`, false],
  ['RESTIC_PASSWORD=$HOME', '$HOME', false],
])('reads %s as a backup job does', (line, value, isCut) => {
  expect(shellEnvLines(fileWith(line)).at(-1)).toEqual({ number: 4, name: 'RESTIC_PASSWORD', value, isCut });
  expect(readByJob(Buffer.from(fileWith(line)))).toEqual({ value, isCut });
});

it.each(['RESTIC_PASSWORD: a', 'restic_password=a', 'RESTIC_PASSWORD="a', "RESTIC_PASSWORD='a'b"])(
  'finds no value in %s, and neither does a backup job',
  (line) => {
    expect(shellEnvLines(line)).toMatchObject([{ value: undefined }]);
    expect(readByJob(Buffer.from(fileWith(`RESTIC_PASSWORD=p\n${line}`)))).toBeUndefined();
  },
);

const ON_WINDOWS = fileWith('RESTIC_PASSWORD=p').replaceAll('\n', '\r\n');

it.each([
  ['UTF-8 with a mark', Buffer.from(`\uFEFF${ON_WINDOWS}`)],
  ['UTF-16 with a mark', Buffer.from(`\uFEFF${ON_WINDOWS}`, 'utf16le')],
  ['UTF-16 with a mark, high bytes first', Buffer.from(`\uFEFF${ON_WINDOWS}`, 'utf16le').swap16()],
  ['UTF-16 without a mark', Buffer.from(ON_WINDOWS, 'utf16le')],
])('a backup job opens a stored secret in %s', (_name, bytes) => {
  expect(readByJob(bytes)).toMatchObject({ value: 'p' });
});
