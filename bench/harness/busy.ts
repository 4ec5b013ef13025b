import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';

/**
 * Keeps processors busy with one other program each, until disposed. The programs also end with this one, even if it is
 * killed.
 */
export function keepBusy(processors = availableParallelism()): Disposable {
  const loop = `while (process.ppid === ${process.pid});`;
  const programs = Array.from({ length: processors }, () => spawn(process.execPath, ['-e', loop], { stdio: 'ignore' }));
  for (const program of programs) program.unref();
  return {
    [Symbol.dispose]: () => {
      for (const program of programs) program.kill('SIGKILL');
    },
  };
}

/** Measures twice: as the machine is, and beside busy programs. For loads that take minutes to prepare. */
export async function quietAndBusy<T>(measure: () => Promise<T>): Promise<{ readonly quiet: T; readonly busy: T }> {
  const quiet = await measure();
  using _busy = keepBusy();
  return { quiet, busy: await measure() };
}
