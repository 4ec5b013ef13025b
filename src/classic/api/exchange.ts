import { invalid, isObject } from '../../base/index.js';
import { checkJsonSyntax, type HttpRequest, type HttpResponse } from '../../engine-api/index.js';
import type { ProgressLine } from '../cluster/types.js';
import { withDocumentedNames } from './field-names.js';
import { describeError } from './refusal.js';

/** Bodies go on to an engine with their unknown keys, and `JSON.stringify` overflows the stack at some thousand levels. */
const DEPTH_MAX = 1_000;

/** Parses the request's body as a JSON object, whatever its content type. @throws SwarmError InvalidArgument. */
export async function readObject(request: Pick<HttpRequest, 'body'>): Promise<Readonly<Record<string, unknown>>> {
  const value = withDocumentedNames(parseFirst(new TextDecoder().decode(await request.body())));
  if (isObject(value)) return value;
  throw invalid('the body must be a JSON object');
}

/** Parses the first value of a text. Most texts are one valid value, and need no check of each character. */
function parseFirst(text: string): unknown {
  try {
    if (text.length <= 2 * DEPTH_MAX) return JSON.parse(text) as unknown;
  } catch {
    // The check below tells what is wrong, or where the first value ends.
  }
  const checked = checkJsonSyntax(text, DEPTH_MAX);
  if (checked.kind === 'empty') throw invalid('EOF');
  if (checked.kind === 'error') throw invalid(checked.message);
  return JSON.parse(text.slice(0, checked.end)) as unknown;
}

/**
 * Streams a response. An error before the first part sets the response's status; a later one is sent as the last line,
 * as engines do.
 */
export async function streamResponse<T>(
  parts: AsyncIterable<T>,
  render: (part: T) => string | Uint8Array,
): Promise<HttpResponse> {
  const iterator = parts[Symbol.asyncIterator]();
  const first = await iterator.next();
  return { status: 200, headers: { 'Content-Type': 'application/json' }, body: rendered(first, iterator, render) };
}

async function* rendered<T>(
  first: IteratorResult<T>,
  rest: AsyncIterator<T>,
  render: (part: T) => string | Uint8Array,
): AsyncGenerator<string | Uint8Array, void> {
  try {
    for (let next = first; next.done !== true; next = await rest.next()) yield render(next.value);
  } catch (error) {
    const { message } = describeError(error);
    yield `${JSON.stringify({ error: message, errorDetail: { code: 1, message } })}\n`;
  } finally {
    await rest.return?.();
  }
}

export function progressLine(line: ProgressLine): string {
  return `${JSON.stringify(line)}\n`;
}
