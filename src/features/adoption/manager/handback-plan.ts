import {
  create,
  HandbackPlanSchema,
  nameOf,
  stackOf,
  VolumeTrouble,
  type DataRecord,
  type Delivery,
  type HandbackPlan,
  type Placeholder,
} from '../../../api/index.js';
import { argv, commandLine, isSwarmError } from '../../../base/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { beingChangedError, nodeName, planMove } from '../../data/manager/rules.js';
import { servicesIn } from '../../data/manager/stack-volumes.js';
import { fellowVolumes, lossesOfFellows } from '../../data/model/fellow-volumes.js';
import {
  checkOf,
  dataRecord,
  dataRecords,
  earlierNodesOf,
  replicaNodesOf,
  spreadRecord,
  isMoving,
  localVolumesOf,
  mountsVolume,
  moveCommand,
  relabelingName,
  replaceableOn,
  replacementRefusal,
  servicesOf,
  volumeUsers,
  withUses,
  type VolumeInstance,
} from '../../data/model/index.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { lossesOfMappings } from '../model/handback-mappings.js';
import {
  placeholdersOf,
  locateProject,
  deliveryOf,
  type StackVolume,
  type ProjectLocation,
  type StackData,
} from '../model/handback-places.js';

/**
 * The volumes that the nodes have listed, by base name, and the errors of the nodes that have not answered, by node id.
 */
export interface NodeAnswers {
  readonly byName: ReadonlyMap<string, readonly VolumeInstance[]>;
  readonly failures: ReadonlyMap<string, string>;
}

type PlanDeps = Pick<DataDeps, 'obstacleOn' | 'lastBackups'>;

/**
 * Plans a handback, which returns a stack's data to Compose. The plan says which volumes move to the project's node,
 * where their files go there, and what prevents the handback.
 */
export function planHandback(tx: ReadTransaction, stack: string, answers: NodeAnswers, deps: PlanDeps): HandbackPlan {
  const data = stackData(tx, stack, answers, deps);
  const found = locateProject(data);
  const isOpen = found.nodeId === '' && data.volumes.length === 0;
  const location = isOpen ? { ...found, nodeId: firstReplicaNodeId(tx, stack) } : found;
  const hostname = nodeName(tx, location.nodeId);
  // A volume counts as existing if its node has it, or has not answered and so may have it.
  const existing = data.volumes.filter(
    ({ record, copies }) => copies.has(record.nodeId) || answers.failures.has(record.nodeId),
  );
  const outcomes = existing.map((stackVolume) => deliveryOf(stackVolume, data, location));
  const deliveries = outcomes.filter((outcome) => typeof outcome === 'object');
  const released = data.volumes.flatMap(({ record, sharedWith }) => (sharedWith === undefined ? record.volume : []));
  const jobs = servicesOf(tx, released).filter((service) => isDeclared(service) && stackOf(service.spec) !== stack);
  const refusals = [
    ...locationRefusals(tx, data, location, answers),
    ...existing.flatMap((stackVolume) => volumeRefusal(tx, data, stackVolume, location, deps) ?? []),
    ...deliveries.flatMap((delivery) => nameRefusal(tx, delivery) ?? []),
    ...deliveries.flatMap(({ to, isInPlace }) => {
      if (to.case !== 'directory' || isInPlace) return [];
      const place = { nodeId: location.nodeId, directory: to.value };
      return replacementRefusal(tx, place, [stack], [...answers.byName.values()].flat()) ?? [];
    }),
  ];
  const moves = refusals.length === 0 ? movesOf(tx, { ...data, volumes: existing }, location, deps) : [];
  const placeholders = placeholdersOf({ ...data, volumes: existing });
  const missing = data.volumes.filter((stackVolume) => !existing.includes(stackVolume) && !stackVolume.record.isNew);
  return create(HandbackPlanSchema, {
    ...location,
    hostname,
    isAdopted: data.adopted !== undefined,
    moves: typeof moves === 'string' ? [] : moves,
    // A folder is delivered before the folders inside it, because its delivery sets aside everything that it contains.
    deliveries: deliveries.sort((a, b) => (a.to.value?.length ?? 0) - (b.to.value?.length ?? 0)),
    placeholders,
    volumes: released,
    backupJobs: jobs.map(nameOf),
    refusals: typeof moves === 'string' ? [moves] : refusals,
    unseen: [
      ...outcomes.filter((outcome) => typeof outcome === 'string'),
      ...missing.map(
        ({ record }) =>
          `volume ${record.volume} is gone from ${nodeName(tx, record.nodeId)}, so Compose uses whatever its node has`,
      ),
      ...unrecordedVolumeWarnings(tx, data),
      ...(data.services.length === 0 ? placeholders.flatMap(ambiguousNameWarning) : []),
    ],
    unseenVolumes: existing.flatMap(({ record }, at) => (typeof outcomes[at] === 'string' ? record.volume : [])),
    losses: [
      ...lossesOfFellows(
        tx,
        missing.map(({ record }) => record.volume),
      ),
      ...lossesOfMappings({ ...data, volumes: existing }, location, hostname),
    ],
    notes: notesOn(tx, data, deps),
    setsCopiesAside: true,
    composeFiles: data.adopted?.composeFiles ?? [],
  });
}

