import type { AdoptedFolder, ContainerDetails, ProjectEnvFile, SavedProject } from '../../api/index.js';

export interface PlainContainerState {
  /** Empty if it does not run. */
  readonly startedAt: string;
  /** Whether its health check has no result yet. */
  readonly isStarting: boolean;
}

/** The containers that Compose has created on this node. A change of one that is gone does nothing. */
export interface ComposeProjects {
  inspect(project: string, signal: AbortSignal): Promise<ContainerDetails[]>;
  /** @param path from the project's folder; empty for the files that Compose has read for interpolation. */
  envFiles(project: string, path: string, signal: AbortSignal): Promise<ProjectEnvFile[]>;
  save(project: string, signal: AbortSignal): Promise<SavedProject>;
  /** Refuses a volume of that name that has other files. */
  bind(folder: AdoptedFolder, signal: AbortSignal): Promise<void>;
  /** Undefined if it is gone. */
  stateOf(id: string, signal: AbortSignal): Promise<PlainContainerState | undefined>;
  setRestartPolicy(id: string, policy: string, attempts: number, signal: AbortSignal): Promise<void>;
  /** With the container's own signal and grace period. */
  stop(id: string, signal: AbortSignal): Promise<void>;
  start(id: string, signal: AbortSignal): Promise<void>;
  /** Keeps its anonymous volumes. */
  remove(id: string, signal: AbortSignal): Promise<void>;
  /** Keeps a network that is in use. */
  removeNetwork(id: string, signal: AbortSignal): Promise<void>;
  runsTasksOf(stack: string, signal: AbortSignal): Promise<boolean>;
}
