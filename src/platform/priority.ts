import { getPriority, setPriority } from 'node:os';

const USUAL_NICE = 0;

/** Linux gives a thread with this value nine times the weight of a usual one. */
const RAISED_NICE = -10;

let isRaised = false;

/**
 * Lets this thread, and those that it starts from now on, go first when processors are scarce. All work waits for this
 * one thread, which otherwise gets no more time than each of V8's compilers or any busy program. Only root can do so,
 * and a nice value that the operator has chosen stays.
 */
export function raisePriority(): void {
  // Others do not even try: their hardened units may end a program for this system call.
  if (process.getuid?.() !== 0 || getPriority() !== USUAL_NICE) return;
  try {
    setPriority(RAISED_NICE);
    isRaised = true;
  } catch {
    // In a container, root lacks CAP_SYS_NICE.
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
