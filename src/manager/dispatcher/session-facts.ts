import { equals } from '@bufbuild/protobuf';

import {
  EncryptionKeySchema,
  WeightedPeerSchema,
  type Cluster,
  type EncryptionKey,
  type NetworkNews,
  type WeightedPeer,
} from '../../api/index.js';
import { sameBytes } from '../../base/index.js';
import { managersSecretOf } from './network-news.js';

/** The managers that agents are told about. */
export interface ManagersSource {
  /** All managers with their weights. */
  current(): readonly WeightedPeer[];
  /** Calls the listener after every change, until disposed. */
  subscribe(listener: () => void): Disposable;
}

/** The part of every session message that is the same for all nodes. */
export interface SessionFacts {
  readonly managers: readonly WeightedPeer[];
  readonly networkBootstrapKeys: readonly EncryptionKey[];
  readonly rootCa: Uint8Array;
  readonly networkNews: NetworkNews;
  /** It is not sent. Each node's own key in the news is derived from it. */
  readonly managersSecret: string;
}

/**
 * The facts after a change, or the old object if nothing changed for agents. Ignores an empty list of managers, because
 * agents forget every manager that a message does not contain.
 */
export function nextFacts(old: SessionFacts, next: SessionFacts): SessionFacts {
  const managers = next.managers.length === 0 ? old.managers : next.managers;
  const same =
    sameList(old.managers, managers, (left, right) => equals(WeightedPeerSchema, left, right)) &&
    sameList(old.networkBootstrapKeys, next.networkBootstrapKeys, (left, right) =>
      equals(EncryptionKeySchema, left, right),
    ) &&
    sameBytes(old.rootCa, next.rootCa) &&
    old.networkNews === next.networkNews &&
    old.managersSecret === next.managersSecret;
  return same ? old : { ...next, managers };
}

/** The current facts. The manager's own root is used only when the cluster has none. */
export function currentFacts(
  cluster: Cluster | undefined,
  managers: readonly WeightedPeer[],
  ownRoot: () => Uint8Array,
  networkNews: NetworkNews,
): SessionFacts {
  const clusterRoot = cluster?.rootCa?.caCert;
  return {
    managers,
    networkBootstrapKeys: cluster?.networkBootstrapKeys ?? [],
    rootCa: clusterRoot !== undefined && clusterRoot.length > 0 ? clusterRoot : ownRoot(),
    networkNews,
    managersSecret: managersSecretOf(cluster),
  };
}

function sameList<T>(left: readonly T[], right: readonly T[], same: (left: T, right: T) => boolean): boolean {
  if (left === right) return true;
  return left.length === right.length && left.every((item, at) => same(item, right[at] as T));
}
