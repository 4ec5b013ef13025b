import { create, ResourceSchema, type Resource, type Service } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { declareKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import type { CronHooks } from './cron-hooks.js';

/** Kind of the resources that hold skipped times. Each has the id of its cron job. */
export const CRON_RECORD_KIND = 'com.swarmkit.cron.record';

/** The most entries in a record. It is written at every scheduled time, so it has to stay small. */
const ENTRIES_MAX = 50;

export type SkipReason = 'overlap' | 'hold' | 'late' | 'too-many' | 'name-taken';

/** Consecutive scheduled times that got no run, for the same reason. */
export interface SkippedTimes {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly reason: SkipReason;
  readonly text: string;
}

export interface CronRecord {
  /** Times up to this one have started, were skipped, or are older than the record. */
  readonly untilMs: number;
  /** Oldest first. */
  readonly skipped: readonly SkippedTimes[];
  /** How many runs in a row the overlap policy `replace` has removed before they ended. */
  readonly replaced?: { readonly sinceMs: number; readonly count: number } | undefined;
}

/** The times that a cron job has skipped, oldest first. */
export function skippedTimes(resources: readonly Resource[], job: Service): readonly SkippedTimes[] {
  return recordFrom(resources.find(({ id }) => id === job.id))?.skipped ?? [];
}

export function recordOf(tx: ReadTransaction, jobId: string): CronRecord | undefined {
  return recordFrom(tx.get('resource', jobId));
}

/** Appends skipped times to a record. They are merged with the last entry if they follow it for the same reason. */
export function withSkipped({ untilMs, skipped, replaced }: CronRecord, next: SkippedTimes): CronRecord {
  const last = skipped.at(-1);
  const entries =
    last?.lastMs === untilMs && last.text === next.text
      ? skipped.with(skipped.length - 1, { ...next, firstMs: last.firstMs, count: last.count + next.count })
      : [...skipped, next];
  return { untilMs: next.lastMs, skipped: entries.slice(-ENTRIES_MAX), replaced };
}

/** The record after a time has started. */
export function withStarted({ skipped, replaced }: CronRecord, timeMs: number, hasReplaced: boolean): CronRecord {
  const { sinceMs = timeMs, count = 0 } = replaced ?? {};
  return { untilMs: timeMs, skipped, replaced: hasReplaced ? { sinceMs, count: count + 1 } : undefined };
}

export function writeRecord(tx: WriteTransaction, random: Random, jobId: string, record: CronRecord): void {
  declareKind(tx, random, CRON_RECORD_KIND, 'Times that cron jobs have skipped');
  const resource = create(ResourceSchema, {
    id: jobId,
    kind: CRON_RECORD_KIND,
    annotations: { name: `${CRON_RECORD_KIND}/${jobId}` },
    payload: { typeUrl: `${CRON_RECORD_KIND}+json`, value: new TextEncoder().encode(JSON.stringify(record)) },
  });
  const meta = tx.get('resource', jobId)?.meta;
  if (meta === undefined) tx.create('resource', resource);
  else tx.update('resource', { ...resource, meta });
}

export function removeRecord(tx: WriteTransaction, jobId: string, hooks: CronHooks): void {
  if (tx.get('resource', jobId)?.kind === CRON_RECORD_KIND) tx.remove('resource', jobId);
  hooks.forgetJob(tx, jobId);
}

/** Users may change any resource, so the payload may be something else. */
function recordFrom(resource: Resource | undefined): CronRecord | undefined {
  if (resource?.kind !== CRON_RECORD_KIND) return undefined;
  try {
    const record = JSON.parse(new TextDecoder().decode(resource.payload?.value)) as CronRecord;
    const numbers = [
      record.untilMs,
      record.replaced ? record.replaced.sinceMs : 0,
      ...record.skipped.flatMap((each) => [each.firstMs, each.lastMs, each.count]),
    ];
    return numbers.every((each) => Number.isFinite(each) && !Number.isNaN(new Date(each).getTime()))
      ? record
      : undefined;
  } catch {
    return undefined;
  }
}
