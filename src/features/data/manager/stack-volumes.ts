import {
  CopyStanding,
  create,
  DataLoss_Fate,
  nameOf,
  stackOf,
  StackVolumeSchema,
  type DataLoss,
  type DataRecord,
  type RemoveStackDataRequest,
  type Service,
  type StackVolume,
} from '../../../api/index.js';
import { invalid, refusal } from '../../../base/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, removeResource, type ReadTransaction } from '../../../store/index.js';
import {
  copiesOf,
  dataRecord,
  dataRecords,
  dataResourceName,
  earlierNodesOf,
  isVolumeName,
  judgeDeletion,
  localVolumesOf,
  lossOf,
  nodesLeftByScaling,
  type KnownCopy,
  type VolumeInstance,
} from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import type { DataDeps } from './deps.js';
import { backupFields } from './listing.js';
import { askForDetails } from './old-copy-survey.js';
import { RemoteVolume } from './remote-volume.js';
import { recordAfterForgetting, nodeName } from './rules.js';
import { originOf } from './stack-volume-origins.js';
import { isFormerFolder, keepReason, obstacleTo, type FoundVolume } from './stack-volume-rules.js';

/** A volume on one node, and why it must stay. The reason is empty if the volume may be deleted with the stack. */
type JudgedCopy = VolumeInstance & {
  readonly keepReason: string;
  /** Undefined for the temporary volume of a move or restore. */
  readonly copy: KnownCopy | undefined;
};

/**
 * Lists the local volumes of a stack on all nodes, and says which of them may be deleted with the stack. If a volume
 * may be deleted on some nodes only, each copy that stays gets an entry of its own.
 */
export async function listStackVolumes(stack: string, deps: DataDeps, signal: AbortSignal) {
  if (stack === '') throw invalid('stack: must not be empty');
  const { store } = deps;
  const nodeIds = store.view((tx) => tx.find('node', by.all())).map(({ id }) => id);
  const { byName, failures } = await askNodes(nodeIds, deps, signal);
  const services = store.view((tx) => servicesIn(tx, stack));
  const tasksOnSilentNodes = store
    .view((tx) => services.flatMap(({ id }) => tx.find('task', by.service(id))))
    .filter(({ nodeId }) => failures.has(nodeId));
  const recorded = store.view(dataRecords).map(({ volume }) => volume);
  const backupOf = store.view(deps.lastBackups);
  const volumes: StackVolume[] = [];
  const folderWarnings: string[] = [];
  for (const name of [
    ...new Set([...byName.keys(), ...recorded, ...tasksOnSilentNodes.flatMap(localVolumesOf)]),
  ].sort()) {
    const found = { name, instances: byName.get(name) ?? [] };
    const reason = store.view((tx) => keepReason(tx, stack, services, found));
    if (reason === undefined) continue;
    const record = store.view((tx) => dataRecord(tx, name));
    const copies = reason === '' ? await judgeCopies(stack, found, deps, signal) : [];
    const wholeReason = reason || (copies.find((copy) => isHome(copy, record))?.keepReason ?? '');
    const deleted = wholeReason === '' ? copies.filter((copy) => copy.keepReason === '') : [];
    const listed = wholeReason === '' ? deleted : found.instances;
    for (const { directory, nodeId } of deleted.filter((copy) => copy.directory !== '')) {
      const node = store.view((tx) => nodeName(tx, nodeId));
      folderWarnings.push(`the folder ${directory} on ${node} stays, with the files from before ${name} was moved`);
    }
    const silentIds = [
      ...tasksOnSilentNodes.filter((task) => localVolumesOf(task).includes(name)).map(({ nodeId }) => nodeId),
      ...nodesIn(record).filter((id) => failures.has(id)),
    ];
    const whole = create(StackVolumeSchema, {
      volume: { name, ...backupFields(backupOf(name)) },
      nodeIds: [...new Set([...listed.map(({ nodeId }) => nodeId), ...silentIds])],
      keepReason: wholeReason,
      losses: lossesOf(deleted, backupOf(name)?.succeededMs !== undefined),
      leftovers: [...new Set(listed.flatMap((one) => (one.name === name ? [] : one.name)))].sort(),
    });
    if (whole.nodeIds.length > 0 || record !== undefined) volumes.push(whole);
    if (wholeReason === '') volumes.push(...copies.filter((copy) => copy.keepReason !== '').map(entryOf));
  }
  const warnings = [...failures].map(
    ([id, why]) => `volumes on ${store.view((tx) => nodeName(tx, id))} cannot be listed or removed: ${why}`,
  );
  return { volumes, warnings: [...warnings.sort(), ...folderWarnings] };
}

/**
 * Deletes the copies of a stack's volume that {@link judgeDeletion} allows, and returns the others. The current files
 * and the record are deleted last, so that after a failure another call still finds the remaining copies.
 */
