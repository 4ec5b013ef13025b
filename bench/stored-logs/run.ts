/** Measures stored logs on a worker with a real engine. Prints each row, and sends it to its parent. */
import { existsSync } from 'node:fs';

import { words } from '../../test/support/engines/docker-cli.js';
import { Lab } from '../../test/support/lab/lab.js';
import { importPrograms } from '../../test/support/images/programs-image.js';
import { missing } from '../../test/support/runner/requirements.js';
import { installPresent } from '../../test/support/traffic/builds.js';
import { Host } from '../../test/support/traffic/host.js';
import { setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { flood, idle, IMAGE, search } from './parts.js';

// A size of 0 skips that part.
const MEGABYTES = setting('BENCH_MEGABYTES', { usual: 1_000, quick: 50 });
const SECONDS = setting('BENCH_SECONDS', { usual: 30, quick: 10 });
const TASKS = setting('BENCH_TASKS', { usual: 50, quick: 5 });

const lacking = [
  ...missing({ root: true, dockerd: true, netns: true, cli: true }),
  ...(existsSync('/usr/bin/zstdcat') ? [] : ['needs zstd']),
];
if (lacking.length > 0) {
  process.stderr.write(`skipped: stored-logs: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const [network, program] = [await lab.network(), await installPresent(lab)];
  const start = async (name: string) => Host.start(lab, name, await network.namespace(), program);
  const [manager, worker] = [await start('manager'), await start('worker')];
  const { address } = manager.namespace;
  await manager.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain`));
  const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
  await worker.docker.ok(words(`swarm join --token ${token} ${address}:2377`));
  await importPrograms(IMAGE, ['/usr/bin/perl'], lab.makeDirectory(), [worker.docker]);
  const swarm = { lab, manager, worker, program };
  if (MEGABYTES > 0) await send(search(swarm, MEGABYTES));
  if (SECONDS > 0) for (const rate of [5_000, 50_000]) await send(flood(swarm, rate, SECONDS));
  if (TASKS > 0) await send(idle(swarm, TASKS));
} finally {
  await lab.dispose();
}
process.exit();

async function send(rows: AsyncIterable<Row>): Promise<void> {
  for await (const row of rows) {
    process.stderr.write(`${row.name}: ${row.value.toFixed(1)} ${row.unit}\n`);
    await new Promise((resolve) => process.send?.(row, resolve));
  }
}
