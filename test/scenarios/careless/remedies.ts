import type { Finding } from '../../../src/api/index.js';
import type { Edits } from './project.js';
import { READING } from './reasons.js';
import { commandIn } from './tables.js';

export type Remedy =
  | { readonly kind: 'swarmctl' | 'docker'; readonly args: readonly string[] }
  /** Repeat the refused command with a further flag. */
  | { readonly kind: 'flag'; readonly flag: string }
  /** Edit the file, and repeat the refused deployment. */
  | { readonly kind: 'edit'; readonly edits: Edits };

/** A flag, a placeholder, or a name of the user's: each of those has a digit. So has the `(1s)` after a step. */
const ARGUMENT = /^(--?[a-z][\w-]*|[A-Z]+|(?!\()\S*[\d=]\S*)$/;

const PLACEHOLDER = /^[A-Z]+$/;

/** `stack deploy` needs the file. `node remove` is offered for a node that is lost, and every node here comes back. */
const NOT_FOLLOWED = [...READING, 'stack deploy', 'node remove'];

const EDITS: readonly (readonly [RegExp, Edits])[] = [
  [/com\.swarmkit\.data\.shared/, { deploy: { labels: { 'com.swarmkit.data.shared': 'true' } } }],
  [/external: true/, { volume: { external: true } }],
];

/** All that a message tells its reader to do, whatever conditions it names. */
export function remediesIn(text: string): readonly Remedy[] {
  const flags = [...text.matchAll(/\badd (--[a-z-]+)/g)].map(([, flag = '']) => ({ kind: 'flag' as const, flag }));
  const edits = EDITS.filter(([words]) => words.test(text)).map(([, edits]) => ({ kind: 'edit' as const, edits }));
  return [...commandsIn(text), ...flags, ...edits];
}

function commandsIn(text: string): readonly Remedy[] {
  return [...text.matchAll(/\b(swarmctl|docker)(?= (.*?)(?:[,;:.)]+(?:\s|$)|$))/gm)].flatMap(
    ([, program, rest = '']) => {
      const words = rest.split(' ').map((word) => word.replaceAll("'", ''));
      const end = words.findIndex((word, at) => at >= 2 && !ARGUMENT.test(word));
      const args = end < 0 ? words : words.slice(0, end);
      return toFollow([program ?? '', ...args]);
    },
  );
}

/** The commands that a finding offers. */
export function remediesOf({ steps }: Pick<Finding, 'steps'>): readonly Remedy[] {
  return steps.flatMap(({ command }) => (command === undefined ? [] : toFollow(command)));
}

function toFollow([program, ...args]: readonly string[]): Remedy | [] {
  const isComplete = args.length > 2 || args[0] === 'cluster';
  if (!isComplete || args.some((word) => PLACEHOLDER.test(word))) return [];
  if (program === 'docker')
    return /^(service|stack) (rm|scale|update) ./.test(args.join(' ')) ? { kind: program, args } : [];
  const name = program === 'swarmctl' ? commandIn(args)?.name : undefined;
  return name === undefined || NOT_FOLLOWED.includes(name) ? [] : { kind: 'swarmctl', args };
}
