import {
  Mount_Type,
  containerOfSpec,
  msFromTimestamp,
  nameOf,
  VolumeSpec_VolumeAvailability,
  volumeState,
  type BackupTestStatus,
  type DataVolume,
  type Mount,
  type Service,
  type StandbyStatus,
  type Volume,
} from '../api/index.js';
import { unlessUnknown } from '../features/leader-abilities.js';
import { runOf } from '../specs/job-kinds.js';
import { callOf, type Manager } from './manager.js';
import type { VolumeRow } from './model/inventory.js';
import type { Swarm } from './model/swarm.js';

/** Open pages ask every few seconds, and measuring a volume reads all its directories. */
const SIZE_AGE_MS_MAX = 5 * 60_000;

interface Use {
  readonly service: Service;
  readonly mount: Mount;
}

/** Cluster volumes, recorded ones, and the named volumes that services mount. Managers know no others. */
export async function volumeRows(
  { control, data }: Manager,
  swarm: Swarm,
  signal: AbortSignal,
): Promise<readonly VolumeRow[]> {
  const call = callOf({ signal });
  const [{ services }, cluster, local] = await Promise.all([
    control.listServices({}, call),
    // Engines before Docker 23 have no cluster volumes.
    control.listVolumes({}, call).catch(unlessUnknown),
    data.listData({ ageMsMax: SIZE_AGE_MS_MAX }, call).catch(unlessUnknown),
  ]);
  const clusterUses = usesBySource(services, Mount_Type.CLUSTER);
  const namedUses = new Map(usesBySource(services, Mount_Type.VOLUME));
  const recorded = local?.volumes ?? [];
  for (const { name } of recorded) namedUses.delete(name);
  return [
    ...(cluster?.volumes ?? []).map((volume) => clusterRow(volume, clusterUses)),
    ...recorded.map(recordedRow),
    ...[...namedUses].map(([name, uses]) => namedRow(name, uses, swarm)),
  ];
}

function usesBySource(services: readonly Service[], type: Mount_Type): ReadonlyMap<string, readonly Use[]> {
  const uses = services.flatMap((service) => {
    const mounts = containerOfSpec(service.spec?.task)?.mounts ?? [];
    return mounts.filter((mount) => mount.type === type && mount.source !== '').map((mount) => ({ service, mount }));
  });
  return Map.groupBy(uses, ({ mount }) => mount.source);
}

function clusterRow(volume: Volume, uses: ReadonlyMap<string, readonly Use[]>): VolumeRow {
  const { id, spec, volumeInfo, publishStatus } = volume;
  const name = spec?.annotations?.name ?? id;
  return {
    id,
    name,
    driver: spec?.driver?.name ?? '',
    cluster: {
      state: volumeState(volume),
      availability: (VolumeSpec_VolumeAvailability[spec?.availability ?? 0] ?? '').toLowerCase(),
      bytes: Number(volumeInfo?.capacityBytes ?? 0n),
    },
    services: usersOf([name, `group:${spec?.group ?? ''}`].flatMap((source) => uses.get(source) ?? [])),
    nodes: publishStatus.map(({ nodeId }) => nodeId),
  };
}

function recordedRow(volume: DataVolume): VolumeRow {
  const { name, nodeId, hostname, state, isUnavailable, sizeBytes, sizeNote, backupJob: job } = volume;
  const size = { bytes: Number(sizeBytes ?? 0n), atMs: msFromTimestamp(volume.measuredAt) };
  const backup = { job: job ?? '', succeededMs: msFromTimestamp(volume.backedUpAt), hasFailed: volume.hasBackupFailed };
  return {
    id: `recorded ${name}`,
    name,
    driver: 'local',
    data: {
      state,
      isUnavailable,
      hostname,
      sizeNote,
      ...(sizeBytes !== undefined && { size }),
      ...(job !== undefined && { backup }),
      ...(volume.standby && { standby: standbyDetail(volume.stack, volume.standby) }),
      ...(volume.backupTest && { test: testDetail(volume.backupTest) }),
    },
    services: volume.services,
    nodes: [nodeId],
  };
}

function standbyDetail(stack: string, { hostname, at, note, isNeeded }: StandbyStatus) {
  return { stack, hostname, atMs: msFromTimestamp(at), note, isNeeded };
}

function testDetail({ restoredAt, hasFailed, isOff, isRequested, postponed }: BackupTestStatus) {
  return { restoredMs: msFromTimestamp(restoredAt), hasFailed, isOff, isRequested, postponed };
}

function namedRow(name: string, uses: readonly Use[], swarm: Swarm): VolumeRow {
  const drivers = uses.map(({ mount }) => mount.volumeOptions?.driverConfig?.name || 'local');
  const slots = uses.flatMap(({ service }) => {
    const row = swarm.services.get(service.id);
    return row === undefined ? [] : swarm.summary(row).slots;
  });
  // While a task waits for a node, the data are where the one before it ran.
  const nodes = [
    ...new Set(
      slots.flatMap(({ present, earlier }) => [present, ...earlier].find(({ node }) => node !== '')?.node ?? []),
    ),
  ];
  return { id: `named ${name}`, name, driver: [...new Set(drivers)].join(', '), services: usersOf(uses), nodes };
}

function usersOf(uses: readonly Use[]): readonly string[] {
  return [...new Set(uses.map(({ service }) => runOf(service) ?? nameOf(service)))];
}
