import { decodeText } from '../../../base/index.js';
import { asUsage, UsageError } from '../usage-error.js';

/**
 * Parses a file of `NAME=value` lines, as docker does. Skips empty lines and lines that start with `#`, and ignores
 * blanks before a name. A value is used unchanged. A name without `=` gets its value from `environment`, or is omitted
 * if it has none there.
 * @param where the flag and the file, for errors.
 * @throws UsageError with the line number, but never its content: that may be a password.
 */
export function parseEnvironmentFile(
  where: string,
  content: Uint8Array,
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  const lines = asUsage(() => decodeText(content, where)).split('\n');
  return lines.flatMap((text, at) => {
    const line = text.trimStart();
    if (line === '' || line.startsWith('#')) return [];
    const [, name, value] = /^([^\s=]+)(?:=(.*)|\s*)$/s.exec(line) ?? [];
    if (name === undefined) {
      throw new UsageError(`${where}, line ${at + 1}: write NAME=value, without "export" and spaces before the =`);
    }
    const given = value ?? environment[name];
    return given === undefined ? [] : [`${name}=${given}`];
  });
}
