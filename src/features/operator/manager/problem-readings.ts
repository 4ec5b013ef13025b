import type { ProblemReport } from '../../../api/index.js';
import { gauge, type Reading } from '../../../manager/metrics/index.js';
import type { Store } from '../../../store/index.js';

/** One reading for each node that has network problems. */
export function problemReadings(reports: ReadonlyMap<string, ProblemReport>, store: Store): readonly Reading[] {
  return store.view((tx) =>
    [...reports].map(([nodeId, { total }]) => {
      const labels = { node_id: nodeId, node: tx.get('node', nodeId)?.description?.hostname ?? '' };
      return gauge('swarm_node_network_problems', 'Things that a node cannot set up for its networks.', total, labels);
    }),
  );
}
