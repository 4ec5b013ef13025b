/**
 * Flags of V8 that make a new process fast sooner. V8 accepts saved code, including that of Node.js's own modules, only
 * under the flags that it was saved with. So a program starts with the usual values, and changes them afterwards.
 */
import { setFlagsFromString } from 'node:v8';

/** A program is `starting` while it loads its code, then `new` until it has done some work, and then `warm`. */
type Stage = 'starting' | 'new' | 'warm';

/** A flag's value in each stage. It starts with V8's usual one. */
interface Flag extends Readonly<Record<Stage, number | boolean>> {
  readonly name: string;
}

const V8_VERSION = Number.parseInt(process.versions.v8);

const EARLY_OPTIMIZING: readonly Flag[] = [
  // After how many calls V8 begins to note the types that a function meets. It optimizes nothing without them.
  { name: 'invocation-count-for-feedback-allocation', starting: 8, new: 1, warm: 1 },
  // After how many calls V8 first optimizes a function, and how many more it waits after the function met a new type.
  { name: 'invocation-count-for-maglev', starting: 400, new: 10, warm: 10 },
  { name: 'minimum-invocations-after-ic-update', starting: 500, new: 10, warm: 10 },
];

/** V8 optimizes busy functions again, fully. That takes a processor away from the first loads, and saves them little. */
const LATE_FULL_OPTIMIZING: readonly Flag[] = [
  // Without this, functions that V8 optimizes while `turbofan` is off do not count their calls, and never get further.
  { name: 'force-emit-interrupt-budget-checks', starting: false, new: true, warm: true },
  { name: 'turbofan', starting: true, new: false, warm: true },
  { name: 'invocation-count-for-turbofan', starting: 10_000, new: 30_000, warm: 30_000 },
];

/**
 * How much the heap may grow until the next full garbage collection. With 0, V8 often chooses as little as 8 MB. A new
 * program's heap is small, so it gets more room.
 */
const HEAP_GROWTH: Flag = { name: 'heap-growing-percent', starting: 0, new: 200, warm: 100 };

/**
 * Lets buffers count towards that growth. Otherwise V8 collects the whole heap, however large, after every 64 MB of
 * buffers. Each write to the log needs some, so the time for a load would grow with the square of its tasks.
 */
const BUFFER_GROWTH: Flag = {
  name: 'external-memory-accounted-in-global-limit',
  starting: false,
  new: false,
  warm: true,
};

/** The versions of V8 that are known to have these flags with these usual values. Node.js 24 has 13; 25 and 26 have 14. */
const FLAGS: Readonly<Record<number, readonly Flag[]>> = {
  13: [...EARLY_OPTIMIZING, ...LATE_FULL_OPTIMIZING, HEAP_GROWTH, BUFFER_GROWTH],
  14: [...EARLY_OPTIMIZING, HEAP_GROWTH],
};

interface StageTimes {
  /** Time for a program to load what it needs at its start. Also how often it then checks if it is warm. */
  readonly startMs: number;
  /** Processor time of the main thread after which a program is warm. */
  readonly workMs: number;
}

const TIMES: StageTimes = { startMs: 500, workMs: 2_500 };

/** Tunes V8 soon. Returns a function that runs work under the usual flags, to load or save code. */
export function tuneV8({ startMs, workMs } = TIMES): <T>(work: () => T) => T {
  let stage: Stage = 'starting';
  const enter = (next: Stage): void => {
    if (next !== stage) for (const flag of flagsOf(next)) setFlagsFromString(flag);
    stage = next;
  };
  const check = (): void => {
    const { user, system } = process.threadCpuUsage();
    enter((user + system) / 1_000 < workMs ? 'new' : 'warm');
    if (stage === 'new') setTimeout(check, startMs).unref();
  };
  setTimeout(check, startMs).unref();
  return (work) => {
    const before = stage;
    enter('starting');
    try {
      return work();
    } finally {
      enter(before);
    }
  };
}

/** The flags of a stage, as on a command line. */
export function flagsOf(stage: Stage): readonly string[] {
  return (FLAGS[V8_VERSION] ?? []).filter(isLeftToUs).map(({ name, [stage]: value }) => {
    if (typeof value === 'number') return `--${name}=${value}`;
    return value ? `--${name}` : `--no-${name}`;
  });
}

/** A value on the command line of Node.js stays. */
function isLeftToUs({ name }: Flag): boolean {
  return !process.execArgv.some((flag) => flag.replaceAll('_', '-').replaceAll(/^--(no-?)?|=.*/g, '') === name);
}
