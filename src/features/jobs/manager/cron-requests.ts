import { nameOf, withLabels, type Service, type ServiceSpec } from '../../../api/index.js';
import { Code, SwarmError, type Random } from '../../../base/index.js';
import { isCronJob, runOf, runsOf } from '../../../specs/job-kinds.js';
import { CRON_LABEL, CRON_OF_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { changedByItself } from '../../automation/model/index.js';
import { wrongLabel } from '../feature.js';
import {
  CRON_RUN_LABEL,
  CRON_SINCE_LABEL,
  CRON_STOPPED_LABEL,
  CRON_TIME_LABEL,
  CRON_ZONE_LABEL,
} from '../model/labels.js';
import type { CronDeps, CronHooks } from './cron-hooks.js';
import { recordOf, removeRecord, writeRecord } from './cron-record.js';
import { newRun } from './cron-run.js';
import { cronProblem, cronSettings } from './cron-settings.js';
import { cronRun } from './cron-state.js';

/** Whether the request asks for a run now. @throws SwarmError if the service cannot have one. */
function isRunWanted(requested: ServiceSpec | undefined, stored: ServiceSpec | undefined): boolean {
  const trigger = requested?.annotations?.labels[CRON_RUN_LABEL];
  // A stock manager may have stored the label. It then comes back in every request, and asks for nothing.
  if (trigger === undefined || trigger === stored?.annotations?.labels[CRON_RUN_LABEL]) return false;
  if (trigger !== 'now') throw wrongLabel(CRON_RUN_LABEL, trigger, 'must be now');
  if (cronSettings(requested) !== undefined) return true;
  throw wrongLabel(CRON_RUN_LABEL, trigger, `only a service with the label ${CRON_LABEL} has runs`);
}

/** The spec of a cron job as stored: with the time from which its schedule applies, and without requests for a run. */
export function preparedCron(spec: ServiceSpec, old: Service | undefined, nowMs: number): ServiceSpec {
  const labels = spec.annotations?.labels ?? {};
  const before = old?.spec?.annotations?.labels ?? {};
  const isSame = [CRON_LABEL, CRON_ZONE_LABEL].every((label) => labels[label] === before[label]);
  const wasOn = isSame && cronProblem(old?.spec) === undefined;
  const since = (): string => (wasOn ? before[CRON_SINCE_LABEL] : undefined) ?? new Date(nowMs).toISOString();
  // Users cannot change the labels that managers write.
  const written = {
    [CRON_SINCE_LABEL]: labels[CRON_LABEL] === undefined ? undefined : since(),
    [CRON_OF_LABEL]: before[CRON_OF_LABEL],
    [CRON_TIME_LABEL]: before[CRON_TIME_LABEL],
    // An update of a run starts it again.
    [CRON_STOPPED_LABEL]: undefined,
    [CRON_RUN_LABEL]: undefined,
  };
  return Object.entries(written).every(([label, value]) => labels[label] === value) ? spec : withLabels(spec, written);
}

/** Starts a run if the request asks for one. */
export function startWanted(
  tx: WriteTransaction,
  requested: ServiceSpec | undefined,
  { before, after: service }: { readonly before: Service | undefined; readonly after: Service },
  deps: CronDeps,
): void {
  if (!isRunWanted(requested, before?.spec)) return;
  const tasks = cronSettings(service.spec)?.tasks ?? 1;
  const run = newRun(tx, deps, { service, tasks, timeMs: undefined, nowMs: deps.clock.nowMs() });
  if (run === undefined) throw new SwarmError(Code.INTERNAL, `a run of service ${service.id} has no name`);
  tx.create('service', run);
}

/** Creates the record of a new cron job at once, so that a time is recorded as skipped even if no leader sees it. */
export function beginRecord(tx: WriteTransaction, service: Service, random: Random, nowMs: number): void {
  if (!isCronJob(service) || recordOf(tx, service.id) !== undefined) return;
  writeRecord(tx, random, service.id, { untilMs: nowMs, skipped: [] });
}

/**
 * Removes a cron job's runs and record. If the service is itself a run, makes sure that its time gets no second run.
 */
export function removeRuns(tx: WriteTransaction, service: Service, hooks: CronHooks): void {
  const name = nameOf(service);
  for (const run of runsOf(tx, name)) tx.remove('service', run.id);
  removeRecord(tx, service.id, hooks);
  const parentName = runOf(service);
  if (parentName === undefined) return;
  const [parent] = tx.find('service', by.name(parentName));
  const { timeMs } = cronRun(service, []);
  if (parent?.spec === undefined || timeMs === undefined) return;
  const since = Date.parse(parent.spec.annotations?.labels[CRON_SINCE_LABEL] ?? '');
  if (since >= timeMs) return;
  const spec = withLabels(parent.spec, { [CRON_SINCE_LABEL]: new Date(timeMs).toISOString() });
  const cause = { kind: 'other', isExempt: false, reason: `run ${name} was removed` } as const;
  tx.update('service', { ...parent, ...changedByItself(parent, spec, cause, 'kept') });
}

/** Whether the service is a run that has ended. */
export function isEndedRun(tx: ReadTransaction, service: Service): boolean {
  return runOf(service) !== undefined && cronRun(service, tx.find('task', by.service(service.id))).state !== 'running';
}
