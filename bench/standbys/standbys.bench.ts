import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** What standby copies cost, and how long a drain and a failover take. */
export function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return runApart<Row>(new URL('run.js', import.meta.url), flags);
}