/** The data records of the volumes that the stack mounts, or that it mounted before its services were removed. */
export function recordsOfStack(tx: ReadTransaction, stack: string): readonly DataRecord[] {
  const services = servicesIn(tx, stack);
  const users = volumeUsers(tx);
  return dataRecords(tx)
    .map((record) => withUses(tx, record, users))
    .filter(
      ({ volume, stack: owner, externalIn }) =>
        owner === stack || externalIn.includes(stack) || services.some((service) => mountsVolume(service, volume)),
    );
}

function stackData(tx: ReadTransaction, stack: string, { byName }: NodeAnswers, deps: PlanDeps): StackData {
  const backupOf = deps.lastBackups(tx);
  const volumes = recordsOfStack(tx, stack).map((record): StackVolume => {
    const { volume } = record;
    const sharedWith = servicesOf(tx, [volume]).find((service) => {
      const own = stackOf(service.spec);
      return isDeclared(service) && own !== stack && (own !== undefined || nameOf(service) !== backupOf(volume)?.job);
    });
    const found = byName.get(volume) ?? [];
    const copies = new Map(found.filter(({ name }) => name === volume).map((one) => [one.nodeId, one]));
    // A handback that was interrupted while it removed a label has left the files in a temporary volume. That volume
    // counts as the copy, because the next attempt brings the files back.
    const interruptedCopy = found.find(
      ({ name, nodeId }) => name === relabelingName(volume) && nodeId === record.nodeId,
    );
    if (interruptedCopy !== undefined) copies.set(interruptedCopy.nodeId, interruptedCopy);
    return {
      record: interruptedCopy ? { ...record, check: undefined } : record,
      sharedWith: sharedWith && nameOf(sharedWith),
      copies,
    };
  });
  const stored = adoptedProjects.get(tx, stack);
  const isNodeGone = stored !== undefined && tx.get('node', stored.nodeId) === undefined;
  const adopted = isNodeGone ? { ...stored, nodeId: '', directory: '', folders: [], binds: [] } : stored;
  return { stack, adopted, services: servicesIn(tx, stack), volumes };
}

function locationRefusals(
  tx: ReadTransaction,
  data: StackData,
  location: ProjectLocation,
  { failures }: NodeAnswers,
): string[] {
  const records = data.volumes.map(({ record }) => record);
  if (records.length === 0) return [];
  // If the project's node is unknown, it may be any node that had a volume before, so those must answer too.
  const isPlaceKnown = data.adopted !== undefined || location.directory !== '';
  const needed = records.flatMap((record) => [record.nodeId, ...(isPlaceKnown ? [] : earlierNodesOf(record))]);
  const unanswered = [...failures].filter(([id]) => id === location.nodeId || needed.includes(id));
  if (unanswered.length > 0)
    return unanswered.map(([id, why]) => `the volumes on ${nodeName(tx, id)} cannot be listed: ${why}`);
  const lost = records.find(({ nodeId }) => tx.get('node', nodeId) === undefined);
  if (lost !== undefined) {
    const assign = commandLine(argv`swarmctl data assign ${lost.volume} --node NODE`);
    return [`the node of volume ${lost.volume} was removed: restore a backup, or run ${assign}`];
  }
  if (location.nodeId !== '') return [];
  const move = commandLine(moveCommand(records.map(({ volume }) => volume)));
  // A move brings no two members of a replicated group onto one node.
  const hasMembers = records.some(({ volume }) => fellowVolumes(tx, volume).length > 0);
  const steps = hasMembers ? `${commandLine(argv`swarmctl stack rm ${data.stack}`)}, and then ${move}` : move;
  return [`the volumes are on several nodes, and the swarm does not know where Compose will run: first run ${steps}`];
}

function volumeRefusal(
  tx: ReadTransaction,
  data: StackData,
  stackVolume: StackVolume,
  { nodeId }: ProjectLocation,
  deps: PlanDeps,
): string | undefined {
  const { record, copies, sharedWith } = stackVolume;
  const { volume } = record;
  const node = nodeName(tx, nodeId);
  if (isMoving(record) || record.copyingTo !== '') return beingChangedError(record).message;
  if ((checkOf(record)?.trouble ?? VolumeTrouble.NONE) !== VolumeTrouble.NONE)
    return `volume ${volume} does not have the recorded files: swarmctl cluster doctor says what to do`;
  if (nodeId === '' || record.nodeId === nodeId) return undefined;
  const move = commandLine(moveCommand([volume], node, replaceableOn(tx.get('node', nodeId), [record])));
  const replacement = commandLine(moveCommand([volume], node, [volume]));
  const unlessRefused = (advice: string): string => {
    const planned = plannedMove(tx, data, { volumes: [volume], nodeId }, deps);
    return typeof planned === 'string' ? planned : advice;
  };
  if (sharedWith !== undefined)
    return unlessRefused(`service ${sharedWith} uses volume ${volume} too: to take it along, first run ${move}`);
  const copy = copies.get(nodeId);
  if (copy === undefined || earlierNodesOf(record).includes(nodeId)) return undefined;
  return unlessRefused(
    `${node} has a volume ${volume} that the stack has never used: to replace it, first run ${replacement}`,
  );
}

