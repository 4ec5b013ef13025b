/** Shows what this node's containers run and which files they write, to recognise a database and its server. */
export interface MountedFiles {
  /**
   * The names in a directory of a volume, and in those up to two levels below it: one list for each directory. It
   * leaves out the rest of a large volume, and all of one that this process cannot read.
   */
  namesIn(volume: string, directory: string, signal: AbortSignal): Promise<readonly (readonly string[])[]>;
  /** What a task's container runs, with the entrypoint and the command of its image. Empty if it has no container. */
  commandLineOf(taskName: string, signal: AbortSignal): Promise<string>;
  /** The running containers that may write to this volume, or to this directory of the node. */
  writersOf(source: string, signal: AbortSignal): Promise<readonly WritingContainer[]>;
}

export interface WritingContainer {
  readonly name: string;
  readonly isTask: boolean;
  readonly commandLine: string;
  /** The command lines of its processes, as far as the node can list them. They show what a script has started. */
  readonly processes: readonly string[];
}
