import type { RootCA } from '../api/index.js';
import { NodeSpec_Availability } from '../api/index.js';
import { Code, SwarmError, type Clock, type Disk, type Logger, type Random } from '../base/index.js';
import {
  CertificateClient,
  joinTokenIn,
  loadSecurity,
  type CaConnector,
  type KeyFiles,
  type SecurityConfig,
  type WebCrypto,
} from '../ca/index.js';
import type * as ManagerCode from './manager-code.js';
import { encryptedHost, givenDataHost } from './manager-options.js';
import type { NodeOptions } from './options.js';

export interface Identity {
  readonly security: SecurityConfig;
  /** Set if this node creates a new cluster: the root with its key, which is stored nowhere else yet. */
  readonly newRootCa: RootCA | undefined;
  /** Whether the identity was on disk, so that this node has been part of its cluster before. */
  readonly isKnown: boolean;
}

export interface IdentityDeps {
  readonly keyFiles: KeyFiles;
  readonly disk: Disk;
  readonly crypto: WebCrypto;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly connector: CaConnector;
  readonly hostAddress: (isNewCluster: boolean) => string;
  readonly requireEsp?: ((host: string) => Promise<void>) | undefined;
  readonly loadManager: () => Promise<typeof ManagerCode>;
}

/**
 * Loads the node's identity. If there is none, it joins a cluster with the token. Without an address to join, it
 * creates a new cluster.
 */
export async function obtainIdentity(options: NodeOptions, deps: IdentityDeps, signal: AbortSignal): Promise<Identity> {
  const nowMs = deps.clock.nowMs();
  const loaded = await loadSecurity(deps.keyFiles, deps, { nowMs, allowExpired: options.forceNewCluster === true });
  if (loaded.kind === 'loaded') return { security: loaded.security, newRootCa: undefined, isKnown: true };
  if (options.joinAddr === undefined) {
    if (options.joinToken !== undefined) {
      throw new SwarmError(
        Code.INVALID_ARGUMENT,
        'joinToken: a token is only valid with joinAddr, the address of a manager',
      );
    }
    const host = encryptedHost(options, deps.hostAddress);
    if (host !== undefined) await deps.requireEsp?.(host);
    const { createCluster } = await deps.loadManager();
    const { security, rootCa } = await createCluster({ nowMs, fips: false }, deps);
    deps.log.info({ 'node.id': security.peer.nodeId, 'cluster.id': security.peer.clusterId }, 'created a new cluster');
    return { security, newRootCa: rootCa, isKnown: false };
  }
  const client = new CertificateClient({ fips: false }, deps);
  const known = loaded.kind === 'no-certificate' ? loaded.root : undefined;
  const request = {
    token: joinTokenIn(options.joinToken ?? ''),
    availability: options.availability ?? NodeSpec_Availability.ACTIVE,
    dataHost: givenDataHost(options),
  };
  return { security: await client.join(request, known, signal), newRootCa: undefined, isKnown: false };
}
