import { backOffMs, Code, sleep, SwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import type { PackageFile, Remark } from './machine.js';

const POLL = { factorMs: 500, maxMs: 4_000 };

/** What happens on one machine, in `node add` and in `node upgrade`. */
export type MachineEvent =
  | { readonly kind: 'checking' }
  | { readonly kind: 'copying'; readonly file: PackageFile }
  | Remark;

/** All problems that were found before the first change. Each begins with the name of its machine. */
export class ChecksFailed extends SwarmError {
  constructor(readonly problems: readonly string[]) {
    super(Code.FAILED_PRECONDITION, `${problems.join('; ')}. Nothing was changed`);
  }
}

/** Polls until there is no obstacle. Returns the last obstacle after the timeout. */
export async function waitUntilClear(
  { clock, signal }: Connection,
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
