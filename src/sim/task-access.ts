import type { AccessAction } from '../agent/exec/index.js';
import { Code, SwarmError } from '../base/index.js';
import { inputData, type SentPart, type TunnelPart } from '../rpc/index.js';

/** Commands in simulated tasks: `exit N` ends with N, and every other one echoes its input. */
export async function* simulatedAccess(
  action: AccessAction,
  input: AsyncIterable<TunnelPart>,
): AsyncGenerator<SentPart, void, undefined> {
  if (action.case !== 'exec') throw new SwarmError(Code.FAILED_PRECONDITION, 'a simulated task has only exec');
  const { command, tty, takesInput } = action.value;
  yield { case: 'ready', value: { tty, takesInput } };
  if (command[0] === 'exit') return yield { case: 'exitCode', value: Number(command[1] ?? 0) };
  if (takesInput) for await (const value of inputData(input)) yield { case: 'data', value };
  yield { case: 'exitCode', value: 0 };
}
