import { AlertEntrySchema, create, timestampFromMs, type AlertEntry } from '../../../api/index.js';
import { backOffMs, type BackOffPolicy, type FeatureLog } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';
import { decide, timesOf, type FindingsSnapshot, type Times } from './decide.js';
import type { LedgerKeeper } from './ledger-keeper.js';
import { afterDelivery, afterFailure, isPending } from './ledger.js';
import { noticesOf } from './message.js';
import { post, type PostDeps } from './post.js';
import { targetNamed, type StoredTarget } from './records.js';

/** The back-off after a failed delivery. ntfy allows one request in five seconds. */
const RETRY: BackOffPolicy = { factorMs: 5_000, maxMs: 60_000 };

export interface NotifierDeps extends PostDeps {
  readonly store: Store;
  readonly log: FeatureLog;
}

export interface Tries {
  delivered: number;
  failed: number;
}

/** Keeps one ledger up to date, and delivers what is pending in it. */
export class Notifier {
  readonly #keeper: LedgerKeeper;
  readonly #tries: Tries;
  readonly #deps: NotifierDeps;
  #seen: Times = new Map();
  #missed: Times = new Map();
  #isBusy = false;
  readonly #past: AlertEntry[] = [];
  /** The back-off state. It applies to one version of the target, so a corrected one is tried at once. */
  #retry: { readonly version: bigint; readonly failures: number; readonly atMs: number } | undefined;

  constructor(keeper: LedgerKeeper, tries: Tries, deps: NotifierDeps) {
    this.#keeper = keeper;
    this.#tries = tries;
    this.#deps = deps;
  }

  /**
   * Updates the ledger from the findings, and delivers what is pending. Managers that do not send still track how long
   * problems last, so that changes of leader cannot delay a message. They do not track how long problems are absent,
   * because a new leader must first hear from the nodes.
   */
  async reconcile(
    target: StoredTarget,
    snapshot: FindingsSnapshot,
    isSender: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    this.#seen = timesOf(snapshot.wanted, this.#seen, snapshot.at);
    this.#missed = new Map([...this.#missed].filter(([id]) => isSender && !snapshot.currentIds.has(id)));
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const { ledger } = this.#keeper;
      if (this.#past.length > 0)
        this.#keeper.ledger = { ...ledger, entries: [...ledger.entries, ...this.#past.splice(0)] };
      if (isSender) this.#decide(snapshot);
      await this.#keeper.save(signal);
      if (isSender && !snapshot.isMuted) await this.#deliver(target, signal);
    } finally {
      this.#isBusy = false;
    }
  }

  /** Adds an entry that has already ended. */
  report(entry: AlertEntry): void {
    this.#past.push(entry);
  }

  /** Resolves with what went wrong; empty if the receiver took the message. */
  async test(target: StoredTarget, signal: AbortSignal): Promise<string> {
    const since = timestampFromMs(this.#deps.clock.nowMs());
    const what = `alerts for ${target.name} arrive here`;
    const entry = create(AlertEntrySchema, { id: 'test', severity: 'note', what, why: 'nothing is wrong', since });
    const error = await post(target, [{ state: 'test', entry }], this.#deps, signal);
    if (error === '') this.#retry = undefined;
    await this.#record(target, [], error, signal);
    return error;
  }

  #decide(snapshot: FindingsSnapshot): void {
    const { ledger } = this.#keeper;
    const { entries, missed } = decide(ledger.entries, snapshot, { seen: this.#seen, missed: this.#missed });
    this.#missed = missed;
    this.#keeper.ledger = { ...ledger, entries };
  }

  async #deliver(target: StoredTarget, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    const { name, version } = target;
    const pending = this.#keeper.ledger.entries.filter(isPending);
    const retry = this.#retry?.version === version ? this.#retry : undefined;
    const isEarly = retry !== undefined && clock.monotonicMs() < retry.atMs;
    if (pending.length === 0 || isEarly || !this.#isCurrent(target)) return;
    const beganMs = clock.monotonicMs();
    const error = await post(target, noticesOf(pending), this.#deps, signal);
    const failures = (retry?.failures ?? 0) + 1;
    this.#retry = error === '' ? undefined : { version, failures, atMs: beganMs + backOffMs(failures, RETRY) };
    if (error === '') log.info({ alert: name, problems: pending.length }, 'alert sent');
    else if (failures === 1) log.warn({ alert: name, error }, 'alert not delivered; trying again');
    await this.#record(target, pending, error, signal);
  }

  async #record(target: StoredTarget, sent: readonly AlertEntry[], error: string, signal: AbortSignal): Promise<void> {
    this.#tries[error === '' ? 'delivered' : 'failed']++;
    if (this.#stored(target)?.url !== target.url) return;
    const { ledger } = this.#keeper;
    const nowMs = this.#deps.clock.nowMs();
    this.#keeper.ledger = error === '' ? afterDelivery(ledger, sent, nowMs) : afterFailure(ledger, error, nowMs);
    await this.#keeper.save(signal);
  }

  #isCurrent(target: StoredTarget): boolean {
    return this.#stored(target)?.version === target.version;
  }

  #stored({ name }: StoredTarget): StoredTarget | undefined {
    return this.#deps.store.view((tx) => targetNamed(tx, name));
  }
}
