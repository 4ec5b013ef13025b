import { ABILITY_LABEL_PREFIX, parseGenericResources, resourceKind } from '../../api/index.js';
import { invalid, refusal, type Disk } from '../../base/index.js';
import { GPU_RESOURCE } from '../../features/devices/model/index.js';
import type { DaemonFlags } from './flags.js';

/** Flags that a Docker command replaces when the Engine API is served. */
const SAID_THROUGH_ENGINE: readonly (readonly [flag: keyof DaemonFlags, name: string, command: string])[] = [
  ['externalCa', '--external-ca', 'docker swarm init --external-ca'],
  ['autolock', '--autolock', 'docker swarm init --autolock'],
  ['joinAddr', '--join-addr', 'docker swarm join'],
  ['joinToken', '--join-token', 'docker swarm join --token'],
  ['joinTokenFile', '--join-token-file', 'docker swarm join --token'],
];

/** The same for addresses. A restored backup still needs these flags. */
const ADDRESSES_THROUGH_ENGINE: typeof SAID_THROUGH_ENGINE = [
  ['listenRemoteApi', '--listen-remote-api', 'docker swarm init or join --listen-addr'],
  ['advertiseRemoteApi', '--advertise-remote-api', 'docker swarm init or join --advertise-addr'],
];

/** Flags about TLS of the Engine API. */
const TLS_FLAGS: readonly (keyof DaemonFlags)[] = ['tls', 'tlsverify', 'tlscacert', 'tlscert', 'tlskey'];

/** Pairs of flags that exclude each other. */
const EITHER: readonly (readonly [one: keyof DaemonFlags, other: keyof DaemonFlags, text: string])[] = [
  ['joinToken', 'joinTokenFile', '--join-token and --join-token-file: cannot be used together'],
  ['unlockKey', 'unlockKeyFile', '--unlock-key and --unlock-key-file: cannot be used together'],
];

/**
 * Refuses flags that have no effect in combination with the others.
 * @param isGiven whether a flag is on the command line, instead of having its default.
 * @throws SwarmError InvalidArgument that names the flag and the alternative.
 */
export function checkFlags(flags: DaemonFlags, isGiven: (flag: keyof DaemonFlags) => boolean): void {
  // A script may pass a variable that is not set. The current directory would get the state then.
  if (flags.stateDir === '') throw invalid('--state-dir: it is empty: name a directory');
  if (flags.listenControlApi === '') throw invalid('--listen-control-api: it is empty: name a path');
  if (flags.engineApi !== undefined) {
    const rules = [...SAID_THROUGH_ENGINE, ...(flags.restore === undefined ? ADDRESSES_THROUGH_ENGINE : [])];
    for (const [flag, name, command] of rules) {
      if (isGiven(flag)) throw invalid(`${name}: with --engine-api, ${command} sets it`);
    }
  } else if (isGiven('defaultAdvertiseAddr')) {
    throw invalid('--default-advertise-addr: only valid with --engine-api; otherwise --advertise-remote-api sets it');
  }
  for (const [one, other, text] of EITHER) if (isGiven(one) && isGiven(other)) throw invalid(text);
  checkAccess(flags, isGiven);
  checkDashboard(flags, isGiven);
  checkAllowed(flags, isGiven);
  if (flags.joinAddr === undefined && (isGiven('joinToken') || isGiven('joinTokenFile'))) {
    throw invalid('--join-token: only valid with --join-addr, the address of a manager');
  }
  if (flags.joinAddr !== undefined) {
    if (isGiven('externalCa')) throw invalid('--external-ca and --join-addr: the cluster that is joined has its own');
    if (isGiven('encrypt')) throw invalid('--no-encrypt and --join-addr: the cluster that is joined decides it');
    if (isGiven('autolock')) throw invalid('--autolock and --join-addr: the cluster that is joined decides it');
  }
  if (flags.importDocker !== undefined) {
    if (flags.joinAddr !== undefined) throw invalid('--import-docker and --join-addr: cannot be used together');
    if (flags.restore !== undefined) throw invalid('--import-docker and --restore: cannot be used together');
    if (!isGiven('executor')) {
      throw invalid(
        '--import-docker: the tasks of this node are containers: add --executor docker; or --executor process, which ' +
          'runs their commands on this machine itself',
      );
    }
  }
  if (flags.executor !== 'docker' && isGiven('engineAddr')) {
    throw invalid('--engine-addr: only valid with --executor docker');
  }
  if (isGiven('engineCertPath') && !isTcp(flags.engineAddr)) {
    throw invalid('--engine-cert-path: only valid with --engine-addr tcp://…');
  }
}

