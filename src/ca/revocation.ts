import type { Cluster } from '../api/index.js';
import type { AuthorizationView } from '../rpc/index.js';
import type { Store } from '../store/index.js';

/** Whether the node was removed, so that its certificate is no longer accepted. */
export function isRevoked(cluster: Cluster | undefined, nodeId: string): boolean {
  return cluster !== undefined && Object.hasOwn(cluster.blacklistedCertificates, nodeId);
}

/** The data for authorizing callers, read from the committed state on each use. */
export function authorizationView(store: Store, clusterId: string): AuthorizationView {
  return {
    clusterId,
    isRevoked: (nodeId) =>
      isRevoked(
        store.view((tx) => tx.get('cluster', clusterId)),
        nodeId,
      ),
  };
}
