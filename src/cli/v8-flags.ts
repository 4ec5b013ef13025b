/**
 * Flags of V8 that make a new process fast sooner. V8 accepts saved code, including that of Node.js's own modules, only
 * under the flags that it was saved with. So a program starts with the usual values, and changes them afterwards.
 */
import { setFlagsFromString } from 'node:v8';

/**
 * The flags for this version of V8. `versions` are those that are known to have the flag with this usual value: 13 is in
 * Node.js 24, and 14 in 25 and 26.
 */
export const COMPILER_FLAGS = [
  // After how many calls V8 first optimizes a function, and how many more it waits after the function met a new type.
  { name: 'invocation-count-for-maglev', usual: 400, tuned: 10, versions: [13, 14] },
  { name: 'minimum-invocations-after-ic-update', usual: 500, tuned: 10, versions: [13, 14] },
  // When it optimizes again, fully. That takes a processor away from the first loads, and saves them little.
  { name: 'invocation-count-for-turbofan', usual: 10_000, tuned: 40_000, versions: [13] },
].filter(({ versions }) => versions.includes(Number.parseInt(process.versions.v8)));

/** `bin/start.sh` gives this flag to `swarmd`. V8 reads it only while it creates the heap. */
const HEAP_FLAG = '--initial-old-space-size';

/** Time for a program to load what it needs at its start. */
const TUNE_AFTER_MS = 500;

/** Tunes the compilers soon. Returns a function that runs work under the usual flags, to load or save code. */
export function tuneV8(afterMs = TUNE_AFTER_MS): <T>(work: () => T) => T {
  if (process.execArgv.some((flag) => flag.startsWith(HEAP_FLAG))) setFlagsFromString(`${HEAP_FLAG}=0`);
  const flags = COMPILER_FLAGS.filter(isLeftToUs);
  let isTuned = false;
  const set = (values: 'usual' | 'tuned'): void => {
    for (const flag of flags) setFlagsFromString(`--${flag.name}=${flag[values]}`);
    isTuned = values === 'tuned';
  };
  setTimeout(set, afterMs, 'tuned').unref();
  return (work) => {
    if (!isTuned) return work();
    set('usual');
    try {
      return work();
    } finally {
      set('tuned');
    }
  };
}

/** A value on the command line of Node.js stays. */
function isLeftToUs({ name }: { readonly name: string }): boolean {
  return !process.execArgv.some((flag) => flag.replaceAll('_', '-').startsWith(`--${name}=`));
}
