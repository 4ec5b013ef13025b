import { ClusterSpecSchema, type ClusterSpec } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { missing } from './errors.js';
import { checkKnownValues } from './known-values.js';
import { validDurationNs, validateNotNegative } from './validate-duration.js';

/** Name of the only cluster object. Source: SwarmKit. */
export const CLUSTER_NAME = 'default';

/** Shortest validity of a node certificate: 1 h. Source: SwarmKit. */
const CERTIFICATE_EXPIRY_MIN_NS = 3_600_000_000_000n;

/** Refuses invalid cluster settings. Does not check a CA rotation. */
export function validateClusterSpec(spec: ClusterSpec | undefined): asserts spec is ClusterSpec {
  if (spec === undefined) throw missing('spec');
  const expiry = spec.caConfig?.nodeCertExpiry;
  if (expiry !== undefined && validDurationNs('ca_config.node_cert_expiry', expiry) < CERTIFICATE_EXPIRY_MIN_NS) {
    throw invalid('minimum certificate expiry time is: 1h0m0s');
  }
  for (const { secret } of spec.acceptancePolicy?.policies ?? []) {
    if (secret !== undefined && secret.alg.toLowerCase() !== 'bcrypt') {
      throw invalid(`hashing algorithm is not supported: ${secret.alg}`);
    }
  }
  validateNotNegative(
    'dispatcher.heartbeat_period',
    spec.dispatcher?.heartbeatPeriod,
    'heartbeat time period cannot be a negative duration',
  );
  if (spec.annotations?.name !== CLUSTER_NAME) throw invalid('modification of cluster name is not allowed');
  checkKnownValues(ClusterSpecSchema, spec);
}
