// A task with restic cannot reach other containers. Its pipe, a `BackupPipe` message in its spec, asks its node to do
// that for it: to pause the volume's containers, to run a dump in the database's container, or to start a scratch
// server. This file has the names on which the leader, the node and the scripts agree.
import {
  BackupPipeSchema,
  containerOfSpec,
  fromBinary,
  toBinary,
  type BackupPipe,
  type TaskSpec,
} from '../../../api/index.js';
import { variableIn } from './job-settings.js';
import { BACKUP_PIPE_LABEL } from './labels.js';

/**
 * The variable that holds the encoded pipe. A pipe can contain the database's variables with their passwords, so it is
 * not stored in a label, which users who are not admins can read.
 */
export const PIPE_VARIABLE = 'BACKUP_PIPE';

/** The node sets this variable to tell the script that it will serve the pipe. Stock nodes do not. */
export const SERVED_VARIABLE = 'BACKUP_SERVED';

/** The node sets this variable if it will pause the volume's containers when the script asks. */
export const CAN_PAUSE_VARIABLE = 'BACKUP_CAN_PAUSE';

/** The node sets this variable if the volume has partners, whose backups may share the pause. */
export const HAS_PARTNERS_VARIABLE = 'BACKUP_HAS_PARTNERS';

/**
 * In restic's container, the node mounts scratch space for copies of changed files at this prefix + the volume's path.
 */
export const CHANGES_ROOT = '/.swarmkit-changes';

/**
 * The directory in restic's container through which the script and the node communicate. The script creates the named
 * pipe `data` there when it is ready. The node passes the dump through `data`, and then writes the file `verdict`,
 * which says `ok` or what has failed.
 */
export const PIPE_DIRECTORY = '/dev/shm/swarmkit-backup';

/**
 * The path prefix that marks secrets and configs of restic's task as meant for the scratch server. The node does not
 * mount them in restic's container.
 */
export const SCRATCH_FILES = '/.swarmkit-scratch/';

/** The text that the node writes into the file `verdict` if the database has no running task. */
export const NO_SERVER = 'no task of the database runs on this node';

/** The lines in the output of a dump or a load that are meant for the user. */
export function notesIn(output: string): readonly string[] {
  return output.match(/^(note|warning): .*/gm) ?? [];
}

/** Encodes a pipe as the label and the variable that a container needs, so that its node serves the pipe. */
export function pipeParts(pipe: BackupPipe): { labels: Record<string, string>; env: Record<string, string> } {
  return {
    labels: { [BACKUP_PIPE_LABEL]: pipe.server.case === 'scratch' ? 'load' : 'dump' },
    env: { [PIPE_VARIABLE]: Buffer.from(toBinary(BackupPipeSchema, pipe)).toString('base64') },
  };
}

/**
 * Decodes the pipe of a task. The variable is ignored unless the container also has the pipe label, because the role
 * `deploy` may set any variable, but not that label.
 */
export function pipeIn(spec: TaskSpec | undefined): BackupPipe | undefined {
  const container = containerOfSpec(spec);
  if (container?.labels[BACKUP_PIPE_LABEL] === undefined) return undefined;
  try {
    return fromBinary(BackupPipeSchema, Buffer.from(variableIn(container.env, PIPE_VARIABLE) ?? '', 'base64'));
  } catch {
    // An invalid pipe counts as none. An admin may have written anything, and the dispatcher, which calls this function
    // too, must not fail on it.
    return undefined;
  }
}

/** The task spec of the scratch server in a task's pipe, if it has one. */
export function scratchIn(spec: TaskSpec | undefined): TaskSpec | undefined {
  const server = pipeIn(spec)?.server;
  return server?.case === 'scratch' ? server.value : undefined;
}

/** A copy of the task in whose pipe `value` replaces the scratch server. */
export function withScratch(spec: TaskSpec | undefined, value: TaskSpec): TaskSpec | undefined {
  const pipe = pipeIn(spec);
  if (pipe === undefined || spec?.runtime.case !== 'container') return spec;
  const { env } = pipeParts({ ...pipe, server: { case: 'scratch', value } });
  const others = spec.runtime.value.env.filter((entry) => !entry.startsWith(`${PIPE_VARIABLE}=`));
  const container = { ...spec.runtime.value, env: [...others, `${PIPE_VARIABLE}=${env[PIPE_VARIABLE]}`] };
  return { ...spec, runtime: { case: 'container', value: container } };
}
