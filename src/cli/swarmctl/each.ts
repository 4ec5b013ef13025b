import { Code, isSwarmError, listOf, SwarmError } from '../../base/index.js';
import { ReportedFailure } from './program.js';
import { Failure } from './render/report.js';
import type { Session } from './session.js';

/**
 * Runs an action for each operand, one after the other. It reports a refusal and continues with the next operand. Once
 * the time is up, it begins no further one: the last service or node may still be down.
 * @param haveBegun whether all actions run already, so that only their results are missing.
 * @throws ReportedFailure if at least one was refused.
 */
export async function forEach(
  session: Session,
  operands: readonly string[],
  act: (operand: string) => Promise<void>,
  { haveBegun = false } = {},
): Promise<void> {
  if (operands.length === 1) return act(operands[0] ?? '');
  let failed = false;
  for (const [at, operand] of operands.entries()) {
    if (at > 0 && !haveBegun && session.timeLimit.leftMs === 0) {
      const rest = listOf(operands.slice(at), Infinity);
      throw new SwarmError(Code.DEADLINE_EXCEEDED, `the time of --timeout is up, so this is left out: ${rest}`);
    }
    try {
      await act(operand);
    } catch (error) {
      const isRefusal = isSwarmError(error) || error instanceof Failure;
      if (!isRefusal || session.signal.aborted) throw error;
      failed = true;
      await session.report.failure(error);
    }
  }
  if (failed) throw new ReportedFailure();
}
