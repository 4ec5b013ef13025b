import type { ReadVariablesResponse } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';

export type KnownVariables = Pick<ReadVariablesResponse, 'variables' | 'files' | 'shellNames' | 'leftOutFiles'>;

/**
 * The stored variables of a stack. Undefined if the manager does not support them; an older one answers users with a
 * refusal.
 */
export function askForVariables(connection: Connection, stack: string): Promise<KnownVariables | undefined> {
  const ask = () => connection.variables.readVariables({ stack }, connection.call);
  return withRetries(connection, ask).catch((error: unknown) =>
    isSwarmError(error, Code.PERMISSION_DENIED) ? undefined : unlessUnknown(error),
  );
}
