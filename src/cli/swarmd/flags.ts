import type { ExternalCA } from '../../api/index.js';
import type { EngineTlsFlags } from '../../daemon/engine-access.js';
import type { DaemonSettings } from '../../daemon/settings.js';
import type { DashboardFlags } from './dashboard.js';
import type { ObservationFlags } from './observation.js';
import type { SecretFlags } from './secret-files.js';

export interface DaemonFlags extends DaemonSettings, ObservationFlags, SecretFlags, EngineTlsFlags, DashboardFlags {
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error' | 'silent';
  readonly logFormat: 'auto' | 'text' | 'json';
  readonly joinAddr?: string;
  readonly listenRemoteApi: string;
  readonly advertiseRemoteApi?: string;
  readonly listenControlApi?: string;
  readonly engineApi?: string;
  readonly executor: 'process' | 'docker';
  readonly externalCa: readonly ExternalCA[];
  readonly autolock?: boolean;
  readonly forceNewCluster?: boolean;
  readonly importDocker?: string;
  readonly restore?: string;
  readonly restoreKey?: string;
  readonly restoreKeyFile?: string;
}
