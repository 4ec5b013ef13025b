import { readdirSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';

const USUAL_NICE = 0;

/** Linux gives a thread with this value nine times the weight of a usual one. */
const RAISED_NICE = -10;

let isRaised = false;

/**
 * Lets this program go first when processors are scarce. All work waits for one thread, which otherwise gets no more
 * time than any busy program. Only root can do so, and a nice value that the operator has chosen stays.
 */
export function raisePriority(): void {
  // Others do not even try: their hardened units may end a program for this system call.
  if (process.getuid?.() !== 0 || getPriority() !== USUAL_NICE) return;
  try {
    setPriority(RAISED_NICE);
    isRaised = true;
    // On Linux each thread has its own value, and a garbage collection waits for the slowest of V8's helpers.
    for (const thread of readdirSync('/proc/self/task')) setPriority(Number(thread), RAISED_NICE);
  } catch {
    // In a container, root lacks CAP_SYS_NICE. Other systems lack /proc, and have one value for all threads.
  }
}

/** Starts a user's program, which would otherwise inherit the raised priority. */
export function withUsualPriority<T>(start: () => T): T {
  if (!isRaised) return start();
  // The operator may have changed it since.
  const nice = getPriority();
  setPriority(USUAL_NICE);
  try {
    return start();
  } finally {
    setPriority(nice);
  }
}
