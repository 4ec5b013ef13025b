import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

import { errorText, refusal } from '../../base/index.js';

/** Makes the error for a command that has failed. */
type Explain = (exitCode: number | undefined, errors: string) => Error;

/** The output of this machine's docker command, as it comes. It throws at its end if the command has failed. */
export async function* dockerOutput(
  args: readonly string[],
  input: string | AsyncIterable<Uint8Array>,
  explain: Explain,
): AsyncGenerator<Uint8Array, void, undefined> {
  const child = spawn('docker', args);
  await once(child, 'spawn').catch((error: unknown) => {
    throw refusal(`cannot run docker (${errorText(error)}): install the Docker Engine`);
  });
  const closed = once(child, 'close');
  const errors = text(child.stderr);
  let inputError: unknown;
  async function* source(): AsyncGenerator<Uint8Array | string, void, undefined> {
    try {
      yield* typeof input === 'string' ? [input] : input;
    } catch (error) {
      inputError = error;
    }
  }
  // A command that ends early breaks the pipe, and its exit code says why.
  const fed = pipeline(Readable.from(source()), child.stdin).catch(() => undefined);
  try {
    yield* child.stdout as AsyncIterable<Uint8Array>;
    const [exitCode] = (await closed) as [number | null];
    await fed;
    if (inputError !== undefined) throw inputError;
    if (exitCode !== 0) throw explain(exitCode ?? undefined, await errors);
  } finally {
    child.kill();
  }
}
