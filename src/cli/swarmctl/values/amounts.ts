import { readSize } from '../../../base/index.js';
import { badValue } from '../usage-error.js';

/** Maximum of the protocol's signed counters. */
const INT64_MAX = (1n << 63n) - 1n;

const CPU_DECIMALS = 9;

/** A non-negative integer. */
export function parseCount(flag: string, text: string): bigint {
  const count = /^\d{1,19}$/.test(text) ? BigInt(text) : undefined;
  if (count === undefined || count > INT64_MAX) throw badValue(flag, text, 'write a whole number of 0 or more');
  return count;
}

/** An integer from `min` to `max`, both included. */
export function parseInteger(flag: string, text: string, min: number, max: number): number {
  const value = /^[+-]?\d{1,15}$/.test(text) ? Number(text) : NaN;
  if (!(value >= min && value <= max)) throw badValue(flag, text, `write a whole number from ${min} to ${max}`);
  return value;
}

/** A number from 0 to 1. */
export function parseRatio(flag: string, text: string): number {
  const value = /^(\d+\.?\d*|\.\d+)$/.test(text) ? Number(text) : NaN;
  if (!(value >= 0 && value <= 1)) throw badValue(flag, text, 'write a number from 0 to 1, such as 0.2');
  return value;
}

/** An amount of memory in bytes. */
export function parseSize(flag: string, text: string): bigint {
  const bytes = readSize(text) ?? NaN;
  if (!(bytes < Number(INT64_MAX))) {
    throw badValue(flag, text, 'write an amount of memory with unit b, k, m, g, t or p, such as 512m');
  }
  return BigInt(bytes);
}

/** A number of CPU cores, such as `0.5` or `2`, in billionths. */
export function parseCpus(flag: string, text: string): bigint {
  const match = /^(\d{0,9})(?:\.(\d*))?$/.exec(text);
  const whole = match?.[1] ?? '';
  const decimals = (match?.[2] ?? '').replace(/0+$/, '');
  if (match === null || text === '' || text === '.' || decimals.length > CPU_DECIMALS) {
    throw badValue(flag, text, `write a number of CPU cores with at most ${CPU_DECIMALS} decimals, such as 0.5`);
  }
  return BigInt(`${whole}${decimals.padEnd(CPU_DECIMALS, '0')}`);
}
