// Tells a container's data from the other files that it has outside its volumes. Most programs write some of those at
// each start, such as their configuration, and a task will write them again.

/** How long after a start a program may still be setting itself up. */
const START_UP_MS = 60_000;

/** A program often creates its database while it starts. Those in /etc are indexes of text files. */
const DATABASE = /^(?!\/etc\/).*\.(db|sqlite3?|duckdb|mdb|rdb|aof)(-wal)?$/;

/** What programs write all the time, and do not need afterwards. */
const TRANSIENT = /\.(log|pid|lock|pyc|tmp)([.-][\w.-]*)?$|_history$|\/(\.npm|_?logs?|caches?|sessions)\//;

/** Its files are transient too, except for a database: that is often the only place to which a program may write. */
const TEMPORARY_DIRECTORY = /\/te?mp\//;

/** When a container was created, and when it was last started. */
export type Starts = Readonly<Record<'createdMs' | 'startedMs', number>>;

/** The files whose paths leave it open that they have data, beginning with the databases. */
export function likeliestDataFirst(paths: readonly string[]): string[] {
  const rank = (path: string): number => Number(!DATABASE.test(path));
  return paths.filter((path) => !isTransient(path)).sort((a, b) => rank(a) - rank(b));
}

/** Whether the file is a database, or was written while the container served. */
export function isData(
  { path, bytes, changedMs }: { readonly path: string; readonly bytes: number; readonly changedMs: number },
  { createdMs, startedMs }: Starts,
): boolean {
  if (bytes === 0 || isTransient(path)) return false;
  // A program that copies files at its first start may give them their earlier times.
  const isOfFirstStart = changedMs < createdMs + START_UP_MS;
  const isOfLastStart = changedMs >= startedMs && changedMs < startedMs + START_UP_MS;
  return DATABASE.test(path) || !(isOfFirstStart || isOfLastStart);
}

function isTransient(path: string): boolean {
  return TRANSIENT.test(path) || (TEMPORARY_DIRECTORY.test(path) && !DATABASE.test(path));
}
