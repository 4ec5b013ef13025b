import { Code, SwarmError } from '../../base/index.js';
import type { Session } from './session.js';
import { UsageError } from './usage-error.js';

/** Throws unless the user answers yes. The command must have the flag `--yes`, for scripts. */
export async function confirm(session: Session, question: string, otherwise = 'nothing was changed'): Promise<void> {
  if (!session.terminal.isInputTyped)
    throw new UsageError('nothing was changed: without a terminal, confirm with --yes');
  if (!(await agrees(session, question))) throw new SwarmError(Code.ABORTED, otherwise);
}

export async function agrees({ terminal, report, signal, timeLimit }: Session, question: string): Promise<boolean> {
  await report.settle();
  const answer = await timeLimit.pausedFor(terminal.readLine(`${question} [y/N] `, signal));
  return /^y(es)?$/i.test(answer.trim());
}
