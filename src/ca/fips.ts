/** Prefix in the id of a cluster that requires FIPS mode. */
export const FIPS_PREFIX = 'FIPS.';

export function isFipsCluster(clusterId: string): boolean {
  return clusterId.startsWith(FIPS_PREFIX);
}
