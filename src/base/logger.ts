/** Fields of a log line: plain values under names such as `node.id`, `task.id` or `raft.term`. */
export type LogFields = Readonly<Record<string, unknown>>;

/** Structured logging: a constant message plus fields. Never log secrets. */
export interface Logger {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
  /** A logger that adds these fields to every line. */
  child(fields: LogFields): Logger;
  /** Logs an unexpected error and raises a finding. Only the logger of a supervised feature has it. */
  readonly reportFailure?: (error: unknown) => void;
}

export const SILENT_LOGGER: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => SILENT_LOGGER,
};
