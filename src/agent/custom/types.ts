// The executor as `swarmkit-ts/node` promises it. Later releases may add optional members, and fields of a task.

/**
 * Runs the tasks of one node. A call that throws, or takes longer than `timeoutMs`, fails its task.
 *
 * Every call may be repeated, also by a new process after a restart, so tell tasks apart by `task.id`. A `signal` aborts
 * when the node no longer waits for that call. It does not ask for the end of the task.
 */
export interface Executor {
  /** Starts the task, and resolves once it runs. Does nothing if it was started before. */
  start(task: ExecutorTask, signal: AbortSignal): Promise<void> | void;
  /**
   * Resolves with the exit code when the task has ended; no code means 0, which is success. Rejects if the task has
   * failed without a code, or is unknown. This call has no time limit.
   */
  wait(task: ExecutorTask, signal: AbortSignal): Promise<number | void>;
  /**
   * Asks the task to end, with all that it has started, and resolves when it has. Does nothing if it has ended or is unknown.
   * @param graceOver - aborts when the service's grace period is over, which may be before the call. End the task by
   * force then.
   */
  stop(task: ExecutorTask, graceOver: AbortSignal): Promise<void> | void;
  /** Does the slow work before the start, such as a download. In an update, the old task still runs meanwhile. */
  prepare?(task: ExecutorTask, signal: AbortSignal): Promise<void> | void;
  /** Removes what is left of a task, after `stop`. Does nothing if the task is unknown. */
  remove?(task: ExecutorTask, signal: AbortSignal): Promise<void> | void;
  /**
   * Probes a started task. The task counts as running from its first success, and fails after too many failures in a
   * row. The service's health check sets the timing, and Docker's defaults apply.
   */
  isHealthy?(task: ExecutorTask, signal: AbortSignal): Promise<boolean> | boolean;
  /** Measures a running task, for `client.usage()` and the dashboard. */
  usage?(task: ExecutorTask, signal: AbortSignal): Promise<ExecutorUsage> | ExecutorUsage;
  /**
   * Set it if tasks outlive the node's process, and the next executor finds them again. Without it, a node stops and
   * removes its tasks when it closes, each with its grace period, and other nodes start their replacements at once.
   */
  readonly keepsTasks?: boolean | undefined;
  /** How long a call may take; for `stop`, after the grace period. Default: 60,000. */
  readonly timeoutMs?: number | undefined;
}

/** A task as its executor gets it, with its templates expanded. What the fields mean is up to the executor. */
export interface ExecutorTask {
  /** Unique in the swarm. A task that has ended is replaced by one with another id. */
  readonly id: string;
  /** The name of its service. */
  readonly serviceName: string;
  /** The number of the replica, from 1, but from 0 in a job. It is 0 in a global service. */
  readonly slot: number;
  /** What to run. Managers accept what looks like the name of an image, such as `jobs/resize:2`. */
  readonly image: string;
  /** The service's command; often empty. */
  readonly command: readonly string[];
  /** The service's arguments. */
  readonly args: readonly string[];
  /** The service's environment variables. */
  readonly env: Readonly<Record<string, string>>;
  /** The labels of the service and of its containers. The latter take precedence. */
  readonly labels: Readonly<Record<string, string>>;
  /** The published ports. */
  readonly ports: readonly { readonly target: number; readonly published: number }[];
  /** The mounts. Nothing creates their sources. */
  readonly mounts: readonly { readonly source: string; readonly target: string; readonly isReadOnly: boolean }[];
  /** The most that the task may use; 0 is no limit. Nothing else enforces it. */
  readonly limits: { readonly cpus: number; readonly memoryBytes: number };
  /**
   * The data of the service's secrets, by the names of their files. Read them in `prepare` or `start`: after a restart,
   * this throws until the node has reached a manager.
   */
  secrets(): Readonly<Record<string, Uint8Array>>;
  /** The same for its configs. */
  configs(): Readonly<Record<string, Uint8Array>>;
  /**
   * Stores a text of up to 4,096 characters on the node's disk until the task is removed, such as a process id. After
   * a crash of the node, the next executor needs it to stop the task or, with `keepsTasks`, to go on with it.
   */
  saveHandle(handle: string): Promise<void>;
  /** What `saveHandle` was last given for this task, also by an earlier process. */
  handle(): string | undefined;
  /** Adds whole lines to the task's log, which `swarmctl service logs` shows. The default stream is `stdout`. */
  log(text: string, stream?: 'stdout' | 'stderr'): void;
  /** Waits on the node's clock, which is virtual in a simulation. Rejects when the signal aborts or the node closes. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** What a task uses. */
export interface ExecutorUsage {
  /** Processor time since its start. */
  readonly cpuMs: number;
  /** Memory at this moment. */
  readonly memoryBytes: number;
}

/** What `checkExecutor` needs to know. The examples are fields of tasks, such as `{ image: 'web' }`. */
export interface ExecutorCheck {
  /** Makes a new executor, as a new process would. With `keepsTasks`, it must find the tasks of the earlier ones. */
  readonly create: () => Executor | Promise<Executor>;
  /** A task that runs until it is stopped. */
  readonly runs: Partial<ExecutorTask>;
  /** A task that soon ends with success. */
  readonly completes: Partial<ExecutorTask>;
  /** A task that starts, and soon fails. */
  readonly fails: Partial<ExecutorTask>;
  /** A task that cannot be prepared or started. */
  readonly cannotStart?: Partial<ExecutorTask> | undefined;
  /**
   * Counts what really runs, so that the check sees a task that runs twice, or is left over. Without it, the check only
   * finds the processes that outlive `stop` and have inherited the task's `env`.
   */
  readonly countRunning?: (() => number | Promise<number>) | undefined;
  /** How long each call may take. Default: 10,000. */
  readonly timeoutMs?: number | undefined;
}
