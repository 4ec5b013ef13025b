import type { Task } from '../../api/index.js';

/** Where the container of a task has files besides its mounts. Each answer is undefined if it has no container. */
export interface ContainerFiles {
  imageVolumes(taskName: string, signal: AbortSignal): Promise<ImageVolumes | undefined>;
  /**
   * Copies what the container has written outside any volume into an old copy, if it has crashed or its node has
   * rebooted. Returns the name of that volume, or undefined if there was nothing to do. A repetition does nothing.
   */
  setAside(task: Task, signal: AbortSignal): Promise<string | undefined>;
}

export interface ImageVolumes {
  /** By path: the anonymous volumes that the engine has created for the image's VOLUME lines. */
  readonly imageVolumes: Readonly<Record<string, string>>;
  readonly hasRun: boolean;
  /** With the entrypoint and the command of the image. */
  readonly commandLine: string;
}
