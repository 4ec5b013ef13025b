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
}

/** The logger of a feature, which `featureLog` makes. */
export interface FeatureLog extends Logger {
  child(fields: LogFields): FeatureLog;
  /** Logs the error with its stack. Under a supervisor, it also raises a finding. */
  reportFailure(error: unknown): void;
  readonly hasSupervisor: boolean;
}

export const SILENT_LOGGER: FeatureLog = {
  hasSupervisor: false,
  reportFailure: () => undefined,
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => SILENT_LOGGER,
};
