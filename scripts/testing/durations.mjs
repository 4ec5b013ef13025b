// The measured duration of each test file, in seconds and with its hooks.
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

import { byName, hasPassedCompletely } from './results.mjs';

export const STORED = fileURLToPath(new URL('../../test/durations.json', import.meta.url));
export const RECORDED = fileURLToPath(new URL('../../.tmp/durations.jsonl', import.meta.url));

/** Faster files of unit tests are not stored: there are hundreds. */
const UNIT_SECONDS_MIN = 0.5;

export function storedDurations() {
  return JSON.parse(readFileSync(STORED, 'utf8'));
}

export function recordDurations(results) {
  const lines = measurementsOf(results).map((measurement) => `${JSON.stringify(measurement)}\n`);
  try {
    mkdirSync(dirname(RECORDED), { recursive: true });
    appendFileSync(RECORDED, lines.join(''));
  } catch (error) {
    // An earlier run with sudo may own the file.
    process.stderr.write(`the durations were not recorded: ${error.message}\n`);
  }
}

export function measurementsOf(results) {
  return results
    .filter(({ state }) => state === 'passed')
    .map((result) => ({ file: result.file, seconds: result.seconds, isComplete: hasPassedCompletely(result) }));
}

/** The last complete run of a file counts. A partial one can only raise a duration. Only these `files` are kept. */
export function mergeDurations(stored, measurements, files) {
  const merged = { ...stored };
  for (const { file, seconds, isComplete } of measurements) {
    if (isComplete || seconds > (merged[file] ?? Infinity))
      merged[file] = Number(seconds.toFixed(seconds < 10 ? 1 : 0));
  }
  const kept = files.filter((file) => merged[file] >= (file.includes('.e2e.') ? 0 : UNIT_SECONDS_MIN));
  return Object.fromEntries(kept.sort(byName).map((file) => [file, merged[file]]));
}
