import type { ExternalCA } from '../../api/index.js';
import type { DashboardFlags } from './dashboard.js';
import type { AccessFlags, EngineTlsFlags } from './engine-access.js';
import type { ObservationFlags } from './observation.js';
import type { RaftFlags } from './raft-timing.js';
import type { UserFlags } from './users.js';
import type { SecretFlags } from './secret-files.js';

export interface DaemonFlags
  extends RaftFlags,
    ObservationFlags,
    SecretFlags,
    AccessFlags,
    UserFlags,
    EngineTlsFlags,
    DashboardFlags {
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error' | 'silent';
  readonly logFormat: 'auto' | 'text' | 'json';
  readonly stateDir: string;
  readonly hostname?: string;
  readonly joinAddr?: string;
  readonly listenRemoteApi: string;
  readonly advertiseRemoteApi?: string;
  readonly listenControlApi?: string;
  readonly engineApi?: string;
  readonly defaultAdvertiseAddr?: string;
  readonly executor: 'process' | 'docker';
  readonly engineAddr: string;
  readonly genericNodeResources?: string;
  readonly allowDevice?: readonly string[];
  readonly allowGpus?: boolean;
  readonly allowPrivileged?: boolean;
  readonly label: readonly string[];
  readonly csiPlugin: readonly string[];
  readonly externalCa: readonly ExternalCA[];
  readonly autolock?: boolean;
  readonly forceNewCluster?: boolean;
  readonly importDocker?: string;
  readonly restore?: string;
  readonly restoreKey?: string;
  readonly restoreKeyFile?: string;
  readonly gossipRelay: boolean;
  readonly exec: boolean;
  readonly overlayNetworks: boolean;
}
