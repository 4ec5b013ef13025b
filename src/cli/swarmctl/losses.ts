import { Option } from 'commander';

import type { DataLoss } from '../../api/index.js';
import { Code, oneLine, SwarmError } from '../../base/index.js';
import { lossIds, parseLossIds, unnamedLosses } from '../../specs/losses.js';
import { Failure } from './render/report.js';
import type { Session } from './session.js';

export interface ConsentFlags {
  readonly yes?: boolean | undefined;
  readonly lose?: readonly string[] | undefined;
}

export function loseOption(): Option {
  return new Option('--lose <name@id>', 'accept the loss that a refusal has named; may be repeated').argParser(
    (text: string, previous: readonly string[] | undefined) => [...(previous ?? []), ...parseLossIds(text)],
  );
}

/**
 * Returns the ids that the request needs for these losses, which the user has been shown. Throws unless each is in
 * `--lose`, or the user types its name at a terminal. `--yes` only skips that question.
 */
export async function nameLosses(
  session: Session,
  losses: readonly DataLoss[],
  { yes, lose = [] }: ConsentFlags,
): Promise<string[]> {
  const { terminal, report, signal, timeLimit } = session;
  const ids = lossIds(losses);
  const unnamed = new Set(unnamedLosses(losses, lose).map(({ name }) => oneLine(name)));
  if (unnamed.size > 0 && (yes === true || !terminal.isInputTyped)) {
    const stale = lose.some((id) => !ids.includes(id)) ? '; a --lose fits only the state for which it was printed' : '';
    throw new Failure(`nothing was changed, because of the ${unnamed.size === 1 ? 'loss' : 'losses'} above${stale}`, {
      next: { text: 'to accept that, repeat the command with', command: `--lose ${ids.join()}` },
    });
  }
  for (const name of unnamed) {
    await report.settle();
    const answer = await timeLimit.pausedFor(terminal.readLine(`To accept that loss, type ${name}: `, signal));
    if (answer.trim() !== name) throw new SwarmError(Code.ABORTED, 'nothing was changed');
  }
  return ids;
}

/**
 * For a command that only shows its plan.
 * @param prefix the flag or label that takes the ids.
 */
export async function tellLossIds({ report }: Session, losses: readonly DataLoss[], prefix = '--lose '): Promise<void> {
  const ids = lossIds(losses);
  if (ids.length === 0) return;
  await report.result('', { next: [{ text: 'this change is refused without', command: prefix + ids.join() }] });
}
