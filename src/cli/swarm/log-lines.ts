import { errorText, type Clock, type LogFields, type Logger } from '../../base/index.js';

/** Log levels, most important first. */
export const LOG_LEVELS = ['panic', 'fatal', 'error', 'warning', 'info', 'debug'] as const;

export type LogLevel = (typeof LOG_LEVELS)[number];

/** Parses a level as users write it; undefined for any other text. */
export function logLevel(text: string): LogLevel | undefined {
  const name = text.toLowerCase();
  return LOG_LEVELS.find((level) => level === (name === 'warn' ? 'warning' : name));
}

export interface LineLoggerDeps {
  readonly clock: Clock;
  readonly write: (line: string) => void;
}

/** Writes the log in the format of classic Swarm: `time="…" level=info msg="…" key=value`, one line per message. */
export class LineLogger implements Logger {
  readonly #level: LogLevel;
  readonly #deps: LineLoggerDeps;
  readonly #fields: LogFields;

  constructor(level: LogLevel, deps: LineLoggerDeps, fields: LogFields = {}) {
    this.#level = level;
    this.#deps = deps;
    this.#fields = fields;
  }

  debug(fields: LogFields, message: string): void {
    this.#write('debug', fields, message);
  }

  info(fields: LogFields, message: string): void {
    this.#write('info', fields, message);
  }

  warn(fields: LogFields, message: string): void {
    this.#write('warning', fields, message);
  }

  error(fields: LogFields, message: string): void {
    this.#write('error', fields, message);
  }

  /** Writes the last line of a program that cannot continue. */
  fatal(message: string): void {
    this.#write('fatal', {}, message);
  }

  child(fields: LogFields): Logger {
    return new LineLogger(this.#level, this.#deps, { ...this.#fields, ...fields });
  }

  #write(level: LogLevel, fields: LogFields, message: string): void {
    if (LOG_LEVELS.indexOf(level) > LOG_LEVELS.indexOf(this.#level)) return;
    const own = Object.entries({ ...this.#fields, ...fields }).toSorted(([a], [b]) => (a < b ? -1 : 1));
    const pairs: readonly (readonly [string, unknown])[] = [
      ['time', localTime(this.#deps.clock.nowMs())],
      ['level', level],
      ['msg', message],
      ...own,
    ];
    this.#deps.write(`${pairs.map(([name, value]) => `${name}=${valueText(value)}`).join(' ')}\n`);
  }
}

function valueText(value: unknown): string {
  const text = value instanceof Error ? errorText(value) : typeof value === 'string' ? value : JSON.stringify(value);
  return /^[\w\-./@^+]*$/.test(text) ? text : JSON.stringify(text);
}

/** RFC 3339 in this machine's time zone. */
function localTime(nowMs: number): string {
  const offset = -new Date(nowMs).getTimezoneOffset();
  const time = new Date(nowMs + offset * 60_000).toISOString().slice(0, 19);
  if (offset === 0) return `${time}Z`;
  const hours = Math.floor(Math.abs(offset) / 60);
  const minutes = Math.abs(offset) % 60;
  return `${time}${offset < 0 ? '-' : '+'}${two(hours)}:${two(minutes)}`;
}

/** A time in the format of Go's plain log: `2026/12/20 05:33:12`. */
export function plainTime(nowMs: number): string {
  return localTime(nowMs).slice(0, 19).replaceAll('-', '/').replace('T', ' ');
}

function two(number: number): string {
  return String(number).padStart(2, '0');
}
