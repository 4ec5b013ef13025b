import type {
  AdoptedFolder,
  CompareProjectRequest,
  ContainerDifference,
  ContainerDetails,
  ListBuildFilesRequest,
  ProjectEnvFile,
  SavedProject,
} from '../../api/index.js';

export interface PlainContainerState {
  /** Empty if it does not run. */
  readonly startedAt: string;
  /** Whether its health check has no result yet. */
  readonly isStarting: boolean;
  readonly isUnhealthy?: boolean;
  /** Whether it has ended, and waits for its restart policy. It still has the time of its last start. */
  readonly isRestarting?: boolean;
  /** How often the engine has restarted it since somebody has started it. */
  readonly restartCount?: number;
  /** The exit code of its last run. */
  readonly exitCode?: number;
}

/** A container whose files and log are to be kept, and the volume for them. */
export interface ContainerAside {
  readonly id: string;
  readonly volume: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Leaves out what `pathsToDiscard` chooses. */
  readonly discardsFiles: boolean;
  /** Keeps only the last lines of the log. */
  readonly discardsLog: boolean;
}

/** The containers that Compose has created on this node. A call that changes one does nothing if it is gone. */
export interface ComposeProjects {
  inspect(project: string, signal: AbortSignal): Promise<ContainerDetails[]>;
  /** Absent if the executor cannot tell what container it would make for a service. */
  compare?(request: CompareProjectRequest, signal: AbortSignal): Promise<ContainerDifference[]>;
  /** @param path from the project's folder; empty for the files that Compose has read for interpolation. */
  envFiles(project: string, path: string, signal: AbortSignal): Promise<ProjectEnvFile[]>;
  /** The mount points below these directories of the node, as far as the executor can see them. */
  innerMounts?(directories: readonly string[]): Promise<string[]>;
  /** As `ProjectReport.fileHashes` describes, for the files at and below this path of the node. */
  hashFiles?(path: string): Promise<Record<string, string>>;
  /** As `ProjectReport.buildFiles` describes, as far as the executor can see them. */
  buildFiles?(request: ListBuildFilesRequest, signal: AbortSignal): Promise<string[]>;
  save(project: string, signal: AbortSignal): Promise<SavedProject>;
  /** Creates a volume that is bound to the project's folder. Refuses if a volume of that name has other files. */
  bind(folder: AdoptedFolder, signal: AbortSignal): Promise<void>;
  /** From now on, the next deployment only adds to the folder of this volume, and the node notes what it adds. */
  trackFolder(volume: string, signal: AbortSignal): Promise<void>;
  /** Takes those additions out again, and stops tracking. Returns the paths that stay, as a service has written to them. */
  restoreFolder(volume: string, signal: AbortSignal): Promise<string[]>;
  /** Stops tracking, and keeps the added files. */
  untrackFolder(volume: string, signal: AbortSignal): Promise<void>;
  /** Undefined if it is gone. */
  stateOf(id: string, signal: AbortSignal): Promise<PlainContainerState | undefined>;
  setRestartPolicy(id: string, policy: string, attempts: number, signal: AbortSignal): Promise<void>;
  /** Stops the container with its own stop signal and grace period. */
  stop(id: string, signal: AbortSignal): Promise<void>;
  start(id: string, signal: AbortSignal): Promise<void>;
  /**
   * Copies what a stopped container has added or changed outside its mounts, and its log, to the disk. Returns whether
   * the volume exists: a container with neither gets none. After an error, the container must stay.
   */
  setAside(aside: ContainerAside, signal: AbortSignal): Promise<boolean>;
  /** Removes the container, but not its anonymous volumes. */
  remove(id: string, signal: AbortSignal): Promise<void>;
  /** Removes the network, unless it is in use. */
  removeNetwork(id: string, signal: AbortSignal): Promise<void>;
  runsTasksOf(stack: string, signal: AbortSignal): Promise<boolean>;
}
