import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { IDLE_MS } from '../harness/quick.js';
import { inRounds, type Row } from '../harness/row.js';
import { importLibrary } from './library.js';

const PROGRAM = fileURLToPath(new URL('program.js', import.meta.url));

/** What nodes cost the program that embeds them. Each figure comes from a new Node.js without flags. */
export async function run(): Promise<readonly Row[]> {
  const { inProcessExecutor, startNode } = await importLibrary();
  return inRounds(async () => {
    const startMs = await measure('start');
    const stateDir = mkdtempSync(`${tmpdir()}/embedded-`);
    using _directory = { [Symbol.dispose]: () => rmSync(stateDir, { recursive: true }) };
    await using manager = await startNode({ stateDir, executor: inProcessExecutor(async () => 0) });
    const [ofManager, ofWorker] = await Promise.all([
      measure('idle', `${IDLE_MS}`),
      measure('idle', `${IDLE_MS}`, JSON.stringify(manager.invite())),
    ]);
    return [
      { name: 'from the import until three embedded nodes run a task each', value: startMs, unit: 'ms' },
      { name: 'memory that an idle embedded manager adds', value: ofManager, unit: 'MiB' },
      { name: 'memory that an idle embedded worker adds', value: ofWorker, unit: 'MiB' },
    ];
  });
}

async function measure(...args: readonly string[]): Promise<number> {
  return Number((await promisify(execFile)(process.execPath, [PROGRAM, ...args])).stdout);
}
