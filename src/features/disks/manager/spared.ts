import {
  create,
  ListSparedResponseSchema,
  NodeStatus_State,
  VolumeTrouble,
  type DataRecord,
  type ListSparedRequest,
  type ListSparedResponse,
} from '../../../api/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import type { ReadTransaction } from '../../../store/index.js';
import { dataRecord, servicesOf } from '../../data/model/index.js';
import type { ImageNames } from '../model/index.js';

/** Which of a node's volumes and images a prune must leave alone. */
export function spared(
  tx: ReadTransaction,
  { volumes, images }: ListSparedRequest,
  { nodeId, needed }: { readonly nodeId: string; readonly needed: ImageNames },
): ListSparedResponse {
  const records = volumes.flatMap((volume) => dataRecord(tx, volume) ?? []);
  // Even a plain prune takes an anonymous volume, although a service mounts it by its name.
  const mounted = volumes.filter((volume) => isAnonymousName(volume) && servicesOf(tx, [volume]).length > 0);
  return create(ListSparedResponseSchema, {
    volumes: [...new Set([...records.map(({ volume }) => volume), ...mounted])],
    volumesElsewhere: records
      .filter((record) => record.nodeId !== nodeId && isSafe(tx, record))
      .map(({ volume }) => volume),
    images: images.filter((name) => needed.has({ id: '', names: [name] })),
  });
}

/** Otherwise an old copy may be the last one. */
function isSafe(tx: ReadTransaction, { nodeId, movingTo, arriving, check }: DataRecord): boolean {
  const isIntact = (check?.trouble ?? VolumeTrouble.NONE) === VolumeTrouble.NONE;
  return isIntact && movingTo === '' && !arriving && tx.get('node', nodeId)?.status?.state === NodeStatus_State.READY;
}
