// The first step of planning a restore: chooses the node of each volume, and names its scratch volume.
import {
  constraintMatches,
  create,
  parseConstraints,
  RestoredVolumeSchema,
  RestoreMode,
  stackOf,
  warningNotice,
  type DataRecord,
  type Notice,
  type RestoredVolume,
  type RestoreRequest,
} from '../../../api/index.js';
import { argv, Code, commandLine, compareTexts, listOf, refusal, SwarmError } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isNodeLost, nodeName, servicesTiedTo, whatMovesWith, type Replacer } from '../../data/manager/index.js';
import { fellowVolumes } from '../../data/model/fellow-volumes.js';
import {
  asideName,
  dataRecord,
  dataRecords,
  homeName,
  mountsVolume,
  moveCommand,
  nodeTrouble,
  replaceableOn,
  scratchName,
  undoCopy,
  volumeUsers,
} from '../../data/model/index.js';
import { otherMembersOn } from '../../data/model/member-nodes.js';
import { volumeMountsOf } from '../model/index.js';
import { placeOf } from './restore-records.js';

const NODE_LABELS = 'node.labels.';

/** A restore that is being planned. */
export interface Planning {
  readonly id: string;
  readonly request: RestoreRequest;
  readonly nowMs: number;
  /** Tells why the services of some volumes could not run on a node. */
  readonly obstaclesOn: Replacer['obstaclesOn'];
  /** The ids of the nodes that have turned out to lack the space for their snapshots. */
  readonly fullNodeIds: Set<string>;
  /** By volume, the standby copies that are used in place of backups. */
  readonly standbys: Map<string, { readonly nodeId: string; readonly atMs: number }>;
  /** Messages for the user. Each step of the planning appends its own. */
  readonly notices: Notice[];
}

/** The records of the volumes that the stack's services mount. */
export function volumesOfStack(tx: ReadTransaction, stack: string): readonly DataRecord[] {
  const users = volumeUsers(tx);
  if (!users.hasStack(stack)) {
    throw new SwarmError(Code.NOT_FOUND, `there is no stack ${stack}: see swarmctl stack ls, or deploy it first`);
  }
  return dataRecords(tx).filter(({ volume }) => users.declaring(volume).some(({ spec }) => stackOf(spec) === stack));
}

/**
 * Chooses the node of each volume for a restore that replaces files. Volumes that must share a node with a requested
 * volume are added to the restore if their own node is lost.
 */
export function placeReplacements(tx: ReadTransaction, volumes: readonly string[], plan: Planning): RestoredVolume[] {
  const placed: RestoredVolume[] = [];
  for (const first of volumes) {
    if (placed.some((other) => placeOf(other).volume === first)) continue;
    const together = whatMovesWith(tx, [first]);
    const records = together.flatMap((volume) => dataRecord(tx, volume) ?? []);
    const nodeId = nodeFor(tx, together, placed, plan);
    const leaving = records.filter((record) => record.nodeId !== nodeId);
    const left = leaving.filter(
      (record) =>
        !volumes.includes(record.volume) && !isNodeLost(tx, record.nodeId) && !plan.standbys.has(record.volume),
    );
    if (left.length > 0) throw separationRefusal(tx, first, left, nodeId);
    const obstacles = leaving.length === 0 ? [] : plan.obstaclesOn(tx, nodeId, together);
    const arrival = `${first} goes to ${nodeName(tx, nodeId)}`;
    for (const obstacle of obstacles) {
      plan.notices.push(warningNotice(`${arrival}, and ${obstacle}: ${placementRemedy(tx, nodeId, together)}`));
    }
    const fellow = leaving.length === 0 ? undefined : fellowOn(tx, nodeId, together, placed);
    if (fellow !== undefined && plan.request.nodeId === '') {
      throw refusal(
        `${first} needs a node without another member of its replicated group, and each ready node has one: add a node, or name one with --to`,
      );
    }
    if (fellow !== undefined)
      plan.notices.push(warningNotice(`${arrival}, which has ${fellow} of the same replicated group`));
    for (const volume of together) {
      if (!volumes.includes(volume) && !leaving.some((record) => record.volume === volume)) continue;
      if (placed.some((other) => placeOf(other).volume === volume)) continue;
      const restored = placedVolume(tx, volume, nodeId, scratchName(volume, plan.id), plan);
      const { homeId } = placeOf(restored);
      placed.push({ ...restored, isHomeLost: homeId !== '' && isNodeLost(tx, homeId), hasScratch: true });
    }
  }
  return placed;
}

/**
 * Chooses the node of each volume for a copy or a test. No service uses the result, so no volumes have to stay
 * together, and each is placed on its own. They may still get the same node.
 */
