import { spawnSync } from 'node:child_process';

/** Start times then read the same, whatever language and time zone the user chooses later. */
const ENVIRONMENT = { PATH: '/bin:/usr/bin', LC_ALL: 'C', TZ: 'UTC' };

/** Asks ps(1), for systems without /proc. Returns the words of each line; no line if no process matches. */
export function ps(selection: readonly string[], columns: readonly string[]): readonly (readonly string[])[] {
  const args = [...selection, ...columns.flatMap((column) => ['-o', `${column}=`])];
  const { error, stdout } = spawnSync('ps', args, { env: ENVIRONMENT, encoding: 'latin1' });
  if (error !== undefined) throw error;
  return stdout.match(/\S.*/g)?.map((line) => line.trimEnd().split(/\s+/)) ?? [];
}

/** Converts the column `time`: `[days-]hours:minutes:seconds`, or on macOS `minutes:seconds.hundredths`. */
export function psTimeMs(time: string): number {
  const [seconds = 0, minutes = 0, hours = 0, days = 0] = time.split(/[-:]/).map(Number).reverse();
  return Math.round((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000);
}
