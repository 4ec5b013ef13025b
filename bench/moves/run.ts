/** Measures moves in one swarm. Prints each row, and sends it to its parent. */
import { setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';
import { dataMove, PLAIN_TAR } from '../tunnels/copies.js';
import { measure, watchCosts } from '../tunnels/costs.js';
import { limitLinks, startSwarm, type TunnelSwarm } from '../tunnels/swarm.js';
import { inMovesLab } from './lab.js';
import { outages } from './outages.js';
import { database, smallFiles } from './workloads.js';

// A size of 0 skips that part.
const MEGABYTES = setting('BENCH_MEGABYTES', { usual: 2_000, quick: 100 });
const DATABASE_MEGABYTES = setting('BENCH_DATABASE_MEGABYTES', { usual: 5_000, quick: 50 });
const FILES = setting('BENCH_FILES', { usual: 100_000, quick: 2_000 });

await inMovesLab('moves', async (lab, send) => {
  const swarm = await startSwarm(lab, MEGABYTES);
  const costRows = watchCosts(swarm);
  if (MEGABYTES > 0) await send(rates(swarm, 'unlimited', 30));
  await limitLinks(swarm, 1_000);
  if (MEGABYTES > 0) await send(rates(swarm, 'gigabit', 70));
  if (FILES > 0) await send(outages(swarm, smallFiles(FILES)));
  if (DATABASE_MEGABYTES > 0) await send(outages(swarm, await database(swarm, DATABASE_MEGABYTES)));
  await send(costRows());
});

async function* rates(swarm: TunnelSwarm, link: string, goal: number): AsyncGenerator<Row, void> {
  const plain = await measure(PLAIN_TAR, swarm, MEGABYTES);
  yield { name: `${link} link: ${PLAIN_TAR.name}, ${MEGABYTES} MB`, value: plain.rate, unit: 'MB/s' };
  const { rate, secondsPerGb } = await measure(dataMove(link), swarm, MEGABYTES);
  yield { name: `${link} link: data move`, value: rate, unit: 'MB/s' };
  yield { name: `${link} link: rate beside tar (goal: ${goal})`, value: (100 * rate) / plain.rate, unit: '%' };
  yield { name: `${link} link: processor time of swarmd and swarmd-copy`, value: secondsPerGb, unit: 's/GB' };
}
