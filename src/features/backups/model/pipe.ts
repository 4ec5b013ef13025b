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

/** A variable holds the order, because it has those of the database, and lesser roles see labels. */
export const ORDER_VARIABLE = 'BACKUP_PIPE';

/** The node sets it for the script, if it will serve the order. */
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

/** What the container of a task with restic needs, so that its node serves the order. */
export function pipeParts(order: BackupPipe): { labels: Record<string, string>; env: Record<string, string> } {
  return {
    labels: { [BACKUP_PIPE_LABEL]: order.server.case === 'scratch' ? 'load' : 'dump' },
    env: { [ORDER_VARIABLE]: Buffer.from(toBinary(BackupPipeSchema, order)).toString('base64') },
  };
}

/** Undefined without the label, because the role deploy may set any variable. */
export function pipeIn(spec: TaskSpec | undefined): BackupPipe | undefined {
  const container = containerOfSpec(spec);
  if (container?.labels[BACKUP_PIPE_LABEL] === undefined) return undefined;
  try {
    return fromBinary(BackupPipeSchema, Buffer.from(variableIn(container.env, ORDER_VARIABLE) ?? '', 'base64'));
  } catch {
    // The dispatcher reads it too, and an admin may have written anything.
    return undefined;
  }
}

/** The server that the node starts for a load. */
export function scratchIn(spec: TaskSpec | undefined): TaskSpec | undefined {
  const server = pipeIn(spec)?.server;
  return server?.case === 'scratch' ? server.value : undefined;
}

export function withScratch(spec: TaskSpec | undefined, value: TaskSpec): TaskSpec | undefined {
  const order = pipeIn(spec);
  if (order === undefined || spec?.runtime.case !== 'container') return spec;
  const { env } = pipeParts({ ...order, server: { case: 'scratch', value } });
  const others = spec.runtime.value.env.filter((entry) => !entry.startsWith(`${ORDER_VARIABLE}=`));
  const container = { ...spec.runtime.value, env: [...others, `${ORDER_VARIABLE}=${env[ORDER_VARIABLE]}`] };
  return { ...spec, runtime: { case: 'container', value: container } };
}
