import type { StackVariable } from '../../../api/index.js';
import { argv, commandLine, listOf, shellWord } from '../../../base/index.js';
import { DOT_ENV } from '../../variables/model/variables.js';

/** A name, and a value in double quotes, in single quotes, or without any. */
const ASSIGNMENT =
  /^[ \t\ufeff]*(?:export[ \t]+)?([\w.[\]-]+)[ \t]*[=:][ \t]*(?:"((?:\\[^]|[^"\\])*)"|'((?:\\[^]|[^'\\])*)'|(.*))/gm;

/** An escaped character, a doubled dollar sign, or a reference without a default. */
const QUOTED_TOKEN = /\\([\\"$nrt])|\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g;
const BARE_TOKEN = /()\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g;

const ESCAPED: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

/** The env files on the project's node. */
export interface ServerFiles {
  readonly stack: string;
  readonly hostname: string;
  /** By the name of the file, as in the stored variables. One that the server lacks is empty. */
  readonly texts: ReadonlyMap<string, string>;
}

/** Names the stored variables that Compose will not find with the same value in the server's files. Quotes no value. */
export function variableWarnings(stored: readonly StackVariable[], { stack, hostname, texts }: ServerFiles): string[] {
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
 * Reads the common forms of an env file, because the user's machine may have no Compose. Any other form stays as it is
 * written, so it differs from the stored value, and costs only a needless warning.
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
