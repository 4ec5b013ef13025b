import { readFileSync } from 'node:fs';

import { fieldsAfterName, HAS_PROC, kernelBootId } from '../../platform/system/proc.js';
import { errorCode, isMissing } from './files.js';
import { ps } from '../../platform/system/ps.js';

/** Identifies a process, even if its id is used again later. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Clock ticks between boot and the start of the process, or without /proc the date of that start. */
  readonly startTime: string;
  readonly bootId: string;
}

/** The identity of a running process. Undefined if there is none, or only a zombie. */
export function identify(pid: number): ProcessIdentity | undefined {
  const [state = '', startTime] = HAS_PROC ? statusInProc(pid) : statusByPs(pid);
  return startTime === undefined || /^[ZX]/.test(state) ? undefined : { pid, startTime, bootId: bootId() };
}

/** Empty if there is no such process. */
type Status = readonly [state?: string | undefined, startTime?: string | undefined];

function statusInProc(pid: number): Status {
  try {
    const fields = fieldsAfterName(readFileSync(`/proc/${pid}/stat`, 'latin1'));
    return [fields[0], fields[19]];
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

function statusByPs(pid: number): Status {
  const [[state, ...date] = []] = ps(['-p', `${pid}`], ['stat', 'lstart']);
  return state === undefined ? [] : [state, date.join(' ')];
}

/** Whether exactly this process is still running. */
export function isAlive(identity: ProcessIdentity): boolean {
  const present = identify(identity.pid);
  return present?.startTime === identity.startTime && present.bootId === identity.bootId;
}

/** Whether the machine has rebooted since. Then the process is gone. */
export function isOfEarlierBoot(identity: ProcessIdentity): boolean {
  return identity.bootId !== bootId();
}

/** Signals a process group. Returns false if the group is empty. */
export function signalGroup(pid: number, signal: number): boolean {
  try {
    process.kill(-pid, signal);
    return true;
  } catch (error) {
    // macOS refuses signals to a group that has only zombies.
    if (errorCode(error) === 'ESRCH' || (errorCode(error) === 'EPERM' && process.platform === 'darwin')) return false;
    throw error;
  }
}

/** An id that changes with every boot. */
export function bootId(): string {
  return HAS_PROC ? kernelBootId() : (statusByPs(1)[1] ?? '');
}
