// A task with restic can reach no other container. Its `BackupPipe` asks its node to do that for it: to pause the
// volume's containers, to run a dump in the database's, or to start a scratch server. This file has the names on which
// the leader, the node and the scripts agree.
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

/** Holds the encoded pipe. It is no label, because it has the database's variables, and lesser roles see labels. */
export const PIPE_VARIABLE = 'BACKUP_PIPE';

/** The node sets it for the script, if it will serve the pipe. */
export const SERVED_VARIABLE = 'BACKUP_SERVED';

/** The node sets it, if it will pause the volume's containers when the script asks. */
export const CAN_PAUSE_VARIABLE = 'BACKUP_CAN_PAUSE';

/** The node sets it, if the pause can cover other volumes too. */
export const HAS_PARTNERS_VARIABLE = 'BACKUP_HAS_PARTNERS';

/** The node mounts scratch space for the changing files below this directory, at the path of the volume. */
export const CHANGES_ROOT = '/.swarmkit-changes';

/**
 * Where the script and the commands of its node meet. The script makes the named pipe `data` when it is ready. The node
 * passes the dump through that, and then writes `verdict`: `ok`, or what has failed.
 */
export const PIPE_DIRECTORY = '/dev/shm/swarmkit-backup';

/** The beginning of the targets of the scratch server's secrets and configs. The node keeps them from restic. */
export const SCRATCH_FILES = '/.swarmkit-scratch/';

/** The verdict if the database has no running task. */
export const NO_SERVER = 'no task of the database runs on this node';

/** The lines in the output of a dump or a load that are meant for the user. */
export function notesIn(output: string): readonly string[] {
  return output.match(/^(note|warning): .*/gm) ?? [];
}

/** The label and the variable that make a task's node serve the pipe. */
export function pipeParts(pipe: BackupPipe): { labels: Record<string, string>; env: Record<string, string> } {
  return {
    labels: { [BACKUP_PIPE_LABEL]: pipe.server.case === 'scratch' ? 'load' : 'dump' },
    env: { [PIPE_VARIABLE]: Buffer.from(toBinary(BackupPipeSchema, pipe)).toString('base64') },
  };
}

/** The pipe of a task. It counts only with the label, because the role deploy may set any variable. */
export function pipeIn(spec: TaskSpec | undefined): BackupPipe | undefined {
  const container = containerOfSpec(spec);
  if (container?.labels[BACKUP_PIPE_LABEL] === undefined) return undefined;
  try {
    return fromBinary(BackupPipeSchema, Buffer.from(variableIn(container.env, PIPE_VARIABLE) ?? '', 'base64'));
  } catch {
    // The dispatcher reads it too, and an admin may have written anything.
    return undefined;
  }
}

/** The scratch server in a task's pipe, if it has one. */
export function scratchIn(spec: TaskSpec | undefined): TaskSpec | undefined {
  const server = pipeIn(spec)?.server;
  return server?.case === 'scratch' ? server.value : undefined;
}

/** The task with another scratch server in its pipe. */
export function withScratch(spec: TaskSpec | undefined, value: TaskSpec): TaskSpec | undefined {
  const pipe = pipeIn(spec);
  if (pipe === undefined || spec?.runtime.case !== 'container') return spec;
  const { env } = pipeParts({ ...pipe, server: { case: 'scratch', value } });
  const others = spec.runtime.value.env.filter((entry) => !entry.startsWith(`${PIPE_VARIABLE}=`));
  const container = { ...spec.runtime.value, env: [...others, `${PIPE_VARIABLE}=${env[PIPE_VARIABLE]}`] };
  return { ...spec, runtime: { case: 'container', value: container } };
}
