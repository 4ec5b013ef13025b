import { it } from 'vitest';

/** A step runs several commands, each with a shorter limit of its own. */
export const STEP_TIMEOUT_MS = 420_000;

/** Returns an `it` for tests that build on each other: after one has failed, the rest are skipped. */
export function useSteps(timeoutMs = STEP_TIMEOUT_MS): (name: string, body: () => Promise<void>) => void {
  let hasFailed = false;
  return (name, body) =>
    it(name, { timeout: timeoutMs }, async ({ skip, onTestFailed }) => {
      skip(hasFailed, 'an earlier step has failed');
      onTestFailed(() => void (hasFailed = true));
      await body();
    });
}
