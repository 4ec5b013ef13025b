// Injects random faults for some minutes: `npm run chaos -- --minutes N --seed S [--managers 1|3|5] [--stock K]
// [--fault KIND]`.
import { parseArgs } from 'node:util';

import { runVitest } from './testing/vitest.mjs';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '5' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 2 ** 31)) },
    managers: { type: 'string', default: '3' },
    stock: { type: 'string', default: '0' },
    fault: { type: 'string', default: '' },
  },
});
const { fault, ...counts } = values;
const settings = Object.fromEntries(Object.entries(counts).map(([name, text]) => [name, Number(text)]));
const { minutes, seed, managers, stock } = settings;
if (!(minutes > 0) || !Number.isSafeInteger(seed) || seed < 0) fail('--minutes is above 0, --seed a whole number');
if (![1, 3, 5].includes(managers)) fail('--managers is 1, 3 or 5');
if (!Number.isInteger(stock) || stock < 0 || stock > managers) fail('--stock is at most the number of managers');

const again = `npm run chaos -- --minutes ${minutes} --seed ${seed} --managers ${managers} --stock ${stock}${fault === '' ? '' : ` --fault ${fault}`}`;
process.stdout.write(`${again}\n`);
const results = await runVitest('e2e', ['test/e2e/managers/chaos.e2e.test.ts'], {
  SWARMKIT_CHAOS: JSON.stringify({ ...settings, ...(fault === '' ? {} : { fault }) }),
  CI: 'true',
});
const hasPassed = results.length > 0 && results.every(({ state }) => state === 'passed');
process.stdout.write(`${hasPassed ? 'nothing was lost' : 'FAILED'}: ${again}\n`);
process.exitCode = hasPassed ? 0 : 1;

function fail(message) {
  process.stderr.write(`chaos: ${message}\n`);
  process.exit(1);
}
