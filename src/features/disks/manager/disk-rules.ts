import { isDown, nodeName, type Node } from '../../../api/index.js';
import { argv, humanSize, remedy, type Remedy } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { isStock } from '../../../specs/node-programs.js';
import { previewsAmong, previewWords } from '../../../specs/preview-tasks.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { Diagnosis } from '../../operator/manager/index.js';
import type { DiskUse } from '../../usage/manager/index.js';
import { diskFullWords, isDiskFull, keepImagesMs, KEEP_IMAGES_DEFAULT } from '../model/index.js';

/** A disk is reported as nearly full when more than this share of it is used. */
const FULL = 0.9;

/** If the build cache takes more than this share of the disk, the advice is to remove the cache. */
const LARGE_CACHE = 0.02;

const BY_HAND = remedy('on that node:', argv`docker system prune`);

/**
 * Returns a warning, with advice, for each node whose disk is nearly full, or so full that the node gets no new tasks.
 * Both cases use the code `node-disk-full`, because they are two stages of one problem.
 * @param disks the disk usage by node id.
 */
export function diskDiagnoses(tx: ReadTransaction, disks: ReadonlyMap<string, DiskUse>): readonly Diagnosis[] {
  const nodes = tx.find('node', by.all());
  const keepsAll = keepImagesMs(tx.find('cluster', by.all())[0]) === 0;
  const nearly = new Map(
    fullDisks(disks, (id) => tx.get('node', id)?.description?.hostname).map((each) => [each.nodeId, each]),
  );
  return nodes.flatMap((node) => {
    const isClosed = isDiskFull(node) && !isDown(node);
    const plain = isClosed ? closedNode(node) : nearly.get(node.id);
    if (plain === undefined) return [];
    const previews = previewsAmong(tx.find('task', by.node(node.id)));
    const found = previews.length === 0 ? plain : { ...plain, why: `${plain.why}; it runs ${previewWords(previews)}` };
    const { buildCacheBytes = 0, totalBytes = 0 } = disks.get(node.id) ?? {};
    if (buildCacheBytes <= LARGE_CACHE * totalBytes) return { ...found, ...remedyFor(node, found.subject, keepsAll) };
    return {
      ...found,
      why: `${found.why}; the build cache uses ${humanSize(BigInt(buildCacheBytes))}`,
      ...remedy('on that node:', argv`docker builder prune --all --force`),
    };
  });
}

/** The warning for a node that gets no new tasks because its disk is full. */
function closedNode(node: Node): Omit<Diagnosis, keyof Remedy> {
  const subject = nodeName(node);
  const what = `node ${subject} gets no new tasks`;
  return { severity: 'warning', code: 'node-disk-full', subject, what, why: diskFullWords(node), nodeId: node.id };
}

function remedyFor(node: Node, name: string, keepsAll: boolean): Remedy {
  if (isStock(node)) return BY_HAND;
  if (!hasAbility(node, CONTAINERS_ABILITY)) return remedy('free up disk space on that node');
  const later = remedy(
    'to remove old images from now on:',
    argv`swarmctl cluster update --keep-images ${KEEP_IMAGES_DEFAULT}`,
  );
  return remedy('see what can be removed:', argv`swarmctl node prune ${name} --foreign --dry-run`, keepsAll && later);
}

/**
 * Returns a warning for each node whose disk is nearly full.
 * @param disks the disk usage by node id.
 * @param nameOf returns a node's name, or undefined if the node was removed. Such a node gets no warning.
 */
export function fullDisks(
  disks: ReadonlyMap<string, DiskUse>,
  nameOf: (nodeId: string) => string | undefined,
): readonly Diagnosis[] {
  return [...disks].flatMap(([nodeId, { usedBytes, totalBytes }]) => {
    const subject = usedBytes > FULL * totalBytes ? nameOf(nodeId) : undefined;
    if (subject === undefined) return [];
    return {
      severity: 'warning',
      code: 'node-disk-full',
      subject,
      what: `the disk of node ${subject} is nearly full`,
      why: 'without free space, images cannot be pulled and tasks fail',
      ...BY_HAND,
      nodeId,
    };
  });
}
