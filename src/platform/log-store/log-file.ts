import { rmSync, statfsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

import { Code, SwarmError, type Clock } from '../../base/index.js';
import type { LogStore } from '../../features/logs/model/log-store.js';
import { isDamage, openSqliteFile, setAside } from '../storage/sqlite-file.js';
import { LOG_FORMAT, LogTables } from './log-tables.js';

/** Logs leave this share of the disk free, or this amount if it is less. That is twice what counts as a full disk. */
const FREE_SHARE_MIN = 0.1;
const FREE_BYTES_MIN = 4 * 2 ** 30;

/** Stored logs in one SQLite file, which is opened on first use. Each call blocks its thread. */
export function logFile(path: string, clock: Pick<Clock, 'nowMs'>, hasSpace = () => hasSpaceFor(path)): LogStore {
  const file = new LogFile(path, clock);
  return {
    append: async (...given) => {
      if (!hasSpace()) throw new SwarmError(Code.RESOURCE_EXHAUSTED, "the node's disk had too little free space");
      file.use((tables) => tables.append(...given));
    },
    addGap: async (...given) => file.use((tables) => tables.addGap(...given)),
    extent: async (taskId) => file.use((tables) => tables.extent(taskId)),
    contents: async (...given) => file.use((tables) => tables.contents(...given)),
    scan: async (scan) => file.use((tables) => tables.scan(scan)),
    gaps: async (...given) => file.use((tables) => tables.gaps(...given)),
    removeStack: async (stack) => file.use((tables) => tables.removeStack(stack)),
    trim: async (nowMs, limits) =>
      file.use((tables) => {
        tables.trim(nowMs, limits);
        return unlessExpired(`${path}.damaged`, nowMs - tables.limits.keepMs);
      }),
    trimmedMs: async () => file.use((tables) => tables.trimmedMs()),
    close: async () => file.close(),
  };
}

class LogFile {
  #tables: LogTables | undefined;
  #wasDamaged = false;

  constructor(
    private readonly path: string,
    private readonly clock: Pick<Clock, 'nowMs'>,
  ) {}

  /** If the work finds the file damaged, it is repeated on a new one. */
  use<T>(work: (tables: LogTables) => T): T {
    try {
      return work(this.#open());
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.close();
      setAside(this.path);
      this.#wasDamaged = true;
      return work(this.#open());
    }
  }

  close(): void {
    this.#tables?.database.close();
    this.#tables = undefined;
  }

  #open(): LogTables {
    if (this.#tables === undefined) {
      this.#tables = new LogTables(openSqliteFile(this.path, LOG_FORMAT, () => (this.#wasDamaged = true)));
      this.#tables.database.exec('PRAGMA secure_delete = FAST');
    }
    if (this.#wasDamaged) this.#tables.noteDamage(this.clock.nowMs());
    this.#wasDamaged = false;
    return this.#tables;
  }
}

function hasSpaceFor(path: string): boolean {
  const { bavail, blocks, bsize } = statfsSync(dirname(path));
  return bavail * bsize >= Math.min(FREE_SHARE_MIN * blocks * bsize, FREE_BYTES_MIN);
}

/** The path, if the file exists. One that was last written before the time is deleted. */
function unlessExpired(path: string, oldestMs: number): string | undefined {
  if ((statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -Infinity) >= oldestMs) return path;
  rmSync(path, { force: true });
  return undefined;
}
