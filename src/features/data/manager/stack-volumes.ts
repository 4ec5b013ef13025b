import {
  create,
  nameOf,
  stackOf,
  StackVolumeSchema,
  type DataRecord,
  type RemoveStackDataRequest,
  type Service,
  type StackVolume,
} from '../../../api/index.js';
import { errorText, invalid, refusal, within } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { CONTAINERS_ABILITY, hasAbility, SINCE_0_9 } from '../../../specs/abilities.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, removeResource, type ReadTransaction } from '../../../store/index.js';
import {
  dataRecord,
  dataRecords,
  dataResourceName,
  isVolumeName,
  judgeDeletion,
  localVolumesOf,
  type DeletionFacts,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { backupFields } from './listing.js';
import { askForOtherWrites } from './other-writes.js';
import { RemoteVolume } from './remote-volume.js';
import { recordAfterForgetting, nodeName } from './rules.js';
import { isLeftBehind, originOf } from './stack-volume-origins.js';
import { baseName, keepReason, obstacleTo, type FoundVolume, type VolumeInstance } from './stack-volume-rules.js';

const LIST_TIMEOUT_MS = 20_000;
const NODES_AT_ONCE = 32;

/** A volume on one node, and why it must stay. The reason is empty if the volume may be deleted with the stack. */
type JudgedCopy = VolumeInstance & { readonly keepReason: string };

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
  for (const name of [
    ...new Set([...byName.keys(), ...recorded, ...tasksOnSilentNodes.flatMap(localVolumesOf)]),
  ].sort()) {
    const found = { name, instances: byName.get(name) ?? [] };
    const reason = store.view((tx) => keepReason(tx, stack, services, found));
    if (reason === undefined) continue;
    const record = store.view((tx) => dataRecord(tx, name));
    const copies = reason === '' ? await judgeCopies(stack, found, deps, signal) : [];
    const wholeReason = reason || (copies.find((copy) => isHome(copy, record))?.keepReason ?? '');
    const listed = wholeReason === '' ? copies.filter((copy) => copy.keepReason === '') : found.instances;
    const silentIds = [
      ...tasksOnSilentNodes.filter((task) => localVolumesOf(task).includes(name)).map(({ nodeId }) => nodeId),
      ...nodesIn(record).filter((id) => failures.has(id)),
    ];
    const whole = create(StackVolumeSchema, {
      volume: { name, ...backupFields(backupOf(name)) },
      nodeIds: [...new Set([...listed.map(({ nodeId }) => nodeId), ...silentIds])],
      keepReason: wholeReason,
      leftovers: [...new Set(listed.flatMap((one) => (one.name === name ? [] : one.name)))].sort(),
    });
    if (whole.nodeIds.length > 0 || record !== undefined) volumes.push(whole);
    if (wholeReason === '') volumes.push(...copies.filter((copy) => copy.keepReason !== '').map(entryOf));
  }
  const warnings = [...failures].map(
    ([id, why]) => `volumes on ${store.view((tx) => nodeName(tx, id))} cannot be listed or removed: ${why}`,
  );
  return { volumes, warnings: warnings.sort() };
}

/**
 * Deletes the copies of a stack's volume that {@link judgeDeletion} allows, and returns the others. The current files
 * and the record are deleted last, so that after a failure another call still finds the remaining copies.
 */
export async function removeStackVolume(
  { stack, volume, nodeIds }: RemoveStackDataRequest,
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
  // An outdated copy stays if the listing has told the user so, even if its node can now tell that it is unchanged.
  const wasListedAsKept = (copy: JudgedCopy): boolean =>
    isLeftBehind(copy, record) && nodeIds.length > 0 && !nodeIds.includes(copy.nodeId);
  const deletable = copies.filter((copy) => copy.keepReason === '' && !wasListedAsKept(copy));
  for (const { name, nodeId } of deletable.toSorted((a, b) => deletionRank(a) - deletionRank(b))) {
    store.view(check);
    await new RemoteVolume(name, nodeId, deps, signal).ask({ case: 'remove', value: true });
    log.info({ stack, volume: name, 'node.id': nodeId }, 'removed a volume');
  }
  await store.update((tx) => {
    check(tx);
    if (dataRecord(tx, volume) !== undefined) removeResource(tx, dataResourceName(volume));
    deps.adopted?.forget(tx, deps.random, stack, volume);
  });
  return { kept: copies.filter((copy) => copy.keepReason !== '').map(entryOf) };
}

