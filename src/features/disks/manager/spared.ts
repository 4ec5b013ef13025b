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

/**
 * Which of a node's volumes and images `docker volume prune`, `image prune` and `system prune` must not remove, because
 * the swarm still needs them. `volumesElsewhere` are those of the volumes whose data are intact on another node, so
 * that this node has only an old copy.
 */
export function spared(
  tx: ReadTransaction,
  { volumes, images }: ListSparedRequest,
  { nodeId, needed }: { readonly nodeId: string; readonly needed: ImageNames },
): ListSparedResponse {
  const records = volumes.flatMap((volume) => dataRecord(tx, volume) ?? []);
  // Also spare anonymous volumes that a service mounts by name: `docker volume prune` removes them even without
  // `--all`.
  const mounted = volumes.filter((volume) => isAnonymousName(volume) && servicesOf(tx, [volume]).length > 0);
  return create(ListSparedResponseSchema, {
    volumes: [...new Set([...records.map(({ volume }) => volume), ...mounted])],
    volumesElsewhere: records
      .filter((record) => record.nodeId !== nodeId && isSafe(tx, record))
      .map(({ volume }) => volume),
    images: images.filter((name) => needed.has({ id: '', names: [name] })),
  });
}

/**
 * Whether a volume is intact on its recorded node, that node is ready, and no move is in progress. If not, an old copy
 * on another node may be the only usable one.
 */
function isSafe(tx: ReadTransaction, { nodeId, movingTo, arriving, check }: DataRecord): boolean {
  const isIntact = (check?.trouble ?? VolumeTrouble.NONE) === VolumeTrouble.NONE;
  return isIntact && movingTo === '' && !arriving && tx.get('node', nodeId)?.status?.state === NodeStatus_State.READY;
}
