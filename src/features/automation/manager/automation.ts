import type { Service, ServiceSpec } from '../../../api/index.js';
import type { Component } from '../../../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import { isBackgroundJob, removeBackgroundJobs } from '../../backups/model/background-jobs.js';
import { STACK_ROLLBACK_LABEL, withLabels } from '../model/index.js';
import { Acts, type AutomationDeps } from './acts.js';
import { beginRecord, isEndedRun, preparedCron, removeRuns, startWanted } from './cron/cron-requests.js';
import { CronJobs } from './cron/cron.js';
import { hasOwnLabels } from './labels.js';
import { LeftOneOffs, removeOneOffs } from './one-offs.js';
import { asFallback, withDataForUpdate, withoutFallbacks } from './payloads/payload-fallback.js';
import {
  preparedPayload,
  storeNewVersion,
  type Payload,
  type PayloadSpec,
  type PayloadTable,
} from './payloads/payload-versions.js';
import { PayloadRollout } from './payloads/rollout.js';
import { checkLabelRules, checkPayload, checkService } from './problems.js';
import { withPresentData } from './references.js';
import { keptByRequest } from './request-labels.js';

/** What a rollback of a stack needs from the rules for single services. */
export interface RestoreDeps extends Pick<AutomationDeps, 'random'> {
  /** Adds what managers write into a spec. */
  readonly prepare: (spec: ServiceSpec, old: Service | undefined) => ServiceSpec;
}

/** Rolls the service's stack back if a label of the request asks for it. */
type StackRequest = (
  tx: WriteTransaction,
  requested: ServiceSpec | undefined,
  before: Service | undefined,
  deps: RestoreDeps,
) => void;

/**
 * Everything that managers do automatically because a label asks for it. The leader runs the components; the Control
 * service calls the other methods in the transactions of users' changes.
 */
export class Automation {
  readonly #deps: AutomationDeps;
  readonly acts: Acts;

  constructor(
    deps: AutomationDeps,
    private readonly goBackIfWanted: StackRequest,
  ) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'automation' }) };
    this.acts = new Acts(this.#deps.log);
  }

  get restoring(): AutomationDeps & RestoreDeps {
    return { ...this.#deps, prepare: (spec, old) => this.#written(spec, old) };
  }

  #written(spec: ServiceSpec, old: Service | undefined): ServiceSpec {
    const prepared = preparedCron(spec, old, this.#deps.clock.nowMs());
    const asksForRollback = prepared.annotations?.labels[STACK_ROLLBACK_LABEL] !== undefined;
    return asksForRollback ? withLabels(prepared, { [STACK_ROLLBACK_LABEL]: undefined }) : prepared;
  }

  get components(): readonly Component[] {
    return [
      new CronJobs(this.#deps, this.acts),
      new LeftOneOffs(this.#deps),
      new PayloadRollout(this.#deps, this.acts),
    ];
  }

  prepared(tx: ReadTransaction, spec: ServiceSpec, old: Service | undefined): ServiceSpec {
    checkLabelRules(spec, old?.spec);
    if (!hasOwnLabels(spec.annotations) && !hasOwnLabels(old?.spec?.annotations)) return withPresentData(tx, spec);
    checkService(spec, old?.spec);
    return this.#written(withDataForUpdate(tx, spec, old, this.#deps.clock.nowMs()), old);
  }

  keptByRequest(requested: ServiceSpec, prepared: ServiceSpec, old: Service): ServiceSpec | undefined {
    return old.spec && keptByRequest(requested, prepared, old.spec);
  }

  restored(tx: ReadTransaction, spec: ServiceSpec, old: Service): ServiceSpec {
    return this.#written(withPresentData(tx, withoutFallbacks(spec)), old);
  }

  remembered(tx: ReadTransaction, spec: ServiceSpec, next?: ServiceSpec): ServiceSpec {
    return asFallback(tx, spec, next);
  }

  preparedPayload<T extends PayloadSpec>(spec: T, old: Payload | undefined): T {
    checkPayload(spec, old?.spec);
    return preparedPayload(spec, old);
  }

  storeNewVersion(
    tx: WriteTransaction,
    table: PayloadTable,
    change: Pick<Parameters<typeof storeNewVersion>[1], 'old' | 'spec' | 'version' | 'validate'>,
  ): string | undefined {
    return storeNewVersion(tx, { ...change, table, random: this.#deps.random });
  }

  fulfil(
    tx: WriteTransaction,
    requested: ServiceSpec | undefined,
    change: { readonly before: Service | undefined; readonly after: Service },
  ): void {
    if (!hasOwnLabels(requested?.annotations)) return;
    beginRecord(tx, change.after, this.#deps.random, this.#deps.clock.nowMs());
    startWanted(tx, requested, change, this.#deps);
    this.goBackIfWanted(tx, requested, change.before, this.restoring);
  }

  beforeRemoval(tx: WriteTransaction, service: Service): void {
    removeRuns(tx, service);
    removeOneOffs(tx, service);
    removeBackgroundJobs(tx, service);
  }

  isHistory(tx: ReadTransaction, service: Service): boolean {
    return isEndedRun(tx, service) || isBackgroundJob(service);
  }
}
