import { X509Certificate } from 'node:crypto';

import {
  BlacklistedCertificateSchema,
  create,
  msFromTimestamp,
  timestampFromMs,
  type BlacklistedCertificate,
  type Cluster,
  type Node,
} from '../../api/index.js';

/** A removed node stays refused until its certificate has been expired for this long: 7 days. Source: SwarmKit. */
export const EXPIRED_CERTIFICATE_GRACE_MS = 7 * 24 * 3_600_000;

type Blacklist = Cluster['blacklistedCertificates'];

/** The cluster with the node's certificate on its blacklist, where it stays until some time after it expires. */
export function withRemoved(cluster: Cluster, node: Node, nowMs: number): Cluster {
  const expiryMs = certificateExpiryMs(node.certificate?.certificate);
  const entry = create(
    BlacklistedCertificateSchema,
    expiryMs === undefined ? {} : { expiry: timestampFromMs(expiryMs) },
  );
  const blacklistedCertificates = { ...cluster.blacklistedCertificates, [node.id]: entry };
  return { ...cluster, blacklistedCertificates: unexpired(blacklistedCertificates, nowMs) };
}

/** Drops the entries that no longer matter. Entries without an expiry stay forever. */
export function unexpired(blacklist: Readonly<Record<string, BlacklistedCertificate>>, nowMs: number): Blacklist {
  return Object.fromEntries(
    Object.entries(blacklist).filter(
      ([, { expiry }]) => expiry === undefined || msFromTimestamp(expiry) + EXPIRED_CERTIFICATE_GRACE_MS >= nowMs,
    ),
  );
}

/** When a PEM certificate expires; undefined when there is none or it cannot be read. */
function certificateExpiryMs(pem: Uint8Array | undefined): number | undefined {
  if (pem === undefined || pem.length === 0) return undefined;
  try {
    const expiryMs = Date.parse(new X509Certificate(pem).validTo);
    return Number.isNaN(expiryMs) ? undefined : expiryMs;
  } catch {
    return undefined;
  }
}
