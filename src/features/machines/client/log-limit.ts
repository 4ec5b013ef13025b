import type { Facts } from './machine.js';
import { ENGINE_CONFIG, jsonOf } from './survey.js';

/** Docker's default driver, and the only one that fills the disk. */
const UNLIMITED_DRIVER = 'json-file';
const LIMIT = { 'max-size': '10m', 'max-file': '3' };

export const LIMIT_TEXT = '3 files of 10 MB for each container';

export type LogLimit =
  | { readonly kind: 'chosen already' }
  | { readonly kind: 'write'; readonly config: string }
  | { readonly kind: 'impossible'; readonly advice: string };

/**
 * Decides whether to limit the size of container logs in the engine's `daemon.json`. A default in the swarm would also
 * replace the driver of engines that have chosen another.
 */
export function logLimit({ docker, engineConfig, engineCommand }: Facts): LogLimit {
  type Config = { readonly 'log-driver'?: string; readonly 'log-opts'?: Readonly<Record<string, string>> };
  const config = jsonOf(engineConfig || '{}') as Config | undefined;
  const drivers = [docker?.logDriver, config?.['log-driver']];
  const hasOther = drivers.some((driver) => (driver ?? UNLIMITED_DRIVER) !== UNLIMITED_DRIVER);
  if (hasOther || config?.['log-opts']?.['max-size'] !== undefined || engineCommand.includes('max-size=')) {
    return { kind: 'chosen already' };
  }
  if (config === undefined || /--(log-opt|config-file)/.test(engineCommand)) {
    return { kind: 'impossible', advice: 'check that the log option max-size is among the settings of dockerd' };
  }
  // The setting needs a restart of the engine, and only the first setup does that.
  if (docker?.swarmdVersion !== undefined) {
    return { kind: 'impossible', advice: `set max-size under "log-opts" in ${ENGINE_CONFIG}, and restart Docker` };
  }
  const limited = { ...config, 'log-opts': { ...LIMIT, ...config['log-opts'] } };
  return { kind: 'write', config: `${JSON.stringify(limited, undefined, 2)}\n` };
}
