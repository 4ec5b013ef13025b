import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** Compares the swarm's proxy with the same Traefik, set up by hand in front of the same service. */
export async function run(): Promise<readonly Row[]> {
  return (await runApart<readonly Row[]>(new URL('run.js', import.meta.url))).flat();
}
