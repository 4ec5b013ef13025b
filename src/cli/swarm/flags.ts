import type { Option } from 'commander';

import { parseNanoseconds } from '../swarmctl/values/duration.js';

/** The command line is invalid, or the command failed. The program prints the message and exits with code 1. */
export class FatalError extends Error {
  override readonly name = 'FatalError';
}

const TRUE = new Set(['1', 't', 'true']);
const FALSE = new Set(['0', 'f', 'false']);

/**
 * Converts flags from the syntax of Go's programs to commander's: with one hyphen or two, and switches may have a
 * value, as in `-tls=false`. Anything that is not a flag of these options stays as it is.
 */
export function normalizeFlags(given: readonly string[], options: readonly Option[]): string[] {
  const result: string[] = [];
  for (let at = 0; at < given.length; at++) {
    const argument = given[at] ?? '';
    if (argument === '--') return [...result, ...given.slice(at)];
    const [, name = '', value] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
    const option = options.find(({ long, short }) => [long, short].some((flag) => flag?.replace(/^--?/, '') === name));
    if (option?.long === undefined || option.long === null) result.push(argument);
    else if (option.required) {
      // The next argument is the value, even if it starts with a hyphen.
      const text = value ?? given[++at];
      result.push(...(text === undefined ? [option.long] : [`${option.long}=${text}`]));
    } else if (isOn(option.long, value ?? 'true')) result.push(option.long);
  }
  return result;
}

/** Parses the value of a switch. @throws FatalError if it is neither true nor false. */
function isOn(flag: string, text: string): boolean {
  if (TRUE.has(text.toLowerCase())) return true;
  if (FALSE.has(text.toLowerCase())) return false;
  throw new FatalError(`invalid value ${JSON.stringify(text)} for ${flag}: write true or false`);
}

/** Milliseconds, which may be negative, as in Go. @throws FatalError naming the flag. */
export function durationMs(flag: string, text: string): number {
  const [, sign, plain = ''] = /^(-?)(.*)$/s.exec(text.trim()) ?? [];
  try {
    const ms = Number(parseNanoseconds(flag, plain)) / 1e6;
    return sign === '-' ? -ms : ms;
  } catch {
    throw new FatalError(
      `invalid ${flag}: ${JSON.stringify(text)} is not a duration: write one such as 500ms, 30s or 1m30s`,
    );
  }
}

/** Parses `key=value` texts; the last value of a key wins. @throws FatalError for one without `=`. */
export function keyValues(flag: string, texts: readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    texts.map((text) => {
      const at = text.indexOf('=');
      if (at < 0) throw new FatalError(`${flag} must contain key=value strings`);
      return [text.slice(0, at).trim(), text.slice(at + 1).trim()];
    }),
  );
}

/** Adds a value of a flag that may be repeated. */
export function repeated(value: string, earlier: readonly string[] | undefined): readonly string[] {
  return [...(earlier ?? []), value];
}
