// The only file that finds its way by the words of another program's sentences. Stock managers drop the typed notes,
// and keep only the sentences. So the sentences here never change, whatever the current ones say.
import { create } from './codec/index.js';
import { Notice_Kind, NoticeSchema, PlannedStep_Cause, type Notice, type PlannedStep } from './messages.js';

interface WaitInWords {
  readonly state: 'waiting' | 'blocked' | 'failed';
  readonly obstacle: 'busy' | 'deployment' | 'missing' | 'cycle' | 'cron' | 'outdated' | 'failed' | 'updateFailed';
  readonly service: string;
  readonly text: string;
}

interface CauseInWords {
  readonly kind: 'rollback' | 'data' | 'other';
  readonly isExempt: boolean;
  readonly reason: string;
}

const UPDATE = /^update (?:paused: it )?(waits for .*)$/s;
const ROLLBACK = /^(?:update rolled back|rollback completed): it waited for (.*)$/s;
const WAIT = /^waits for (?:job |service )?(.*?)(?:, (.*))?$/s;

const ENDINGS = new Map<string | undefined, Pick<WaitInWords, 'state' | 'obstacle'>>([
  ['which does not exist', { state: 'blocked', obstacle: 'missing' }],
  ['which waits for itself', { state: 'blocked', obstacle: 'cycle' }],
  ['which is a cron job', { state: 'blocked', obstacle: 'cron' }],
  ['which still has the old image', { state: 'blocked', obstacle: 'outdated' }],
  ['which failed', { state: 'failed', obstacle: 'failed' }],
  ['whose update failed', { state: 'failed', obstacle: 'updateFailed' }],
]);

export function waitInLabel(text: string): WaitInWords {
  if (text === 'waits for the rest of the deployment') {
    return { state: 'waiting', obstacle: 'deployment', service: '', text };
  }
  const [, service = '', ending] = WAIT.exec(text) ?? [];
  return { state: 'waiting', obstacle: 'busy', ...ENDINGS.get(ending), service, text };
}

export function waitInMessage(message: string): WaitInWords | undefined {
  const inVain = ROLLBACK.exec(message)?.[1];
  const text = inVain === undefined ? UPDATE.exec(message)?.[1] : `waits for ${inVain}`;
  return text === undefined ? undefined : waitInLabel(text);
}

export function causeInReason(reason: string): CauseInWords {
  if (reason.includes('back to revision')) {
    return { kind: 'rollback', isExempt: !reason.endsWith('; the start order applies'), reason };
  }
  return { kind: reason.includes('new data of') ? 'data' : 'other', isExempt: false, reason };
}

const WARNING = 'warning: ';

const NOTICE_PREFIXES: Readonly<Record<Notice_Kind, string>> = {
  [Notice_Kind.PLAIN]: '',
  [Notice_Kind.NOTE]: 'note: ',
  [Notice_Kind.WARNING]: WARNING,
};

/** How the `detail` of a planned step begins. */
export const CAUSE_SENTENCES: Readonly<Record<PlannedStep_Cause, string>> = {
  [PlannedStep_Cause.NO_CAUSE]: '',
  [PlannedStep_Cause.NEW_DATA]: 'new data',
  [PlannedStep_Cause.NEW_LABELS]: 'new labels',
  [PlannedStep_Cause.JOB_RUNS_AGAIN]: 'the job runs again',
  [PlannedStep_Cause.HAS_COMPLETED]: 'it has completed, and does not run again',
  [PlannedStep_Cause.IS_RETRIED]: 'it has failed, and is retried',
  [PlannedStep_Cause.STARTS_AGAIN]: 'it is stopped, and starts again',
};

/** Adds `detail`, the step's reason and warnings in one sentence, as `--json` and the exported client show them. */
export function withDetail(step: PlannedStep): PlannedStep {
  const { reason = '', warnings } = step;
  return { ...step, reason, detail: [reason, ...warnings.map((text) => WARNING + text)].filter(Boolean).join('; ') };
}

/** Reads the lines that the scripts of backups print. Their jobs may come from any release. */
export function noticeInLine(line: string): Notice {
  const { WARNING: warning, NOTE: note, PLAIN: plain } = Notice_Kind;
  const kind = [warning, note].find((one) => line.startsWith(NOTICE_PREFIXES[one])) ?? plain;
  return create(NoticeSchema, { kind, text: line.slice(NOTICE_PREFIXES[kind].length) });
}

/** The text of the warning, if this line of a list of notes is one. */
export function warningInLine(line: string): string | undefined {
  return line.toLowerCase().startsWith(WARNING) ? line.slice(WARNING.length) : undefined;
}

/** Replaces SwarmKit's message about a paused update, which names a task by its id. */
export function withPausedUpdateAs(text: string, replacement: string): string {
  return text.replaceAll(/update paused due to failure or early termination of task [^\s;]+/g, replacement);
}
