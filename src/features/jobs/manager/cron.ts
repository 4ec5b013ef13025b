import { msFromTimestamp, nameOf, taskReason, TaskState, withLabels, type Service } from '../../../api/index.js';
import type { Component, Isolation, Pace } from '../../../base/index.js';
import { isCronJob, runOf, runsOf } from '../../../specs/job-kinds.js';
import { hasStopPhase } from '../../../specs/stops.js';
import {
  by,
  runReconciler,
  type Batch,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type TableName,
  type WriteTransaction,
} from '../../../store/index.js';
import { HOLD_LABEL } from '../../automation/model/index.js';
import type { ActKind, Acts } from '../../automation/manager/acts.js';
import { CRON_STOPPED_LABEL } from '../model/labels.js';
import type { CronDeps, CronHooks } from './cron-hooks.js';
import { planCron, type CronPlan, type RunToStop } from './cron-plan.js';
import { CRON_RECORD_KIND, recordOf, removeRecord, writeRecord } from './cron-record.js';
import { newRun, timedName } from './cron-run.js';
import { cronProblem, cronSettings, type CronSettings } from './cron-settings.js';
import { comparedRun, isUnfinished, scheduledSinceMs } from './cron-state.js';

/** Maximum time between two checks of the clock, because somebody may set it. */
const POLL_MS = 30_000;

const STOP_TEXTS: Readonly<Record<RunToStop['why'], string>> = {
  changed: 'the job was changed, and its next run was due',
  deadline: 'it passed its deadline',
  replaced: 'the next run was due',
};

/** Starts and stops the runs of cron jobs, records skipped times, and removes old runs. */
export class CronJobs implements Component {
  constructor(
    private readonly deps: CronDeps,
    private readonly acts: Acts,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    return runReconciler((tx) => new CronWork(this.deps, this.acts, tx), this.deps, signal);
  }
}

interface Done {
  readonly kind: ActKind;
  readonly service: string;
  readonly fields?: Readonly<Record<string, unknown>>;
  readonly count?: number;
}

class CronWork implements Reconciler {
  readonly tables: readonly TableName[] = ['service', 'cluster'];
  /** Cron jobs by id. */
  readonly #jobs = new Map<string, Service>();
  /** Runs whose service may no longer exist: a manager without support for cron jobs does not remove them. */
  readonly #runs = new Set<string>();
  /** Records whose cron job may no longer exist. */
  readonly #records = new Set<string>();
  /** Parsed settings by spec; undefined if they are invalid. */
  readonly #settings = new WeakMap<NonNullable<Service['spec']>, CronSettings | undefined>();

  constructor(
    private readonly deps: CronDeps,
    private readonly acts: Acts,
    tx: ReadTransaction,
  ) {
    for (const service of tx.find('service', by.all())) this.#note(service);
    for (const { id } of tx.find('resource', by.resourceKind(CRON_RECORD_KIND))) this.#records.add(id);
  }

  readonly filter = (event: ObjectEvent): boolean =>
    event.table === 'cluster' ||
    (event.table === 'service' && (isCronJob(event.object) || runOf(event.object) !== undefined)) ||
    (event.table === 'service' && event.kind === 'update' && isCronJob(event.oldObject));

  observe(event: ObjectEvent): void {
    if (event.table !== 'service') return;
    if (this.#jobs.delete(event.object.id)) this.#records.add(event.object.id);
    this.#runs.delete(event.object.id);
    if (event.kind === 'remove') for (const run of this.#runsLeftBy(event.object)) this.#runs.add(run.id);
    else this.#note(event.object);
  }

  #note(service: Service): void {
    if (isCronJob(service)) this.#jobs.set(service.id, service);
    else if (runOf(service) !== undefined) this.#runs.add(service.id);
  }

  #runsLeftBy(service: Service): readonly Service[] {
    return isCronJob(service) ? this.deps.store.view((tx) => runsOf(tx, nameOf(service))) : [];
  }

