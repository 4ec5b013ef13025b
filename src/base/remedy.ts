import { commandLine, type Argv } from './shell.js';
import { printable } from './text.js';

export interface RemedyStep {
  /** Leads up to the command, if there is one. Empty if the command says it all. */
  readonly sentence: string;
  readonly command?: Argv;
}

/** What to do about a problem. Only {@link remedy} makes one. */
export interface Remedy {
  readonly steps: readonly RemedyStep[];
  /** The steps on one line, with their commands quoted for a shell. */
  readonly action: string;
}

/**
 * A text begins a step, and a command ends it: remedy('see', argv`swarmctl node ls`, 'then start the node'). Another
 * remedy adds its steps.
 */
export function remedy(...parts: readonly (string | Argv | Pick<Remedy, 'steps'> | false | undefined)[]): Remedy {
  const steps = parts.flatMap((part, at): readonly RemedyStep[] => {
    const before = parts[at - 1];
    const after = parts[at + 1];
    if (typeof part === 'string') return [{ sentence: part, ...(Array.isArray(after) && { command: after }) }];
    if (!part) return [];
    if ('steps' in part) return part.steps;
    return typeof before === 'string' ? [] : [{ sentence: '', command: part }];
  });
  const action = steps.map(({ sentence, command = [] }, at) => {
    const joint = goesOn(steps[at]) && !goesOn(steps[at - 1]) ? ', ' : '; ';
    return (at === 0 ? '' : joint) + `${printable(sentence)} ${commandLine(command)}`.trim();
  });
  return { steps, action: action.join('') };
}

function goesOn(step: RemedyStep | undefined): boolean {
  return /^(then|or|and)\b/.test(step?.sentence ?? '');
}

/** The sentence of a step, for a layout that has the command on the next line. */
export function captionOf({ sentence, command }: RemedyStep): string {
  return printable(command === undefined ? sentence : `${sentence.replace(/:$/, '') || 'run'}:`);
}
