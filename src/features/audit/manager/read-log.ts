import {
  AuditEntrySchema,
  create,
  msFromTimestamp,
  timestampFromMs,
  type AuditEntry,
  type ReadAuditRequest,
} from '../../../api/index.js';
import { readJson, type Disk } from '../../../base/index.js';
import { BEGUN, type Line } from './audit-log.js';
import { logPaths } from './log-files.js';

/** The most entries in an answer. This many of the longest fit into one message. */
const ENTRIES_MAX = 2_000;

/** Parsing this much blocks the manager for a few milliseconds. */
const CHUNK_BYTES = 256 * 1024;

const TEXTS = ['time', 'user', 'address', 'action', 'object', 'result'] as const;

interface Excerpt {
  readonly entries: AuditEntry[];
  readonly hasMore: boolean;
}

/** The newest entries of this manager that match. A change whose end is unknown has the result `begun`. */
export async function readLog(
  { stateDir, disk }: { readonly stateDir: string; readonly disk: Disk },
  { since, until, user }: Pick<ReadAuditRequest, 'since' | 'until' | 'user'>,
  signal: AbortSignal,
): Promise<Excerpt> {
  const fromMs = since ? msFromTimestamp(since) : 0;
  const toMs = until ? msFromTimestamp(until) : Infinity;
  const found = new Map<string, Line & { readonly atMs: number }>();
  for (const path of logPaths(stateDir)) {
    if (found.size > ENTRIES_MAX || !(await disk.exists(path))) continue;
    for await (const lines of linesOf(disk, path)) {
      signal.throwIfAborted();
      for (const line of lines) {
        const atMs = Date.parse(line.time);
        const key = `${line.time} ${line.number}`;
        const isWanted = atMs >= fromMs && atMs <= toMs && (user === '' || user === line.user);
        if (isWanted && (line.result !== BEGUN || !found.has(key))) found.set(key, { ...line, atMs });
      }
    }
  }
  const entries = [...found.values()]
    .sort((a, b) => a.atMs - b.atMs || a.number - b.number)
    .slice(-ENTRIES_MAX)
    .map(({ atMs, user, address, action, object, result }) =>
      create(AuditEntrySchema, { user, address, action, object, result, time: timestampFromMs(atMs) }),
    );
  return { entries, hasMore: found.size > ENTRIES_MAX };
}

/** Merges the excerpts of several managers. */
export function newest(excerpts: readonly Excerpt[]): Excerpt {
  const all = excerpts.flatMap(({ entries }) => entries);
  return {
    entries: all.sort((a, b) => msFromTimestamp(a.time) - msFromTimestamp(b.time)).slice(-ENTRIES_MAX),
    hasMore: all.length > ENTRIES_MAX || excerpts.some(({ hasMore }) => hasMore),
  };
}

async function* linesOf(disk: Disk, path: string): AsyncIterable<readonly Line[]> {
  const file = await disk.open(path, { create: false, mode: 0o600 });
  try {
    const size = await file.size();
    const decoder = new TextDecoder();
    for (let at = 0, rest = ''; at < size; at += CHUNK_BYTES) {
      const texts = (rest + decoder.decode(await file.read(at, CHUNK_BYTES), { stream: true })).split('\n');
      rest = texts.pop() ?? '';
      yield texts.flatMap(parsed);
    }
  } finally {
    await file.close();
  }
}

/** Skips a line that a crash has torn. */
function parsed(text: string): readonly Line[] {
  const line = readJson(text) as Line | undefined;
  return line && TEXTS.every((field) => typeof line[field] === 'string') ? [line] : [];
}
