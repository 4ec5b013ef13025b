// Stores the durations that test runs have recorded: `npx node scripts/test-durations.mjs [FILE of another clone]`.
import { writeFileSync } from 'node:fs';

import { fail, say } from './steps.mjs';
import { mergeDurations, RECORDED, STORED, storedDurations } from './testing/durations.mjs';
import { filesOf } from './testing/files.mjs';
import { readLines } from './testing/results.mjs';

const source = process.argv[2] ?? RECORDED;
const measurements = readLines(source);
if (measurements.length === 0) fail(`${source} has no durations: run some tests first`);
const durations = mergeDurations(storedDurations(), measurements, [...filesOf('unit'), ...filesOf('e2e')]);
writeFileSync(STORED, `${JSON.stringify(durations, undefined, 2)}\n`);
say(`updated ${STORED} from ${measurements.length} measurements`);
const unknown = filesOf('e2e').filter((file) => durations[file] === undefined);
if (unknown.length > 0) say(`not measured yet: ${unknown.join(', ')}`);
