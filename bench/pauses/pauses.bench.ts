import { runApart } from '../harness/apart.js';
import { inRounds, type Row } from '../harness/row.js';

/** The pause for the backup of a busy database, and its restore from files beside that from its dump. */
export function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return inRounds(async () => (await runApart<readonly Row[]>(new URL('run.js', import.meta.url), flags)).flat());
}
