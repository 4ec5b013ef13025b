import type { Service, ServiceSpec } from '../../../api/index.js';
import type { Component } from '../../../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import { Acts, type ActKind, type AutomationDeps } from './acts.js';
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
import { goBack, goBackIfWanted, withoutRollback } from '../../deployments/manager/history/stack-requests.js';
import type { Restore, RestoreDeps } from '../../deployments/manager/history/stack-restore.js';
import { StackRevisions } from '../../deployments/manager/history/stacks.js';

/**
 * Everything that managers do automatically because a label asks for it. The leader runs the components; the Control
 * service calls the other methods in the transactions of users' changes.
 */
export class Automation {
  readonly #deps: AutomationDeps;
  readonly #acts: Acts;

  constructor(deps: AutomationDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'automation' }) };
    this.#acts = new Acts(this.#deps.log);
  }

  get #restoring(): AutomationDeps & RestoreDeps {
    return { ...this.#deps, prepare: (spec, old) => this.#written(spec, old) };
  }

  #written(spec: ServiceSpec, old: Service | undefined): ServiceSpec {
    return withoutRollback(preparedCron(spec, old, this.#deps.clock.nowMs()));
  }

  get components(): readonly Component[] {
    return [
      new CronJobs(this.#deps, this.#acts),
      new LeftOneOffs(this.#deps),
      new PayloadRollout(this.#deps, this.#acts),
      new StackRevisions(this.#restoring, this.#acts),
    ];
  }

  /** How often this manager has performed each automatic action. */
  counts(): ReadonlyMap<ActKind, number> {
    return this.#acts.counts();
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
    goBackIfWanted(tx, requested, change.before, this.#restoring);
  }

  /** Rolls the stack back, and returns one sentence for each volume that takes the place of another. */
  goBack(tx: WriteTransaction, stack: string, revision: number, makeRoom: Restore['makeRoom']): readonly string[] {
    return goBack(tx, { stack, wish: String(revision), makeRoom }, this.#restoring);
  }

  beforeRemoval(tx: WriteTransaction, service: Service): void {
    removeRuns(tx, service);
    removeOneOffs(tx, service);
  }

  isHistory(tx: ReadTransaction, service: Service): boolean {
    return isEndedRun(tx, service);
  }
}
