import type { LineFilter } from './block.js';
import type { Cursor } from './cursor.js';

export interface Limits {
  readonly keepMs: number;
  readonly bytesMax: number;
}

export const DEFAULT_LIMITS: Limits = { keepMs: 14 * 86_400_000, bytesMax: 2 ** 30 };

/** The tasks that follow each other in a slot. All runs of a cron job have the job's name as `service`. */
export interface Replica {
  readonly stack: string;
  readonly service: string;
  readonly slot: number;
}

export interface TaskOrigin extends Replica {
  readonly id: string;
  readonly name: string;
}

/** All services of the stack, and those with these names. */
export interface LogScope {
  readonly stack: string;
  readonly services: readonly string[];
}

export interface Block {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly data: Uint8Array;
}

export interface Gap {
  /** 0 if all earlier lines are missing too. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly reason: string;
}

/** The part of a task's log that is stored. */
export interface Extent {
  readonly firstMs: number;
  readonly cursor: Cursor;
}

export interface Contents {
  readonly replicas: readonly (Replica & { readonly key: number })[];
  readonly extents: ReadonlyMap<string, Extent | undefined>;
  /** Later blocks are not within the extents. */
  readonly lastBlock: number;
}

export interface Scan extends LineFilter {
  readonly replica: number;
  readonly lastBlock: number;
  readonly isBackward?: boolean;
  readonly from?: Scanned['next'];
}

export interface Scanned {
  /** Only their matching lines. */
  readonly blocks: readonly { readonly taskId: string; readonly name: string; readonly data: Uint8Array }[];
  /** The first block that was not read; undefined at the end. */
  readonly next: { readonly firstMs: number; readonly id: number } | undefined;
}

/** The stored logs of one node. Calls take effect in their order. */
export interface LogStore {
  /** Stores the block with the cursor, or neither. Rejects while the disk is nearly full. */
  append(task: TaskOrigin, block: Block, cursor: Cursor): Promise<void>;
  addGap(replica: Replica, gap: Gap): Promise<void>;
  extent(taskId: string): Promise<Extent | undefined>;
  contents(scope: LogScope, taskIds: readonly string[]): Promise<Contents>;
  /** Reads some blocks of a replica, in the order of their first lines. */
  scan(scan: Scan): Promise<Scanned>;
  /** One for each reason. */
  gaps(replica: number, range: LineFilter): Promise<readonly Gap[]>;
  removeStack(stack: string): Promise<void>;
  /** Deletes what exceeds the limits, by default the last ones. Returns the path of a damaged file that was set aside. */
  trim(nowMs: number, limits: Limits | undefined): Promise<string | undefined>;
  /** The time that was last given to `trim`. */
  trimmedMs(): Promise<number | undefined>;
  close(): Promise<void>;
}

export function isInScope(scope: LogScope, { stack, service }: Replica): boolean {
  return (stack !== '' && stack === scope.stack) || scope.services.includes(service);
}
