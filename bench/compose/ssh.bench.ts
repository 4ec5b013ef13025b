import { runApart } from '../harness/apart.js';
import type { Row } from '../harness/row.js';

/** `examples/shop` over a slow link under `swarmctl stack deploy`, beside `docker compose up --build --wait`. */
export async function run(): Promise<readonly Row[]> {
  const flags = process.argv.filter((argument) => argument === '--quick');
  return (await runApart<readonly Row[]>(new URL('by-ssh.js', import.meta.url), flags)).flat();
}
