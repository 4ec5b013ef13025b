import { create, nameOf, ServiceSchema, type DataLoss, type ServiceSpec } from '../../../api/index.js';
import { lossesOfNewGroups } from '../../data/model/fellow-volumes.js';
import type { VolumeHolders } from './local-data.js';
import type { DeployTarget } from './placement.js';

/**
 * Warns if a deployment creates a replicated group in which only some members find their data. The leader cannot tell,
 * because a volume without a record may exist too.
 */
export function lossesOfEmptyMembers(
  specs: readonly ServiceSpec[],
  { services, records, hostnames }: DeployTarget,
  holders: VolumeHolders,
): readonly DataLoss[] {
  const existing = new Set(services.map(nameOf));
  const created = specs.map((spec) => create(ServiceSchema, { spec })).filter((one) => !existing.has(nameOf(one)));
  return lossesOfNewGroups(created, services, (volume) => {
    const record = records.find((one) => one.volume === volume && !one.isNew);
    const nodeId = record?.nodeId ?? holders.of(volume)[0];
    return nodeId === undefined ? undefined : (hostnames.get(nodeId) ?? record?.hostname ?? nodeId);
  });
}