function checkDashboard({ listenDashboard }: DaemonFlags, isGiven: (flag: keyof DaemonFlags) => boolean): void {
  const flag = (['dashboardCert', 'dashboardKey', 'dashboardOrigin'] as const).find(isGiven);
  if (flag === undefined) return;
  if (listenDashboard === undefined) {
    throw invalid(
      `--${flag.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`)}: only valid with --listen-dashboard`,
    );
  }
  if (isGiven('dashboardCert') !== isGiven('dashboardKey')) {
    throw invalid('--dashboard-cert and --dashboard-key: must be used together');
  }
}

function checkAllowed(flags: DaemonFlags, isGiven: (flag: keyof DaemonFlags) => boolean): void {
  if (flags.label.some((label) => label.startsWith(ABILITY_LABEL_PREFIX))) {
    throw invalid(
      `--label: swarmd sets ${ABILITY_LABEL_PREFIX}* itself: use --allow-device, --allow-gpus or --allow-privileged`,
    );
  }
  for (const flag of (['allowDevice', 'allowGpus', 'allowPrivileged'] as const).filter(isGiven)) {
    const name = flag.replace('allow', '--allow-').toLowerCase();
    if (flags.executor !== 'docker') throw invalid(`${name}: only valid with --executor docker`);
    if (flag !== 'allowPrivileged' && isTcp(flags.engineAddr)) {
      throw invalid(`${name}: swarmd sees only the devices of this machine: use --engine-addr unix://…`);
    }
  }
  const kinds = parseGenericResources(flags.genericNodeResources ?? '').map(resourceKind);
  if (isGiven('allowGpus') && kinds.includes(GPU_RESOURCE)) {
    throw invalid(`--allow-gpus offers the resource ${GPU_RESOURCE} itself: take it out of --generic-node-resources`);
  }
}

function checkAccess({ engineApi = '' }: DaemonFlags, isGiven: (flag: keyof DaemonFlags) => boolean): void {
  if (isGiven('listenUsers') && engineApi === '') throw invalid('--listen-users: only valid with --engine-api');
  if (isGiven('usersName') && !isGiven('listenUsers')) throw invalid('--users-name: only valid with --listen-users');
  if (isGiven('engineApiGroup') && !engineApi.startsWith('unix:')) {
    throw invalid('--engine-api-group: only valid with --engine-api unix://…');
  }
  const tls = TLS_FLAGS.find(isGiven);
  if (tls === undefined) return;
  if (!isTcp(engineApi)) throw invalid(`--${tls}: only valid with --engine-api tcp://…`);
  if (!isGiven('tls') && !isGiven('tlsverify')) throw invalid(`--${tls}: add --tlsverify, or --tls to check no client`);
}

/** Whether an address is on the network instead of a local socket. */
export function isTcp(address: string): boolean {
  return address.startsWith('tcp://') || address.startsWith('http://');
}

/**
 * Refuses to force a new cluster without existing state: a mistyped directory would otherwise start an empty cluster.
 * @param nodeDir directory of the node's state.
 */
export async function checkForcedState(
  { forceNewCluster }: DaemonFlags,
  nodeDir: string,
  disk: Pick<Disk, 'exists'>,
): Promise<void> {
  if (forceNewCluster !== true || (await disk.exists(`${nodeDir}/raft`))) return;
  throw refusal(`--force-new-cluster: ${nodeDir} holds no state of a manager to continue with: check --state-dir`);
}
