import type { Duration } from '@bufbuild/protobuf/wkt';

import {
  ExamineResponseSchema,
  msFromDuration,
  msFromTimestamp,
  withoutConsequences,
  type Examination,
  type ExamineResponse,
  type Finding,
  type ShownFinding,
} from '../../../api/index.js';
import {
  argv,
  captionOf,
  commandLine,
  counted,
  DAY_MS,
  HOUR_MS,
  humanSize,
  MINUTE_MS,
  oneLine,
  refusal,
  remedy,
} from '../../../base/index.js';
import { durationWords, momentWords } from '../../../features/explain/manager/index.js';
import { dismiss, identified, listedWith, readFindings } from '../../../features/findings/manager/index.js';
import { DEFAULT_SOCKET } from '../../../features/manager-address.js';
import { diagnose, hostnameOf } from '../../../features/operator/manager/index.js';
import { checkPaths, isPathFinding, noPathCheck, type PathReport } from '../../../features/paths/manager/index.js';
import { EXIT, ReportedFailure, type Noun } from '../program.js';
import { messageJson, renderJson } from '../render/json.js';
import type { Column } from '../render/table.js';
import { wrap } from '../render/wrap.js';
import type { Session } from '../session.js';

/** Exit code if no manager answers. */
const CANNOT_ASK = EXIT.usage;

/** Characters of a node id that the table shows. */
const NAME_CHARACTERS = 8;

/** More would make the report of a healthy swarm longer than six lines. */
const NOTES_MAX = 3;

/** As wide as `  why: `. */
const INDENT = '       ';

const COLUMNS: readonly Column[] = [
  { title: 'Manager', weight: 9, widthMin: 12 },
  { title: 'Address', weight: 8 },
  { title: 'Program', weight: 4 },
  { title: 'Role', weight: 7 },
  { title: 'Term', weight: 3 },
  { title: 'Committed', weight: 3 },
  { title: 'Applied', weight: 5 },
  { title: 'Sees', weight: 6 },
  { title: 'Round trip', weight: 1 },
  { title: 'Clock', weight: 4 },
  { title: 'Sync (worst)', weight: 3 },
  { title: 'Disk free', weight: 3 },
  { title: 'Loop', weight: 1 },
  { title: 'Certificate', weight: 2 },
];

const MARKS: Readonly<Record<Finding['severity'], string>> = {
  critical: 'CRITICAL',
  warning: 'WARNING',
  note: 'Note',
};

export function addDoctor(noun: Noun): void {
  noun.command(
    {
      usage: 'doctor',
      description: 'Diagnose managers, nodes, network paths and services, and suggest fixes; works without a leader',
      failureCode: CANNOT_ASK,
    },
    async (session) => {
      if (!isWell(await runDoctor(session))) throw new ReportedFailure();
    },
  );
  noun.command(
    {
      usage: 'dismiss <finding>',
      description: 'Dismiss the finding of a failed run or update, until it happens again',
    },
    async (session, [id = '']) => {
      const { operator, control, call } = session;
      const findings = await readFindings(operator, call);
      if (findings === undefined) {
        const text = `this manager runs stock Docker, which keeps no findings: ask one with swarmd, or run swarmctl dashboard`;
        throw refusal(text);
      }
      await dismiss(control, findings, id, call);
      await session.report.note('Dismissed. It comes back if it happens again.');
    },
  );
}

/** Examines the swarm, prints the report, and returns its findings. */
export async function runDoctor(session: Session): Promise<readonly Finding[]> {
  const { operator, call, clock } = session;
  const [response, kept] = await Promise.all([
    operator.examine({ askMembers: true }, call),
    readFindings(operator, call, true),
  ]);
  const known = kept ?? identified(diagnose(response, clock.nowMs()), clock.nowMs());
  const { findings: probed, ...paths } = await pathReport(session, response);
  const findings = probed
    ? listedWith(
        known.filter((one) => !isPathFinding(one)),
        probed,
      )
    : known;
  await session.print(
    session.flags.json
      ? renderJson({
          healthy: isWell(findings),
          findings,
          paths,
          examination: messageJson(ExamineResponseSchema, response),
        })
      : renderDiagnosis(session, response, findings, paths),
  );
  return findings;
}

