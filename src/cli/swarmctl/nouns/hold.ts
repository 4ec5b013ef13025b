import { onLatest, create, AnnotationsSchema, ClusterSpecSchema, type Cluster } from '../../../api/index.js';
import { HOLD_LABEL, isHeld } from '../../../features/automation/model/index.js';
import type { Noun } from '../program.js';
import type { Session } from '../session.js';

/** Adds `cluster hold` and `cluster release`. */
export function addHold(noun: Noun, find: (session: Session) => Promise<Cluster>): void {
  noun.command({ usage: 'hold', description: 'Pause all automation, until release' }, async (session) => {
    const before = await setHold(session, find, new Date(session.clock.nowMs()).toISOString());
    await session.note(before ? 'It was on hold already.' : 'On hold. To go on: swarmctl cluster release');
  });
  noun.command({ usage: 'release', description: 'Resume automation' }, async (session) => {
    const before = await setHold(session, find, undefined);
    await session.note(before ? 'Released.' : 'It was not on hold.');
  });
}

/** Returns whether the cluster was on hold before. */
function setHold(
  session: Session,
  find: (session: Session) => Promise<Cluster>,
  since: string | undefined,
): Promise<boolean> {
  return onLatest(
    () => find(session),
    async (cluster) => {
      const wasHeld = isHeld(cluster);
      if (wasHeld === (since !== undefined)) return wasHeld;
      const spec = cluster.spec ?? create(ClusterSpecSchema);
      const annotations = spec.annotations ?? create(AnnotationsSchema);
      const { [HOLD_LABEL]: _, ...others } = annotations.labels;
      const labels = since === undefined ? others : { ...others, [HOLD_LABEL]: since };
      await session.control.updateCluster(
        {
          clusterId: cluster.id,
          clusterVersion: cluster.meta?.version,
          spec: { ...spec, annotations: { ...annotations, labels } },
        },
        session.call,
      );
      return wasHeld;
    },
  );
}
