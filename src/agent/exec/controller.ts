import type {
  ContainerStatus,
  HealthWait,
  LogMessage,
  LogSubscriptionOptions,
  PortStatus,
  ServerWait,
  Task,
  TaskAccess,
} from '../../api/index.js';
import { Code, humanSize, SwarmError } from '../../base/index.js';
import type { SentPart, TunnelPart } from '../../rpc/index.js';
import { NODE_OUT_OF_MEMORY } from '../../specs/shortage-words.js';
import type { Upstream } from './joined-network.js';

/** 128 plus the number of SIGKILL. */
const KILLED_EXIT_CODE = 137;

/**
 * Drives one task on this node. One task manager calls it, one operation at a time. Every operation may be repeated
 * after a restart of the agent, and must then detect what already exists.
 */
export interface Controller {
  /** Applies a changed task definition where possible. The desired state is not part of it. */
  update(task: Task, signal: AbortSignal): Promise<void>;
  /** Prepares everything for the start: image, container, files. Resolves if that was done before. */
  prepare(signal: AbortSignal): Promise<void>;
  /**
   * Starts the task. Resolves when it counts as running (healthy, if it has a health check), or with `ended` if it has
   * ended with success before it was healthy. `wait` follows in both cases.
   */
  start(signal: AbortSignal, report?: ReportHealthWait): Promise<'ended' | void>;
  /** Resolves when the task has ended by itself with success. Rejects with {@link ExitError} otherwise. */
  wait(signal: AbortSignal): Promise<void>;
  /** After `wait`: whether it is certain that nobody has told the task to stop, such as an engine that stops. */
  hasEndedByItself?(signal: AbortSignal): Promise<boolean>;
  /** Stops with the task's signal and grace period. */
  shutdown(signal: AbortSignal): Promise<void>;
  /** Stops at once. */
  terminate(signal: AbortSignal): Promise<void>;
  /** Removes all traces from the node. Called after the task is terminal. */
  remove(signal: AbortSignal): Promise<void>;
  /** Releases this object's resources. The task may keep running. */
  close(): Promise<void>;
  /**
   * Called once the task has ended and must not run again. Stops the container if someone restarts it (`docker
   * restart`). Resolves when nothing is left that could be started.
   */
  keepStopped?(signal: AbortSignal): Promise<void>;
  /** Container id, pid and exit code, as far as known. */
  containerStatus?(signal: AbortSignal): Promise<ContainerStatus | undefined>;
  /** The host ports that the task has bound. */
  portStatus?(signal: AbortSignal): Promise<PortStatus | undefined>;
  /**
   * The task's output, in order. With `follow` it ends when the task has ended and all is read, otherwise at the
   * current end.
   */
  logs?(
    options: LogSubscriptionOptions,
    signal: AbortSignal,
    observer?: LogObserver,
  ): AsyncIterable<ControllerLogMessage>;
  /** Replaces the file with the routes of a started task of the swarm's proxy, beside the other operations. */
  writeRoutes?(text: string): Promise<void>;
  /**
   * Has the node divert the proxy's connections from each upstream while that is no live task of its service. With `add`,
   * earlier upstreams stay, and keep their addresses from other services. Returns all that are guarded.
   */
  readonly guardUpstreams?:
    | ((upstreams: readonly Upstream[], mode: 'add' | 'replace', signal: AbortSignal) => Promise<readonly Upstream[]>)
    | undefined;
  /** Serves exec, attach and cp, beside the other operations. Yields `ready` first: only then does input come. */
  access?(action: AccessAction, input: AsyncIterable<TunnelPart>, signal: AbortSignal): AsyncIterable<SentPart>;
}

/** Tells the managers how a patient task fares before its first success. `error` is empty unless it is overdue. */
export type ReportHealthWait = (wait: HealthWait, error: string) => void;

export type AccessAction = Exclude<TaskAccess['action'], { readonly case: undefined }>;

/** A line of output, before the agent adds the task's context. */
export type ControllerLogMessage = Pick<LogMessage, 'timestamp' | 'stream' | 'attrs' | 'data'>;

/** A reader that stores a log. It learns which lines are missing, and may get new lines up to a minute late. */
export interface LogObserver {
  /** Called before the lines that follow the gap. */
  addGap(gap: { readonly fromMs: number; readonly toMs: number; readonly reason: string }): Promise<void>;
  /** Says whether the log of a running task is so damaged that its new lines cannot be read. */
  setUnreadable(isUnreadable: boolean): void;
}

/** The reason why a task ended: a non-zero exit code, a signal or a failed health check. Fatal for the task. */
export class ExitError extends SwarmError {
  constructor(
    readonly exitCode: number,
    reason: string,
  ) {
    super(Code.ABORTED, `task: non-zero exit (${exitCode})${reason === '' ? '' : `: ${reason}`}`);
  }
}

/** The task has not ended by itself: its machine or its engine has stopped, or somebody has sent it a signal. */
export class InterruptedExit extends ExitError {
  constructor(exitCode: number) {
    super(exitCode, '');
  }
}

/** The error of a task in which the kernel has killed a process for lack of memory. */
export function outOfMemoryExit(exitCode: number, { spec }: Task): ExitError {
  const bytes = spec?.resources?.limits?.memoryBytes ?? 0n;
  const what = exitCode === KILLED_EXIT_CODE ? 'killed' : 'one of its processes was killed';
  const limit = bytes > 0n ? `its limit is ${humanSize(bytes)}` : `it has no limit, so ${NODE_OUT_OF_MEMORY}`;
  return new ExitError(exitCode, `${what} for lack of memory: ${limit}`);
}

/** The error of a task that has ended with no known cause. Under systemd, an engine may miss a kill for memory. */
export function unexplainedExit(exitCode: number, { spec }: Task): ExitError {
  const bytes = spec?.resources?.limits?.memoryBytes ?? 0n;
  const isSuspect = exitCode === KILLED_EXIT_CODE && bytes > 0n;
  return new ExitError(
    exitCode,
    isSuspect ? `killed, possibly for exceeding its memory limit of ${humanSize(bytes)}` : '',
  );
}

/** The controller has stopped a task that did nothing wrong, because what it ran in is gone. */
export class DisplacedError extends SwarmError {
  constructor(message: string) {
    super(Code.ABORTED, message);
  }
}

/** A temporary failure: the operation is retried after a second, and the task does not fail. */
export class TemporaryError extends SwarmError {
  constructor(message: string, cause?: unknown) {
    super(Code.UNAVAILABLE, message, { cause });
  }
}

/** The task would be a second server on the files of a database. Its status says so, for programs too. */
export class ServerWaitError extends TemporaryError {
  constructor(
    message: string,
    readonly wait: ServerWait,
  ) {
    super(message);
  }
}
