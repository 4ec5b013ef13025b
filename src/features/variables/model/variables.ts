import { create, StackVariableSchema, type StackVariable } from '../../../api/index.js';
import { compareTexts, decodeText, invalid, looseText } from '../../../base/index.js';

/** The file whose variables serve interpolation. */
export const DOT_ENV = '.env';

/** The size limit for all variables of a stack. A takeover writes them in one transaction with its own record. */
export const VARIABLES_BYTES_MAX = 256 * 1024;

/** How many values of env files a variable remembers. That is enough for the checkouts of a team. */
const FILE_DIGESTS_MAX = 8;

const TOO_LARGE = `the variables of a stack may have ${VARIABLES_BYTES_MAX / 1024} KiB: put large values into secrets`;

/** The names that Compose takes in an env file. */
const NAME = /^[\p{L}\p{N}_.[\]-]+$/u;

const ESCAPES: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', $: '$$', '\n': '\\n', '\r': '\\r' };

type Key = Pick<StackVariable, 'file' | 'name'>;

export function variableOf(file: string, name: string, value = ''): StackVariable {
  return create(StackVariableSchema, { file, name, value });
}

export function keyOf({ file, name }: Key): string {
  return `${file}\0${name}`;
}

/** Merges lists of variables. Of two with the same file and name, the later one wins. */
export function merged(...lists: readonly (readonly StackVariable[])[]): StackVariable[] {
  const byKey = new Map(lists.flat().map((one) => [keyOf(one), one]));
  return [...byKey.values()].sort((a, b) => compareTexts(keyOf(a), keyOf(b)));
}

/** Gives each variable the digests that any of these lists has for it. */
export function withFileDigests(
  variables: readonly StackVariable[],
  ...lists: readonly (readonly StackVariable[])[]
): StackVariable[] {
  const byKey = Map.groupBy(lists.flat(), keyOf);
  return variables.map((one) => {
    const digests = new Set(byKey.get(keyOf(one))?.flatMap(({ fileDigests }) => fileDigests));
    return { ...one, fileDigests: [...digests].slice(-FILE_DIGESTS_MAX) };
  });
}

/** Those of `given` that have another value in `stored`. */
export function differing(given: readonly StackVariable[], stored: readonly StackVariable[]): StackVariable[] {
  const values = new Map(stored.map((one) => [keyOf(one), one.value]));
  return given.filter((one) => (values.get(keyOf(one)) ?? one.value) !== one.value);
}

/** Validates variables. An invalid name may be a misplaced value, so the error does not quote it. */
export function checkVariables(variables: readonly StackVariable[]): void {
  let bytes = 0;
  for (const { file, name, value } of variables) {
    if (!NAME.test(name)) throw invalid('the name of a variable may have only letters, digits, "_", "." and "-"');
    if (!/^\P{Cc}+$/u.test(file)) throw invalid(`variable ${name}: its file must be a path, such as ${DOT_ENV}`);
    if (value.includes('\0')) throw invalid(`variable ${name}: it has a NUL byte: use a secret for binary data`);
    bytes += Buffer.byteLength(file + name + value);
  }
  if (bytes > VARIABLES_BYTES_MAX) throw invalid(TOO_LARGE);
}

/** Refuses an env file that cannot fit, however much of it is quotes and escapes. Compose would take minutes for it. */
export function checkFileSize(file: string, bytes: Uint8Array | undefined): void {
  if (bytes === undefined || bytes.length <= VARIABLES_BYTES_MAX) return;
  const text = looseText(bytes);
  if (text.replace(/^[ \t]*#.*/gm, '').length > 2 * VARIABLES_BYTES_MAX) throw invalid(`${file}: ${TOO_LARGE}`);
}

/** The value in what a user has typed or piped. One line loses its line end. Several, as of a key, stay as they are. */
export function valueIn(input: Uint8Array): string {
  const decoded = decodeText(input, 'standard input');
  if (!decoded.slice(0, -1).includes('\n')) return decoded.replace(/\n$/, '');
  return looseText(input);
}

/** An env file from which Compose reads exactly these values. */
export function envFileText(variables: readonly StackVariable[]): string {
  const escaped = (value: string): string => value.replace(/[\\"$\n\r]/g, (one) => ESCAPES[one] ?? one);
  return variables.map(({ name, value }) => `${name}="${escaped(value)}"\n`).join('');
}
