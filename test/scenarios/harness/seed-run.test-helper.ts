import { errorText, SILENT_LOGGER, type Clock, type LogFields, type Logger } from '../../../src/base/index.js';

export interface SeedOptions {
  readonly seed: number;
  /** Number of trace lines in the error message. Default: 0, and no trace is recorded. */
  readonly tailLines?: number;
}

/** Adds a line to the trace. */
export type Note = (line: string) => void;

/**
 * Runs a simulation, which gets `note` only if a trace is wanted.
 * @throws an Error with the seed, what is wrong, and the end of the trace.
 */
export async function runSeed(
  { seed, tailLines }: SeedOptions,
  simulate: (note: Note | undefined) => Promise<void> | void,
): Promise<{ readonly trace: readonly string[] }> {
  const trace: string[] = [];
  try {
    await simulate(tailLines === undefined ? undefined : (line) => trace.push(line));
  } catch (error) {
    const tail = tailLines === undefined ? [] : trace.slice(-tailLines);
    throw new Error([`seed ${seed}: ${errorText(error)}`, ...tail].join('\n'), { cause: error });
  }
  return { trace };
}

/** A logger that puts every line into the trace, with its virtual time. */
export function tracingLogger(note: Note | undefined, clock: Clock, known: LogFields = {}): Logger {
  if (note === undefined) return SILENT_LOGGER;
  const write = (fields: LogFields, message: string): void => {
    const text = JSON.stringify({ ...known, ...fields }, (_key, value: unknown) => {
      if (typeof value === 'bigint') return value.toString();
      return value instanceof Error ? errorText(value) : value;
    });
    note(`${clock.monotonicMs().toFixed(3)} ${message} ${text}`);
  };
  const child = (fields: LogFields): Logger => tracingLogger(note, clock, { ...known, ...fields });
  return { debug: write, info: write, warn: write, error: write, child };
}
