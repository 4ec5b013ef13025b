import { expect, it } from 'vitest';

import { fullDisks } from '../../disks/manager/index.js';
import { identified, listed } from './listing.js';
import { findingsResponse } from './wire.js';

function ofDisks(percents: readonly number[], nowMs: number) {
  const disks = new Map(percents.map((usedBytes, at) => [`n${at}`, { usedBytes, totalBytes: 100 }]));
  return identified(fullDisks(disks, String), nowMs);
}

it('a finding keeps its id and its start while others come and go', () => {
  expect(listed(ofDisks([95, 90, 99], 2_000), ofDisks([10, 91, 91], 1_000))).toMatchObject([
    { id: 'node-disk-full:n2', what: 'the disk of node n2 is nearly full', sinceMs: 1_000 },
    { id: 'node-disk-full:n0', sinceMs: 2_000 },
  ]);
});

it('an answer lists 1,000 findings and counts the rest', () => {
  const { findings } = findingsResponse(ofDisks(Array<number>(1_500).fill(99), 0));
  expect(findings.slice(1_000)).toMatchObject([{ severity: 'warning', what: 'there are 1500 findings in all' }]);
});
