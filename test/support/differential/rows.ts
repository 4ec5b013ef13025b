import type { Call } from './differential.js';

/** A request to both engines, with the allowed differences between their responses. */
export interface Row extends Call {
  /** Values to remember for later rows, where `$key` stands for them. Each is a path into the JSON response. */
  readonly remember?: Readonly<Record<string, readonly (string | number)[]>>;
  /** Selects the part of the response to compare. Default: all of it. */
  readonly pick?: (body: unknown) => unknown;
  /** Repeat the request until the response satisfies this condition. */
  readonly until?: (body: unknown) => boolean;
  /** Repeat the request until two responses in a row are equal. */
  readonly settled?: boolean;
  /** If the object has changed in between, read its version again with this request, and repeat. */
  readonly versionFrom?: Row;
  /** Text of a known fault of the Docker engine. Repeat its request if the response contains it. */
  readonly stockFault?: string;
  /** Names of headers to compare too, in lower case. */
  readonly headersCompared?: readonly string[];
  /** The response of Engine 28 and of ours, if older engines give another. */
  readonly today?: { readonly status: number; readonly body: unknown };
  /** The response of our engine, if it differs on purpose. */
  readonly ours?: { readonly status: number; readonly body: unknown; readonly why: string };
}

export const get = (path: string, rest: Partial<Row> = {}): Row => ({ method: 'GET', path, ...rest });

export const post = (path: string, body: unknown, rest: Partial<Row> = {}): Row => ({
  method: 'POST',
  path,
  body,
  ...rest,
});

export const del = (path: string, rest: Partial<Row> = {}): Row => ({ method: 'DELETE', path, ...rest });

/** The same rows at another API version than 1.41. */
export function atVersion(version: string, rows: readonly Row[]): readonly Row[] {
  return rows.map((row) => ({ ...row, path: row.path.replace('/v1.41/', `/v${version}/`) }));
}

/** The value at a path in JSON; undefined if it does not exist. */
export function member(value: unknown, ...path: readonly (string | number)[]): unknown {
  return path.reduce<unknown>(
    (at, key) => (typeof at === 'object' && at !== null ? (at as Record<string | number, unknown>)[key] : undefined),
    value,
  );
}
