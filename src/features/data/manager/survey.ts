import { NodeStatus_State, type DataRecord, type VolumeReport } from '../../../api/index.js';
import { errorText, reportBug, within } from '../../../base/index.js';
import { isMoving, movingWord } from '../model/index.js';
import { checkHome } from './checks.js';
import type { DataDeps } from './deps.js';
import { RemoteVolume } from './remote-volume.js';
import { MEASURE_TIMEOUT_MS, MEASUREMENT_PAUSE_FACTOR, SurveyQueues, waitForAnswers } from './survey-queues.js';

/** How long a listing waits for the nodes. Answers that arrive later are kept for the next listing. */
const WAIT_MS = 2_000;

/** Asking whether a volume exists costs little, so it is repeated after this time at the latest. */
const PRESENCE_AGE_MS_MAX = 30_000;

/** The timeouts for a node to say whether it has a volume (`inspect`), and to look at all its files (`measure`). */
const ANSWER_MS = { inspect: 15_000, measure: MEASURE_TIMEOUT_MS };

/** What the node of a volume has last said about it. */
export interface LastReport {
  /** Undefined until the node has answered. */
  readonly exists?: boolean | undefined;
  readonly size?: { readonly bytes: bigint; readonly atMs: number } | undefined;
  /** Why there is no size, or no newer one. */
  readonly note: string;
}

/**
 * The cached answers about one volume. Times are on the monotonic clock. An `error` is empty if the node has answered.
 */
interface Entry {
  presence?: { readonly atMs: number; readonly exists: boolean | undefined; readonly error: string };
  measurement?:
    | { readonly atMs: number; readonly restMs: number; readonly size: LastReport['size']; readonly error: string }
    | undefined;
  inspecting?: Promise<void> | undefined;
  measuring?: Promise<void> | undefined;
}

/**
 * Asks nodes whether their volumes exist and how large they are, when somebody lists them, and caches the answers. A
 * node gets at most one inspection and one measurement at a time.
 */
export class VolumeSurvey {
  #entries = new Map<string, Entry>();
  readonly #queues = new SurveyQueues();

  constructor(private readonly deps: DataDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    await this.#queues.run(signal);
    this.#entries.clear();
  }

  lastReportOf(record: DataRecord): LastReport {
    const entry = this.#entries.get(keyOf(record)) ?? {};
    const note = this.#obstacleTo(record) || noteOf(entry);
    return { exists: entry.presence?.exists, size: entry.measurement?.size, note };
  }

  /**
   * Asks again for the answers that are older than `ageMsMax`, and waits briefly for them. `records` must be all
   * records, because the cached answers about any other volume are dropped.
   */
  async refresh(records: readonly DataRecord[], ageMsMax: number, signal: AbortSignal): Promise<void> {
    const known = this.#entries;
    const listed = records.map((record) => [record, known.get(keyOf(record)) ?? {}] as const);
    this.#entries = new Map(listed.map(([record, entry]) => [keyOf(record), entry]));
    const answers = Promise.all(listed.map(([record, entry]) => this.#renew(record, entry, ageMsMax)));
    await waitForAnswers(answers, this.deps.clock, WAIT_MS, signal);
  }

  #obstacleTo(record: DataRecord): string {
    if (isMoving(record) || record.copyingTo !== '') return `it is being ${movingWord(record)}`;
    const state = this.deps.store.view((tx) => tx.get('node', record.nodeId))?.status?.state;
    return state === NodeStatus_State.READY ? '' : 'its node cannot be reached';
  }

  async #renew(record: DataRecord, entry: Entry, ageMsMax: number): Promise<void> {
    const ageMs = (answer?: { readonly atMs: number }) => this.deps.clock.monotonicMs() - (answer?.atMs ?? -Infinity);
    if (this.#obstacleTo(record) !== '') return;
    if (ageMs(entry.presence) >= Math.min(ageMsMax, PRESENCE_AGE_MS_MAX)) {
      entry.inspecting ??= this.#enqueue(`inspect ${record.nodeId}`, (lifetime) =>
        this.#inspect(record, entry, lifetime),
      )?.finally(() => (entry.inspecting = undefined));
      await entry.inspecting;
    }
    const { presence, measurement } = entry;
    if (presence?.exists !== true || presence.error !== '') return;
    if (ageMs(measurement) < Math.max(ageMsMax, measurement?.restMs ?? 0)) return;
    entry.measuring ??= this.#enqueue(`measure ${record.nodeId}`, (lifetime) =>
      this.#measure(record, entry, lifetime),
    )?.finally(() => (entry.measuring = undefined));
    await entry.measuring;
  }

  async #inspect(record: DataRecord, entry: Entry, lifetime: AbortSignal): Promise<void> {
    const { report, error } = await this.#ask(record, 'inspect', lifetime);
    entry.presence = { atMs: this.deps.clock.monotonicMs(), exists: (report ?? entry.presence)?.exists, error };
    if (report?.exists === false) entry.measurement = undefined;
  }

  async #measure(record: DataRecord, entry: Entry, lifetime: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    const startMs = clock.monotonicMs();
    const { report, error } = await this.#ask(record, 'measure', lifetime);
    const atMs = clock.monotonicMs();
    const bytes = report?.sizeBytes;
    // The node's own error is not passed on. It may name a file, and not every user who may list volumes may see that.
    const outcome =
      bytes === undefined
        ? { size: entry.measurement?.size, error: error || 'its node cannot read all of its files' }
        : { size: { bytes, atMs: clock.nowMs() }, error };
    entry.measurement = { atMs, restMs: MEASUREMENT_PAUSE_FACTOR * (atMs - startMs), ...outcome };
  }

  async #ask(
    record: DataRecord,
    question: keyof typeof ANSWER_MS,
    lifetime: AbortSignal,
  ): Promise<{ readonly report?: VolumeReport; readonly error: string }> {
    const ask = async (signal: AbortSignal): Promise<VolumeReport> => {
      const home = new RemoteVolume(record.volume, record.nodeId, this.deps, signal);
      const report = await home.ask({ case: question, value: true });
      // The listing also checks that this is the recorded volume. Otherwise that is checked only when a task starts.
      if (question === 'inspect') await checkHome(record, this.deps, signal);
      return report;
    };
    try {
      return { report: await within(this.deps.clock, ANSWER_MS[question], lifetime, ask), error: '' };
    } catch (error) {
      return { error: errorText(error) };
    }
  }

  /** Nothing is queued while this manager does not lead. */
  #enqueue(queue: string, work: (lifetime: AbortSignal) => Promise<void>): Promise<void> | undefined {
    return this.#queues.add(queue, async (lifetime) => {
      if (!lifetime.aborted) await work(lifetime).catch((error: unknown) => reportBug(this.deps.log, error));
    });
  }
}

function noteOf({ presence, measurement, inspecting, measuring }: Entry): string {
  if (presence === undefined || inspecting !== undefined) return 'its node has not answered yet';
  if (presence.error !== '') return presence.error;
  if (presence.exists === false) return 'its node has no such volume';
  return measuring !== undefined || measurement === undefined ? 'it is being measured' : measurement.error;
}

/**
 * The key of a volume's cached answers. It changes with a move, a `data assign`, a restore and the volume's first task,
 * so that older answers are dropped.
 */
function keyOf({ volume, nodeId, moveId, isNew, undo }: DataRecord): string {
  return [volume, nodeId, moveId, isNew, undo?.restoreId].join(' ');
}
