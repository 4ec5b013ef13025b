import type { HttpRequest, HttpResponse } from './message.js';

const LINES = 'application/jsonl';
/** Source: RFC 7464. */
const SEQUENCE = 'application/json-seq';
const RECORD_SEPARATOR = '\u001e';

/** The types that a client can ask for. Of equally wanted ones it gets the first. Source: Docker Engine 29. */
const TYPES = [LINES, 'application/x-ndjson', SEQUENCE];

/** A stream of JSON values in the form that the client accepts. Each line is one value and ends with a newline. */
export function jsonStreamResponse({ headers, version }: HttpRequest, lines: AsyncIterable<string>): HttpResponse {
  const type = acceptedType(headers.get('accept') ?? '') ?? (version.lessThan('1.52') ? 'application/json' : LINES);
  return { status: 200, headers: { 'Content-Type': type }, body: type === SEQUENCE ? asSequence(lines) : lines };
}

/** Wildcards choose nothing. */
function acceptedType(accept: string): string | undefined {
  const weights = new Map(
    accept.split(',').map((range) => [range.split(';')[0]?.trim(), Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1)]),
  );
  const weightOf = (type: string): number => weights.get(type) ?? 0;
  return TYPES.filter((type) => weightOf(type) > 0).toSorted((a, b) => weightOf(b) - weightOf(a))[0];
}

async function* asSequence(lines: AsyncIterable<string>): AsyncIterable<string> {
  for await (const line of lines) yield RECORD_SEPARATOR + line;
}
