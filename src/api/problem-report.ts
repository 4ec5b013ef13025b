import type { Remedy } from '../base/remedy.js';
import { create } from './codec/index.js';
import { ReportedProblemSchema, type ReportedProblem } from './messages.js';
import { msFromTimestamp, timestampFromMs } from './time.js';

/** Together, these limits keep a report below gRPC's 4 MiB. */
const PROBLEMS_MAX = 50;
const TASKS_MAX = 1_000;
const TEXT_CHARACTERS_MAX = 1_000;
const ID_CHARACTERS_MAX = 64;
const STEPS_CHARACTERS_MAX = 2_000;

/** A remedy as messages carry it. */
export interface ReportedRemedy {
  readonly remedy: string;
  readonly steps?: { readonly sentence: string; readonly command: string[] }[];
}

/** The network problems of one node. */
export interface ProblemReport {
  readonly problems: readonly ReportedProblem[];
  /** Includes the problems that are not listed. */
  readonly total: number;
}

/** Cuts a node's problems to what an agent sends and a leader keeps. */
export function limitProblems(
  problems: readonly (Pick<ReportedProblem, 'taskIds' | 'reason' | 'since' | 'removedNodeName'> & ReportedRemedy)[],
): ReportedProblem[] {
  return problems.slice(0, PROBLEMS_MAX).map(({ taskIds, reason, remedy, steps, since, removedNodeName }) =>
    create(ReportedProblemSchema, {
      taskIds: taskIds.slice(0, TASKS_MAX).filter((id) => id.length <= ID_CHARACTERS_MAX),
      reason: shortenReported(reason),
      remedy: shortenReported(remedy),
      steps: limitSteps(steps),
      since: timestampFromMs(Math.floor(msFromTimestamp(since))),
      ...(removedNodeName !== undefined && { removedNodeName: shortenReported(removedNodeName) }),
    }),
  );
}

/** Cuts a text that an agent reports. */
export function shortenReported(text: string): string {
  return text.length <= TEXT_CHARACTERS_MAX ? text : `${text.slice(0, TEXT_CHARACTERS_MAX - 1).toWellFormed()}…`;
}

export function reportedRemedy({ action, steps }: Remedy): Required<ReportedRemedy> {
  return { remedy: action, steps: steps.map(({ sentence, command = [] }) => ({ sentence, command: [...command] })) };
}

export function stepsOf({ remedy, steps = [] }: ReportedRemedy): Remedy['steps'] {
  if (steps.length === 0) return [{ sentence: remedy }];
  return steps.map(({ sentence, command }) => ({ sentence, ...(command.length > 0 && { command }) }));
}

/** All or none, because half a command could do harm. */
export function limitSteps(steps: ReportedRemedy['steps'] = []): NonNullable<ReportedRemedy['steps']> {
  return JSON.stringify(steps).length <= STEPS_CHARACTERS_MAX ? steps : [];
}
