// The env files of Compose: .env, and those under `env_file`. The values that tasks get are read by Compose itself.
// This reader is for questions about a file where Compose is not at hand, or cannot tell.
import { hash } from 'node:crypto';

/** Matches one entry with all lines of a quoted value, so that none of those is mistaken for a name. */
const ENTRY =
  /^[ \t\ufeff]*(?:export[ \t]+)?([\p{L}\p{N}_.[\]-]+)[ \t]*(?:[=:][ \t]*(?:"((?:\\[^]|[^"\\])*)"|'((?:\\[^]|[^'\\])*)'|(.*))|$)/gmu;

/** Matches what is expanded inside double quotes: an escaped character, `$$`, or a variable without a default value. */
const QUOTED_TOKEN = /\\([\\"$nrt])|\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g;
/** The same for a value without quotes, which has no escapes. The empty group keeps the numbers of the others. */
const BARE_TOKEN = /()\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g;

const ESCAPED: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };

interface Entry {
  readonly name: string;
  /** As written, without quotes and comment. Undefined if the line has only a name. */
  readonly value: string | undefined;
  /** Matches what Compose expands in the value. Undefined in single quotes. */
  readonly tokens: RegExp | undefined;
}

/** The names to which an env file gives a value that is not empty. */
export function namesIn(text: string): string[] {
  return [...new Set(entriesIn(text).flatMap(({ name, value }) => (value ? name : [])))].sort();
}

/**
 * A digest of each value as it is written, so that it changes with an edit, and not with a variable that it refers to.
 * It only has to tell a few values apart.
 */
export function digestsIn(text: string): ReadonlyMap<string, number> {
  return new Map(entriesIn(text).map(({ name, value = '' }) => [name, hash('sha256', value, 'buffer').readUInt32BE()]));
}

/** The names that stand alone on a line, and so take their values from the shell or from .env. */
export function inheritedNamesIn(text: string): string[] {
  return entriesIn(text).flatMap(({ name, value }) => (value === undefined ? name : []));
}

/**
 * The values of an env file. Rare syntax, such as a default value, is left as it is written.
 * @param outer the variables that references find first.
 */
export function valuesIn(text: string, outer: ReadonlyMap<string, string> = new Map()): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  const expand = (token: string, escaped?: string, braced?: string, plain?: string): string => {
    if (escaped) return ESCAPED[escaped] ?? escaped;
    const name = braced ?? plain;
    return name === undefined ? '$' : (outer.get(name) ?? values.get(name) ?? token);
  };
  for (const { name, value, tokens } of entriesIn(text)) {
    if (value !== undefined) values.set(name, tokens === undefined ? value : value.replace(tokens, expand));
  }
  return values;
}

function entriesIn(text: string): readonly Entry[] {
  return [...text.matchAll(ENTRY)].map(([, name = '', doubleQuoted, singleQuoted, bare]) => {
    if (doubleQuoted !== undefined) return { name, value: doubleQuoted, tokens: QUOTED_TOKEN };
    if (singleQuoted !== undefined) return { name, value: singleQuoted, tokens: undefined };
    return { name, value: bare?.replace(/ #.*/, '').trimEnd(), tokens: BARE_TOKEN };
  });
}
