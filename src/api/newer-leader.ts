import { Code, isSwarmError, refusal, type SwarmError } from '../base/index.js';

export const STOCK_OR_OLDER = 'stock Docker or an older swarmd';

/**
 * The refusal of a request that needs a newer leader. `action` follows "cannot"; `otherwise` is a way without upgrade.
 */
export function needsNewerLeader(action: string, otherwise?: string): SwarmError {
  const remedy = 'upgrade it, or restart it so that another manager leads (swarmctl node ls shows the leader)';
  const text = `the leader or this manager runs ${STOCK_OR_OLDER}, which cannot ${action}: ${remedy}`;
  return refusal(otherwise === undefined ? text : `${text}; or ${otherwise}`);
}

/** For `catch`: throws {@link needsNewerLeader} if the manager does not know the call, else the error as it is. */
export function explainOlderLeader(action: string, otherwise?: string): (error: unknown) => never {
  return (error) => {
    throw isSwarmError(error, Code.UNIMPLEMENTED) ? needsNewerLeader(action, otherwise) : error;
  };
}
