import { join } from 'node:path';

import { Code, SwarmError } from '../../base/index.js';

export interface TaskPaths {
  readonly taskId: string;
  /** Holds the records and the log of the task. Only the agent may enter it. */
  readonly dir: string;
  readonly plan: string;
  readonly script: string;
  readonly probe: string;
  /** The identity of the supervising shell, as JSON. */
  readonly supervisor: string;
  /** Exists once the task was killed. */
  readonly killed: string;
  /** Exists once the task has ended without a signal to its supervisor. */
  readonly unsignalled: string;
  readonly main: string;
  /** In the directory that all tasks share and that is watched for changes. */
  readonly stdout: string;
  readonly stderr: string;
  readonly exit: string;
  /** Directory for secrets and configs. */
  readonly runtime: string;
}

export interface Directories {
  readonly tasks: string;
  /** Output and exit codes of all tasks in one directory, so that one watch is enough. */
  readonly live: string;
  readonly runtime: string;
}

/** The directories of an executor with its state in `stateDir`. */
export function directoriesOf(stateDir: string, runtimeDir: string): Directories {
  return { tasks: join(stateDir, 'tasks'), live: join(stateDir, 'live'), runtime: runtimeDir };
}

/**
 * The paths of a task's files.
 * @throws SwarmError InvalidArgument for an id that is not a valid file name.
 */
export function taskPaths(directories: Directories, taskId: string): TaskPaths {
  if (!/^[A-Za-z0-9_-]{1,128}$/.test(taskId)) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `task id ${JSON.stringify(taskId)} cannot name a directory`);
  }
  const dir = join(directories.tasks, taskId);
  const live = join(directories.live, taskId);
  return {
    taskId,
    dir,
    plan: join(dir, 'plan.json'),
    script: join(dir, 'run'),
    probe: join(dir, 'probe'),
    supervisor: join(dir, 'supervisor.json'),
    killed: join(dir, 'killed'),
    unsignalled: join(dir, 'unsignalled'),
    main: join(dir, 'main'),
    stdout: `${live}.stdout`,
    stderr: `${live}.stderr`,
    exit: `${live}.exit`,
    runtime: join(directories.runtime, taskId),
  };
}
