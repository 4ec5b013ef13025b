import type { DataRecord } from '../../../api/index.js';
import { backOffMs, DAY_MS, reportBug, within, type Component, type Isolation } from '../../../base/index.js';
import { by, runReconciler, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import { isNodeLost } from '../../data/manager/index.js';
import { DATA_KIND, dataRecord, dataRecords, isMoving, putDataRecord } from '../../data/model/index.js';
import { backedUpBy } from '../model/index.js';
import type { RestoreDeps } from './restore-jobs.js';

/**
 * The growing delay between searches of one volume. The first come soon, because most applications create their
 * database when they start.
 */
const PERIOD = { factorMs: 5 * 60_000, maxMs: DAY_MS };

const ANSWER_MS = 60_000;

/**
 * Asks nodes whether volumes without a backup job hold SQLite databases or uploads, and stores the answer in the
 * volume's record. Such a volume gets a default backup.
 */
export class ContentSearch implements Component {
  /** By volume: the number of the next search, and when it is due. */
  #planned = new Map<string, { count: number; atMs: number }>();
  #pollMs = 0;

  constructor(private readonly deps: RestoreDeps) {}

  run(signal: AbortSignal): Promise<void> {
    const reconciler: Reconciler = {
      tables: ['resource'],
      filter: ({ kind, table, object }) => kind === 'create' && table === 'resource' && object.kind === DATA_KIND,
      observe: () => undefined,
      act: (_pace, isolation) => this.#reconcile(isolation, signal),
    };
    return runReconciler(() => reconciler, this.deps, signal);
  }

  async #reconcile(isolation: Isolation, signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.deps;
    if (clock.monotonicMs() < this.#pollMs) return this.#pollMs;
    if (store.view(dataRecords).length === 0) return undefined;
    const before = this.#planned;
    this.#planned = new Map();
    for (const record of store.view(unprotectedVolumes)) {
      let plan = before.get(record.volume) ?? this.#plan(1);
      if (clock.monotonicMs() >= plan.atMs) {
        await isolation.run(record.volume, () => this.#search(record, signal));
        plan = this.#plan(plan.count + 1);
      }
      this.#planned.set(record.volume, plan);
    }
    this.#pollMs = clock.monotonicMs() + PERIOD.factorMs;
    return this.#pollMs;
  }

  #plan(count: number) {
    return { count, atMs: this.deps.clock.monotonicMs() + backOffMs(count, PERIOD) };
  }

  async #search({ volume, nodeId }: DataRecord, signal: AbortSignal): Promise<void> {
    const { store, clock, random, replacer } = this.deps;
    const ask = (limited: AbortSignal) => replacer.on(nodeId, volume, limited).ask({ case: 'classify', value: true });
    // A failed request is skipped, because stock nodes refuse it. `reportBug` ignores such expected errors.
    const report = await within(clock, ANSWER_MS, signal, ask).catch((error: unknown) =>
      reportBug(this.deps.log, error),
    );
    signal.throwIfAborted();
    if (report === undefined) return;
    await store.update((tx) => {
      const record = dataRecord(tx, volume);
      if (record?.nodeId !== nodeId || isMoving(record) || record.content === report.content) return;
      putDataRecord(tx, random, { ...record, content: report.content });
    });
  }
}

function unprotectedVolumes(tx: ReadTransaction): readonly DataRecord[] {
  const covered = new Set(tx.find('service', by.all()).map(backedUpBy));
  return dataRecords(tx).filter(
    ({ volume, database, nodeId }) => database === '' && !covered.has(volume) && !isNodeLost(tx, nodeId),
  );
}
