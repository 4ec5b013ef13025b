import { shellQuoted } from '../../../base/index.js';
import { BACKUP_FAILURES } from './backup-failures.js';
import { PROGRAM_NAME } from './job-settings.js';
import { VOLUME_SH } from './scripts.gen.js';

/** A restore mounts the volume below this directory, so that restic also restores the owner and mode of its root. */
export const RESTORE_ROOT = '/restore';

/**
 * The container command that runs a script, with the table of exit codes before it. The container's arguments then name
 * one of the script's functions.
 */
export function entrypointWith(script: string): string[] {
  const failures = Object.entries(BACKUP_FAILURES).map(([name, { exitCode, why }]) => `${name} ${exitCode} ${why}`);
  return ['sh', '-c', `failures=${shellQuoted(failures.join('\n'))}\n${script}`, PROGRAM_NAME];
}

/** The container command for all work on volumes: it runs scripts/volume.sh. */
export const ENTRYPOINT = entrypointWith(VOLUME_SH);
