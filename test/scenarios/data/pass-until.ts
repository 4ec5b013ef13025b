import assert from 'node:assert';

import type { ShellStage } from '../careless/stage.js';

/** Longer than a move, the retries of its clean-up and a restart after many failures together. */
const WAIT_MS_MAX = 150_000;
const POLL_MS_MIN = 200;

/** Lets virtual time pass until the condition holds. Without a period, it looks less and less often. */
export async function passUntil(
  stage: Pick<ShellStage, 'pass'>,
  what: string,
  holds: () => Promise<boolean> | boolean,
  periodMs?: number,
): Promise<void> {
  await stage.pass(0);
  for (let waitedMs = 0; !(await holds()); ) {
    assert(waitedMs < WAIT_MS_MAX, `waited in vain for ${what}`);
    const stepMs = periodMs ?? Math.max(POLL_MS_MIN, Math.floor(waitedMs / 3));
    await stage.pass(stepMs);
    waitedMs += stepMs;
  }
}
