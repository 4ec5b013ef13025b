/** The standard parts of every line. */
interface Line {
  readonly level: string;
  readonly time: string;
  readonly msg?: string;
  readonly module?: string;
  readonly err?: unknown;
}

/** Length of the longest level. */
const LEVEL_WIDTH = 5;

/** Formats a JSON log line for people: local time, level, message, fields. Errors appear without their stack. */
export function logText(json: string): string {
  const { level, time, msg = '', module, err, ...fields } = JSON.parse(json) as Line;
  const clock = new Date(time).toTimeString().slice(0, 8);
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${valueText(value)}`);
  const text = [`${module === undefined ? '' : `${module}: `}${msg}`, ...(err === undefined ? [] : [errorOf(err)])];
  return `${clock} ${level.toUpperCase().padEnd(LEVEL_WIDTH)} ${[text.join(': '), ...pairs].join('  ')}\n`;
}

function errorOf(error: unknown): string {
  const isError = typeof error === 'object' && error !== null && 'message' in error;
  return isError ? String(error.message).replaceAll(/\s*\n\s*/g, ' ') : valueText(error);
}

function valueText(value: unknown): string {
  return typeof value === 'string' && /^[^\s"]+$/.test(value) ? value : JSON.stringify(value);
}
