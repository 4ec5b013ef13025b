import type { Cluster } from '../api/index.js';
import type { Logger } from '../base/index.js';
import { ExternalCa, urlsFor, type ExternalCaDeps } from './external-ca.js';
import { RootCa, wantedRoot, type CertificateDeps, type CertificateSigner } from './root-ca.js';
import { localSigner } from './signing.js';

export interface ClusterSignerDeps extends CertificateDeps {
  readonly log: Logger;
  /** For external CAs; undefined if they cannot be used. */
  readonly external?: Pick<ExternalCaDeps, 'https' | 'identity'>;
}

/**
 * The cluster's signer: external CAs for the wanted root if there are any, else the key in the cluster object. Source:
 * SwarmKit.
 */
export async function clusterSigner(
  { spec, rootCa }: Pick<Cluster, 'spec'> & { readonly rootCa: NonNullable<Cluster['rootCa']> },
  deps: ClusterSignerDeps,
  nowMs: number,
): Promise<{ readonly root: RootCa; readonly signer: CertificateSigner }> {
  const root = await RootCa.fromApi(deps, rootCa, nowMs);
  const { external, crypto, log } = deps;
  const urls = urlsFor(spec?.caConfig?.externalCas ?? [], wantedRoot(rootCa), rootCa);
  if (external === undefined || urls.length === 0) return { root, signer: localSigner(root, deps) };
  // During a rotation, the service's certificate may come from either root.
  const rootsPem = [rootCa.caCert, rootCa.rootRotation?.caCert ?? new Uint8Array()].map(textOf).join('\n');
  return { root, signer: new ExternalCa({ urls, rootsPem, root }, { ...external, crypto, log }) };
}

function textOf(pem: Uint8Array): string {
  return new TextDecoder().decode(pem);
}
