import { stackOf, Takeover_State, type Service, type Takeover } from '../../../api/index.js';
import { argv, commandLine, refusal } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { projectOf, takeovers } from './takeovers.js';

/** Refuses to add a service to a stack whose takeover is being reverted, because the revert would remove it too. */
export function checkTakeovers(tx: ReadTransaction, service: Service, before: Service | undefined): void {
  const stack = stackOf(service.spec);
  if (stack === undefined || stack === stackOf(before?.spec)) return;
  const takeover = takeovers.get(tx, stack);
  if (takeover?.state === Takeover_State.REVERTING) throw stillTakingOverError(stack, takeover);
}

/** Makes the error that refuses a change until the stack's takeover has ended. */
export function stillTakingOverError(stack: string, takeover?: Takeover): Error {
  const follow = commandLine(argv`swarmctl stack follow ${stack}`);
  const text = `stack ${stack} is still adopting a Compose project: wait for the end with ${follow}`;
  if (!takeover?.trouble) return refusal(text);
  const remove = commandLine(argv`swarmctl node rm ${projectOf(takeover).nodeId}`);
  return refusal(`${text}. If the project's node is lost for good, run ${remove}`);
}
