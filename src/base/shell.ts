import { CONTROL_CHARACTERS } from './text.js';

/** A program and its arguments. A word in capitals, such as `NODE`, is a placeholder that the user fills in. */
export type Argv = readonly string[];

/**
 * Builds a command, as in argv`swarmctl data move ${volumes} --to ${node}`. Each value is one argument, or a list of
 * them. Values before the first flag are operands. A name that begins with a dash never becomes a flag.
 */
export function argv(literals: TemplateStringsArray, ...values: readonly (string | number | Argv)[]): Argv {
  const words: string[] = [];
  const guarded: string[] = [];
  for (const [at, literal] of literals.entries()) {
    words.push(...literal.split(' ').filter((word) => word !== ''));
    const given = [values[at] ?? []].flat().map(String);
    if (guarded.length > 0 && !words.some(isFlag)) guarded.push(...given);
    else if (!given.some(isFlag)) words.push(...given);
    else if (isFlag(words.at(-1) ?? '')) words.push(`${words.pop()}=${given.join()}`);
    else if (words.some(isFlag)) words.push(...given);
    else guarded.push('--', ...given);
  }
  return [...words, ...guarded];
}

function isFlag(word: string): boolean {
  return word.startsWith('-');
}

/**
 * The command as one line that a shell reads back, and that is safe to write to a terminal.
 * @param swarmctl how the user calls that program, such as `swarmctl --context prod`.
 */
export function commandLine(command: Argv, swarmctl = 'swarmctl'): string {
  return command.map((word, at) => (at === 0 && word === 'swarmctl' ? swarmctl : shellWord(word))).join(' ');
}

/** A word of a shell script that stands for exactly this text. */
export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** The same for a command that people read: it has quotes only if it needs them, and no control characters. */
export function shellWord(text: string): string {
  if (/^[\w/.:@%+,-][\w/.:@%+=,-]*$/.test(text)) return text;
  return shellQuoted(text).replace(CONTROL_CHARACTERS, (run) => `'"${Array.from(run, spelledOut).join('')}"'`);
}

/** Debian's `sh` lacks `$'…'`, and `$(…)` drops a line break at its end. The third character of `IFS` is one. */
function spelledOut(character: string): string {
  const octal = Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return character === '\n' ? '${IFS#??}' : `$(printf '${octal.join('')}')`;
}
