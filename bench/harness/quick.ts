/** Whether the run only shows that a benchmark works: few rounds, and short waits. */
export const IS_QUICK = process.argv.includes('--quick');

/** Number of new swarms of each kind. The results are medians over all of them. */
export const SWARMS = setting('BENCH_SWARMS', { usual: 3, quick: 1 });

/** Idle time before the memory is measured, in milliseconds. Node.js returns memory after some 20 seconds. */
export const IDLE_MS = setting('BENCH_IDLE_MS', { usual: 30_000, quick: 3_000 });

/** The value of an environment variable, or else the one for this kind of run. */
export function setting(
  variable: string,
  { usual, quick }: { readonly usual: number; readonly quick: number },
): number {
  return Number(process.env[variable] ?? (IS_QUICK ? quick : usual));
}
