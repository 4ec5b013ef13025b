import { runApart } from '../harness/apart.js';
import { setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';

/** Measures an idle leader with many host names, first with wrong DNS, and then with right DNS and certificates. */
export async function run(): Promise<readonly Row[]> {
  const sizes = [
    setting('BENCH_NAMES', { usual: 500, quick: 10 }),
    setting('BENCH_IDLE_SECONDS', { usual: 60, quick: 5 }),
  ];
  return (await runApart<readonly Row[]>(new URL('host-names.js', import.meta.url), sizes.map(String))).flat();
}