function isWell(findings: readonly Finding[]): boolean {
  return findings.every(({ severity }) => severity === 'note');
}

/** Does not wait for a leader. */
async function pathReport({ paths, signal }: Session, { self, members }: ExamineResponse): Promise<PathReport> {
  const hasLeader =
    self?.role === 'leader' || members.some(({ raftId, error }) => raftId === self?.leaderId && error === '');
  return hasLeader ? checkPaths(paths, signal) : noPathCheck('no leader answers');
}

/** The report as text: the verdict, what was examined, and the findings, most severe first. */
function renderDiagnosis(
  session: Session,
  response: ExamineResponse,
  findings: readonly Finding[],
  paths: PathReport,
): string {
  const { isVerbose, width } = session.report;
  const nowMs = session.clock.nowMs();
  const listed = isVerbose ? findings : withoutConsequences(findings);
  const worries = listed.filter(({ severity }) => severity !== 'note');
  const [gap] = [...paths.unchecked, ...paths.ways.unchecked];
  const hasGaps = gap !== undefined;
  const well = `The swarm is healthy.${hasGaps ? ' Some paths were not checked.' : ''}`;
  const verdict = worries.length === 0 ? well : `The swarm needs attention: ${counted(worries.length, 'finding')}.`;
  const caller = { command: commandOf(session), hinted: (text: string) => session.hinted(text) };
  const shown = (isVerbose ? findings : worries).map((finding) =>
    renderFinding(caller, finding, nowMs, session.report),
  );
  if (isVerbose) return [`${verdict}\n`, examinedText(session, response, paths), ...shown].join('\n');
  const notes = listed.filter(({ severity }) => severity === 'note');
  const remarks = [...(hasGaps ? [`Not checked: ${gap}`] : []), ...notes.map(({ what }) => `Note: ${what}`)];
  const unlisted = remarks.length > NOTES_MAX ? ` and ${counted(remarks.length - NOTES_MAX, 'more note')}` : '';
  const size = `${counted(response.self?.nodes?.total || 1, 'node')}, ${counted(response.members.length + 1, 'manager')}`;
  const noteLines = remarks.slice(0, NOTES_MAX).map(oneLine);
  if (remarks.length > 0) noteLines.push(`For details${unlisted}: ${caller.command} cluster doctor --verbose`);
  const prose = (lines: readonly string[]) => lines.flatMap((line) => wrap(session.hinted(line), width));
  const blocks = shown.length === 0 ? [] : ['', ...shown];
  return [...prose([verdict, oneLine(`${size}. ${paths.summary}`)]), ...blocks, ...prose(noteLines)].join('\n');
}

function examinedText(session: Session, response: ExamineResponse, paths: PathReport): string {
  const { self, members } = response;
  const asked = self === undefined || members.length === 0 ? undefined : oneLine(hostnameOf(self, self.nodeId));
  const legend = asked === undefined ? '' : `You asked ${asked}, so round trips and clocks are measured from there.\n`;
  const coverage = [paths, paths.ways].map((part) =>
    [part.summary, ...part.unchecked].map(oneLine).join('\n  not checked: '),
  );
  return `${session.table(COLUMNS, rowsOf(response, session.clock.nowMs()))}${legend}\n${session.hinted(coverage.join('\n'))}\n`;
}

