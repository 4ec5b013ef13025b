import { Code, isSwarmError, refusal, type SwarmError } from '../base/index.js';

const OTHER_LEADER = 'restart it so that another manager leads (swarmctl node ls shows the leader)';

/** The refusal of what stock Docker cannot do. `action` follows "cannot"; `otherwise` is a way that works with it. */
export function stockLeaderRefusal(action: string, otherwise?: string): SwarmError {
  const text = `this manager or the leader runs stock Docker, which cannot ${action}: switch it to swarmd, or ${OTHER_LEADER}`;
  return refusal(otherwise === undefined ? text : `${text}; or ${otherwise}`);
}

/** For `catch`: throws {@link stockLeaderRefusal} if the manager does not know the call, else the error as it is. */
export function explainStockLeader(action: string, otherwise?: string): (error: unknown) => never {
  return (error) => {
    throw isSwarmError(error, Code.UNIMPLEMENTED) ? stockLeaderRefusal(action, otherwise) : error;
  };
}
