import { withoutHealthReport } from './health-report.js';

/** Shown instead of a value that may be a credential. */
export const HIDDEN = '(hidden)';

/** Is told a value, and returns what stands in its place. */
export type Hide = (value: string) => string;

/** Shorter values, such as `1` or `error`, occur in any text by chance. */
const TELLING_LENGTH_MIN = 6;

const SECRET_PARTS = 'pass|pwd|[-_]pw|secret|token|credential|auth|users|webhook';
const SECRET_NAME = new RegExp(`${SECRET_PARTS}|keys?$`, 'i');

/** Most arguments and labels are such words, which no pattern matches. */
const PLAIN_WORD = /^(?!-|.*SWM)[\w./-]*$/;

/** One word of a shell, with its quotes. */
const WORD = String.raw`(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+`;

/** In each pattern, the first group stays and the second is hidden. Names are bounded, so long texts stay cheap. */
const URL_USER = /(:\/\/)([^\s/:@"']{0,256}:(?!\d+\/)(?:(?!:\/\/)[^\s"']){1,4096}|[^\s/"']{1,4096})(?=@)/g;
const SWARM_TOKEN = /()(SWM(?:TKN|KEY)-\d-[\w+/-]+)/g;
const SECRET = String.raw`(?:(?:${SECRET_PARTS})[\w.-]{0,64}|keys?)`;
const ASSIGNMENT = new RegExp(`(${SECRET}(?: ?[=!]= ?| = |=))(${WORD})`, 'gi');
const JSON_FIELD = new RegExp(String.raw`(${SECRET}\\?["']: ?)(${WORD})`, 'gi');
const HEADER = /((?:authorization|cookie|token|[-_]key|secret|password): ?)("[^"\n]*"|'[^'\n]*'|[^"'\n]+)/gi;
const MYSQL_ADDRESS = /(:)([^\s:"']{1,256})(?=@(?:tcp|unix)\()/g;
const BLANK = String.raw`(?:\s|\\\r?\n)`;
const SECRET_FLAG = String.raw`--?[\w.-]{0,64}${SECRET}`;
const FLAG = new RegExp(
  String.raw`((?:^|[\s"'])${SECRET_FLAG}${BLANK}+)(?!${BLANK}|--|${SECRET_FLAG}\s)(${WORD})`,
  'gi',
);

/** Flags that take a password only in these programs. */
const SHORT_FLAGS = [
  { program: /\b(?:mysql|mariadb|mongo|sshpass|login)/, flag: '-p' },
  { program: /\b(?:redis|valkey|keydb)-cli/, flag: '-a' },
  { program: /\b(?:sqlcmd|mosquitto_)/, flag: '-P' },
  { program: /\bcurl\b/, flag: '(?:-[fsSkLiIv]{0,8}u|--user)' },
].map(({ program, flag }) => ({
  program,
  flag: new RegExp(`^${flag}$`),
  pattern: new RegExp(String.raw`((?:^|\s)${flag}(?!-)(?:=|${BLANK}*))(${WORD})`, 'g'),
}));

/** Whether the name of a label, flag or variable suggests that its value is a credential. */
export function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name);
}

/** Hides in any text the user and password of a URL, join tokens, unlock keys, and the report of a health check. */
export function maskedText(given: string, hide: Hide): string {
  const text = withoutHealthReport(given);
  return text.includes('://') || text.includes('SWM') ? replaced(text, [URL_USER, SWARM_TOKEN], hide) : text;
}

/** Also hides values such as that of `password=x`. */
export function maskedSettings(text: string, hide: Hide): string {
  return replaced(maskedText(text, hide), [ASSIGNMENT, JSON_FIELD, MYSQL_ADDRESS], hide);
}

/** Also hides the values of flags and HTTP headers. Each word may be a script for a shell. */
export function maskedCommand(words: readonly string[], hide: Hide): string[] {
  if (words.every((word) => PLAIN_WORD.test(word))) return [...words];
  const short = SHORT_FLAGS.filter(({ program }) => words.some((word) => program.test(word)));
  const takesSecret = (word = ''): boolean =>
    (/^-[\w.-]+$/.test(word) && isSecretName(word)) || short.some(({ flag }) => flag.test(word));
  return words.map((word, at) => {
    if (takesSecret(words[at - 1]) && !(word.startsWith('--') && takesSecret(word))) return hide(word);
    const [, name = '', value = ''] = /^([\w.-]+)=(.+)$/s.exec(word) ?? [];
    if (isSecretName(name)) return `${name}=${hide(value)}`;
    return maskedSettings(replaced(word, [HEADER, FLAG, ...short.map(({ pattern }) => pattern)], hide), hide);
  });
}

/**
 * Hides the values wherever the text quotes them. Short ones count only in quotes or after `=`.
 * @param names stay readable where they stand as whole words, even if a value is part of one.
 */
export function withoutValues(text: string, values: readonly string[], names: readonly string[] = []): string {
  if (names.length > 0) {
    const parts = text.split(new RegExp(String.raw`(?<![\w.-])(${names.map(literal).join('|')})(?!\.?[\w-])`));
    return parts.map((part, at) => (at % 2 === 0 ? withoutValues(part, values) : part)).join('');
  }
  const quoted = values
    .flatMap((value) => [value, value.replace(/^["']|["']?;?$/g, ''), JSON.stringify(value).slice(1, -1)])
    .filter((value) => value !== '' && text.includes(value))
    .sort((a, b) => b.length - a.length);
  let parts = withoutCutValues(text, values).split(HIDDEN);
  for (const value of new Set(quoted)) {
    const place = value.length >= TELLING_LENGTH_MIN ? value : quotedOrAssigned(value);
    parts = parts.flatMap((part) => part.split(place));
  }
  return parts.join(HIDDEN);
}

/** The lines of a value that has several, such as a key. Logs show them one by one, and reports join them anew. */
export function linesOf(value: string): readonly string[] {
  const lines = value.includes('\n') ? value.split('\n').map((line) => line.trim()) : [];
  return lines.filter(({ length }) => length >= TELLING_LENGTH_MIN);
}

/** A report is cut at `…`, which may be in the middle of a value. */
function withoutCutValues(text: string, values: readonly string[]): string {
  if (!text.includes('…')) return text;
  const isPart = (part: string): boolean =>
    part.length >= TELLING_LENGTH_MIN && values.some((value) => value.includes(part));
  return text.replace(/(?<=…)[\w+/-]+|[\w+/-]+(?=…)/g, (part) => (isPart(part) ? HIDDEN : part));
}

function quotedOrAssigned(value: string): RegExp {
  return new RegExp(String.raw`(?<=["'])${literal(value)}(?=\\?["'])|(?<==)${literal(value)}(?!\w)`);
}

/** The source of a pattern that matches exactly this text. */
function literal(text: string): string {
  return text.replace(/[^\w\s]/g, String.raw`\$&`);
}

function replaced(text: string, patterns: readonly RegExp[], hide: Hide): string {
  const replace = (whole: string, kept: string, value: string): string =>
    value === HIDDEN ? whole : kept + hide(value);
  return patterns.reduce((result, pattern) => result.replace(pattern, replace), text);
}
