import { runApart } from '../harness/apart.js';
import { inRounds, type Row } from '../harness/row.js';

/** The outage and the rate of `data move`, beside `rsync` and `tar`. */
export function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return inRounds(() => runApart<Row>(new URL('run.js', import.meta.url), flags));
}
