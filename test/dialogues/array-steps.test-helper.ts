// Counts work instead of measuring time, so that a test of growth gives the same result on a busy machine.

const WITH_CALLBACK = ['every', 'filter', 'find', 'findIndex', 'findLast', 'flatMap', 'map', 'some'] as const;
const WITH_VALUE = ['includes', 'indexOf'] as const;

/** Shorter arrays are not counted: they cannot make anything quadratic, and finding their caller is slow. */
const LENGTH_MIN = 20;

type Method = (this: readonly unknown[], ...args: unknown[]) => unknown;

/**
 * How many elements the methods of arrays visit during the work, by the place in `src` that calls them.
 * @param sampled the place of only each such number of steps is looked up, and gets them all. That is faster.
 */
export async function arraySteps(work: () => Promise<unknown>, sampled = 1): Promise<ReadonlyMap<string, number>> {
  const steps = new Map<string, number>();
  const methods = Array.prototype as unknown as Record<string, Method>;
  const originals = [...WITH_CALLBACK, ...WITH_VALUE].map((name) => [name, methods[name] as Method] as const);
  let isCounting = false;
  let unattributed = 0;
  const count = (visited: number, caller: Method): void => {
    if (visited < LENGTH_MIN || isCounting) return;
    unattributed += visited;
    if (unattributed < sampled) return;
    const share = unattributed - (unattributed % sampled);
    unattributed -= share;
    isCounting = true;
    const place = placeOfCall(caller);
    if (place !== undefined) steps.set(place, (steps.get(place) ?? 0) + share);
    isCounting = false;
  };
  for (const [name, original] of originals) {
    methods[name] = function counting(first, ...rest) {
      if (this.length < LENGTH_MIN) return original.call(this, first, ...rest);
      let visited = typeof first === 'function' ? 0 : this.length;
      const visit = (...args: unknown[]): unknown => {
        visited++;
        return (first as (...args: unknown[]) => unknown).apply(rest[0], args);
      };
      const result = original.call(this, visited === 0 ? visit : first, ...rest);
      count(visited, counting);
      return result;
    };
  }
  try {
    await work();
  } finally {
    for (const [name, original] of originals) methods[name] = original;
  }
  return steps;
}

/** Undefined for the tests' own code and the simulator's. */
function placeOfCall(callee: Method): string | undefined {
  const before = Object.getOwnPropertyDescriptors(Error);
  Error.stackTraceLimit = 1;
  Error.prepareStackTrace = (_, [site]) => `${site?.getFileName()} ${site?.getFunctionName() ?? ''}`;
  const holder = { stack: '' };
  Error.captureStackTrace(holder, callee);
  const place = /\/(src|dist)\/(?!sim\/).*/.exec(holder.stack)?.[0];
  Object.assign(Error, {
    prepareStackTrace: before.prepareStackTrace.value,
    stackTraceLimit: before.stackTraceLimit.value,
  });
  return place;
}