  async act(_pace: Pace, isolation: Isolation): Promise<number | undefined> {
    const { store, clock } = this.deps;
    if (this.#jobs.size + this.#runs.size + this.#records.size === 0) return undefined;
    const done: Done[] = [];
    let nextMs = Infinity;
    await store.batch((batch) => {
      for (const job of this.#jobs.values()) {
        isolation.run(job.id, () => {
          const followed: Done[] = [];
          const plan = batch.update((tx) => this.#follow(tx, job.id, followed));
          done.push(...followed);
          for (const stop of plan?.stop ?? []) done.push(batch.update((tx) => markStopped(tx, stop)));
          endStopped(batch, job);
          nextMs = Math.min(nextMs, plan?.nextMs ?? Infinity);
        });
      }
      // No timer is needed: releasing the hold changes the cluster object, which wakes the reconciler.
      if (batch.update(heldSinceMs) !== undefined) return;
      for (const id of this.#runs) isolation.run(id, () => batch.update((tx) => removeLeftOver(tx, id, done)));
      for (const id of this.#records)
        isolation.run(id, () => batch.update((tx) => removeLeftRecord(tx, id, this.deps.hooks)));
      for (const ids of [this.#runs, this.#records]) for (const id of ids) if (!isolation.hasFailed(id)) ids.delete(id);
    });
    for (const { kind, service, fields, count } of done) {
      this.acts.done(kind, { 'service.name': service, ...fields }, count);
    }
    if (this.#jobs.size === 0) return undefined;
    return clock.monotonicMs() + Math.max(0, Math.min(POLL_MS, nextMs - clock.nowMs()));
  }

  /** Does what is due for one cron job. The caller stops runs, because their specs may not fit into one transaction. */
  #follow(tx: WriteTransaction, id: string, done: Done[]): CronPlan | undefined {
    const service = tx.get('service', id);
    const settings = service === undefined ? undefined : this.#settingsOf(service);
    if (service === undefined || settings === undefined) return undefined;
    const name = nameOf(service);
    const { clock, hooks } = this.deps;
    const nowMs = clock.nowMs();
    const runs = runsOf(tx, name).map((run) =>
      comparedRun(service, run, tx.find('task', by.service(run.id)), hooks.declaredPart),
    );
    const record = recordOf(tx, id);
    const plan = planCron({
      ...settings,
      runs,
      record,
      // The times of a stopped job are neither run nor reported as skipped.
      sinceMs: hasStopPhase(service) ? nowMs : Math.max(scheduledSinceMs(service), msFromTimestamp(service.resumedAt)),
      heldSinceMs: heldSinceMs(tx),
      isNameTaken: (timeMs) => tx.find('service', by.name(timedName(name, timeMs))).length > 0,
      nowMs,
    });
    hooks.recordRuns(tx, this.deps.random, service);
    for (const old of runs.filter((run) => plan.remove.includes(run.id))) {
      tx.remove('service', old.id);
      done.push({ kind: old.state === 'running' ? 'cron-replace' : 'cron-clean', service: old.name });
    }
    if (plan.record !== record) writeRecord(tx, this.deps.random, id, plan.record);
    for (const { lastMs, count, text } of plan.skip) {
      const fields = { scheduled: new Date(lastMs).toISOString(), count, reason: text };
      done.push({ kind: 'cron-skip', service: name, fields, count });
    }
    const wanted = { service, tasks: settings.tasks, timeMs: plan.start, nowMs };
    const run = plan.start === undefined ? undefined : newRun(tx, this.deps, wanted);
    if (run !== undefined) {
      tx.create('service', run);
      done.push({ kind: 'cron-run', service: run.spec?.annotations?.name ?? '' });
    }
    return plan;
  }

  /** Undefined if the labels are invalid: a manager that does not know them accepted them. */
  #settingsOf({ id, spec }: Service): CronSettings | undefined {
    if (spec === undefined || this.#settings.has(spec)) return spec && this.#settings.get(spec);
    const reason = cronProblem(spec);
    if (reason !== undefined)
      this.deps.log.warn({ 'service.id': id, reason }, 'a cron job is off: its labels are wrong');
    const settings = reason === undefined ? cronSettings(spec) : undefined;
    this.#settings.set(spec, settings);
    return settings;
  }
}

function heldSinceMs(tx: ReadTransaction): number | undefined {
  const since = tx.find('cluster', by.all())[0]?.spec?.annotations?.labels[HOLD_LABEL];
  return since === undefined ? undefined : Date.parse(since) || 0;
}

/** Marks a run as stopped, by a label with the reason. A task that is shut down loses its own error. */
function markStopped(tx: WriteTransaction, { run, why }: RunToStop): Done {
  const task = run.unplaced ?? run.failure;
  const before = task === undefined ? '' : `; before that: ${taskReason(task)}`;
  const service = tx.get('service', run.id);
  if (service?.spec !== undefined) {
    const spec = withLabels(service.spec, { [CRON_STOPPED_LABEL]: STOP_TEXTS[why] + before });
    tx.update('service', { ...service, spec });
  }
  return { kind: 'cron-stop', service: run.name, fields: { reason: STOP_TEXTS[why] } };
}

/** Shuts down the tasks of stopped runs, one by one: a run may have more than a transaction holds. */
function endStopped(batch: Batch, job: Service): void {
  const tasks = batch.update((tx) =>
    runsOf(tx, job.spec?.annotations?.name ?? '')
      .filter(({ spec }) => spec?.annotations?.labels[CRON_STOPPED_LABEL] !== undefined)
      .flatMap(({ id }) => tx.find('task', by.service(id))),
  );
  for (const task of tasks.filter(isUnfinished)) {
    batch.update((tx) => tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN }));
  }
}

function removeLeftOver(tx: WriteTransaction, id: string, done: Done[]): void {
  const run = tx.get('service', id);
  const name = run === undefined ? undefined : runOf(run);
  if (run === undefined || name === undefined || tx.find('service', by.name(name)).length > 0) return;
  tx.remove('service', id);
  done.push({ kind: 'cron-clean', service: run.spec?.annotations?.name ?? '' });
}

function removeLeftRecord(tx: WriteTransaction, id: string, hooks: CronHooks): void {
  const job = tx.get('service', id);
  if (job === undefined || !isCronJob(job)) removeRecord(tx, id, hooks);
}
