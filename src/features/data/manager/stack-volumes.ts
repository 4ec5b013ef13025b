import {
  create,
  nameOf,
  NAMESPACE_LABEL,
  stackOf,
  StackVolumeSchema,
  type DataRecord,
  type RemoveStackDataRequest,
  type Service,
} from '../../../api/index.js';
import { errorText, invalid, refusal, within } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { CONTAINERS_ABILITY, hasAbility, SINCE_0_9 } from '../../../specs/abilities.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { by, removeResource, type ReadTransaction } from '../../../store/index.js';
import {
  DATA_MOVE_LABEL,
  dataRecord,
  dataRecords,
  dataResourceName,
  isVolumeName,
  localVolumesOf,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { backupFields } from './listing.js';
import { RemoteVolume } from './remote-volume.js';
import { afterForgetting, nodeName } from './rules.js';
import { baseName, keepReason, obstacleTo, type VolumeInstance } from './stack-volume-rules.js';

const LIST_TIMEOUT_MS = 20_000;
const NODES_AT_ONCE = 32;

/** The local volumes of a stack on all nodes, and which of them may be removed with it. */
export async function listStackVolumes(stack: string, deps: DataDeps, signal: AbortSignal) {
  if (stack === '') throw invalid('stack: must not be empty');
  const nodeIds = deps.store.view((tx) => tx.find('node', by.all())).map(({ id }) => id);
  const { byName, failures } = await askNodes(nodeIds, deps, signal);
  return deps.store.view((tx) => {
    const [services, backupOf] = [servicesIn(tx, stack), deps.lastBackups(tx)];
    const unseen = services
      .flatMap(({ id }) => tx.find('task', by.service(id)))
      .filter(({ nodeId }) => failures.has(nodeId));
    const names = new Set([
      ...byName.keys(),
      ...dataRecords(tx).map(({ volume }) => volume),
      ...unseen.flatMap(localVolumesOf),
    ]);
    const volumes = [...names].sort().flatMap((name) => {
      const instances = byName.get(name) ?? [];
      const reason = keepReason(tx, stack, services, { name, instances: asOwn(tx, stack, instances, deps) });
      if (reason === undefined) return [];
      const holders = [...instances, ...unseen.filter((task) => localVolumesOf(task).includes(name))].map(
        ({ nodeId }) => nodeId,
      );
      return create(StackVolumeSchema, {
        volume: { name, ...backupFields(backupOf(name)) },
        nodeIds: [...new Set([...holders, ...nodesIn(dataRecord(tx, name)).filter((id) => failures.has(id))])],
        keepReason: reason,
        leftovers: [...new Set(instances.flatMap((one) => (one.name === name ? [] : one.name)))].sort(),
      });
    });
    return {
      volumes,
      warnings: [...failures]
        .map(([id, why]) => `volumes on ${nodeName(tx, id)} cannot be listed or removed: ${why}`)
        .sort(),
    };
  });
}

/** The current files and the record go last, so that a repetition finds what a failure has left. */
export async function removeStackVolume(
  { stack, volume, nodeIds }: RemoveStackDataRequest,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<void> {
  const { store, log } = deps;
  if (stack === '' || !isVolumeName(volume)) throw invalid('stack and volume: must be names');
  const record = store.view((tx) => dataRecord(tx, volume));
  const { byName, failures } = await askNodes([...new Set([...nodeIds, ...nodesIn(record)])], deps, signal);
  if (failures.size > 0) throw refusal([...failures.values()].join('; '));
  const instances = byName.get(volume) ?? [];
  const check = (tx: ReadTransaction): void => {
    const [service] = servicesIn(tx, stack);
    const obstacle = service
      ? `stack ${stack} has service ${nameOf(service)}`
      : obstacleTo(tx, stack, { name: volume, instances: asOwn(tx, stack, instances, deps) });
    if (obstacle !== undefined) throw refusal(obstacle);
    if (dataRecord(tx, volume) !== undefined) afterForgetting(tx, volume);
  };
  const rank = ({ name, nodeId }: VolumeInstance): number =>
    name === volume ? 1 + Number(nodeId === record?.nodeId) : 0;
  for (const { name, nodeId } of instances.toSorted((a, b) => rank(a) - rank(b))) {
    store.view(check);
    await new RemoteVolume(name, nodeId, deps, signal).ask({ case: 'remove', value: true });
    log.info({ stack, volume: name, 'node.id': nodeId }, 'removed a volume');
  }
  await store.update((tx) => {
    check(tx);
    if (dataRecord(tx, volume) !== undefined) removeResource(tx, dataResourceName(volume));
    deps.adopted?.forget(tx, deps.random, stack, volume);
  });
}

/** Compose has created what a stack has taken over, and the labels of a volume cannot be changed. */
function asOwn(tx: ReadTransaction, stack: string, instances: readonly VolumeInstance[], { adopted }: DataDeps) {
  return instances.map((one) => {
    // Another node may run a project of the same name. What a move has created there is no part of that.
    const record = dataRecord(tx, one.name);
    const isKnown = record !== undefined && (nodesIn(record).includes(one.nodeId) || DATA_MOVE_LABEL in one.labels);
    const isAdopted = isKnown && adopted?.has(tx, stack, one) === true;
    return isAdopted ? { ...one, labels: { [NAMESPACE_LABEL]: stack, ...one.labels } } : one;
  });
}

/** Nodes that were removed, or that run processes, have no volumes. The failures are by node id. */
export async function askNodes(nodeIds: readonly string[], deps: DataDeps, signal: AbortSignal) {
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

export function nodesIn(record: DataRecord | undefined): readonly string[] {
  return record === undefined ? [] : [record.nodeId, ...record.earlierNodeIds];
}

export function servicesIn(tx: ReadTransaction, stack: string): readonly Service[] {
  return tx.find('service', by.all()).filter((service) => isDeclared(service) && stackOf(service.spec) === stack);
}
