// Reads a database's port, password and configuration file from its command, without running any of it.
import type { ContainerSpec } from '../../../api/index.js';

/**
 * One step in computing a value, which the dump script carries out in the database's container. `text` appends its
 * operand, and `variable` the value of the variable that it names. `default` supplies the operand if the last piece is
 * empty. `read` replaces the last piece with the content of the file whose path is that piece plus the operand.
 */
type Step = readonly ['text' | 'variable' | 'default' | 'read', string];

/** One word of the command, as the steps that compute its expanded value. */
type Word = readonly Step[];

const SUBSTITUTION = /\$\([^)]*\)|`[^`]*`|\$\{[^}]*\}/.source;
const QUOTED = String.raw`"(?:${SUBSTITUTION}|\\.|[^"\\$\`]|\$(?![({]))*"|'[^']*'`;
const WORD = new RegExp(String.raw`(?:${QUOTED}|${SUBSTITUTION}|\\.|[^\s;&|<>()'"])+`, 'gs');
const PIECE = new RegExp(String.raw`${QUOTED}|${SUBSTITUTION}|\$\w+|\\?.`, 'gs');
const QUOTED_PIECE = new RegExp(String.raw`${SUBSTITUTION}|\$\w+|\\[$\`"\\]|.`, 'gs');

/**
 * Only this many characters at the end of a script are parsed. The limit protects the leader, which parses what any
 * user has written. The end is enough, because a script starts its database last.
 */
const SCRIPT_CHARACTERS_MAX = 8_192;

/**
 * Extracts the port, password, replica set and configuration file from a database's command, as arguments for its dump
 * script. Each value is encoded as its steps, followed by `is` and its name. If the command is a shell script, the
 * values may come from variables and files, which the dump script then reads.
 */
export function serverSettings({ command = [], args = [] }: Partial<ContainerSpec> = {}): readonly string[] {
  const given = [...command, ...args];
  const script = given.find((_, at) => /^-\w*c$/.test(given[at - 1] ?? '') && given[at - 2]?.endsWith('sh'));
  const all = script === undefined ? given.map((text): Word => [['text', text]]) : wordsIn(script);
  const words = all.flatMap(flagApart);
  const after = (flag: string) => words.find((_, at) => endOf(words[at - 1]) === flag);
  const isFile = (word: Word): boolean => endOf(word).endsWith('.conf');
  const file =
    after('--config') ??
    words.find((word, at) => isFile(word) && endOf(words[at - 1]).endsWith('-server')) ??
    words.find(isFile);
  return Object.entries({
    port: after('--port'),
    password: after('--requirepass'),
    set: after('--replSet'),
    file,
  }).flatMap(([name, word]) => (word === undefined ? [] : [...word.flat(), 'is', name]));
}

function wordsIn(script: string): readonly Word[] {
  const words = script.slice(-SCRIPT_CHARACTERS_MAX).replaceAll('\\\n', '').match(WORD) ?? [];
  return words.map((word) => stepsIn(word, PIECE));
}

/** Splits a shell word into steps, and joins texts that follow each other. */
function stepsIn(text: string, pieces: RegExp): Word {
  const steps: Step[] = [];
  for (const step of (text.match(pieces) ?? []).flatMap(stepsOfPiece)) {
    const last = steps.at(-1);
    // An empty text is not joined to the text before it, because it begins the path for a `read` step.
    if (last?.[0] === 'text' && step[0] === 'text' && step[1] !== '') steps.splice(-1, 1, ['text', last[1] + step[1]]);
    else steps.push(step);
  }
  return steps;
}

function stepsOfPiece(piece: string): Word {
  if (piece.length === 1 || piece.startsWith('\\')) return [['text', piece.slice(-1)]];
  if (piece.startsWith("'")) return [['text', piece.slice(1, -1)]];
  if (piece.startsWith('"')) return stepsIn(piece.slice(1, -1), QUOTED_PIECE);
  const [, name, fallback] = /^\$\{?(\w+)(?::?[-=](.*)\})?/s.exec(piece) ?? [];
  if (name !== undefined) return [['variable', name], ...(fallback ? [['default', fallback] as const] : [])];
  // A command such as `cat FILE` or `head -n 1 "$FILE"` stands for the file that it names.
  const [, variable, path = ''] =
    /[\s<]["']?(?=[$/])(?:\$\{?(\w+)\}?"?)?([^\s"'|;)`]*)/.exec(piece) ?? /cat ()([\w./-]+)/.exec(piece) ?? [];
  return [variable ? ['variable', variable] : ['text', ''], ['read', path]];
}

/** Splits `--port=1`, or a quoted `"--port 1"`, into two words: the flag and its value. */
function flagApart(word: Word): readonly Word[] {
  const [, flag, value = ''] = /^(--requirepass|--port|--replSet|--config)[ =](.*)/s.exec(word[0]?.[1] ?? '') ?? [];
  return flag === undefined ? [word] : [[['text', flag]], [['text', value], ...word.slice(1)]];
}

/** The text with which a word ends. Empty if it ends with the content of a file. */
function endOf(word: Word | undefined): string {
  const [kind, text = ''] = word?.at(-1) ?? [];
  return kind === 'read' ? '' : text;
}