export function placeApart(tx: ReadTransaction, volumes: readonly string[], plan: Planning): RestoredVolume[] {
  const { mode, copy } = plan.request;
  if (mode === RestoreMode.COPY) checkVolumeNameFree(tx, copy);
  return volumes.map((volume) => {
    const incoming = mode === RestoreMode.COPY ? copy : scratchName(volume, plan.id);
    const restored = placedVolume(tx, volume, nodeFor(tx, [volume], [], plan), incoming, plan);
    return { ...restored, hasScratch: mode === RestoreMode.TEST };
  });
}

/**
 * Chooses the nodes for an undo (`--undo`). A volume's last restore has left the replaced files on some node, and the
 * volume returns to that node. Volumes that must share a node with it, and that the restore has moved too, return with
 * it.
 */
export function placeReturns(tx: ReadTransaction, volumes: readonly string[], plan: Planning): RestoredVolume[] {
  const placed = new Map<string, RestoredVolume>();
  // A volume with nothing to undo is refused first, because no remedy for another volume would help then.
  const returns = volumes.map((volume) => {
    const replaced = undoCopy(dataRecord(tx, volume));
    if (replaced === undefined)
      throw refusal(`no restore has replaced files of volume ${volume}: see swarmctl data ls`);
    return { first: volume, nodeId: replaced.nodeId, hostname: replaced.hostname };
  });
  for (const { first, nodeId, hostname } of returns) {
    const trouble = nodeTrouble(tx.get('node', nodeId));
    if (trouble !== undefined) {
      const remedy =
        trouble === 'removed' ? 'let that machine join again, and repeat this command' : 'bring it back first';
      throw refusal(`the earlier files of ${first} are on ${hostname}, which is ${trouble}: ${remedy}`);
    }
    for (const record of whatMovesWith(tx, [first]).flatMap((volume) => dataRecord(tx, volume) ?? [])) {
      const { volume } = record;
      const own = undoCopy(record);
      if (volume !== first && record.nodeId === nodeId) continue;
      if (own?.nodeId !== nodeId) throw separationRefusal(tx, first, [record], nodeId);
      if (own.name === '') {
        throw refusal(
          `the earlier files of ${volume} are in the folder ${own.directory} on ${hostname}, which is no longer a volume: copy what you need from there`,
        );
      }
      placed.set(volume, placedVolume(tx, volume, nodeId, own.name === volume ? '' : own.name, plan));
    }
  }
  return [...placed.values()];
}

/** Throws AlreadyExists if a service mounts a volume of this name, or the swarm has a record of one. */
export function checkVolumeNameFree(tx: ReadTransaction, volume: string): void {
  const user = tx
    .find('service', by.all())
    .find(
      (service) =>
        mountsVolume(service, volume) || volumeMountsOf(service.spec?.task).some(({ source }) => source === volume),
    );
  if (user === undefined && dataRecord(tx, volume) === undefined) return;
  const fact = user ? `service ${user.spec?.annotations?.name} mounts ${volume}` : `the swarm has a volume ${volume}`;
  throw new SwarmError(Code.ALREADY_EXISTS, `${fact}, and --as never overwrites: choose another name, or leave it out`);
}

function placedVolume(
  tx: ReadTransaction,
  volume: string,
  nodeId: string,
  incoming: string,
  plan: Planning,
): RestoredVolume {
  const record = dataRecord(tx, volume);
  return create(RestoredVolumeSchema, {
    place: { volume, homeId: record?.nodeId ?? '', nodeId, incoming, aside: asideName(volume, plan.nowMs) },
    nodeName: nodeName(tx, nodeId),
    homeName: record === undefined ? '' : homeName(record, tx.get('node', record.nodeId)),
  });
}

/**
 * The node for the volumes: the one that the user has named, else that of their standby copy, else their current node
 * unless it is lost, else
 * `bestNode`.
 */
function nodeFor(tx: ReadTransaction, volumes: readonly string[], placed: readonly RestoredVolume[], plan: Planning) {
  const records = volumes.flatMap((volume) => dataRecord(tx, volume) ?? []);
  const home = records.find(({ nodeId }) => !isNodeLost(tx, nodeId))?.nodeId;
  const [standby] = volumes.flatMap((volume) => plan.standbys.get(volume) ?? []);
  const nodeId = plan.request.nodeId || standby?.nodeId || home || bestNode(tx, volumes, records, placed, plan);
  const node = tx.get('node', nodeId);
  const trouble = nodeTrouble(node);
  if (trouble !== undefined) throw refusal(`node ${nodeName(tx, nodeId)} is ${trouble}: choose another with --to`);
  if (plan.request.mode === RestoreMode.COPY || (node !== undefined && runsSwarmd(node))) return nodeId;
  throw refusal(
    `node ${nodeName(tx, nodeId)} runs stock Docker: choose another with --to, or restore a copy with --as`,
  );
}

