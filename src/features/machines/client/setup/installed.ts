import type { Logger } from '../../../../base/index.js';
import { refused, type Host } from './host.js';
import { serviceFlags, type SetupOptions } from './plan.js';
import { parseProperties, wordsOf } from './systemd.js';
import { commandLine, serviceUnit, UNIT_FILES } from './units.js';

/** The options of the last setup, read from the unit that it wrote. Works for the units of every release. */
export function lastOptions(host: Pick<Host, 'read'>): SetupOptions {
  const unit = host.read(UNIT_FILES.service);
  if (unit === undefined) throw refused('--upgrade: this machine is not set up yet: leave that flag out');
  const options = optionsIn(unit);
  if (options !== undefined) return options;
  throw refused(`--upgrade: ExecStart in ${UNIT_FILES.service} was edited: run "swarmd setup -- FLAGS" with its flags`);
}

/** Warns if this process runs in a unit of an earlier setup that lacks settings. */
export function warnOfEarlierUnit(host: Pick<Host, 'read'>, log: Pick<Logger, 'warn'>): void {
  if (host.read('/proc/self/cgroup')?.includes('/swarmd.service') !== true) return;
  const unit = host.read(UNIT_FILES.service) ?? '';
  const options = optionsIn(unit);
  if (options === undefined) return;
  const names = serviceUnit([], options.executor === 'docker').match(/^\w+(?==)/gm) ?? [];
  const missing = names.filter((name) => !unit.includes(`\n${name}=`)).join(', ');
  if (missing !== '') log.warn({ missing }, 'an earlier version wrote swarmd.service: run "swarmd setup --upgrade"');
}

/** The swarmd that a unit starts. */
export function programIn(unit: string): string | undefined {
  return startOf(unit).words[0];
}

function startOf(unit: string): { readonly line: string; readonly words: readonly string[] } {
  const line = parseProperties(unit)('ExecStart').at(-1) ?? '';
  return { line, words: wordsOf(line).map((word) => word.replaceAll(/([%$])\1/g, '$1')) };
}

function optionsIn(unit: string): SetupOptions | undefined {
  const { line, words } = startOf(unit);
  const [program = '', ...args] = words;
  const executor = args[1] === 'docker' ? 'docker' : 'process';
  const flags = args.slice(serviceFlags({ executor, flags: [] }).length);
  return commandLine([program, ...serviceFlags({ executor, flags })]) === line ? { executor, flags } : undefined;
}
