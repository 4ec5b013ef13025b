import { create, NodeRole, RootCASchema, type RootCA } from '../api/index.js';
import { Code, newId, refusal, SwarmError, NEVER, type Random } from '../base/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import { peerIdentityOf, parseCertificates } from './certificate.js';
import { FIPS_PREFIX } from './fips.js';
import { generateJoinToken } from './join-token.js';
import type { Kek, KeyFiles } from './key-files.js';
import { generateKey } from './keys.js';
import { createCsr } from './node-csr.js';
import { MANAGER_ROLE } from './roles.js';
import { NODE_VALIDITY_DEFAULT_MS, type RootCa, type CertificateDeps, type CertificateSigner } from './root-ca.js';
import { checkCredentials, SecurityConfig, type Credentials } from './security-config.js';
import { createRootCa, localSigner } from './signing.js';

/** The root CA of a cluster object, with new join tokens. @param caKeyPem undefined if an external CA signs. */
export function createRootCaMessage(
  root: { readonly bundle: Uint8Array; readonly digest: string },
  caKeyPem: string | undefined,
  options: { readonly random: Random; readonly fips: boolean },
): RootCA {
  return create(RootCASchema, {
    caCert: root.bundle,
    caKey: new TextEncoder().encode(caKeyPem ?? ''),
    caCertHash: `sha256:${root.digest}`,
    joinTokens: {
      worker: generateJoinToken(root.digest, options.random, options),
      manager: generateJoinToken(root.digest, options.random, options),
    },
  });
}

/** Replaces the join token of one role. Nodes that have already joined are not affected. */
export function rotateJoinToken(
  rootCa: RootCA,
  role: NodeRole,
  options: { readonly random: Random; readonly fips: boolean },
): RootCA {
  const tokens = rootCa.joinTokens;
  if (tokens === undefined || rootCa.caCertHash === '') {
    throw refusal('the cluster has no root CA yet');
  }
  const token = generateJoinToken(rootCa.caCertHash, options.random, options);
  return {
    ...rootCa,
    joinTokens: role === NodeRole.MANAGER ? { ...tokens, manager: token } : { ...tokens, worker: token },
  };
}

/** A new cluster, before its first manager has a store. */
export interface NewCluster {
  readonly security: SecurityConfig;
  /** For the cluster object. */
  readonly rootCa: RootCA;
}

/** Creates a root and a manager certificate for this node, and saves both. */
export async function createCluster(
  options: { readonly nowMs: number; readonly fips: boolean; readonly kek?: Kek },
  deps: CertificateDeps & { readonly keyFiles: KeyFiles },
): Promise<NewCluster> {
  const { root, keyPem } = await createRootCa(deps, options.nowMs);
  const clusterId = (options.fips ? FIPS_PREFIX : '') + newId(deps.random);
  const peer: PeerIdentity = { nodeId: newId(deps.random), role: MANAGER_ROLE, clusterId };
  const credentials = await issueLocally(root, peer, { ...deps, nowMs: options.nowMs });
  await deps.keyFiles.writeRoot(root.bundle);
  await deps.keyFiles.write(credentials.pair.certificatePem, credentials.pair.key, options.kek);
  const rootCa = createRootCaMessage(root, keyPem, { random: deps.random, fips: options.fips });
  return { security: new SecurityConfig(root, credentials), rootCa };
}

/** Creates a key and signs a certificate for it, with the root's key or another signer for that root. */
export async function issueLocally(
  root: RootCa,
  peer: PeerIdentity,
  deps: CertificateDeps & { readonly nowMs: number; readonly validityMs?: number },
  signer: CertificateSigner = localSigner(root, deps),
  signal: AbortSignal = NEVER,
): Promise<Credentials> {
  const key = await generateKey(deps.crypto);
  const csr = new TextEncoder().encode(await createCsr(deps.crypto, key));
  const validityMs = deps.validityMs ?? NODE_VALIDITY_DEFAULT_MS;
  const certificatePem = await signer.sign({ csr, subject: peer, validityMs, nowMs: deps.nowMs }, signal);
  const chain = parseCertificates(certificatePem, 'the node certificate');
  if (peerIdentityOf(chain[0])?.nodeId !== peer.nodeId) {
    throw new SwarmError(Code.INTERNAL, 'the new certificate names another node');
  }
  return checkCredentials(root, { certificatePem, chain, key }, { nowMs: deps.nowMs, allowExpired: false });
}
