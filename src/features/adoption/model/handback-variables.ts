import type { StackVariable } from '../../../api/index.js';
import { argv, commandLine, listOf, shellWord } from '../../../base/index.js';
import { DOT_ENV } from '../../variables/model/variables.js';

/** Matches a line of an env file: a name, and a value in double quotes, in single quotes, or without quotes. */
const ASSIGNMENT =
  /^[ \t\ufeff]*(?:export[ \t]+)?([\w.[\]-]+)[ \t]*[=:][ \t]*(?:"((?:\\[^]|[^"\\])*)"|'((?:\\[^]|[^'\\])*)'|(.*))/gm;

/** Matches what is expanded inside double quotes: an escaped character, `$$`, or a variable without a default value. */
const QUOTED_TOKEN = /\\([\\"$nrt])|\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g;
/**
 * The same for a value without quotes, which has no escapes. The empty capture group keeps the numbers of the others.
 */
const BARE_TOKEN = /()\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g;

const ESCAPED: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/** The env files that Compose will read on the project's node, whose name is `hostname`. */
export interface NodeEnvFiles {
  readonly stack: string;
  readonly hostname: string;
  /** The content of each file, by the file name that the stored variables use. A file that the node lacks is empty. */
  readonly texts: ReadonlyMap<string, string>;
}

/**
 * Warns of the variables that the swarm stores for the stack, and that Compose will not find with the same value in the
 * node's env files. The warnings name the variables, and never contain their values.
 */
export function variableWarnings(stored: readonly StackVariable[], { stack, hostname, texts }: NodeEnvFiles): string[] {
  const shared = valuesIn(texts.get(DOT_ENV) ?? '', new Map());
  return [...Map.groupBy(stored, ({ file }) => file)].flatMap(([file, variables]) => {
    const values = file === DOT_ENV ? shared : valuesIn(texts.get(file) ?? '', shared);
    const names = variables.filter(({ name, value }) => values.get(name) !== value).map(({ name }) => name);
    if (names.length === 0) return [];
    const list = commandLine(argv`swarmctl stack env ls ${stack} --print`);
    const print = file === DOT_ENV ? list : `${list} --for ${shellWord(file)}`;
    return `${file} on ${hostname} lacks the stored value of ${listOf(names)}: before you start Compose, append the output of ${print}`;
  });
}

/**
 * Parses the common syntax of an env file. Compose is not used for that, because it may not be installed. Any other
 * syntax is left unexpanded, so the value differs from the stored one, which only causes a needless warning.
 */
function valuesIn(text: string, outer: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  const expand = (token: string, escaped?: string, braced?: string, plain?: string): string => {
    if (escaped) return ESCAPED[escaped] ?? escaped;
    const name = braced ?? plain;
    return name === undefined ? '$' : (outer.get(name) ?? values.get(name) ?? token);
  };
  for (const [, name = '', doubleQuoted, singleQuoted, bare = ''] of text.matchAll(ASSIGNMENT)) {
    const unquoted = bare.replace(/ #.*/, '').trimEnd().replace(BARE_TOKEN, expand);
    values.set(name, singleQuoted ?? doubleQuoted?.replace(QUOTED_TOKEN, expand) ?? unquoted);
  }
  return values;
}
