// Compose restarts the same container after a crash or a reboot, so files outside its volumes survive that. A swarm
// makes a new container. These rules say when the node sets the files of the ended one aside.
import { msFromTimestamp, TaskState, taskState, type Task } from '../../../api/index.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { asksToKeepFiles } from './kept-volumes.js';

/** The exit code of a container that an engine finds dead when it starts, as after a power cut. Source: Docker Engine. */
const FOUND_DEAD = 255;

/**
 * A task that the swarm stops is reported within this time of its container's end. A node must be away for longer before
 * the leader gives up its tasks.
 */
const STOP_REPORT_MS = 10_000;

/** How many copies of one service's containers a node makes, however briefly they have run. */
const FREE_COPIES = 3;

/** How long a container must have run for the next copy. It doubles with each further one. */
const RUN_MIN_MS = 60_000;

export interface EndedContainer {
  readonly startedMs: number;
  readonly finishedMs: number;
  readonly exitCode: number;
}

/** Whether the task belongs to a service that keeps its files as under Compose, and that is not being removed. */
export function keepsOwnFiles({ serviceAnnotations, jobIteration, desiredState, spec }: Task): boolean {
  const isWanted = desiredState !== TaskState.REMOVE && jobIteration === undefined && !isPreviewTask(spec);
  return isWanted && asksToKeepFiles(serviceAnnotations);
}

/**
 * Whether the container has ended without an order of the swarm. An update discards the files under Compose too. A task
 * also counts as shut down if the order has reached its node only after a reboot.
 */
export function hasEndedUnasked(task: Task, { finishedMs, exitCode }: EndedContainer): boolean {
  if (taskState(task) !== TaskState.SHUTDOWN) return true;
  return exitCode === FOUND_DEAD || msFromTimestamp(task.status?.timestamp) - finishedMs > STOP_REPORT_MS;
}

/**
 * Whether the container gets a copy, if the node has this many of its service. So a service that crashes again and
 * again does not fill the disk, and no copy has to be deleted for that.
 */
export function hasRunLongEnough({ startedMs, finishedMs }: EndedContainer, copies: number): boolean {
  return copies < FREE_COPIES || finishedMs - startedMs >= RUN_MIN_MS * 2 ** (copies - FREE_COPIES);
}
