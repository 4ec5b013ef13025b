// A mount without driver options may name a volume that a user has created on some nodes, such as for an NFS share. On
// any other node, the engine would create an empty local volume of that name. An external record lists those nodes.
import { create, ExternalRecordSchema, withCaseKept, type ExternalRecord, type Service } from '../../../api/index.js';
import { resourceKind, type ReadTransaction } from '../../../store/index.js';
import { isPerSlot, staysWithData, storageIn, volumePatterns } from './local-volumes.js';
import type { CopySights } from './seen-volumes.js';

type Declared = Pick<Service, 'id' | 'spec'>;

export const EXTERNAL_KIND = 'com.swarmkit.data.external';

const KIND = { name: EXTERNAL_KIND, description: 'The nodes that have a volume which users have created themselves' };

/** The keys of this kind are the results of `withCaseKept`. */
export const externalRecords = resourceKind(KIND, ExternalRecordSchema, ({ volume }) => withCaseKept(volume));

export function externalRecord(tx: ReadTransaction, volume: string): ExternalRecord | undefined {
  return externalRecords.get(tx, withCaseKept(volume));
}

/** The service's volumes of which only the nodes know what they are. With the label for data, their records decide. */
export function undescribedVolumes(service: Declared): readonly string[] {
  if (staysWithData(service.spec)) return [];
  return volumePatterns(service).filter((pattern) => !isPerSlot(pattern) && storageIn(service, pattern) === 'plain');
}

/**
 * The record after nodes have listed their volumes. A node that has not answered stays as it is recorded.
 * @param isRequired whether a volume without a driver or options counts too.
 * @returns undefined if no node has the volume. Its first tasks then create it, as with stock Docker.
 */
export function externalRecordAfter(
  volume: string,
  before: ExternalRecord | undefined,
  { instances, answeredNodeIds }: CopySights,
  isRequired: boolean,
): ExternalRecord | undefined {
  // The volume of a project's folder is bound to a directory, but the swarm creates it.
  const named = instances.filter(({ name, directory }) => name === volume && directory === '');
  const driven = named.filter(({ hasDriver }) => hasDriver);
  const silent = before?.nodeIds.filter((id) => !answeredNodeIds.has(id)) ?? [];
  const wasShared = silent.length > 0 && before?.isShared === true;
  const holders = driven.length > 0 || wasShared || !isRequired ? driven : named;
  const nodeIds = [...silent, ...holders.map(({ nodeId }) => nodeId)].sort();
  const isShared = holders.length === 0 ? wasShared : holders.every((one) => one.isShared);
  return nodeIds.length === 0 ? undefined : create(ExternalRecordSchema, { volume, nodeIds, isShared });
}
