import { isDeepStrictEqual } from 'node:util';
import { setTimeout as delay } from 'node:timers/promises';

import { isStockOld, normalizeBody, normalizeJson, type ComparedEngine } from './differential.js';
import { member, type Row } from './rows.js';
import { periodAfter } from '../lab/wait.js';

const SETTLE_MS = 400;
/** A Docker manager may need a minute to return after a demotion, or to notice the loss of its quorum. */
const WAIT_MAX_MS = 120_000;

/** A response with the parts to compare. */
export interface Compared {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: unknown;
  /** The complete response. It is not compared, but shown if the status differs. */
  readonly text: string;
}

/** Sends a request to one engine, repeats it if the row says so, and remembers values for later rows. */
export async function ask(engine: ComparedEngine, row: Row): Promise<Compared> {
  const beganMs = Date.now();
  let before: unknown;
  for (;;) {
    const { status, headers, text } = await engine.send(row);
    const body = parsed(text);
    const waitedMs = Date.now() - beganMs;
    if (row.versionFrom !== undefined && text.includes('update out of sequence') && waitedMs < WAIT_MAX_MS) {
      await ask(engine, row.versionFrom);
      continue;
    }
    const isEarly = row.until?.(body) === false;
    const again = isEarly ? periodAfter(waitedMs) : row.settled === true && text !== before ? SETTLE_MS : 0;
    before = text;
    if (again > 0 && waitedMs < WAIT_MAX_MS) {
      await delay(again);
      continue;
    }
    for (const [name, path] of Object.entries(row.remember ?? {}))
      engine.values.set(name, String(member(body, ...path)));
    return {
      status,
      headers: Object.fromEntries((row.headersCompared ?? []).map((name) => [name, headers[name]?.toString()])),
      body: row.pick === undefined ? normalizeBody(text) : normalizeJson(row.pick(body)),
      text,
    };
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** The row for the Docker engine, which may have to repeat it because of a known fault. */
function forStock(row: Row): Row {
  const { stockFault } = row;
  return stockFault === undefined ? row : { ...row, until: (body) => !JSON.stringify(body).includes(stockFault) };
}

/** Sends a request to both engines and describes the differences. Empty if the responses are as expected. */
export async function compare(row: Row, stock: ComparedEngine, ours: ComparedEngine): Promise<readonly string[]> {
  const [theirs, own] = await Promise.all([ask(stock, forStock(row)), ask(ours, row)]);
  const label = `${row.method} ${row.path} ${row.body === undefined ? '' : JSON.stringify(row.body).slice(0, 300)}`;
  return judged(row, theirs, own).map((line) => `${label}\n  ${line}`);
}

function judged({ ours, today }: Row, theirs: Compared, own: Compared): readonly string[] {
  const fromStock = differences(theirs, own);
  const stated = ours ?? today;
  if (stated === undefined) return fromStock;
  const found = differences({ ...own, status: stated.status, body: stated.body }, own);
  if (isStockOld()) return found;
  if (ours === undefined) return [...found, ...fromStock];
  return fromStock.length > 0 ? found : [...found, `no longer differs from stock (${ours.why})`];
}

function differences(expected: Compared, actual: Compared): readonly string[] {
  const { text: expectedText, ...expectedParts } = expected;
  const { text: actualText, ...actualParts } = actual;
  const found = differencesAt(expectedParts, actualParts, '');
  if (expected.status === actual.status) return found;
  return [...found, `.text: expected ${shown(expectedText)}\n         actual   ${shown(actualText)}`];
}

function differencesAt(expected: unknown, actual: unknown, at: string): readonly string[] {
  if (isDeepStrictEqual(expected, actual)) return [];
  if (isObject(expected) && isObject(actual) && Array.isArray(expected) === Array.isArray(actual)) {
    return [...new Set([...Object.keys(expected), ...Object.keys(actual)])].flatMap((key) =>
      differencesAt(expected[key], actual[key], `${at}.${key}`),
    );
  }
  return [`${at}: expected ${shown(expected)}\n  ${' '.repeat(at.length)}  actual   ${shown(actual)}`];
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}

function shown(value: unknown): string {
  return (JSON.stringify(value) ?? '(absent)').slice(0, 1000);
}
