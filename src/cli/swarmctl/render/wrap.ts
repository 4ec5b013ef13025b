import { displayWidth } from './text.js';

const PROGRAM = String.raw`swarmctl|swarmd(?= --)|docker(?= (?:--|compose|context|node|run|service|stack|swarm|volume)\b)`;
/** A command within a sentence ends at punctuation, or at a word that joins clauses. */
const ARGUMENT = String.raw` (?!(?:and|or|if|in|on|to|which|shows|lists|failed) |\()(?:'[^']*'|[^\s;,]*[^\s;,.:])`;
/** A line to copy into a Compose file, such as `"name: shop_pg"`. */
const QUOTED_KEY = String.raw`"[\w.-]+: [^\s"]+"`;
/** Flags to add to a command. */
const FILE_FLAGS = String.raw`--file (?:'[^']*'|\S+)(?: --file (?:'[^']*'|\S+))*`;
const UNBROKEN = new RegExp(String.raw`(?:${PROGRAM})(?:${ARGUMENT})+\S*|${FILE_FLAGS}\S*|${QUOTED_KEY}\S*|\S+`, 'g');

/** The colon before one of these belongs to a key of a Compose file. */
const VALUE = String.raw`(?:always|never|build|host|true|false|start-first|["{\d])`;
/** A statement, and the remedy or cause after its last colon. Neither is only a few words. */
const TWO_PARTS = new RegExp(
  String.raw`^(\S.{40,}(?<!"[\w.-]+):) (?!${VALUE})((?:[^:']|: ${VALUE}|(?<="[\w.-]+): ){20,})$`,
);

const COMMAND = new RegExp(`(?:${PROGRAM})${ARGUMENT}`);

/** Whether the text has a command that the user may copy. */
export function hasCommand(text: string): boolean {
  return COMMAND.test(text);
}

/** Like {@link wrap}. If the line does not fit, a remedy at its end begins a line of its own. */
export function wrapSentence(line: string, width: number): readonly string[] {
  const [, statement, remedy] = TWO_PARTS.exec(line) ?? [];
  if (statement === undefined || displayWidth(line) <= width) return wrap(line, width);
  return [...wrap(statement, width), ...wrap(remedy ?? '', width - 2).map((part) => `  ${part.trimStart()}`)];
}

/** Breaks a line of prose at blanks. A command or a quoted key stays whole, so that it can be copied, even if it is wider. */
export function wrap(line: string, width: number): readonly string[] {
  // A row of a table continues in its last column, if that leaves enough room.
  const lastColumn = /^.*\S {2,}/.exec(line)?.[0].length ?? Infinity;
  const hanging = ' '.repeat(lastColumn < 0.6 * width ? lastColumn : line.search(/\S|$/) + 2);
  const lines: string[] = [];
  let current = '';
  let end = 0;
  for (const { 0: word, index } of line.matchAll(UNBROKEN)) {
    const longer = current + line.slice(end, index) + word;
    const fits = displayWidth(longer) <= width || current === '';
    if (!fits) lines.push(current);
    current = fits ? longer : hanging + word;
    end = index + word.length;
  }
  return [...lines, current];
}
