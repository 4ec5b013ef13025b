import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** Whether the kernel describes its processes in /proc. macOS does not. */
export const HAS_PROC = existsSync('/proc/self/stat');

/** A file in /proc/self. Empty on a system without them. */
export function aboutOwnProcess(file: string): string {
  return HAS_PROC ? readFileSync(`/proc/self/${file}`, 'latin1') : '';
}

/**
 * The fields of /proc/PID/stat after the name, which may contain spaces and parentheses. The first is the state. Source:
 * proc(5).
 */
export function fieldsAfterName(stat: string): readonly string[] {
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** Changes when the machine restarts. Empty on a system that does not tell. */
export function kernelBootId(): string {
  const path = '/proc/sys/kernel/random/boot_id';
  return existsSync(path) ? readFileSync(path, 'latin1').trim() : '';
}

/** The ids of the processes that were started with this `NAME=value`, as far as this user may see that. */
export function processesWith(variable: string): readonly number[] {
  const hasVariable = (pid: number): boolean => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'latin1').split('\0').includes(variable);
    } catch {
      return false;
    }
  };
  return HAS_PROC ? readdirSync('/proc').map(Number).filter(Number.isInteger).filter(hasVariable) : [];
}