/** Applies {@link judgeDeletion} to what each node has of the volume and of its leftovers. */
async function judgeCopies(stack: string, found: FoundVolume, deps: DataDeps, signal: AbortSignal) {
  const { store, adopted } = deps;
  const record = store.view((tx) => dataRecord(tx, found.name));
  const withCheckResult: JudgedCopy[] = [];
  for (const copy of found.instances) {
    const projectNodeId = store.view((tx) => adopted?.nodeOf(tx, stack, copy));
    const origin = originOf(copy, { stack, record, projectNodeId });
    // Writes by others do not protect the copy that the tasks use: its files are the stack's data, whoever wrote them.
    let otherWrites: DeletionFacts['otherWrites'] = copy.name === found.name ? 'none' : 'unknown';
    if (origin !== 'unknown' && isLeftBehind(copy, record))
      otherWrites = await askForOtherWrites(new RemoteVolume(copy.name, copy.nodeId, deps, signal));
    const verdict = judgeDeletion({ origin, otherWrites, isRequested: true });
    const isLent = verdict.action === 'refuse' && isHome(copy, record);
    if (verdict.action === 'delete') withCheckResult.push({ ...copy, keepReason: '' });
    else withCheckResult.push({ ...copy, keepReason: isLent ? 'the stack did not create it' : verdict.reason });
  }
  return withCheckResult;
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

/**
 * Asks nodes for their volumes. Returns the volumes by {@link baseName}, and the failures by node id. A node that was
 * removed, or that runs tasks as processes instead of containers, has no volumes.
 */
export async function askNodes(
  nodeIds: readonly string[],
  deps: Pick<DataDeps, 'store' | 'clock' | 'tunnels'>,
  signal: AbortSignal,
) {
  const failures = new Map<string, string>();
  const ask = async (nodeId: string): Promise<readonly VolumeInstance[]> => {
    const node = deps.store.view((tx) => tx.get('node', nodeId));
    if (node === undefined) return [];
    try {
      const { volumes } = await within(deps.clock, LIST_TIMEOUT_MS, signal, (limited) =>
        new RemoteVolume('all', nodeId, deps, limited).ask({ case: 'list', value: true }),
      );
      return volumes.map((volume) => ({ ...volume, nodeId }));
    } catch (error) {
      signal.throwIfAborted();
      const runsProcesses = hasAbility(node, SINCE_0_9) && !hasAbility(node, CONTAINERS_ABILITY);
      if (!(runsProcesses && isNodeFailure(error, 'unsupported'))) failures.set(nodeId, errorText(error));
      return [];
    }
  };
  const lists: (readonly VolumeInstance[])[] = [];
  for (let at = 0; at < nodeIds.length; at += NODES_AT_ONCE)
    lists.push(...(await Promise.all(nodeIds.slice(at, at + NODES_AT_ONCE).map(ask))));
  return { byName: Map.groupBy(lists.flat(), baseName), failures };
}

/** The ids of the record's node and of its earlier nodes. */
export function nodesIn(record: DataRecord | undefined): readonly string[] {
  return record === undefined ? [] : [record.nodeId, ...record.earlierNodeIds];
}

/** The services of the stack, without the runs of cron jobs and one-off commands. */
export function servicesIn(tx: ReadTransaction, stack: string): readonly Service[] {
  return tx.find('service', by.all()).filter((service) => isDeclared(service) && stackOf(service.spec) === stack);
}
