import { reportBug, type FeatureLog, type Random } from '../base/index.js';
import { isLostLeadership } from '../consensus/group/index.js';
import type { Store } from '../store/index.js';
import { copyLists } from './copy-lists.js';
import { defaultImages } from './default-images.js';
import type { Migration } from './migration.js';
import { protectedProxy } from './protected-proxy.js';
import { stackRecords } from './stack-records.js';

/** Each sees the result of those before it. */
const MIGRATIONS: Readonly<Record<string, Migration>> = {
  stackRecords,
  copyLists,
  protectedProxy,
  defaultImages,
};

export interface MigrateDeps {
  readonly store: Store;
  readonly random: Random;
  readonly log: FeatureLog;
}

/**
 * Brings all stored objects into today's form, and returns the number of changes once they are committed. Every new
 * leader calls this first. If it loses the leadership midway, the call rejects, and the next leader does the rest.
 */
export async function migrate({ store, random, log }: MigrateDeps, migrations = MIGRATIONS): Promise<number> {
  // Every leader would meet the same failure, so one bad object must not end the manager.
  const survive = <T>(migration: string, work: () => T): T | undefined => {
    try {
      return work();
    } catch (error) {
      if (isLostLeadership(error)) throw error;
      log.error({ migration, err: error }, 'an object keeps its earlier form: the next leader tries again');
      reportBug(log, error);
      return undefined;
    }
  };
  const changes = await store.batch((batch) => {
    for (const [name, migration] of Object.entries(migrations)) {
      const steps = survive(name, () => batch.update(migration)) ?? [];
      for (const step of steps) survive(name, () => batch.update((tx) => step(tx, random)));
    }
  });
  if (changes > 0) log.info({ changes }, 'migrated objects that an earlier release has stored');
  return changes;
}
