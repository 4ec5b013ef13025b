import { msFromTimestamp, taskReason, type Finding, type Service } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { runsOf } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { CRON_DEADLINE_LABEL } from '../model/labels.js';
import { recordOf, type CronRecord, type SkippedTimes } from './cron-record.js';
import { comparedRun, type ComparedRun, type CronRun } from './cron-state.js';

/** How long a run may wait for a node before that is a problem. */
const UNPLACED_MS = 60_000;

/** A run that takes up to this many times as long as a successful one is slow, not stuck. */
const SLOW_FACTOR = 2;

/** A job is reported once this many later runs have begun while a run does not end. */
const UNFINISHED_TIMES = 3;

type CronFinding = Omit<Finding, 'id' | 'subject' | 'serviceId'>;

/** What is wrong with a cron job: at most one finding. */
export function cronFindings(tx: ReadTransaction, job: Service, nowMs: number): readonly Finding[] {
  const name = job.spec?.annotations?.name ?? '';
  const runs = runsOf(tx, name)
    .map((run) => comparedRun(job, run, tx.find('task', by.service(run.id)), ({ spec }) => spec?.task))
    .sort((a, b) => a.createdMs - b.createdMs);
  const record = recordOf(tx, job.id);
  // A hold has a finding of its own.
  const times = record?.skipped.findLast(({ reason }) => reason !== 'hold');
  const events = [
    failedRun(name, runs),
    times && skipping(name, times, runs, nowMs),
    overtakenRun(name, runs, nowMs),
    replacedRuns(name, runs, record?.replaced),
  ].filter((event) => event !== undefined);
  // The newest event wins, so that one that was dismissed hides no later one.
  const [newest] = events.filter(({ severity }) => severity !== 'note').sort((a, b) => b.sinceMs - a.sinceMs);
  const problem = unplacedRun(name, runs, nowMs) ?? newest ?? events[0];
  return problem === undefined ? [] : [{ id: `cron:${name}`, subject: name, serviceId: job.id, ...problem }];
}

function unplacedRun(job: string, runs: readonly ComparedRun[], nowMs: number): CronFinding | undefined {
  const lastEnded = runs.findLastIndex(({ state }) => state !== 'running');
  for (const [at, { name, unplaced, isOutdated }] of runs.entries()) {
    // The job was changed since, and a later run shows whether that helped.
    if (isOutdated && at < lastEnded) continue;
    const sinceMs = msFromTimestamp(unplaced?.meta?.createdAt);
    if (unplaced === undefined || nowMs - sinceMs < UNPLACED_MS) continue;
    return {
      severity: 'warning',
      code: 'cron-no-node',
      what: `run ${name} of cron job ${job} cannot be scheduled`,
      why: taskReason(unplaced),
      ...(isOutdated
        ? remedy('the job has changed since: wait for its next run, or try it now:', argv`swarmctl service run ${job}`)
        : remedy('correct the job or the nodes', 'see', argv`swarmctl task why ${unplaced.id}`)),
      sinceMs,
      taskId: unplaced.id,
    };
  }
  return undefined;
}

function failedRun(job: string, runs: readonly CronRun[]): CronFinding | undefined {
  const run = runs.findLast(({ state }) => state !== 'running');
  if (run?.state !== 'failed') return undefined;
  const { name, failure, stopped, endedMs = 0 } = run;
  return {
    severity: 'warning',
    code: 'cron-failed',
    what: `the last run of cron job ${job} ${stopped === undefined ? 'failed' : 'was stopped'}`,
    why: stopped ?? (failure === undefined ? 'its task lost its node' : taskReason(failure)),
    ...remedy('see', argv`swarmctl service logs ${name}`, 'to try again:', argv`swarmctl service run ${job}`),
    sinceMs: endedMs,
    event: run.id,
    ...(failure && { taskId: failure.id }),
  };
}

function skipping(job: string, times: SkippedTimes, runs: readonly CronRun[], nowMs: number): CronFinding | undefined {
  const { firstMs, lastMs, count, reason, text } = times;
  const startMs = (run: CronRun): number => run.timeMs ?? run.createdMs;
  const overlapped = runs.filter((run) => startMs(run) <= lastMs && (run.endedMs ?? Infinity) > lastMs);
  const [cause] = reason === 'overlap' ? overlapped : [];
  const isBlocked = cause?.state === 'running';
  // A manual run makes up for a skipped time, unless a running run still blocks the schedule.
  if (runs.some((run) => startMs(run) > lastMs && (run.timeMs !== undefined || !isBlocked))) return undefined;
  return {
    severity: cause !== undefined && hasUsualDuration(cause, runs, nowMs) ? 'note' : 'warning',
    code: 'cron-skipped',
    what: `cron job ${job} skipped ${count === 1 ? 'a run' : `${count} runs`}`,
    why: cause?.failure === undefined ? text : `${text}: ${taskReason(cause.failure)}`,
    ...(isBlocked
      ? remedy(`if the run is stuck, correct the job, or limit its runs with the label ${CRON_DEADLINE_LABEL}`)
      : remedy('to run it now:', argv`swarmctl service run ${job}`)),
    sinceMs: firstMs,
    event: `skipped-${firstMs}`,
  };
}

function overtakenRun(job: string, runs: readonly CronRun[], nowMs: number): CronFinding | undefined {
  const run = runs.find(({ state }) => state === 'running');
  if (run === undefined || hasUsualDuration(run, runs, nowMs)) return undefined;
  const laterRuns = runs.filter(
    ({ createdMs, timeMs, state }) => createdMs > run.createdMs && (timeMs !== undefined || state !== 'running'),
  );
  if (laterRuns.length < UNFINISHED_TIMES) return undefined;
  return {
    severity: 'warning',
    code: 'cron-unfinished',
    what: `run ${run.name} of cron job ${job} does not end`,
    why: `at least ${UNFINISHED_TIMES} later runs have begun`,
    ...remedy(argv`swarmctl service rm ${run.name}`, `or limit runs with the label ${CRON_DEADLINE_LABEL}`),
    sinceMs: run.createdMs,
    event: `unfinished-${run.id}`,
  };
}

function replacedRuns(
  job: string,
  runs: readonly CronRun[],
  replaced: CronRecord['replaced'],
): CronFinding | undefined {
  if (!replaced || replaced.count < UNFINISHED_TIMES) return undefined;
  if (runs.some(({ state, createdMs }) => state === 'complete' && createdMs >= replaced.sinceMs)) return undefined;
  return {
    severity: 'warning',
    code: 'cron-unfinished',
    what: `the runs of cron job ${job} do not end`,
    why: `${replaced.count} in a row were replaced by the next one`,
    ...remedy('see', argv`swarmctl service logs ${job}`, 'correct the job, or run it less often'),
    sinceMs: replaced.sinceMs,
    event: `replaced-${replaced.sinceMs}`,
  };
}

/** Whether a run has taken at most {@link SLOW_FACTOR} times as long as a successful one. */
function hasUsualDuration(run: CronRun, runs: readonly CronRun[], nowMs: number): boolean {
  const lengthMs = ({ createdMs, endedMs = nowMs }: CronRun): number => endedMs - createdMs;
  return runs.some((other) => other.state === 'complete' && lengthMs(run) <= SLOW_FACTOR * lengthMs(other));
}
