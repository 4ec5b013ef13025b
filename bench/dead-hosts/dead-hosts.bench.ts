import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** How soon the gossip avoids a host that has lost its power, and what it costs while all is well. */
export async function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return (await runApart<readonly Row[]>(new URL('run.js', import.meta.url), flags)).flat();
}
