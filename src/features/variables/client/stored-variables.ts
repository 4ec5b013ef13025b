import type { ReadVariablesResponse } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';

export type KnownVariables = Pick<ReadVariablesResponse, 'variables' | 'files'>;

/** Undefined if a manager does not tell. An older one refuses its users the calls that it does not know. */
export function askForVariables(connection: Connection, stack: string): Promise<KnownVariables | undefined> {
  const ask = () => connection.variables.readVariables({ stack }, connection.call);
  return withRetries(connection, ask).catch((error: unknown) =>
    isSwarmError(error, Code.PERMISSION_DENIED) ? undefined : unlessUnknown(error),
  );
}
