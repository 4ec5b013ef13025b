import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** A Compose project under `swarmctl stack deploy`, beside `docker compose up --wait`. */
export async function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return (await runApart<readonly Row[]>(new URL('run.js', import.meta.url), flags)).flat();
}