function nameRefusal(tx: ReadTransaction, { volume, to }: Delivery): string | undefined {
  if (to.case !== 'otherVolume' || dataRecord(tx, to.value) === undefined) return undefined;
  const forget = commandLine(argv`swarmctl data forget ${to.value}`);
  return `Compose looks for the files of ${volume} in ${to.value}, which the swarm knows as another volume: if no service needs that, run ${forget}`;
}

/** The moves that bring the volumes to the project's node, or the reason why one would be refused. */
function movesOf(tx: ReadTransaction, data: StackData, { nodeId }: ProjectLocation, deps: PlanDeps) {
  const { volumes } = data;
  const moves: Record<'volumes' | 'replaced', string[]>[] = [];
  const isReplaced = (name: string): boolean =>
    volumes.some(({ record, copies }) => record.volume === name && copies.get(nodeId)?.hasDriver === false);
  for (const { record } of volumes) {
    if (record.nodeId === nodeId || moves.some((move) => move.volumes.includes(record.volume))) continue;
    const names = plannedMove(tx, data, { volumes: [record.volume], nodeId }, deps);
    if (typeof names === 'string') return names;
    moves.push({ volumes: names, replaced: names.filter(isReplaced) });
  }
  return moves;
}

/** The volumes that the move would take along, or the reason why it would be refused. */
function plannedMove(
  tx: ReadTransaction,
  { stack, services }: StackData,
  request: Parameters<typeof planMove>[1],
  deps: PlanDeps,
): string[] | string {
  try {
    return planMove(tx, request, deps.obstacleOn).map(({ volume }) => volume);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    const stop = `. To move the data while nothing runs, first run ${commandLine(argv`swarmctl stack rm ${stack}`)}`;
    return error.message + (services.length > 0 ? stop : '');
  }
}

/**
 * The node with the oldest copy of a spread service's volume; empty if there is none. Compose can have only one of the
 * copies, so the plan chooses, and only the others are losses.
 */
function firstReplicaNodeId(tx: ReadTransaction, stack: string): string {
  const uses = unrecordedUses(tx, stack);
  const records = uses.flatMap(({ volume }) => spreadRecord(tx, volume) ?? []);
  return records.flatMap(replicaNodesOf).find((nodeId) => tx.get('node', nodeId) !== undefined) ?? '';
}

/** The volumes without a data record that the stack's tasks have used, each with the node of such a task. */
export function unrecordedUses(tx: ReadTransaction, stack: string): readonly Record<'volume' | 'nodeId', string>[] {
  return servicesIn(tx, stack)
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .flatMap((task) => localVolumesOf(task).map((volume) => ({ volume, nodeId: task.nodeId })))
    .filter(({ volume, nodeId }) => nodeId !== '' && dataRecord(tx, volume) === undefined);
}

/**
 * Warns of local volumes without a data record, which a handback leaves where they are. A service that runs on several
 * nodes has such a volume on each node, and none of them is the one current copy.
 */
function unrecordedVolumeWarnings(tx: ReadTransaction, { stack }: StackData): readonly string[] {
  return [...Map.groupBy(unrecordedUses(tx, stack), ({ volume }) => volume)].map(([volume, own]) => {
    const nodes = [...new Set(own.map(({ nodeId }) => nodeName(tx, nodeId)))].sort().join(', ');
    return `no task stays with volume ${volume}, so it is left as it is on ${nodes}, and Compose may not see its files. While the stack runs, swarmctl task cp fetches them`;
  });
}

/**
 * Warns that a service with a hyphen in its name may have a dot there in the Compose file, because the swarm replaces
 * dots by hyphens. Only the service's spec tells the original name, so the warning is for stacks that are removed.
 */
function ambiguousNameWarning({ service, volumes }: Placeholder): readonly string[] {
  if (!service.includes('-')) return [];
  const mounts = Object.entries(volumes)
    .map(([target, volume]) => `${volume} at ${target}`)
    .join(', ');
  return [
    `if your file writes ${service} with a dot, Compose will not see its anonymous volumes: mount ${mounts} as external`,
  ];
}

function notesOn(tx: ReadTransaction, { adopted, volumes }: StackData, deps: PlanDeps): string[] {
  const backupOf = deps.lastBackups(tx);
  const backedUp = volumes.flatMap(({ record: { volume }, sharedWith }) =>
    !sharedWith && backupOf(volume) ? volume : [],
  );
  return [
    ...(backedUp.length > 0 ? [`the backups of ${backedUp.join(', ')} end; their snapshots stay`] : []),
    ...volumes.flatMap(({ record, sharedWith }) =>
      sharedWith ? `service ${sharedWith} continues to use volume ${record.volume}` : [],
    ),
    ...(adopted?.images ?? []).map(
      ({ service, written, image }) =>
        `the adoption kept ${service} on ${image}, but Compose starts the image that ${written} names on its node: check that it is not an older version`,
    ),
  ];
}
