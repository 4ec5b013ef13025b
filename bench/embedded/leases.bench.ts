import { setTimeout } from 'node:timers/promises';

import type { Child } from '../harness/child.js';
import { inRounds, type Row } from '../harness/row.js';
import { ask, Processes } from './sharers.js';

/** How soon a lease passes on. Its holder also leads the managers, which is the slowest case. */
export function run(): Promise<readonly Row[]> {
  return inRounds(async () => [
    {
      name: "from a lease holder's kill -9 to the next holder",
      value: await handoverMs((one) => one.kill()),
      unit: 'ms',
    },
    {
      name: "from a lease holder's close() to the next holder",
      value: await handoverMs((one) => ask(one, { kind: 'close' })),
      unit: 'ms',
    },
  ]);
}

async function handoverMs(end: (holder: Child) => Promise<unknown>): Promise<number> {
  await using processes = await Processes.create();
  const [holder, ...others] = (await processes.startManagers()) as [Child, ...Child[]];
  await ask(holder, { kind: 'lead' });
  const next = Promise.any(others.map((other) => ask(other, { kind: 'lead' })));
  // At any moment between two renewals.
  await setTimeout(2_000 + 500 * Math.random());
  const startMs = performance.now();
  const [elapsedMs] = await Promise.all([next.then(() => performance.now() - startMs), end(holder)]);
  return elapsedMs;
}
