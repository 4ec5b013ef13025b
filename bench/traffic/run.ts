/** Runs the chosen scenarios, prints their steps and failures, and sends the rows to its parent. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { Lab } from '../../test/support/lab/lab.js';
import { missing } from '../../test/support/runner/requirements.js';
import { failed } from '../../test/support/traffic/requests.js';
import { DEFAULT_HEARTBEAT, REQUIREMENTS, Runner, SCENARIOS } from '../../test/support/traffic/runner.js';
import type { Scenario } from '../../test/support/traffic/scenario.js';
import type { Row } from '../harness/row.js';
import { measureIdleMemory } from './idle-memory.js';
import { measureLookUps } from './look-ups.js';

const runner = new Runner({
  requestsPerSecond: 20,
  requestTimeoutMs: 1_000,
  absenceMs: 30_000,
  aftermathMs: Number(process.env['BENCH_AFTERMATH_MS'] ?? 10_000),
  heartbeat: DEFAULT_HEARTBEAT,
});

const PARTS = new Map<string, () => Promise<readonly Row[]>>([
  ...SCENARIOS.map((scenario) => [scenario.name, () => count(scenario)] as const),
  ['look-up', () => alone(measureLookUps)],
  ['memory', () => alone(measureIdleMemory)],
]);

const chosen = process.env['BENCH_SCENARIOS']?.split(',') ?? [...PARTS.keys()];
const unknown = chosen.filter((name) => !PARTS.has(name));
if (unknown.length > 0) {
  print(`bench: no scenario ${unknown.join(', ')} for BENCH_SCENARIOS: there are ${[...PARTS.keys()].join(', ')}`);
  process.exit(1);
}
const lacking = missing(REQUIREMENTS);
if (lacking.length > 0) {
  print(`skipped: traffic: ${lacking.join('; ')}. On Debian, "npm test" installs what is missing`);
  process.exit(0);
}

for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));
const logs = process.env['BENCH_KEEP'] === undefined ? undefined : mkdtempSync(join(tmpdir(), 'swarm-bench-'));
if (logs !== undefined) print(`the logs are kept in ${logs}`);

for (const name of chosen) {
  print(`\n${name}`);
  const rows = await PARTS.get(name)?.().catch((error: unknown): readonly Row[] => {
    print(String(error));
    process.exitCode = 1;
    return [{ name: `${name}: did not finish`, value: Number.NaN, unit: '' }];
  });
  if (logs !== undefined) runner.lab?.saveLogs(join(logs, name));
  await new Promise((resolve) => process.send?.(rows ?? [], resolve));
}
await runner.dispose();
process.exit();

async function count(scenario: Scenario): Promise<readonly Row[]> {
  const { name, title } = scenario;
  print(`goal: ${title}`);
  const { counted, seconds, history } = await runner.run(scenario);
  const failures = failed(counted).length;
  print(`${history}\n${failures} of ${counted.length} counted requests failed`);
  const times = Object.entries(seconds).map(([what, value]) => ({ name: `${name}: ${what}`, value, unit: 's' }));
  const what = times.length === 0 ? 'failed requests' : 'failed requests apart from that';
  return [
    ...times,
    { name: `${name}: ${what}`, value: failures, unit: `of ${counted.length.toLocaleString('en-US')}` },
  ];
}

/** Measures in a lab of its own, while no counter runs. */
async function alone(measure: (lab: Lab) => Promise<readonly Row[]>): Promise<readonly Row[]> {
  await runner.dispose();
  const lab = new Lab();
  try {
    return await measure(lab);
  } finally {
    await lab.dispose();
  }
}

function print(text: string): void {
  process.stderr.write(`${text}\n`);
}
