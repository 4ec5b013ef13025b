import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** How evenly the proxy balances three replicas, and how soon it avoids a lost node. */
export async function run(): Promise<readonly Row[]> {
  return (await runApart<readonly Row[]>(new URL('run.js', import.meta.url), ['replicas'])).flat();
}
