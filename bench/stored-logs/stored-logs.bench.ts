import { runApart } from '../harness/apart.js';
import { inRounds, type Row } from '../harness/row.js';

/** The speed of a search, the cost of storing on an idle worker, and a flood of lines. */
export function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return inRounds(() => runApart<Row>(new URL('run.js', import.meta.url), flags));
}
