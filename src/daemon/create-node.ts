import { isLoopbackHost, splitHostPort } from '../base/index.js';
import { Node, type NodeDeps, type NodeOptions } from '../node/index.js';
import { overlayObstacle } from '../platform/network/obstacle.js';
import type { DaemonSettings } from './settings.js';
import { RelayingNode } from './relaying-node.js';

/** Flags that determine whether this node takes part in the gossip about networks. */
export type NetworkFlags = Pick<DaemonSettings, 'gossipRelay' | 'overlayNetworks' | 'executor' | 'engineAddr'>;

/**
 * Creates the node. It relays the gossip of Docker engines, unless it takes part in the gossip itself or the user
 * disabled the relay.
 */
export function createNode(
  flags: NetworkFlags & Pick<DaemonSettings, 'exec' | 'encrypt'>,
  given: NodeOptions,
  deps: NodeDeps,
): Node {
  const options = { ...given, noExec: !flags.exec, ...(flags.encrypt === false && { encrypt: false }) };
  const { gossipRelay } = flags;
  const isWanted =
    typeof gossipRelay === 'boolean' ? gossipRelay : !isLoopbackHost(splitHostPort(given.listenRemoteApi).host);
  const relays = isWanted && overlayRefusal(flags) !== undefined;
  return relays ? new RelayingNode(options, deps) : new Node(options, deps);
}

/** Why this node cannot join networks that span nodes; undefined if it can. */
export function overlayRefusal(flags: NetworkFlags): string | undefined {
  return flagRefusal(flags) ?? overlayObstacle();
}

/** The part of that which the user has chosen. */
export function flagRefusal({ overlayNetworks, executor, engineAddr }: NetworkFlags): string | undefined {
  if (executor !== 'docker') return 'networks between nodes are for containers: --executor docker';
  if (!overlayNetworks) return '--no-overlay-networks is given';
  return engineAddr.startsWith('unix:') ? undefined : 'networks between nodes need an engine on this machine';
}
