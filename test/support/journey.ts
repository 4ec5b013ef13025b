import { it } from 'vitest';

/** A step runs several commands, each with a shorter limit of its own. */
export const STEP_TIMEOUT_MS = 420_000;

/** Returns an `it` for tests that build on each other: after one has failed, the rest are skipped. */
export function useSteps(): (name: string, body: () => Promise<void>) => void {
  let hasFailed = false;
  return (name, body) =>
    it(name, { timeout: STEP_TIMEOUT_MS }, async ({ skip, onTestFailed }) => {
      skip(hasFailed, 'an earlier step has failed');
      onTestFailed(() => void (hasFailed = true));
      await body();
    });
}
