import { shellQuoted } from '../../../base/index.js';
import { BACKUP_FAILURES } from './backup-failures.js';
import { PROGRAM_NAME } from './job-settings.js';
import { VOLUME_SH } from './scripts.gen.js';

/** A restore writes below this directory, so that the volume itself gets the owner and mode that it had. */
export const RESTORE_ROOT = '/restore';

/** The command of a task with restic and BusyBox. Its arguments call one of the script's functions. */
export function entrypointWith(script: string): string[] {
  const failures = Object.entries(BACKUP_FAILURES).map(([name, { exitCode, why }]) => `${name} ${exitCode} ${why}`);
  return ['sh', '-c', `failures=${shellQuoted(failures.join('\n'))}\n${script}`, PROGRAM_NAME];
}

export const ENTRYPOINT = entrypointWith(VOLUME_SH);
