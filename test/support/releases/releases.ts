import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** Has one directory per recorded release, such as 0.1.0, and the list of corrections. */
export const RELEASES = fileURLToPath(new URL('../../../testdata/releases/', import.meta.url));

/** Oldest first. */
export function recordedReleases(): readonly string[] {
  return readdirSync(RELEASES, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
    .sort(new Intl.Collator('en', { numeric: true }).compare);
}

/** Removes findings that `corrections.txt` allows. */
export function withoutCorrections(findings: readonly string[]): readonly string[] {
  const allowed = readFileSync(`${RELEASES}corrections.txt`, 'utf8')
    .split('\n')
    .filter((line) => /^[^#\s]/.test(line))
    .map((line) => new RegExp(`^${line.replaceAll(/[.+?^${}()|[\]\\]/g, '\\$&').replaceAll('*', '.*')}$`));
  return findings.filter((finding) => !allowed.some((pattern) => pattern.test(finding)));
}