/** A pasted command must reach the same swarm. */
function commandOf({ command, flags: { socket, context }, environment }: Session): string {
  const usual = (environment['SWARM_SOCKET'] || DEFAULT_SOCKET).replace(/^unix:\/\//, '');
  return context !== undefined || socket === usual ? command : commandLine(argv`swarmctl -s ${socket}`);
}

/** Each command has a line of its own. */
export function renderFinding(
  session: Pick<Session, 'command' | 'hinted'>,
  { id, severity, what, why, steps, sinceMs, event, consequences = [] }: ShownFinding,
  nowMs: number,
  { width, isVerbose } = { width: Infinity, isVerbose: true },
): string {
  const began = isVerbose
    ? `since ${momentWords(sinceMs, nowMs)}`
    : `for ${durationWords(Math.max(0, nowMs - sinceMs))}`;
  const since = severity === 'note' ? '' : `, ${began}`;
  const dismissal = event !== undefined && remedy('or dismiss it:', argv`swarmctl cluster dismiss ${id}`);
  const prose = (text: string) => wrap(session.hinted(text), width);
  const lines = remedy({ steps }, dismissal).steps.flatMap((step, at) => [
    ...prose(`${at === 0 ? '  do:  ' : INDENT}${captionOf(step)}`),
    ...(step.command === undefined ? [] : [`${INDENT}  ${commandLine(step.command, session.command)}`]),
  ]);
  const effects = consequences.map((text, at) => `${at === 0 ? '  so:  ' : INDENT}${oneLine(text)}`);
  const head = [`${MARKS[severity]}: ${oneLine(what)}${since}`, `  why: ${oneLine(why)}`, ...effects];
  return `${[...head.flatMap(prose), ...lines].join('\n')}\n`;
}

function rowsOf({ self, members }: ExamineResponse, nowMs: number): readonly (readonly string[])[] {
  if (self === undefined) return [];
  const total = members.length + 1;
  return [
    [
      hostnameOf(self, self.nodeId),
      self.addr,
      'swarmd',
      ...standing(self, total, self),
      '',
      '',
      ...machine(self, nowMs),
    ],
    ...members.map(({ nodeId, addr, program, error, health, examination, roundTrip, clockDifference }) => {
      const head = [hostnameOf(self, nodeId), addr, program === 'ours' ? 'swarmd' : program];
      if (examination === undefined) {
        const state = error === '' ? health.toLowerCase() : 'no answer';
        return [...head, state, '', '', '', '', milliseconds(roundTrip), '', '', '', '', ''];
      }
      return [
        ...head,
        ...standing(examination, total, self),
        milliseconds(roundTrip),
        signed(clockDifference),
        ...machine(examination, nowMs),
      ];
    }),
  ];
}

/** The columns Role, Term, Committed, Applied and Sees. A manager counts itself among those that it sees. */
function standing(said: Examination, total: number, asked: Examination): readonly string[] {
  const unseen = said.seen.filter(({ reachable, raftId }) => !reachable && raftId !== said.raftId);
  const sees = said.seen.length - unseen.length;
  const names = unseen.map(({ nodeId, raftId }) => {
    const name = hostnameOf(asked, nodeId);
    return name === nodeId ? nodeId.slice(0, NAME_CHARACTERS) || raftId.toString(16) : name;
  });
  const seen = `${sees}/${Math.max(total, said.seen.length)}`;
  const { role, term, committedIndex, appliedIndex } = said;
  const shown = names.length === 0 ? seen : `${seen}, not ${names.join(', ')}`;
  return [role, String(term), String(committedIndex), String(appliedIndex), shown];
}

function machine(said: Examination, nowMs: number): readonly string[] {
  const sync = said.diskSyncs === 0n ? '' : `${milliseconds(said.diskSyncMedian)} (${milliseconds(said.diskSyncMax)})`;
  const left = timeLeft(msFromTimestamp(said.certificateExpires) - nowMs);
  return [sync, humanSize(said.diskFreeBytes), milliseconds(said.loopDelayMax), left];
}

/** Formats the remaining time in whole days, or in hours or minutes if it is short. */
function timeLeft(ms: number): string {
  if (ms <= 0) return 'expired';
  if (ms < 2 * HOUR_MS) return `${Math.floor(ms / MINUTE_MS)} min`;
  return ms < 2 * DAY_MS ? `${Math.floor(ms / HOUR_MS)} h` : `${Math.floor(ms / DAY_MS)} days`;
}

function milliseconds(duration: Duration | undefined): string {
  const ms = msFromDuration(duration);
  if (ms === undefined) return '';
  return `${ms < 10 ? Number(ms.toFixed(1)) : Math.round(ms)} ms`;
}

function signed(duration: Duration | undefined): string {
  const ms = msFromDuration(duration);
  if (ms === undefined) return '';
  return `${ms < 0 ? '-' : '+'}${Math.round(Math.abs(ms))} ms`;
}
