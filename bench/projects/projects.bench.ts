import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** How many of the Compose projects in the folder BENCH_PROJECTS run through a context. */
export async function run(): Promise<readonly Row[]> {
  return (await runApart<readonly Row[]>(new URL('run.js', import.meta.url))).flat();
}
