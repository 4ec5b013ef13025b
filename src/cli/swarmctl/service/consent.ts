import { Option } from 'commander';

import { oneLine, refusal } from '../../../base/index.js';
import type { ServiceVerdict } from '../../../features/deployments/client/service-checks.js';
import { confirm } from '../confirm.js';
import { nameLosses, type ConsentFlags } from '../losses.js';
import type { Session } from '../session.js';

export function yesOption(): Option {
  return new Option('-y, --yes', 'do not prompt after a warning (prompts appear only on a terminal)');
}

/** The user's consent to one change. If the change is tried again after a conflict, it asks only about new risks. */
export class Consent {
  readonly #accepted = new Set<string>();
  #named: readonly string[] = [];

  constructor(
    private readonly session: Session,
    private readonly flags: ConsentFlags,
  ) {}

  /**
   * Throws if there is an obstacle, or a loss that the user does not name. Prints the risks, and at a terminal throws
   * unless the user answers yes. Returns the ids of the losses.
   */
  async require(question: string, { obstacles, risks, losses = [] }: ServiceVerdict): Promise<string[]> {
    const { session, flags } = this;
    if (obstacles.length > 0) throw refusal(`nothing was changed: ${obstacles.join('. ')}`);
    const unseen = [...new Set(risks).difference(this.#accepted)];
    const isLoss = (risk: string): boolean => losses.some(({ text }) => text === risk);
    session.report.warnOfEach(unseen.filter((risk) => !isLoss(risk)));
    await session.report.warnOfLosses(losses);
    const lose = await nameLosses(session, losses, { ...flags, lose: [...(flags.lose ?? []), ...this.#named] });
    this.#named = lose;
    const asks = unseen.length > 0 && session.terminal.isInputTyped && flags.yes !== true;
    if (asks) await confirm(session, oneLine(question));
    for (const risk of unseen) this.#accepted.add(risk);
    // The leader also refuses for what nodes tell it, which the verdict lacks.
    return [...new Set([...lose, ...(flags.lose ?? [])])];
  }
}
