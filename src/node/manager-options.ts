import { NodeSpec_Availability, type RootCA } from '../api/index.js';
import { isUnspecifiedHost, parseIp, splitHostPort } from '../base/index.js';
import { isPublicHost } from '../features/encryption/model/public-hosts.js';
import type { ManagerOptions } from '../manager/index.js';
import type { NodeOptions } from './options.js';

/** The options for the node's manager. @param newRootCa set if the node creates a new cluster. */
export function managerOptions(
  options: NodeOptions,
  newRootCa: RootCA | undefined,
  hostAddress: (isNewCluster: boolean) => string,
): ManagerOptions {
  const { snapshotIntervalEntries, keepEntriesForSlowFollowers: keptEntries, timing } = options;
  return {
    stateDir: options.stateDir,
    listenAddr: options.listenRemoteApi,
    advertiseAddr: options.advertiseRemoteApi ?? advertiseDefault(options, () => hostAddress(newRootCa !== undefined)),
    controlSocket: options.listenControlApi,
    availability: options.availability ?? NodeSpec_Availability.ACTIVE,
    forceNewCluster: options.forceNewCluster ?? false,
    ...(newRootCa === undefined ? {} : { newCluster: newCluster(options, newRootCa, hostAddress) }),
    ...(snapshotIntervalEntries === undefined ? {} : { snapshotIntervalEntries }),
    ...(keptEntries === undefined ? {} : { keptEntries }),
    ...(timing === undefined ? {} : { timing }),
  };
}

/** The address from which a new cluster must send the containers' packets encrypted. Undefined if it need not. */
export function encryptedHost(
  options: NodeOptions,
  hostAddress: (isNewCluster: boolean) => string,
): string | undefined {
  const { host } = splitHostPort(options.advertiseRemoteApi ?? advertiseDefault(options, () => hostAddress(true)));
  const dataHost = options.dataPathAddr || host;
  return (options.encrypt ?? [host, dataHost].some(isPublicHost)) ? dataHost : undefined;
}

/** The address that a joining node was given for the containers' packets. Empty: the one that the leader sees. */
export function givenDataHost({ dataPathAddr, advertiseRemoteApi }: NodeOptions): string {
  const host = dataPathAddr || (advertiseRemoteApi === undefined ? '' : splitHostPort(advertiseRemoteApi).host);
  return parseIp(host) === undefined || isUnspecifiedHost(host) ? '' : host;
}

function newCluster(
  options: NodeOptions,
  rootCa: RootCA,
  hostAddress: (isNewCluster: boolean) => string,
): NonNullable<ManagerOptions['newCluster']> {
  return {
    rootCa,
    encrypt: encryptedHost(options, hostAddress) === undefined ? options.encrypt : true,
    autoLock: options.autoLockManagers ?? false,
    defaultAddressPool: options.defaultAddressPool ?? [],
    subnetSize: options.subnetSize ?? 0,
    dataPathPort: options.dataPathPort ?? 0,
    externalCas: options.externalCas ?? [],
  };
}

/**
 * The listen address. If it is unspecified, the host's own address replaces it. A joining node leaves it open: the
 * leader uses the source address of its calls.
 */
function advertiseDefault({ listenRemoteApi, joinAddr }: NodeOptions, hostAddress: () => string): string {
  const match = /^(?:0\.0\.0\.0|\[::\]|):(\d+)$/.exec(listenRemoteApi);
  if (match === null || joinAddr !== undefined) return listenRemoteApi;
  const host = hostAddress();
  return `${host.includes(':') ? `[${host}]` : host}:${match[1] ?? ''}`;
}
