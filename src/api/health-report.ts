/** Error text of an unhealthy task, as Docker's clients show it. Source: Docker Engine. */
const UNHEALTHY = 'dockerexec: unhealthy container';

const REPORT_START = `${UNHEALTHY}: `;
const HOOK_REPORT_START = '; the hook printed: ';
const LOG_REPORT_START = '; its log ends with: ';
const REPORT = new RegExp(`(?:(?<=${UNHEALTHY}): |${HOOK_REPORT_START}|${LOG_REPORT_START}).*`, 'g');

/** Characters that a report keeps of the command's start, and of the output's end. Each failed task stores one. */
const COMMAND_LENGTH_MAX = 120;
const OUTPUT_LENGTH_MAX = 240;

/** The run of a health check that made a task unhealthy. */
export interface FailedProbe {
  /** As in a spec: `CMD` or `CMD-SHELL`, and the command. */
  readonly test: readonly string[];
  /** Undefined if it could not start, or took too long. */
  readonly exitCode: number | undefined;
  readonly output: string;
}

/** Stock's text, and on the same line what the check was and what it printed. */
export function unhealthyText(probe: FailedProbe | undefined): string {
  if (probe === undefined) return UNHEALTHY;
  const { test, exitCode, output } = probe;
  const command = charactersOf(test.slice(1).join(' '));
  const start = command.slice(0, COMMAND_LENGTH_MAX).join('') + (command.length > COMMAND_LENGTH_MAX ? '…' : '');
  const end = endOf(output);
  const result = exitCode === undefined ? 'failed' : `ended with ${exitCode}`;
  return `${REPORT_START}health check "${start}" ${result}${end === '' ? ' and printed nothing' : `: ${end}`}`;
}

/** What a failed hook printed, to end its task's error. It is hidden like the report of a health check. */
export function hookReport(output: string): string {
  const end = endOf(output);
  return end === '' ? '' : HOOK_REPORT_START + end;
}

/** The last lines of a log, to end a finding's reason. They are hidden like the report of a health check. */
export function logReport(lines: readonly string[]): string {
  return lines.length === 0 ? '' : LOG_REPORT_START + lines.map(endOf).join(' | ');
}

/** A health check may print anything that its task can read, so this drops the rest of each line with a report. */
export function withoutHealthReport(text: string): string {
  return hasReport(text) ? text.replace(REPORT, '') : text;
}

/** Joins the parts of a finding's reason. One with a report comes last, because alerts drop all that follows it. */
export function joinReasons(...parts: readonly (string | false | undefined)[]): string {
  const texts = parts.flatMap((part) => part || []);
  return texts.sort((a, b) => Number(hasReport(a)) - Number(hasReport(b))).join('; ');
}

/** The report that ends a task's error; empty without one. */
export function healthReportIn(error: string): string {
  const at = error.search(REPORT);
  return at < 0 ? '' : error.slice(at);
}

/** Changes the text before, between and after the words with which reports begin. */
export function aroundReports(text: string, change: (part: string) => string): string {
  const parts = text.split(new RegExp(`(${REPORT_START}|${HOOK_REPORT_START}|${LOG_REPORT_START})`));
  return parts.map((part, at) => (at % 2 === 0 ? change(part) : part)).join('');
}

function hasReport(text: string): boolean {
  return text.includes(REPORT_START) || text.includes(HOOK_REPORT_START) || text.includes(LOG_REPORT_START);
}

function endOf(output: string): string {
  const printed = charactersOf(output);
  return (printed.length > OUTPUT_LENGTH_MAX ? '…' : '') + printed.slice(-OUTPUT_LENGTH_MAX).join('');
}

function charactersOf(text: string): readonly string[] {
  return Array.from(text.replace(/[\s\p{Control}\p{Format}]+/gu, ' ').trim());
}
