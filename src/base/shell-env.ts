// Env files in the style of a shell, in which nothing is expanded: restic.env, the recovery file, and the variables of a
// DNS provider. Backup jobs have no Node.js, so `scripts/parts/secret.sh` of the backups has the same rules.

const ASSIGNMENT = /^(?:export\s+)?([A-Z_][A-Z\d_]*|(?:https?|no)_proxy)\s*=(.*)$/s;
const QUOTED = /^\s*(?:'([^']*)'|"((?:[^"\\]|\\.)*)")\s*(?:#.*)?$/s;
const COMMENT = /\s#.*/s;

export interface ShellEnvLine {
  /** Counts from 1. */
  readonly number: number;
  /** Undefined if the line is not `NAME=value` with a name in capitals. */
  readonly name: string | undefined;
  /** Undefined without a name, and if quotes do not enclose the value. */
  readonly value: string | undefined;
  /** Whether a comment ends a value without quotes, so that the user may have meant a longer value. */
  readonly isCut: boolean;
}

/** The lines of the file that are neither empty nor comments. */
export function shellEnvLines(text: string): readonly ShellEnvLine[] {
  return text.split('\n').flatMap((line, at) => (/^\s*(#|$)/.test(line) ? [] : { number: at + 1, ...read(line) }));
}

function read(line: string): Omit<ShellEnvLine, 'number'> {
  const [, name, rest] = ASSIGNMENT.exec(line.trim()) ?? [];
  if (rest === undefined) return { name, value: undefined, isCut: false };
  if (/^\s*['"]/.test(rest)) {
    const [, single, double] = QUOTED.exec(rest) ?? [];
    return { name, value: single ?? double?.replaceAll(/\\(["\\$])/g, '$1'), isCut: false };
  }
  const value = rest.replace(COMMENT, '').trim();
  return { name, value, isCut: value !== '' && COMMENT.test(rest) };
}
