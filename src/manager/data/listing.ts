import { create, DataVolumeSchema, homeName, nodeTrouble, type DataRecord, type DataVolume } from '../../api/index.js';
import { dataRecords, type ReadTransaction } from '../../store/index.js';
import type { DataDeps } from './deps.js';
import { nodesWithLeftovers } from './records.js';
import { nodeName } from './rules.js';
import { serviceName, servicesOf } from './users.js';

/** The recorded volumes, as `swarmctl data ls` and the dashboard show them. */
export class DataListing {
  constructor(private readonly deps: DataDeps) {}

  list(): DataVolume[] {
    return this.deps.store.view((tx) => dataRecords(tx).map((record) => listed(tx, record)));
  }
}

function listed(tx: ReadTransaction, record: DataRecord): DataVolume {
  const { volume, nodeId, earlierNodeIds } = record;
  return create(DataVolumeSchema, {
    name: volume,
    nodeId,
    hostname: homeName(record, tx.get('node', nodeId)),
    state: stateOf(tx, record),
    services: servicesOf(tx, [volume]).map(serviceName).sort(),
    earlierHostnames: earlierNodeIds.flatMap((id) => tx.get('node', id)?.description?.hostname ?? []),
  });
}

function stateOf(tx: ReadTransaction, record: DataRecord): string {
  if (record.movingTo !== '') return `moving to ${nodeName(tx, record.movingTo)}`;
  const trouble = nodeTrouble(tx.get('node', record.nodeId));
  const own = trouble === undefined ? (record.arriving ? 'arriving' : 'ready') : `node ${trouble}`;
  const leftovers = nodesWithLeftovers(record).map((id) => `clean-up pending on ${nodeName(tx, id)}`);
  return [own, ...leftovers].join(', ');
}
