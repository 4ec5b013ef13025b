import { expect, it } from 'vitest';
import { failureText } from './compose-messages.js';

it.each([
  ['env file /shop/app.env not found: no such file or directory', 'write that file first, with test values'],
  ['required variable KEY is missing a value', 'set a test value'],
])('does not tell a preview to store variables after "%s"', (message, advice) => {
  expect(failureText(message, { isPreview: false })).toContain('stack env import');
  expect(failureText(message, { isPreview: true })).toContain(advice);
  expect(failureText(message, { isPreview: true })).not.toContain('stack env');
});
