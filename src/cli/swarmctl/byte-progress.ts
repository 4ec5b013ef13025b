import { transferLines } from '../../client/text/transfers.js';
import type { Report } from '../../features/connection.js';
import type { TransferEvent } from '../../features/transfer.js';
import type { Session } from './session.js';

const TERMINAL_PERIOD_MS = 500;

const CLEAR_LINE = '\r\u001b[K';

/** Shows on standard error how much of a transfer has passed. Short transfers show nothing. */
export function byteProgress(
  { terminal, clock }: Pick<Session, 'terminal' | 'clock'>,
  what: string,
): Report<TransferEvent> {
  if (terminal.errorColumns === undefined)
    return transferLines(clock, what, (line) => terminal.writeError(`${line}\n`));
  const draw = (line = ''): Promise<void> => terminal.writeError(CLEAR_LINE + line);
  return transferLines(clock, what, draw, { periodMs: TERMINAL_PERIOD_MS, clear: draw });
}
