import { readdirSync, readFileSync } from 'node:fs';

import { withDescendants } from '../../src/platform/system/descendants.js';

/** The unit of times in /proc. */
const TICK_MS = 10;

export function processesWithArgument(argument: string): readonly number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.filter((pid) => textOf(`/proc/${pid}/cmdline`).split('\0').includes(argument));
}

/** The processor time of these processes and of all their descendants, also of those that have ended. */
export function processorMs(pids: readonly number[]): number {
  return statMs(withDescendants(pids), 11, 15);
}

export function ownProcessorMs(pids: readonly number[]): number {
  return statMs(pids, 11, 13);
}

/** The processor time of all programs that this process has started and that have ended. */
export function endedChildrenMs(): number {
  return statMs([process.pid], 13, 15);
}

/** After the name come the state and ten other fields, and then the own times and those of ended children. */
function statMs(pids: readonly number[], from: number, to: number): number {
  const ticks = pids.flatMap((pid) => textOf(`/proc/${pid}/stat`).replace(/.*\) /, '').split(' ').slice(from, to));
  return TICK_MS * ticks.reduce((sum, each) => sum + Number(each), 0);
}

/** A field of a file in /proc; 0 if the process has ended. */
export function numberIn(pid: number, file: string, field: string): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(textOf(`/proc/${pid}/${file}`))?.[1] ?? 0);
}

/** Empty if the process has ended, or the kernel has no such file. */
export function textOf(path: string): string {
  return unlessGone(() => readFileSync(path, 'latin1').trim()) ?? '';
}

export function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}
