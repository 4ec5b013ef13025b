import { ClusterSpecSchema, create, onLatest, withLabels } from '../../../api/index.js';
import { readCluster, type Connection } from '../../connection.js';
import { HOLD_LABEL, isHeld } from '../model/index.js';

/** Pauses or resumes all automation. Returns whether it was paused before. */
export function setHold(connection: Connection, holds: boolean): Promise<boolean> {
  const { control, call, clock } = connection;
  return onLatest(
    () => readCluster(connection),
    async (cluster) => {
      if (isHeld(cluster) === holds) return holds;
      const since = holds ? new Date(clock.nowMs()).toISOString() : undefined;
      const spec = withLabels(cluster.spec ?? create(ClusterSpecSchema), { [HOLD_LABEL]: since });
      await control.updateCluster({ clusterId: cluster.id, clusterVersion: cluster.meta?.version, spec }, call);
      return !holds;
    },
  );
}