/**
 * The advice on how to let the volumes' services run on the node. Often a new node only lacks the lost node's labels.
 */
function placementRemedy(tx: ReadTransaction, nodeId: string, volumes: readonly string[]): string {
  const node = tx.get('node', nodeId);
  const constraints = servicesTiedTo(tx, volumes).flatMap(({ spec }) => spec?.task?.placement?.constraints ?? []);
  const labels = parseConstraints(constraints)
    .filter(({ key, operator }) => key.toLowerCase().startsWith(NODE_LABELS) && operator === '==')
    .filter((constraint) => node !== undefined && !constraintMatches(constraint, node))
    .map(({ key, value }) => `${key.slice(NODE_LABELS.length)}=${value}`);
  if (labels.length === 0) return 'deploy its stack again';
  const flags = [...new Set(labels)].flatMap((label) => ['--label-add', label]);
  return `run ${commandLine([...argv`swarmctl node update ${nodeName(tx, nodeId)}`, ...flags])}`;
}

/** Finds another member of the replicated group on the node, or a fellow volume that is being restored to it. */
function fellowOn(
  tx: ReadTransaction,
  nodeId: string,
  volumes: readonly string[],
  placed: readonly RestoredVolume[],
): string | undefined {
  const nodeOf = (volume: string): string | undefined =>
    (placed.map(placeOf).find((place) => place.volume === volume) ?? dataRecord(tx, volume))?.nodeId;
  const fellow = volumes.flatMap((volume) => fellowVolumes(tx, volume)).find((one) => nodeOf(one) === nodeId);
  return fellow ?? otherMembersOn(tx, nodeId, volumes)[0]?.name;
}

/**
 * Chooses a new node for volumes whose node is lost. It prefers, in this order, a node:
 * 1. that can do restores;
 * 2. that has no other member of the same replicated group;
 * 3. on which the services can run;
 * 4. that is not known to lack the space;
 * 5. for a member of a replicated group: that this restore has already chosen for a member of another replicated group
 *    from the same lost node, because both may need the same node label;
 * 6. that has the lost node's host name;
 * 7. that has few volumes.
 */
function bestNode(
  tx: ReadTransaction,
  volumes: readonly string[],
  own: readonly DataRecord[],
  placed: readonly RestoredVolume[],
  { obstaclesOn, fullNodeIds }: Planning,
): string {
  const taken = [...dataRecords(tx), ...placed.map(placeOf)];
  const successors = placed
    .map(placeOf)
    .filter(({ volume, homeId }) => own.some(({ nodeId }) => nodeId === homeId) && fellowVolumes(tx, volume).length > 0)
    .map(({ nodeId }) => nodeId);
  const isMember = volumes.some((volume) => fellowVolumes(tx, volume).length > 0);
  const [best] = tx
    .find('node', by.all())
    .filter((node) => nodeTrouble(node) === undefined)
    .map((node) => ({
      id: node.id,
      penalties: [
        Number(!runsSwarmd(node)) + Number(!hasAbility(node, CONTAINERS_ABILITY)),
        Number(fellowOn(tx, node.id, volumes, placed) !== undefined),
        obstaclesOn(tx, node.id, volumes).length,
        Number(fullNodeIds.has(node.id)),
        Number(isMember && !successors.includes(node.id)),
        Number(!own.some(({ hostname }) => hostname === node.description?.hostname)),
        taken.filter(({ nodeId }) => nodeId === node.id).length,
      ],
    }))
    .sort(
      (a, b) =>
        a.penalties.map((penalty, at) => penalty - (b.penalties[at] ?? 0)).find(Boolean) ?? compareTexts(a.id, b.id),
    );
  if (best === undefined) throw refusal('no node is ready and active: add one, or see swarmctl node ls');
  return best.id;
}

/** The refusal to put a volume on another node than the volumes that are used with it. */
function separationRefusal(
  tx: ReadTransaction,
  volume: string,
  left: readonly DataRecord[],
  nodeId: string,
): SwarmError {
  const names = left.map((record) => record.volume);
  const to = nodeName(tx, nodeId);
  const moving = whatMovesWith(tx, [volume]).flatMap((one) => dataRecord(tx, one) ?? []);
  const move = commandLine(moveCommand([volume], to, replaceableOn(tx.get('node', nodeId), moving)));
  return refusal(
    `${volume} is used together with ${listOf(names, Infinity)}, which would not be on ${to}: first run ${move}`,
  );
}
