import type { LineFilter } from './block.js';
import type { Cursor } from './cursor.js';

/** The maximum age of stored lines, and their maximum size on one node. */
export interface Limits {
  readonly keepMs: number;
  readonly bytesMax: number;
}

export const DEFAULT_LIMITS: Limits = { keepMs: 14 * 86_400_000, bytesMax: 2 ** 30 };

/**
 * A replica: all tasks that follow each other in one slot of a service. All runs of a cron job have the job's name as
 * `service`.
 */
export interface Replica {
  readonly stack: string;
  readonly service: string;
  readonly slot: number;
}

/** A task and its replica, as they are stored with its lines. */
export interface TaskOrigin extends Replica {
  readonly id: string;
  /** The name of the task's own service. It differs from `service` for a run of a cron job. */
  readonly name: string;
}

/** What a search covers: all services of the stack, and also those with these names. */
export interface LogScope {
  readonly stack: string;
  readonly services: readonly string[];
  /** If any are given, nothing outside these stacks is covered. */
  readonly onlyStacks?: readonly string[];
}

/** Encoded lines of one task, with their earliest and latest time. See `block.ts`. */
export interface Block {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly data: Uint8Array;
}

/** A period in which lines of a replica may be missing. The reason is shown to users. */
export interface Gap {
  /** When the gap begins. 0 if all earlier lines are missing too. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly reason: string;
}

/** The part of a task's log that is stored. */
export interface Extent {
  readonly firstMs: number;
  readonly cursor: Cursor;
}

/** What the store holds for a search, as of the moment when the search starts. */
export interface Contents {
  /** The replicas that the search covers. `key` is the replica's id in the store. */
  readonly replicas: readonly (Replica & { readonly key: number })[];
  /** The stored part of each requested task's log, by task id. */
  readonly extents: ReadonlyMap<string, Extent | undefined>;
  /** The id of the newest block. A search ignores later ones, and gets their lines from the containers. */
  readonly lastBlock: number;
}

/** A request for the next blocks of a replica. */
export interface Scan extends LineFilter {
  /** The replica's `key`, from `Contents`. */
  readonly replica: number;
  /** The newest block to read, from `Contents`. */
  readonly lastBlock: number;
  readonly isBackward?: boolean;
  /** Where the previous scan has stopped. */
  readonly from?: Scanned['next'];
}

/** The result of one scan. */
export interface Scanned {
  /** The blocks, reduced to their matching lines. */
  readonly blocks: readonly { readonly taskId: string; readonly name: string; readonly data: Uint8Array }[];
  /** The first block that was not read; undefined at the end. */
  readonly next: { readonly firstMs: number; readonly id: number } | undefined;
}

/** The stored logs of one node. Calls take effect in the order in which they are made. */
export interface LogStore {
  /** Stores the block with the cursor, or neither. Rejects while the disk is nearly full. */
  append(task: TaskOrigin, block: Block, cursor: Cursor): Promise<void>;
  addGap(replica: Replica, gap: Gap): Promise<void>;
  extent(taskId: string): Promise<Extent | undefined>;
  contents(scope: LogScope, taskIds: readonly string[]): Promise<Contents>;
  /** Reads some blocks of a replica, in the order of their first lines. */
  scan(scan: Scan): Promise<Scanned>;
  /** The replica's gaps in this time range. Gaps with the same reason are merged into one. */
  gaps(replica: number, range: LineFilter): Promise<readonly Gap[]>;
  removeStack(stack: string): Promise<void>;
  /**
   * Deletes the lines that exceed the limits. Without `limits`, it uses those of the last call. If an earlier store was
   * damaged and set aside, returns its path for as long as that file exists.
   */
  trim(nowMs: number, limits: Limits | undefined): Promise<string | undefined>;
  /** The time that was last given to `trim`. */
  trimmedMs(): Promise<number | undefined>;
  close(): Promise<void>;
}

export function isInScope(scope: LogScope, { stack, service }: Replica): boolean {
  const { onlyStacks = [] } = scope;
  if (onlyStacks.length > 0 && !onlyStacks.includes(stack)) return false;
  return (stack !== '' && stack === scope.stack) || scope.services.includes(service);
}
