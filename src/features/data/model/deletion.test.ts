import { expect, it } from 'vitest';

import { judgeDeletion, type DeletionFacts } from './deletion.js';

it.each<[DeletionFacts['origin'], DeletionFacts['otherWrites'], string, string]>([
  ['made', 'none', 'delete', 'delete'],
  ['made', 'some', 'set-aside', 'set-aside'],
  ['made', 'unknown', 'set-aside', 'delete'],
  ['given', 'none', 'delete', 'delete'],
  ['given', 'some', 'set-aside', 'set-aside'],
  ['given', 'unknown', 'set-aside', 'set-aside'],
  ['unknown', 'none', 'refuse', 'refuse'],
  ['unknown', 'some', 'refuse', 'refuse'],
  ['unknown', 'unknown', 'refuse', 'refuse'],
])('origin %s, other writes %s: %s, and on request %s', (origin, otherWrites, unasked, requested) => {
  expect(judgeDeletion({ origin, otherWrites }).action).toBe(unasked);
  expect(judgeDeletion({ origin, otherWrites, isRequested: true }).action).toBe(requested);
});
