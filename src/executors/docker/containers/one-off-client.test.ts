import { expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import type { SentPart } from '../../../rpc/index.js';
import { SimClock } from '../../../sim/index.js';
import { OneOffClient } from './one-off-client.js';

async function* attachment(): AsyncGenerator<SentPart, void, undefined> {
  yield { case: 'ready', value: {} };
  yield { case: 'data', value: new Uint8Array(1) };
  yield { case: 'exitCode', value: 0 };
}

async function started(hasTerminal: boolean, isUnstarted = false) {
  const client = new OneOffClient(hasTerminal, new SimClock());
  const parts = client.serve(attachment(), async () => isUnstarted, NEVER);
  const ready = parts.next();
  await client.untilAttached(NEVER);
  client.endWait();
  await ready;
  return { client, parts };
}

it('lets no command start whose client does not come', async () => {
  const clock = new SimClock();
  let failure: unknown;
  void new OneOffClient(false, clock).untilAttached(NEVER).catch((error: unknown) => (failure = error));
  await clock.runUntil(() => failure !== undefined, 120_000);
  expect(String(failure)).toContain('the command was not started, as its client is gone');
});

it('ends the attachment of a container that could not be started', async () => {
  const { parts } = await started(false, true);
  expect((await parts.next()).done).toBe(true);
});

it.each([
  [true, 'the command was stopped, as its terminal is gone'],
  [false, undefined],
])('stops a command whose client is gone only if it has a terminal: %s', async (hasTerminal, loss) => {
  const { client, parts } = await started(hasTerminal);
  expect(client.loss).toBeUndefined();
  await parts.return();
  expect(client.loss).toBe(loss);
});

it('keeps the end of the error output for a client that has lost it', async () => {
  const client = new OneOffClient(false, new SimClock());
  client.keepErrors(
    ReadableStream.from(['x'.repeat(100_000), 'no such table'].map((text) => ({ data: Buffer.from(text) }))),
  );
  let text = '';
  for await (const part of client.lastErrors(NEVER)) if (part.case === 'errorData') text += String(part.value);
  expect([text.length, text.endsWith('xno such table')]).toEqual([32 * 1024, true]);
});

it('does not count the end of the command as a loss', async () => {
  const { client, parts } = await started(true);
  const kinds: unknown[] = [];
  for await (const part of parts) kinds.push(part.case);
  expect(kinds).toEqual(['data', 'exitCode']);
  expect(client.loss).toBeUndefined();
});
