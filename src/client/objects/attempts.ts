// The attempts of one write. src/features/coordination/README.md explains the managers' side.
import type { Receipt } from '../../api/index.js';
import { backOffMs, Code, errorText, instantOf, isSwarmError, orAborted, refusal } from '../../base/index.js';
import { headersOf, RECEIPT_MS, type WriteTerms } from '../../features/coordination/model/write-terms.js';
import { unlessUnknown } from '../../features/leader-abilities.js';
import { isErrorOfKind, isNeverSent, type CallOptions } from '../../rpc/index.js';
import { ClientError } from '../types.js';
import { isUnanswered, PATIENCE_MS, RETRY_BACK_OFF, type Manager } from './manager.js';

/** For how long a client believes that all managers keep receipts. A manager takes longer to join, lead and go. */
const MANAGERS_CHECK_MS = 10_000;

export interface Write<T> {
  /** Such as `the update of service web`. */
  readonly what: string;
  /** It must be refused if it is repeated after it was applied, as a creation or an update of one version is. */
  readonly send: (call: CallOptions) => Promise<T>;
  /** Rebuilds an answer that was lost. */
  readonly recall: (receipt: Receipt) => Promise<T>;
  readonly unchanged?: WriteTerms['unchanged'];
}

/**
 * Sends a write until it is applied or refused.
 * @throws ClientError `unreachable` if it cannot tell which.
 */
export async function writeOnce<T>(manager: Manager, { what, send, recall, unchanged }: Write<T>): Promise<T> {
  const { clock, signal } = manager;
  const { fence } = manager.scope;
  const allCheckTerms = await orAborted(doAllCheckTerms(manager), signal);
  if (unchanged !== undefined && !allCheckTerms) {
    throw refusal('version: a manager runs stock Docker or an earlier release, which would ignore it: leave it out');
  }
  using writer = await manager.link.writers.take(signal);
  const endMs = clock.monotonicMs() + PATIENCE_MS;
  let isInDoubt = false;
  for (let failures = 0; ; failures++) {
    await manager.pause(backOffMs(failures, RETRY_BACK_OFF));
    const attempt = writer.next();
    const sent = instantOf(clock);
    try {
      const headers = headersOf({ ...attempt, leaseId: fence?.id, unchanged });
      return await send({ signal, timeoutMs: PATIENCE_MS, headers });
    } catch (error) {
      if (isErrorOfKind(error, 'lease-lost')) fence?.lose();
      signal.throwIfAborted();
      if (mayHaveArrived(error)) {
        const receipt = await settle(manager, attempt, what);
        if (receipt?.isApplied === true) return await recall(receipt);
        // The monotonic clock stands still while a machine sleeps.
        const elapsedMs = Math.max(clock.monotonicMs() - sent.monotonicMs, clock.nowMs() - sent.nowMs);
        isInDoubt ||= receipt === undefined || !allCheckTerms || elapsedMs > RECEIPT_MS / 2;
      }
      const isLast = !isUnanswered(error) || (failures > 0 && clock.monotonicMs() >= endMs);
      if (isLast) throw isInDoubt ? unknownOutcome(what, error) : error;
    }
  }
}

function mayHaveArrived(error: unknown): boolean {
  const foundNoLeader = isErrorOfKind(error, 'no-leader', 'redirected') && !isErrorOfKind(error, 'deposed');
  return isUnanswered(error) && !foundNoLeader && !isNeverSent(error);
}

/** Undefined if the leader keeps no receipts. */
async function settle(manager: Manager, attempt: Pick<WriteTerms, 'writer' | 'attempt'>, what: string) {
  try {
    return await manager.ask((call) => manager.link.coordination.settleWrite(attempt, call)).catch(unlessUnknown);
  } catch (error) {
    throw unknownOutcome(what, error);
  }
}

function unknownOutcome(what: string, error: unknown): ClientError {
  const text = `it is unknown whether ${what} was applied, because its answer was lost (then: ${errorText(error)})`;
  return new ClientError('unreachable', `${text}: read the object to find out`);
}

const checks = new WeakMap<Manager['link'], { readonly sinceMs: number; readonly answer: Promise<boolean> }>();

/** Whether every manager would keep a receipt. Asked beforehand: a manager that ends may come back upgraded. */
function doAllCheckTerms(manager: Manager): Promise<boolean> {
  const { link, clock } = manager;
  const known = checks.get(link);
  if (known !== undefined && clock.monotonicMs() - known.sinceMs < MANAGERS_CHECK_MS) return known.answer;
  const forAllWrites = manager.with({ signal: link.closed, fence: undefined });
  const answer = forAllWrites
    .ask((call) => link.coordination.checkManagers({}, call))
    .then(
      () => true,
      (error: unknown) => {
        if (isSwarmError(error, Code.UNIMPLEMENTED) || isSwarmError(error, Code.FAILED_PRECONDITION)) return false;
        checks.delete(link);
        throw error;
      },
    );
  checks.set(link, { sinceMs: clock.monotonicMs(), answer });
  return answer;
}
