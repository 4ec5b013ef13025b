/** Where the container of a task has files besides its mounts. Each answer is undefined if it has no container. */
export interface ContainerFiles {
  imageVolumes(taskName: string, signal: AbortSignal): Promise<ImageVolumes | undefined>;
  /** The size of what it has written outside any volume. The engine looks at every such file. */
  ownBytes(taskName: string, signal: AbortSignal): Promise<number | undefined>;
}

export interface ImageVolumes {
  /** By path: the anonymous volumes that the engine has created for the image's VOLUME lines. */
  readonly imageVolumes: Readonly<Record<string, string>>;
  readonly hasRun: boolean;
}
