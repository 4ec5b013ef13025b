import { runApart } from '../harness/apart.js';
import { inRounds, type Row } from '../harness/row.js';

/** The backup and the move of a busy sparse file, beside those of a dense file with the same data. */
export function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return inRounds(async () => (await runApart<readonly Row[]>(new URL('run.js', import.meta.url), flags)).flat());
}
