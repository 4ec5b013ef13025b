import type { ContainerSpec } from '../../api/index.js';

/** All containers of this node, also those that are no tasks, with the places on its disk that they write to. */
export interface NodeContainers {
  /** Those that run, or are paused, and may write to a mount. */
  writing(signal: AbortSignal, options?: ListOptions): Promise<readonly ContainerSummary[]>;
  inspect(name: string, signal: AbortSignal): Promise<NodeContainer | undefined>;
  /** The path on the node, without symbolic links, of a volume or of the source of a bind mount. */
  pathOf(source: string, signal: AbortSignal): Promise<string>;
  /** As `MountedFiles.namesIn`, for such a path. */
  namesIn(path: string): Promise<readonly (readonly string[])[]>;
}

export interface ContainerSummary {
  readonly name: string;
  /** The name of its service, if it belongs to a task. */
  readonly service: string | undefined;
  /** The volumes and directories that it may write to. */
  readonly sources: readonly string[];
}

export interface NodeContainer extends ContainerSummary {
  readonly isRunning: boolean;
  /** As in a service, `command` and `args` are empty where the image decides. */
  readonly spec: ContainerSpec;
  /** With the entrypoint and the command of the image. */
  readonly commandLine: string;
  /** The command lines of its processes; none if the node cannot list them. */
  readonly processes: readonly string[];
}

interface ListOptions {
  /** Whether the list may miss the changes of the last moments. It then costs nothing while no container changes. */
  readonly mayLag?: boolean;
}
