import { readFileSync, writeFileSync } from 'node:fs';

import { errorText, isBug, type Logger } from '../base/index.js';
import { PRODUCT_VERSION } from '../platform/product.js';

const FILE = 'crash.json';

/** Never throws, and has written all when it returns, because the process is about to end. */
export function recordCrash(stateDir: string, error: unknown, log: Logger): void {
  const stack = error instanceof Error ? error.stack : undefined;
  const crash = { version: PRODUCT_VERSION, error: errorText(error), stack };
  log.error(crash, 'swarmd has crashed');
  try {
    const text = JSON.stringify({ time: new Date().toISOString(), ...crash }, undefined, 2);
    writeFileSync(`${stateDir}/${FILE}`, `${text}\n`, { mode: 0o600, flush: true });
  } catch (cause) {
    log.error({ error: errorText(cause) }, 'cannot record the crash');
  }
}

/** Errors of the system, and of the user's input, have a code. */
export function isCrash(error: unknown): boolean {
  return !(error instanceof Error && 'code' in error) || isBug(error);
}

export function lastCrashMs(stateDir: string): number | undefined {
  try {
    const { time } = JSON.parse(readFileSync(`${stateDir}/${FILE}`, 'utf8')) as { readonly time: string };
    return Date.parse(time) || undefined;
  } catch {
    return undefined;
  }
}
