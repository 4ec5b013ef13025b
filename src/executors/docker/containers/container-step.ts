import type { Dependencies } from '../../../agent/exec/index.js';
import type { Task } from '../../../api/index.js';
import type { WakeUp } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import type { BoundFile } from './container-config.js';
import type { Engine } from '../engine/engine.js';

/**
 * Extension point: an addition to the plain life of a task's container. The members are listed in the order in which
 * the controller calls them. A restarted agent builds new steps and skips what is over, so it may call `afterStart` or
 * `lossOf` first. Any call may be repeated.
 */
export interface ContainerStep {
  /** Runs when the image is on the node. It is not repeated for a container that replaces an outdated one. */
  beforeCreate?(signal: AbortSignal): Promise<void>;
  /** Writes files of the host that are mounted into the container. Runs again if a reboot has removed them. */
  writeFiles?(signal: AbortSignal): Promise<readonly BoundFile[]>;
  /** The engine's network mode for a new container, or undefined if the task has networks of its own. */
  networkMode?(signal: AbortSignal): Promise<string | undefined>;
  /** Whether a container that has not started yet must be created again. */
  isOutdated?(container: ContainerInspect, signal: AbortSignal): Promise<boolean>;
  /** Runs only for a container that has not started yet. */
  beforeStart?(signal: AbortSignal): Promise<void>;
  /** Runs before the wait for the container's health, also if an earlier agent has started the container. */
  afterStart?(started: StartedContainer, signal: AbortSignal): Promise<void>;
  /** Says what the container needs and has lost for good, or returns undefined. The container is then stopped. */
  lossOf?(container: ContainerInspect, signal: AbortSignal): Promise<string | undefined>;
  /** Notifies when the result of `lossOf` may have changed. */
  watch?(wakeUp: WakeUp): Disposable | undefined;
}

/** What a step is built from. */
export interface StepDeps {
  /** The latest version of the task. */
  readonly task: () => Task;
  readonly dependencies: Dependencies;
  readonly engine: Engine;
  /** Stops the container gracefully, as at the shutdown of its task. */
  readonly shutdown: (signal: AbortSignal) => Promise<void>;
}

export interface StartedContainer {
  readonly id: string;
  /** Runs `work`. If any step reports a loss meanwhile, aborts `work`, stops the container and throws. */
  unlessLost<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T>;
}
