import type { ListCopiesResponse } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';

/**
 * Lists the copies of volumes on all nodes, and what each holds. `ListCopiesRequest` explains the query. Undefined if
 * the leader runs stock Docker, or if the user's role may not ask.
 */
export async function listCopies(
  { data, call }: Pick<Connection, 'data' | 'call'>,
  {
    volumes = [],
    directories = [],
    leavingNodeId = '',
  }: Partial<Record<'volumes' | 'directories', readonly string[]>> & { readonly leavingNodeId?: string },
): Promise<ListCopiesResponse | undefined> {
  try {
    return await data.listCopies({ volumes: [...volumes], directories: [...directories], leavingNodeId }, call);
  } catch (error) {
    if (isSwarmError(error, Code.UNIMPLEMENTED) || isSwarmError(error, Code.PERMISSION_DENIED)) return undefined;
    throw error;
  }
}
