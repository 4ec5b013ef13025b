import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** Counts an application's requests while things happen to its cluster. `BENCH_SCENARIOS` chooses among them. */
export async function run(): Promise<readonly Row[]> {
  return (await runApart<readonly Row[]>(new URL('run.js', import.meta.url))).flat();
}
