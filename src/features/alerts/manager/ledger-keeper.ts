import { AlertLedgerSchema, create, type AlertLedger, type Control, type Resource } from '../../../api/index.js';
import { errorText, reportBug, sameBytes, within, type Clock, type FeatureLog } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { by, type Store } from '../../../store/index.js';
import {
  ALERT_EXTENSION,
  ALERT_KIND,
  ledgerOf,
  ledgerResource,
  payloadOf,
  recordName,
  type StoredTarget,
} from './records.js';

/** The timeout for saving a ledger: longer than an election. A stuck Raft log delays a message by at most this. */
const SAVE_TIMEOUT_MS = 10_000;

export interface LedgerKeeper {
  ledger: AlertLedger;
  /** Saves what has changed. If that fails, the change still holds here, and the next call tries again. */
  save(signal: AbortSignal): Promise<void>;
}

export interface KeeperDeps {
  readonly store: Store;
  /** A client of the leader's Control service. Stock Docker has that service too, so it works under any leader. */
  readonly control: () => RpcClient<typeof Control>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** A ledger that is kept in memory, for the alerts that a manager sends while nothing can be stored. */
export function memoryKeeper(): LedgerKeeper {
  return { ledger: create(AlertLedgerSchema), save: () => Promise.resolve() };
}

/** Keeps the ledger of a target in its resource. */
export class ResourceKeeper implements LedgerKeeper {
  readonly #target: StoredTarget;
  readonly #deps: KeeperDeps;
  #ledger = create(AlertLedgerSchema);
  #saved = this.#ledger;
  /** The version of the resource as last read or written. A follower's store may be behind it. */
  #version = 0n;

  constructor(target: StoredTarget, deps: KeeperDeps) {
    this.#target = target;
    this.#deps = deps;
  }

  get ledger(): AlertLedger {
    this.#deps.store.view((tx) => {
      const version = versionOf(ledgerResource(tx, this.#target));
      if (version <= this.#version) return;
      this.#version = version;
      const stored = ledgerOf(tx, this.#target);
      this.#ledger = stored;
      this.#saved = stored;
    });
    return this.#ledger;
  }

  set ledger(ledger: AlertLedger) {
    if (!sameBytes(payloadOf(ledger).value, payloadOf(this.#ledger).value)) this.#ledger = ledger;
  }

  async save(signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.#deps;
    const { ledger } = this;
    if (ledger === this.#saved || store.view((tx) => tx.get('secret', this.#target.id)) === undefined) return;
    try {
      const { resource } = await within(clock, SAVE_TIMEOUT_MS, signal, (limited) => this.#write(ledger, limited));
      this.#version = versionOf(resource);
      this.#saved = ledger;
    } catch (error) {
      signal.throwIfAborted();
      reportBug(log, error);
      log.debug({ alert: this.#target.name, error: errorText(error) }, 'sent alerts not recorded; trying again');
    }
  }

  async #write(ledger: AlertLedger, signal: AbortSignal): Promise<{ readonly resource?: Resource | undefined }> {
    const { store } = this.#deps;
    const control = this.#deps.control();
    const payload = payloadOf(ledger);
    const resourceId = store.view((tx) => ledgerResource(tx, this.#target))?.id;
    if (resourceId !== undefined) {
      return await control.updateResource(
        { resourceId, resourceVersion: { index: this.#version }, payload },
        { signal },
      );
    }
    if (store.view((tx) => tx.find('extension', by.name(ALERT_KIND))).length === 0) {
      await control.createExtension(ALERT_EXTENSION, { signal });
    }
    const annotations = { name: recordName(this.#target) };
    return await control.createResource({ annotations, kind: ALERT_KIND, payload }, { signal });
  }
}

function versionOf(resource: Resource | undefined): bigint {
  return resource?.meta?.version?.index ?? 0n;
}
