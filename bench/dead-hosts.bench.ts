import { runApart } from './apart.js';
import type { Row } from './row.js';

/** How soon the gossip avoids a host that has lost its power, and what it costs while all is well. */
export async function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return (await runApart<readonly Row[]>(new URL('dead-hosts/run.js', import.meta.url), flags)).flat();
}
