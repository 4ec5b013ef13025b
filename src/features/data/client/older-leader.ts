import { Mount_Type } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { DATA_LABEL } from '../model/index.js';

/**
 * Whether the leader accepts the label `com.swarmkit.data` on a service whose volumes all have driver options. Earlier
 * releases do not. To find out, the client asks for the plan of such a service, which changes nothing.
 */
export async function leaderTiesVolumesWithOptions({
  explain,
  call,
}: Pick<Connection, 'explain' | 'call'>): Promise<boolean> {
  const volumeOptions = { driverConfig: { options: { size: '1g' } } };
  const mounts = [{ type: Mount_Type.VOLUME, source: 'swarmkit-question', target: '/data', volumeOptions }];
  const spec = {
    annotations: { name: 'swarmkit-question', labels: { [DATA_LABEL]: 'stay' } },
    task: { runtime: { case: 'container' as const, value: { image: 'none', mounts } } },
    mode: { case: 'replicated' as const, value: { replicas: 0n } },
  };
  try {
    await explain.planService({ spec }, call);
    return true;
  } catch (error) {
    // Users with the role `deploy` may not use such volumes at all. The plan of their stack will report that.
    if (isSwarmError(error, Code.PERMISSION_DENIED)) return true;
    if (isSwarmError(error, Code.INVALID_ARGUMENT) || isSwarmError(error, Code.UNIMPLEMENTED)) return false;
    throw error;
  }
}
