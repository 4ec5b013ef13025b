import {
  create,
  DataVolumeSchema,
  nameOf,
  timestampFromMs,
  VolumeTrouble,
  type DataRecord,
  type DataVolume,
  type ListDataRequest,
} from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { lastBackupOf } from '../../backups/model/index.js';
import { checkOf, dataRecords, homeName, nodeTrouble } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { nodesWithLeftovers } from './records.js';
import { nodeName } from './rules.js';
import { VolumeSurvey, type Sight } from './survey.js';
import { isDeclared, servicesOf } from './users.js';

const TROUBLES: Readonly<Record<VolumeTrouble, string | undefined>> = {
  [VolumeTrouble.NONE]: undefined,
  [VolumeTrouble.MISSING]: 'missing',
  [VolumeTrouble.MADE_ANEW]: 'made anew',
  [VolumeTrouble.OUTDATED]: 'outdated',
};

/** The recorded volumes, as `swarmctl data ls` and the dashboard show them. */
export class DataListing {
  readonly #survey: VolumeSurvey;

  constructor(private readonly deps: DataDeps) {
    this.#survey = new VolumeSurvey(deps);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#survey.run(signal);
  }

  async list({ ageMsMax }: ListDataRequest, signal: AbortSignal): Promise<DataVolume[]> {
    const { store } = this.deps;
    if (ageMsMax !== undefined) await this.#survey.refresh(store.view(dataRecords), ageMsMax, signal);
    const sightOf = (record: DataRecord) => (ageMsMax === undefined ? { note: '' } : this.#survey.sightOf(record));
    return store.view((tx) => dataRecords(tx).map((record) => listed(tx, record, sightOf(record))));
  }
}

function listed(tx: ReadTransaction, record: DataRecord, sight: Sight): DataVolume {
  const { volume, nodeId, earlierNodeIds } = record;
  const obstacles = obstaclesOf(tx, record, sight);
  const leftovers = record.movingTo === '' ? nodesWithLeftovers(record) : [];
  const pending = leftovers.map((id) => `clean-up pending on ${nodeName(tx, id)}`);
  const backup = lastBackupOf(tx, volume);
  return create(DataVolumeSchema, {
    name: volume,
    nodeId,
    hostname: homeName(record, tx.get('node', nodeId)),
    state: [...(obstacles.length === 0 ? ['ready'] : obstacles), ...pending].join(', '),
    isUnavailable: obstacles.length > 0,
    services: servicesOf(tx, [volume]).filter(isDeclared).map(nameOf).sort(),
    earlierHostnames: earlierNodeIds.flatMap((id) => tx.get('node', id)?.description?.hostname ?? []),
    ...(sight.size && { sizeBytes: sight.size.bytes, measuredAt: timestampFromMs(sight.size.atMs) }),
    sizeNote: sight.note,
    backupJob: backup?.job ?? '',
    hasBackupFailed: backup?.hasFailed === true,
    ...(backup?.succeededMs !== undefined && { backedUpAt: timestampFromMs(backup.succeededMs) }),
  });
}

/** Why no task can start on the volume, in a few words each. */
function obstaclesOf(tx: ReadTransaction, record: DataRecord, { exists }: Sight): readonly string[] {
  if (record.movingTo !== '') return [`moving to ${nodeName(tx, record.movingTo)}`];
  const trouble = nodeTrouble(tx.get('node', record.nodeId));
  const ofNode = trouble === undefined ? (record.arriving ? ['arriving'] : []) : [`node ${trouble}`];
  const isGone = exists === false && !record.isNew;
  const own = TROUBLES[isGone ? VolumeTrouble.MISSING : (checkOf(record)?.trouble ?? VolumeTrouble.NONE)];
  return own === undefined ? ofNode : [own, ...ofNode];
}
