/** The properties of an option that matter for parsing. */
export interface KnownOption {
  readonly long?: string | undefined;
  readonly short?: string | undefined;
  /** Whether the next argument is the option's value. */
  readonly takesValue: boolean;
}

/** Global flags that take the next argument. */
export const GLOBAL_WITH_VALUE: readonly string[] = ['-s', '--socket', '--context', '--format'];

const TRUE = new Set(['true', 't', '1']);
const FALSE = new Set(['false', 'f', '0']);

/** The first argument after those that choose the manager or the format. It may be another flag. */
export function firstWord([first, ...others]: readonly string[]): string | undefined {
  if (first === undefined || !GLOBAL_WITH_VALUE.includes(first.split('=')[0] ?? '')) return first;
  return firstWord(first.includes('=') ? others : others.slice(1));
}

/**
 * Accepts values for switches, as SwarmKit's tool does: `--tty=true` becomes `--tty`, and `--tty=false` becomes
 * `--no-tty` if that exists, or is dropped. Values of other options stay unchanged.
 * @param endAtOperand leaves everything from the first operand on to another command.
 */
export function normalizeSwitches(
  given: readonly string[],
  options: readonly KnownOption[],
  endAtOperand = false,
): string[] {
  const byName = new Map<string, KnownOption>();
  for (const option of options) {
    if (option.long !== undefined) byName.set(option.long, option);
    if (option.short !== undefined) byName.set(option.short, option);
  }
  const result: string[] = [];
  for (let at = 0; at < given.length; at++) {
    const argument = given[at] ?? '';
    if (argument === '--' || (endAtOperand && !argument.startsWith('-'))) return [...result, ...given.slice(at)];
    result.push(...normalized(argument, byName));
    if (byName.get(argument)?.takesValue === true && at + 1 < given.length) result.push(given[++at] ?? '');
  }
  return result;
}

/**
 * Reads `-n 5` as `--tail 5`, as Docker does. Otherwise `-n` is the global switch, also if the number is the only
 * operand, such as the prefix of an id.
 */
export function withShortTail(given: readonly string[], options: readonly KnownOption[]): readonly string[] {
  const withValue = options.filter(({ takesValue }) => takesValue).flatMap(({ long, short }) => [long, short]);
  const operands = given.filter((word, at) => !word.startsWith('-') && !withValue.includes(given[at - 1] ?? ''));
  return given.flatMap((word, at) => {
    const [, switches, lines] = /^(-[ft]*)n=?(\d*)$/.exec(word) ?? [];
    const hasCount = lines !== '' || (operands.length > 1 && /^\d+$/.test(given[at + 1] ?? ''));
    if (switches === undefined || !hasCount) return word;
    return [...(switches === '-' ? [] : [switches]), lines === '' ? '--tail' : `--tail=${lines}`];
  });
}

function normalized(argument: string, byName: ReadonlyMap<string, KnownOption>): readonly string[] {
  const match = /^(--[^=]+)=(.*)$/s.exec(argument);
  const [, name = '', value = ''] = match ?? [];
  const option = byName.get(name);
  if (option === undefined || option.takesValue) return [argument];
  if (TRUE.has(value.toLowerCase())) return [name];
  if (!FALSE.has(value.toLowerCase())) return [argument];
  const negated = `--no-${name.slice(2)}`;
  return byName.has(negated) ? [negated] : [];
}
