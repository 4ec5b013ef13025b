import { backOffMs, refusal, sleep } from '../../../base/index.js';
import { ReportedFailure } from '../../../cli/swarmctl/program.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import type { Machine } from './machine.js';

const POLL = { factorMs: 500, maxMs: 4_000 };

/** Shows a step. Its text may come from the machine. */
export function tell(session: Session, { target }: Machine, text: string): Promise<void> {
  return session.note(`${target.text}: ${oneLine(text)}`);
}

/** Ends the command if there are problems, each of which begins with its machine. */
export async function refuseAll(session: Session, problems: readonly string[]): Promise<void> {
  if (problems.length === 1) throw refusal(`${problems[0]}. Nothing was changed`);
  if (problems.length === 0) return;
  const list = problems.map((problem) => `\n  ${oneLine(problem)}`).join('');
  await session.note(`swarmctl: nothing was changed, for ${problems.length} reasons:${list}`);
  throw new ReportedFailure();
}

/** Asks until nothing is in the way. Returns the last obstacle if the time is up. */
export async function waitUntilClear(
  { clock, signal }: Session,
  timeoutMs: number,
  obstacle: () => Promise<string | undefined>,
): Promise<string | undefined> {
  const untilMs = clock.monotonicMs() + timeoutMs;
  for (let failures = 1; ; failures++) {
    const found = await obstacle();
    if (found === undefined || clock.monotonicMs() >= untilMs) return found;
    await sleep(clock, backOffMs(failures, POLL), signal);
  }
}
