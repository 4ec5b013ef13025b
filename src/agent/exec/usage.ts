/** The CPU time that a task has used so far, and its current memory usage. */
export interface TaskSample {
  /** CPU time in milliseconds since the start of the task. */
  readonly cpuMs: number;
  readonly memoryBytes: number;
}

/** The usage of a machine, with its total resources. */
export interface MachineSample extends TaskSample {
  readonly processors: number;
  readonly memoryBytesTotal: number;
  /** Used space on the file system that holds the tasks' data. */
  readonly diskBytes: number;
  readonly diskBytesTotal: number;
  readonly boot?: { readonly bootId: string; readonly uptimeSeconds: number };
}

export interface UsageSample {
  /** Absent if the tasks run on a different machine than the agent. */
  readonly machine?: MachineSample;
  /** The running tasks, by id. */
  readonly tasks: ReadonlyMap<string, TaskSample>;
}
