import { minuteText, type Service } from '../../../api/index.js';
import { declaredPart } from '../../../features/backups/model/backup-run.js';
import {
  cronRun,
  nextRun,
  runResult,
  type CronRun,
  type CronSurroundings,
  type SkippedTimes,
} from '../../../features/jobs/manager/index.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { until } from '../render/human.js';
import { entry, section, type PageLine } from '../render/page.js';

/** `2026-12-20 03:00 UTC, in 2 hours`, or why no run will start; undefined for services that are no cron jobs. */
export function nextRunText(service: Service, around: CronSurroundings, nowMs: number): string | undefined {
  if (!isCronJob(service)) return undefined;
  const next = nextRun(service, around, nowMs, declaredPart);
  switch (next.kind) {
    case 'off':
      return 'off: see inspect';
    case 'stopped':
      return 'stopped';
    case 'hold':
      return 'on hold';
    case 'blocked':
      return `blocked by ${next.run}`;
    case 'due':
      return `${minuteText(next.timeMs)}, ${next.after === undefined ? until(next.timeMs, nowMs) : 'if its run has ended'}`;
  }
}

/** The next run, the past runs and the skipped times of a cron job. `around` has only its own runs. */
export function cronLines(
  job: Service,
  around: CronSurroundings,
  skipped: readonly SkippedTimes[],
  nowMs: number,
): readonly PageLine[] {
  const runs = around.runs.map((run) => cronRun(run, around.tasks)).sort((a, b) => a.createdMs - b.createdMs);
  return [
    ...entry(0, 'Next run', nextRunText(job, around, nowMs)),
    ...section(
      0,
      'Runs',
      runs.flatMap((run) => entry(1, run.name, resultText(run))),
    ),
    ...section(0, 'Skipped', skipped.flatMap(skippedLines)),
  ];
}

function resultText(run: CronRun): string {
  const { result, reason } = runResult(run);
  return reason === '' ? result : `${result}: ${reason}`;
}

function skippedLines({ firstMs, lastMs, count, text }: SkippedTimes): readonly PageLine[] {
  return entry(1, minuteText(firstMs), count === 1 ? text : `${text} (${count} times, until ${minuteText(lastMs)})`);
}
