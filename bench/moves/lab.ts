import { existsSync } from 'node:fs';

import { Lab } from '../../test/support/lab/lab.js';
import { missing } from '../../test/support/runner/requirements.js';
import type { Row } from '../harness/row.js';

/** Runs a benchmark that needs engines, PostgreSQL and rsync, and ends the process. */
export async function inMovesLab(
  name: string,
  work: (lab: Lab, send: typeof sendRows) => Promise<void>,
): Promise<void> {
  const lacking = [
    ...missing({ root: true, dockerd: true, netns: true, cli: true, postgres: true }),
    ...(existsSync('/usr/bin/rsync') ? [] : ['needs rsync']),
  ];
  if (lacking.length > 0) {
    process.stderr.write(`skipped: ${name}: ${lacking.join('; ')}\n`);
    process.exit(0);
  }
  for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));
  const lab = new Lab();
  try {
    await work(lab, sendRows);
  } finally {
    await lab.dispose();
  }
  process.exit();
}

async function sendRows(rows: AsyncIterable<Row> | Iterable<Row>): Promise<void> {
  for await (const row of rows) {
    process.stderr.write(`${row.name}: ${row.value.toFixed(1)} ${row.unit}\n`);
    await new Promise((resolve) => process.send?.(row, resolve));
  }
}
