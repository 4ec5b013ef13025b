import { runApart } from '../harness/apart.js';
import { inRounds, type Row } from '../harness/row.js';

/** Commands in tasks of other nodes, and large copies between nodes. */
export function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return inRounds(async () => (await runApart<readonly Row[]>(new URL('run.js', import.meta.url), flags)).flat());
}
