import {
  create,
  DataRecordSchema,
  isDown,
  isDrained,
  NodeSpec_Availability,
  NodeStatus_State,
  recordKind,
  unpacked,
  VolumeTrouble,
  withCaseKept,
  type DataRecord,
  type Node,
  type Resource,
  type VolumeCheck,
} from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { deepFreeze } from '../../../store/index.js';
import { withHomeCopy, withinLimits } from './copy-changes.js';

/** Kind of the resources that say on which node a local volume is. */
export const DATA_KIND = 'com.swarmkit.data';

export function dataResourceName(volume: string): string {
  return `${DATA_KIND}/${withCaseKept(volume)}`;
}

const { resourceOf } = recordKind(DATA_KIND, DataRecordSchema, ({ volume }) => ({ name: dataResourceName(volume) }));

/** Wraps a data record in the resource that stores it. The copy on its node is then the current one of its list. */
export function dataResource(record: DataRecord): Resource {
  return resourceOf(withHomeCopy(record));
}

/** The record as it is stored: within its limits, and with the host names that messages need after a node is removed. */
export function forStorage(record: DataRecord, nodeOf: (id: string) => Node | undefined): DataRecord {
  const named = <T extends Pick<DataRecord, 'nodeId' | 'hostname'>>(one: T): T => ({
    ...one,
    hostname: nodeOf(one.nodeId)?.description?.hostname ?? one.hostname,
  });
  const limited = withinLimits(record);
  return { ...named(limited), copies: limited.copies.map(named) };
}

/**
 * Reads the data record from a resource. Users can overwrite resources, so the content may be unreadable. The result is
 * then a record without a node, and the volume's tasks wait until a user runs `swarmctl data assign`.
 */
export const dataRecordIn = cached((resource: Resource): DataRecord => {
  const volume = (resource.annotations?.name ?? '').slice(DATA_KIND.length + 1).replaceAll('^', '');
  return deepFreeze({ ...(unpacked(DataRecordSchema, resource) ?? create(DataRecordSchema)), volume });
});

/** Whether no task may use the volume because of a move or a restore. */
export function isMoving({ movingTo, arriving, restoreId }: DataRecord): boolean {
  return movingTo !== '' || arriving || restoreId !== '';
}

/** Whether no move or restore is under way, and no node has yet to clean up after one. */
export function isAtRest(record: DataRecord): boolean {
  return !isMoving(record) && record.copyingTo === '' && record.unsettledNodeIds.length === 0;
}

/** The node to which a move copies the volume, whether or not its tasks still run. Empty without a move. */
export function moveTarget({ movingTo, copyingTo }: DataRecord): string {
  return movingTo || copyingTo;
}

/** The word for a message such as "volume pg is being moved", for a volume for which {@link isMoving} is true. */
export function movingWord({ restoreId }: DataRecord): 'moved' | 'restored' {
  return restoreId === '' ? 'moved' : 'restored';
}

/**
 * The result of the last check of whether the recorded node still has the right volume. Undefined if there was no check
 * since the volume came to that node.
 */
export function checkOf({ check, nodeId, moveId }: DataRecord): VolumeCheck | undefined {
  return check?.nodeId === nodeId && check.moveId === moveId ? check : undefined;
}

/**
 * Whether the last check has found the volume missing or recreated. On a node that cannot write stamps, this is the
 * only sign that a volume of the same name is not the recorded one.
 */
export function wasRemoved(record: DataRecord): boolean {
  const trouble = checkOf(record)?.trouble;
  return trouble === VolumeTrouble.MISSING || trouble === VolumeTrouble.MADE_ANEW;
}

/**
 * The host name of the record's node, if that node is down or removed and a ready node has the same name. The machine
 * has then probably joined again, under a new id.
 */
export function rejoinedAs(
  record: DataRecord,
  home: Node | undefined,
  nodes: () => Iterable<Node>,
): string | undefined {
  const trouble = nodeTrouble(home);
  if (trouble !== 'down' && trouble !== 'removed') return undefined;
  const name = homeName(record, home);
  for (const { description, status } of nodes()) {
    if (description?.hostname === name && status?.state === NodeStatus_State.READY) return name;
  }
  return undefined;
}

/** The name of the volume's home, which is the node that its record names. That node may have been removed. */
export function homeName({ hostname, nodeId }: DataRecord, node: Node | undefined): string {
  return node?.description?.hostname || hostname || nodeId || 'an unknown node';
}

/** Why no task can start on the node; undefined if one can. */
export function nodeTrouble(
  node: Node | undefined,
): 'removed' | 'down' | 'not connected' | 'drained' | 'paused' | undefined {
  if (node === undefined) return 'removed';
  if (isDown(node)) return 'down';
  if (node.status?.state !== NodeStatus_State.READY) return 'not connected';
  if (isDrained(node)) return 'drained';
  return node.spec?.availability === NodeSpec_Availability.PAUSE ? 'paused' : undefined;
}