export async function removeStackVolume(
  { stack, volume, nodeIds, kept }: RemoveStackDataRequest,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<{ kept: StackVolume[] }> {
  const { store, log } = deps;
  if (stack === '' || !isVolumeName(volume)) throw invalid('stack and volume: must be names');
  const record = store.view((tx) => dataRecord(tx, volume));
  const { byName, failures } = await askNodes([...new Set([...nodeIds, ...nodesIn(record)])], deps, signal);
  if (failures.size > 0) throw refusal([...failures.values()].join('; '));
  const found = { name: volume, instances: byName.get(volume) ?? [] };
  const check = (tx: ReadTransaction): void => {
    const [service] = servicesIn(tx, stack);
    const obstacle = service ? `stack ${stack} has service ${nameOf(service)}` : obstacleTo(tx, stack, found);
    if (obstacle !== undefined) throw refusal(obstacle);
    if (dataRecord(tx, volume) !== undefined) recordAfterForgetting(tx, volume);
  };
  const copies = await judgeCopies(stack, found, deps, signal);
  const home = copies.find((copy) => isHome(copy, record));
  if (home?.keepReason) throw refusal(home.keepReason);
  // Leftovers are deleted first, then the copies on other nodes, and the current files last.
  const deletionRank = (copy: JudgedCopy): number => Number(copy.name === volume) + Number(copy === home);
  // The user has agreed to the listing. A verdict can change after it, as when a spread volume gets its record back.
  const wasListed = ({ name, nodeId }: JudgedCopy): boolean =>
    (name !== volume || nodeIds.length === 0 || nodeIds.includes(nodeId)) &&
    !kept.some((one) => one.volume?.name === name && one.nodeIds.includes(nodeId));
  const deletable = copies.filter((copy) => copy.keepReason === '' && wasListed(copy));
  for (const { name, nodeId } of deletable.toSorted((a, b) => deletionRank(a) - deletionRank(b))) {
    store.view(check);
    await new RemoteVolume(name, nodeId, deps, signal).ask({ case: 'remove', value: true });
    log.info({ stack, volume: name, 'node.id': nodeId }, 'removed a volume');
  }
  await store.update((tx) => {
    check(tx);
    if (home !== undefined && !deletable.includes(home)) return;
    if (dataRecord(tx, volume) !== undefined) removeResource(tx, dataResourceName(volume));
    deps.adopted?.forget(tx, deps.random, stack, volume);
  });
  return { kept: copies.filter((copy) => copy.keepReason !== '').map(entryOf) };
}

/** Applies {@link judgeDeletion} to what each node has of the volume and of its leftovers. */
async function judgeCopies(
  stack: string,
  found: FoundVolume,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<readonly JudgedCopy[]> {
  const { store, adopted } = deps;
  const answeredNodeIds = new Set(found.instances.map(({ nodeId }) => nodeId));
  const list = (instances: readonly VolumeInstance[]) =>
    store.view((tx) => copiesOf(tx, found.name, { instances, answeredNodeIds }));
  const current = new Set(list(found.instances).flatMap((copy) => (copy.departure ? [] : [copy.instance])));
  const instances: VolumeInstance[] = [];
  for (const one of found.instances)
    instances.push(current.has(one) ? one : { ...one, details: await askForDetails(one, deps, signal) });
  const copies = new Map(list(instances).map((copy) => [copy.instance, copy]));
  const record = store.view((tx) => dataRecord(tx, found.name));
  return instances.map((instance) => {
    const projectNodeId = store.view((tx) => adopted?.nodeOf(tx, stack, instance));
    const origin = originOf(instance, { stack, record, projectNodeId });
    // Writes by others protect only a copy that the tasks have left. The files of any other are the stack's data.
    const isOfReplica = record !== undefined && nodesLeftByScaling(record).includes(instance.nodeId);
    const isExposed =
      record !== undefined && !isOfReplica && !isHome(instance, record) && !isFormerFolder(instance, record);
    const isLeftover = instance.name !== found.name;
    const otherWrites = isExposed || isLeftover ? (instance.details?.otherWrites ?? 'unknown') : 'none';
    const verdict = judgeDeletion({ origin, otherWrites, isRequested: true });
    const judged = { ...instance, copy: copies.get(instance) };
    if (verdict.action === 'delete') return { ...judged, keepReason: '' };
    const isLent = verdict.action === 'refuse' && isHome(instance, record);
    return { ...judged, keepReason: isLent ? 'the stack did not create it' : verdict.reason };
  });
}

/** What is lost with these copies. The files of a host's folder stay. */
function lossesOf(deleted: readonly JudgedCopy[], hasBackup: boolean): DataLoss[] {
  const lost = deleted.flatMap(({ copy }) => (copy?.directory === '' ? copy : []));
  return lost.flatMap((copy) => {
    const isUnsaved = !hasBackup && copy.standing === CopyStanding.CURRENT;
    const outcome = isUnsaved ? 'will be lost for good, because there is no known backup' : 'will be deleted';
    return lossOf(copy, DataLoss_Fate.DELETED, outcome) ?? [];
  });
}

/**
 * Whether this is the current copy, on the node that the record names. If it stays, so do the record and other copies.
 */
function isHome({ name, nodeId }: VolumeInstance, record: DataRecord | undefined): boolean {
  return name === record?.volume && nodeId === record.nodeId;
}

function entryOf({ name, nodeId, keepReason: reason }: JudgedCopy): StackVolume {
  return create(StackVolumeSchema, { volume: { name }, nodeIds: [nodeId], keepReason: reason });
}

/** The ids of the record's node and of the other nodes whose copies its tasks have used. */
export function nodesIn(record: DataRecord | undefined): readonly string[] {
  return record === undefined ? [] : [record.nodeId, ...earlierNodesOf(record), ...nodesLeftByScaling(record)];
}

/** The services of the stack, without the runs of cron jobs and one-off commands. */
export function servicesIn(tx: ReadTransaction, stack: string): readonly Service[] {
  return tx.find('service', by.all()).filter((service) => isDeclared(service) && stackOf(service.spec) === stack);
}
