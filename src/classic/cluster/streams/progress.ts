import { isObject, readJson } from '../../../base/index.js';
import type { ProgressLine } from '../types.js';

/** A longer line is dropped. */
const LINE_CHARS_MAX = 4 * 1024 * 1024;

/** Parses a stream of JSON lines; lines without an object are skipped. */
export async function* readProgress(stream: AsyncIterable<Uint8Array>): AsyncGenerator<ProgressLine, void, undefined> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of stream) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > LINE_CHARS_MAX) rest = '';
    for (const line of lines) yield* parseLine(line);
  }
  yield* parseLine(rest + decoder.decode());
}

/** The error message in a progress line, if any. */
export function errorOf(line: ProgressLine): string | undefined {
  const detail = line['errorDetail'] as { readonly message?: unknown } | null | undefined;
  const text = detail?.message ?? line['error'];
  return typeof text === 'string' ? text : undefined;
}

/** The last line of a stream that failed. */
export function errorLine(message: string): ProgressLine {
  return { error: message, errorDetail: { code: 1, message } };
}

function* parseLine(text: string): Generator<ProgressLine, void, undefined> {
  if (text.trim() === '') return;
  const value = readJson(text);
  if (isObject(value)) yield value;
}
