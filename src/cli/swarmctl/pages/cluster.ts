import { ExternalCA_CAProtocol, type Cluster, type Node } from '../../../api/index.js';
import { humanSize } from '../../../base/index.js';
import { HOLD_LABEL } from '../../../features/automation/model/index.js';
import { KEEP_IMAGES_LABEL, keepImagesMs } from '../../../features/disks/model/index.js';
import { defaultNetworkOptions, optionTexts } from '../../../features/encryption/model/index.js';
import { keepLogsText, logLimits } from '../../../features/logs/model/limits.js';
import { ago, humanDuration } from '../render/human.js';
import { entry, section, type PageLine } from '../render/page.js';
import { driverLines } from './driver.js';
import { managersSection } from './managers.js';

/**
 * The page about the cluster. @param health names and states of the services of this manager that have health checks.
 */
export function clusterPage(
  cluster: Cluster,
  health: readonly (readonly [service: string, state: string])[],
  managers: readonly Node[],
  nowMs: number,
): readonly PageLine[] {
  const { spec, rootCa } = cluster;
  return [
    ...entry(0, 'ID', cluster.id),
    ...entry(0, 'Name', spec?.annotations?.name),
    ...entry(0, 'Created', ago(cluster.meta?.createdAt, nowMs)),
    ...entry(0, 'On hold since', spec?.annotations?.labels[HOLD_LABEL]),
    ...section(
      0,
      'Health',
      health.flatMap(([service, state]) => entry(1, service, state)),
    ),
    ...managersSection(managers),
    ...section(0, 'Orchestration settings', [
      ...entry(1, 'Task history entries', spec?.orchestration?.taskHistoryRetentionLimit),
      ...entry(1, 'Keep images', keepImagesMs(cluster) > 0 ? spec?.annotations?.labels[KEEP_IMAGES_LABEL] : 'forever'),
      ...entry(1, 'Keep logs', `${keepLogsText(spec)}, up to ${humanSize(BigInt(logLimits(spec).bytesMax))}`),
    ]),
    ...section(0, 'Dispatcher settings', [
      ...entry(1, 'Heartbeat period', humanDuration(spec?.dispatcher?.heartbeatPeriod)),
    ]),
    ...section(0, 'Raft settings', [
      ...entry(1, 'Snapshot interval', spec?.raft?.snapshotInterval),
      ...entry(1, 'Heartbeat tick', spec?.raft?.heartbeatTick),
      ...entry(1, 'Election tick', spec?.raft?.electionTick),
    ]),
    ...section(0, 'Certificate authority settings', [
      ...entry(1, 'Certificate validity', humanDuration(spec?.caConfig?.nodeCertExpiry)),
      ...(spec?.caConfig?.externalCas ?? []).flatMap(({ protocol, url }) =>
        entry(1, 'External CA', `${(ExternalCA_CAProtocol[protocol] ?? '').toLowerCase()} ${url}`),
      ),
      ...entry(1, 'Root digest', rootCa?.caCertHash),
      ...entry(1, 'Root rotation', rootCa?.rootRotation === undefined ? '' : 'in progress: see swarmctl cluster ca'),
    ]),
    ...section(0, 'Join tokens', [
      ...entry(1, 'Worker', rootCa?.joinTokens?.worker),
      ...entry(1, 'Manager', rootCa?.joinTokens?.manager),
    ]),
    ...entry(0, 'Managers locked', spec?.encryptionConfig?.autoLockManagers === true ? 'yes' : 'no'),
    ...entry(0, 'Address pools', cluster.defaultAddressPool.join(', ')),
    ...entry(0, 'Subnet size', cluster.subnetSize),
    ...entry(0, 'Data path port', cluster.VXLANUDPPort),
    ...entry(0, 'Network options', optionTexts(defaultNetworkOptions(cluster)).join(', ') || 'none'),
    ...section(0, 'Default log driver', driverLines(1, spec?.taskDefaults?.logDriver)),
  ];
}
