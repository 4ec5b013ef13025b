import { nameOf, stackOf, type Service } from '../api/index.js';
import { refusal, shellWord } from '../base/index.js';
import { askByLabel } from '../features/automation/manager/index.js';
import { declaredPart } from '../features/backups/model/backup-run.js';
import {
  CRON_RECORD_KIND,
  cronRun,
  cronSettings,
  nextRun,
  runResult,
  skippedTimes,
  surroundingsOf,
  type CronRun,
} from '../features/jobs/manager/index.js';
import { backedUpBy, jobOfVolume } from '../features/backups/model/index.js';
import { partnersOf } from '../features/backups/model/service-volumes.js';
import { CRON_RUN_LABEL, CRON_ZONE_LABEL } from '../features/jobs/model/labels.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { runOf } from '../specs/job-kinds.js';
import { CRON_LABEL } from '../specs/labels.js';
import { checkVersion, needOurLeader, serviceOf, versionOf, type ActionContext } from './action-context.js';
import { callOf, isLeaderOurs, type Manager } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { Action, Plan } from './model/details.js';
import type { CronJobRow, RunRow } from './model/inventory.js';
import { count, withSocket } from './model/text.js';

type Run = Extract<Action, { readonly kind: 'run' }>;

/** The cron job with this id, or all of them if it is empty. */
export async function cronJobRows(
  manager: MaskedManager,
  id: string,
  signal: AbortSignal,
  nowMs: number,
): Promise<readonly CronJobRow[]> {
  const call = callOf({ signal });
  const isOurs = await isLeaderOurs({ manager, signal });
  // A run no longer blocks the next one once its job has changed, be it only in a hidden value.
  return manager.unmasked(async ({ control }) => {
    const filters = { labels: { [CRON_LABEL]: '' }, idPrefixes: id === '' ? [] : [id] };
    const { services: jobs } = await control.listServices({ filters }, call);
    const [around, records] = await Promise.all([
      surroundingsOf({ control, call }, jobs),
      control.listResources({ filters: { kind: CRON_RECORD_KIND } }, call).catch(unlessUnknown),
    ]);
    const runs = Map.groupBy(around.runs, runOf);
    return jobs.map((job) => ({
      id: job.id,
      name: nameOf(job),
      ...scheduleOf(job),
      next: isOurs ? nextOf(nextRun(job, around, nowMs, declaredPart)) : { note: 'none while a stock engine leads' },
      runs: (runs.get(nameOf(job)) ?? [])
        .map((run) => runRow(cronRun(run, around.tasks)))
        .sort((a, b) => b.startedMs - a.startedMs),
      skipped: skippedTimes(records?.resources ?? [], job).toReversed(),
    }));
  });
}

function scheduleOf({ spec }: Service): Pick<CronJobRow, 'schedule' | 'zone'> {
  const labels = spec?.annotations?.labels ?? {};
  return { schedule: labels[CRON_LABEL] ?? '', zone: labels[CRON_ZONE_LABEL] ?? 'UTC' };
}

function nextOf(next: ReturnType<typeof nextRun>): CronJobRow['next'] {
  switch (next.kind) {
    case 'off':
      return { note: 'none until its labels are corrected' };
    case 'stopped':
      return { note: 'none while it is stopped' };
    case 'hold':
      return { note: 'none while automation is on hold' };
    case 'blocked':
      return { note: `blocked by ${next.run}` };
    case 'due':
      return { atMs: next.timeMs, ...(next.after !== undefined && { note: 'if the current run has ended' }) };
  }
}

function runRow(run: CronRun): RunRow {
  const { name, createdMs: startedMs, endedMs, timeMs } = run;
  return {
    name,
    startedMs,
    ...(endedMs !== undefined && { endedMs }),
    isByHand: timeMs === undefined,
    ...runResult(run),
  };
}

export async function planRun(action: Run, context: ActionContext): Promise<Plan> {
  const job = await serviceOf(action, context);
  const name = nameOf(job);
  const settings = cronSettings(job.spec);
  if (settings === undefined) {
    throw refusal(`service ${name} is not a cron job: it lacks the label ${CRON_LABEL}`);
  }
  await needOurLeader(context, 'start runs');
  const { runs, tasks } = await surroundingsOf({ ...context.manager, call: callOf(context) }, [job]);
  const open = runs.filter((run) => cronRun(run, tasks).state === 'running');
  return {
    title: `Run ${name} now`,
    command: withSocket(`swarmctl service run ${shellWord(name)}`, context.socket),
    steps: [
      `a run with ${count(settings.tasks, 'task')} starts now`,
      ...(backedUpBy(job) === undefined ? [] : ['so do the backups of any other volumes of its service']),
      'the schedule stays as it is',
    ],
    warnings: open.map((run) => `${nameOf(run)} has not ended: the new run starts beside it`),
    version: versionOf(job),
  };
}

export async function startRun(action: Run, version: string, context: ActionContext<Manager>): Promise<void> {
  const find = (): Promise<Service> => serviceOf(action, context);
  const job = await find();
  checkVersion(versionOf(job), version);
  const access = { ...context.manager, call: callOf(context) };
  await askByLabel(access, find, { label: CRON_RUN_LABEL, value: 'now' });
  const volume = backedUpBy(job);
  if (volume === undefined) return;
  const { services } = await access.control.listServices({}, access.call);
  const ofStack = services.filter(({ spec }) => stackOf(spec) === stackOf(job.spec));
  for (const { id } of partnersOf(services, volume).flatMap((other) => jobOfVolume(ofStack, other) ?? [])) {
    await askByLabel(access, () => serviceOf({ ...action, service: id }, context), {
      label: CRON_RUN_LABEL,
      value: 'now',
    });
  }
}
