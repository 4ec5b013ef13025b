import { hasOwnLabels, withLabels, type Service, type ServiceSpec } from '../api/index.js';
import type { Component, Logger } from '../base/index.js';
import { Acts, type AutomationDeps } from '../features/automation/manager/acts.js';
import { backupHooks } from '../features/backups/manager/cron-hooks.js';
import { isBackgroundJob, removeBackgroundJobs } from '../features/backups/model/background-jobs.js';
import type { JudgeEntry } from '../features/backups/model/job-author.js';
import type { RollbackDeps } from '../features/deployments/manager/deps.js';
import { goBackIfWanted } from '../features/deployments/manager/index.js';
import type { CronDeps } from '../features/jobs/manager/cron-hooks.js';
import {
  beginRecord,
  isEndedRun,
  preparedCron,
  removeRuns,
  startWanted,
} from '../features/jobs/manager/cron-requests.js';
import { CronJobs } from '../features/jobs/manager/cron.js';
import { LeftOneOffs, removeOneOffs } from '../features/jobs/manager/one-offs.js';
import { checkLabelRules, checkPayload, checkService } from '../features/labels/manager/problems.js';
import { keptByRequest } from '../features/labels/manager/request-labels.js';
import {
  asFallback,
  withDataForUpdate,
  withoutFallbacks,
} from '../features/secret-versions/manager/payload-fallback.js';
import {
  preparedPayload,
  storeNewVersion,
  type Payload,
  type PayloadSpec,
  type PayloadTable,
} from '../features/secret-versions/manager/payload-versions.js';
import { withCurrentData } from '../features/secret-versions/manager/references.js';
import { PayloadRollout } from '../features/secret-versions/manager/rollout.js';
import { STACK_ROLLBACK_LABEL } from '../features/stacks/model/index.js';
import type { ReadTransaction, WriteTransaction } from '../store/index.js';
import { removeService } from './control-api/index.js';

/**
 * Everything that managers do automatically because a label asks for it. The leader runs the components; the Control
 * service calls the other methods in the transactions of users' changes.
 */
export class Automation {
  readonly #deps: CronDeps;
  readonly acts: Acts;

  constructor(deps: AutomationDeps, judgeEntry?: JudgeEntry) {
    this.#deps = { ...deps, hooks: backupHooks(judgeEntry), log: deps.log.child({ module: 'automation' }) };
    this.acts = new Acts(this.#deps.log);
  }

  get rollbackDeps(): AutomationDeps & RollbackDeps {
    return {
      ...this.#deps,
      prepare: (spec, old) => this.#written(spec, old),
      remove: (tx, service) => removeService(tx, { automation: this, clock: this.#deps.clock }, service),
    };
  }

  #written(spec: ServiceSpec, old: Service | undefined): ServiceSpec {
    const prepared = preparedCron(spec, old, this.#deps.clock.nowMs());
    const asksForRollback = prepared.annotations?.labels[STACK_ROLLBACK_LABEL] !== undefined;
    return asksForRollback ? withLabels(prepared, { [STACK_ROLLBACK_LABEL]: undefined }) : prepared;
  }

  jobs(log: Logger): readonly Component[] {
    const deps = { ...this.#deps, log: log.child({ module: 'automation' }) };
    return [new CronJobs(deps, this.acts), new LeftOneOffs(deps)];
  }

  rollout(log: Logger): Component {
    return new PayloadRollout({ ...this.#deps, log: log.child({ module: 'automation' }) }, this.acts);
  }

  prepared(tx: ReadTransaction, spec: ServiceSpec, old: Service | undefined): ServiceSpec {
    checkLabelRules(spec, old?.spec);
    if (!hasOwnLabels(spec.annotations) && !hasOwnLabels(old?.spec?.annotations)) return withCurrentData(tx, spec);
    checkService(spec, old?.spec);
    return this.#written(withDataForUpdate(tx, spec, old, this.#deps.clock.nowMs()), old);
  }

  keptByRequest(requested: ServiceSpec, prepared: ServiceSpec, old: Service): ServiceSpec | undefined {
    return old.spec && keptByRequest(requested, prepared, old.spec);
  }

  restored(tx: ReadTransaction, spec: ServiceSpec, old: Service): ServiceSpec {
    return this.#written(withCurrentData(tx, withoutFallbacks(spec)), old);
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
    goBackIfWanted(tx, requested, change.before, this.rollbackDeps);
  }

  beforeRemoval(tx: WriteTransaction, service: Service): void {
    removeRuns(tx, service, this.#deps.hooks);
    removeOneOffs(tx, service);
    removeBackgroundJobs(tx, service);
  }

  isHistory(tx: ReadTransaction, service: Service): boolean {
    return isEndedRun(tx, service) || isBackgroundJob(service);
  }
}
