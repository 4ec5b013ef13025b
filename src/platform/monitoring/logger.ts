import { fstatSync } from 'node:fs';

import { pino, stdTimeFunctions, type DestinationStream, type Logger as Pino } from 'pino';
import type { LogFields, Logger } from '../../base/index.js';
import { logText } from './log-text.js';

const STANDARD_ERROR = 2;

/** What may wait for a file whose disk stalls. Further lines are dropped. */
const WAITING_BYTES_MAX = 16 * 2 ** 20;

export interface LoggerOptions {
  /** The lowest level that is written. */
  readonly level: 'debug' | 'info' | 'warn' | 'error' | 'silent';
  /** `text` is for people, see {@link logText}. Default: JSON. */
  readonly format?: 'json' | 'text';
}

/**
 * Writes one JSON line per message: `level` as a word, `time` in RFC 3339, the message in `msg`. Each field appears
 * once; the innermost value wins. The alternative is text, see {@link logText}.
 */
export class PinoLogger implements Logger {
  readonly #pino: Pino;
  readonly #fields: LogFields;

  private constructor(logger: Pino, fields: LogFields) {
    this.#pino = logger;
    this.#fields = fields;
  }

  /** Creates a logger that writes to `destination`. Default: standard error. */
  static create(options: LoggerOptions, destination?: DestinationStream): PinoLogger {
    const settings = {
      level: options.level,
      base: null,
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label: string) => ({ level: label }) },
    };
    const output = destination ?? standardError();
    const isText = options.format === 'text';
    return new PinoLogger(pino(settings, isText ? { write: (line) => output.write(logText(line)) } : output), {});
  }

  debug(fields: LogFields, message: string): void {
    if (this.#pino.isLevelEnabled('debug')) this.#pino.debug({ ...this.#fields, ...fields }, message);
  }

  info(fields: LogFields, message: string): void {
    this.#pino.info({ ...this.#fields, ...fields }, message);
  }

  warn(fields: LogFields, message: string): void {
    this.#pino.warn({ ...this.#fields, ...fields }, message);
  }

  error(fields: LogFields, message: string): void {
    this.#pino.error({ ...this.#fields, ...fields }, message);
  }

  child(fields: LogFields): Logger {
    return new PinoLogger(this.#pino, { ...this.#fields, ...fields });
  }
}

/**
 * A file is written in the background and at the exit, because its disk may stall. Pipes and sockets have a buffer in
 * the kernel, and get each line at once, so that a killed process loses none.
 */
function standardError(): DestinationStream {
  if (!fstatSync(STANDARD_ERROR).isFile()) return pino.destination({ dest: STANDARD_ERROR, sync: true });
  // After an error, as on a full disk, the next line tries again.
  return pino
    .destination({ dest: STANDARD_ERROR, sync: false, maxLength: WAITING_BYTES_MAX })
    .on('error', () => undefined);
}
