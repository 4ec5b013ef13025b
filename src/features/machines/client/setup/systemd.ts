import { NEVER } from '../../../../base/index.js';
import type { Host } from './host.js';

/** The values of a unit's property, with all drop-ins applied. Some properties have several. */
export type Properties = (name: string) => readonly string[];

export async function propertiesOf(unit: string, host: Pick<Host, 'run'>): Promise<Properties> {
  return parseProperties(await host.run(['systemctl', 'show', '--', unit], NEVER));
}

/** Reads lines `Name=value`, as in units and in the output of `systemctl show`. */
export function parseProperties(text: string): Properties {
  const lines = [...text.matchAll(/^[ \t]*(\w+)[ \t]*=(.*)$/gm)];
  return (name) => lines.filter(([, key]) => key === name).map(([, , value = '']) => value.trim());
}

/** Splits at white space outside quotes, and takes the quotes away. */
export function wordsOf(text: string): readonly string[] {
  return (text.match(/(?:"(?:\\.|[^"\\])*"|'[^']*'|\S)+/g) ?? []).map((word) =>
    word.replaceAll(
      /"((?:\\.|[^"\\])*)"|'([^']*)'/g,
      (_all, double: string | undefined, single: string) =>
        double?.replaceAll(/\\(.)/g, (_escape, letter: string) => (letter === 'n' ? '\n' : letter)) ?? single,
    ),
  );
}

/** The active units that systemd stops with Docker. It does not start them with Docker again. */
export async function dependentsOfDocker(host: Host): Promise<readonly string[]> {
  const seen = new Set(['docker.service', 'docker.socket']);
  const active: string[] = [];
  for (const unit of seen) {
    const properties = await propertiesOf(unit, host);
    if (properties('ActiveState')[0] !== 'active') continue;
    if (!/^(docker|swarmd)\.(service|socket)$/.test(unit)) active.push(unit);
    for (const other of ['RequiredBy', 'BoundBy', 'ConsistsOf'].flatMap(properties).flatMap(wordsOf)) seen.add(other);
  }
  return active;
}

/**
 * Warns of units that call `docker` to stop, but are not ordered after swarmd. At a shutdown, swarmd may be gone by
 * then.
 */
export async function warnOfLateStops(units: readonly string[], host: Host): Promise<void> {
  for (const unit of units) {
    const properties = await propertiesOf(unit, host);
    if (properties('After').flatMap(wordsOf).includes('swarmd.service')) continue;
    if (!properties('ExecStop').some((line) => line.includes('docker'))) continue;
    host.report({ kind: 'late stop', unit });
  }
}
