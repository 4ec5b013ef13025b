import {
  create,
  DataVolumeSchema,
  LeftDatabaseSchema,
  nameOf,
  timestampFromMs,
  VolumeTrouble,
  type DataRecord,
  type DataVolume,
  type LeftDatabase,
  type ListDataRequest,
} from '../../../api/index.js';
import { Pace } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  checkOf,
  dataRecords,
  earlierNodesOf,
  homeName,
  isOfRemovedSlot,
  lastServer,
  nodeTrouble,
  ownerOf,
  volumeUsers,
  wasRemoved,
  withUses,
  type VolumeUsers,
} from '../model/index.js';
import type { LastBackup } from '../model/last-backup.js';
import type { DataDeps } from './deps.js';
import { nodesWithLeftovers } from './records.js';
import { nodeName } from './rules.js';
import type { StandbyKeeper } from './standbys/standby-keeper.js';
import { VolumeSurvey, type LastReport } from './survey.js';

const TROUBLES: Readonly<Record<VolumeTrouble, string | undefined>> = {
  [VolumeTrouble.NONE]: undefined,
  [VolumeTrouble.MISSING]: 'missing',
  [VolumeTrouble.MADE_ANEW]: 'made anew',
  [VolumeTrouble.OUTDATED]: 'outdated',
};

/** The recorded volumes, as `swarmctl data ls` and the dashboard show them. */
export class DataListing {
  readonly #survey: VolumeSurvey;

  constructor(
    private readonly deps: DataDeps,
    private readonly standbys: Pick<StandbyKeeper, 'statusOf'>,
  ) {
    this.#survey = new VolumeSurvey(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#survey.run(signal);
  }

  async list({ ageMsMax }: ListDataRequest, signal: AbortSignal): Promise<DataVolume[]> {
    const { store } = this.deps;
    if (ageMsMax !== undefined) await this.#survey.refresh(store.view(dataRecords), ageMsMax, signal);
    const lastReportOf = (record: DataRecord) =>
      ageMsMax === undefined ? { note: '' } : this.#survey.lastReportOf(record);
    const [users, backupOf] = store.view((tx) => [volumeUsers(tx), this.deps.lastBackups(tx)] as const);
    const pace = new Pace(this.deps.clock, signal);
    const volumes: DataVolume[] = [];
    for (const record of store.view(dataRecords)) {
      volumes.push(
        store.view((tx) => ({
          ...listed(tx, record, users, lastReportOf(record), backupOf(record.volume)),
          standby: this.standbys.statusOf(tx, record, users),
        })),
      );
      if (pace.isDue()) await pace.rest();
    }
    return volumes;
  }
}

function listed(
  tx: ReadTransaction,
  record: DataRecord,
  users: VolumeUsers,
  lastReport: LastReport,
  backup: LastBackup | undefined,
): DataVolume {
  const { volume, nodeId } = record;
  const obstacles = obstaclesOf(tx, record, lastReport);
  const leftovers = record.movingTo === '' ? nodesWithLeftovers(record) : [];
  const copying = record.copyingTo && !record.movingTo ? [`copying to ${nodeName(tx, record.copyingTo)}`] : [];
  const pending = leftovers.map((id) => `clean-up pending on ${nodeName(tx, id)}`);
  const left = leftDatabase(tx, record, users);
  const declaring = users.declaring(volume);
  const services = declaring.filter((service) => !isOfRemovedSlot(tx, service, volume));
  const leaver = left?.service ?? (services.length < declaring.length ? 'scaling' : undefined);
  const unused = leaver === undefined ? [] : [`left by ${leaver}`];
  return create(DataVolumeSchema, {
    name: volume,
    nodeId,
    hostname: homeName(record, tx.get('node', nodeId)),
    state: [...(obstacles.length === 0 ? ['ready'] : obstacles), ...copying, ...pending, ...unused].join(', '),
    isUnavailable: obstacles.length > 0,
    services: services.map(nameOf).sort(),
    stack: ownerOf(volume, record, users) ?? '',
    ...(left && { left }),
    earlierHostnames: earlierNodesOf(record).flatMap((id) => tx.get('node', id)?.description?.hostname ?? []),
    ...(lastReport.size && { sizeBytes: lastReport.size.bytes, measuredAt: timestampFromMs(lastReport.size.atMs) }),
    sizeNote: lastReport.note,
    ...backupFields(backup),
  });
}

/** The fields of a listed volume that describe its last backup. */
export function backupFields(backup: LastBackup | undefined) {
  return {
    backupJob: backup?.job ?? '',
    backupTest: backup?.test,
    hasBackupFailed: backup?.hasFailed === true,
    ...(backup?.succeededMs !== undefined && { backedUpAt: timestampFromMs(backup.succeededMs) }),
  };
}

/** Why no task can start on the volume, in a few words each. */
function obstaclesOf(tx: ReadTransaction, record: DataRecord, { exists }: LastReport): readonly string[] {
  if (record.movingTo !== '') return [`moving to ${nodeName(tx, record.movingTo)}`];
  if (record.restoreId !== '') return ['being restored'];
  const trouble = nodeTrouble(tx.get('node', record.nodeId));
  const arriving = record.arriving ? ['arriving'] : [];
  const ofNode = trouble === undefined ? arriving : [`node ${trouble}`];
  const isGone = exists === false && !record.isNew;
  const ofVolume = TROUBLES[isGone ? VolumeTrouble.MISSING : (checkOf(record)?.trouble ?? VolumeTrouble.NONE)];
  return ofVolume === undefined ? ofNode : [ofVolume, ...ofNode];
}

/** The last server of a database that none uses any more. Undefined if its files or its node are gone. */
function leftDatabase(tx: ReadTransaction, record: DataRecord, users: VolumeUsers): LeftDatabase | undefined {
  const server = lastServer(record);
  if (server === undefined || wasRemoved(record) || tx.get('node', record.nodeId) === undefined) return undefined;
  const { service, stack } = server;
  return withUses(tx, record, users).isLeft ? create(LeftDatabaseSchema, { service, stack }) : undefined;
}
