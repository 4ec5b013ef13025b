import { Code, SwarmError } from '../../base/index.js';
import type { Session } from './session.js';
import { UsageError } from './usage-error.js';

/** Throws unless the user answers yes. The command must have the flag `--yes`, for scripts. */
export async function confirm(
  { terminal, signal }: Session,
  question: string,
  otherwise = 'nothing was changed',
): Promise<void> {
  if (!terminal.isInputTyped) throw new UsageError('nothing was changed: without a terminal, confirm with --yes');
  const answer = await terminal.readLine(`${question} [y/N] `, signal);
  if (!/^y(es)?$/i.test(answer.trim())) throw new SwarmError(Code.ABORTED, otherwise);
}
