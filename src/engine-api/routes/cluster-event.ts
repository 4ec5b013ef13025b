import {
  imageOfSpec,
  isInternalSecret,
  nameOf,
  NodeSpec_Availability,
  NodeStatus_State,
  shownNodeName,
  type Meta,
  type Node,
  type Service,
} from '../../api/index.js';
import { automaticChange } from '../../features/automation/model/index.js';
import type { ObjectEvent, TableName } from '../../store/index.js';
import { availabilityWord, nodeStateWord, reachabilityWord, roleWord, updateStateWord } from '../convert/index.js';

/** An event as `/events` shows it. */
export interface EngineEvent {
  readonly type: string;
  readonly action: 'create' | 'update' | 'remove';
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly scope: 'swarm';
  readonly timeNano: bigint;
}

/** Tables whose changes become events. */
export const EVENT_TABLES: readonly TableName[] = ['node', 'service', 'network', 'secret', 'config'];

/** Converts a change in the store to an event. Undefined for tables without events. */
export function clusterEvent(event: ObjectEvent, nowMs: number): EngineEvent | undefined {
  if (!EVENT_TABLES.includes(event.table) || isInternalSecret(event.object)) return undefined;
  return {
    type: event.table,
    action: event.kind,
    id: event.object.id,
    attributes: attributesOf(event),
    scope: 'swarm',
    timeNano: timeOf(event, nowMs),
  };
}

function attributesOf(event: ObjectEvent): Record<string, string> {
  switch (event.table) {
    case 'node':
      return {
        name: shownNodeName(event.object),
        ...(event.kind === 'update' ? nodeChanges(event.object, event.oldObject) : {}),
      };
    case 'service':
      return {
        name: nameOf(event.object),
        ...(event.kind === 'update' ? serviceChanges(event.object, event.oldObject) : {}),
        ...automaticReason(event.object, event.kind === 'update' ? event.oldObject : undefined),
      };
    case 'network':
    case 'secret':
    case 'config':
      return { name: nameOf(event.object) };
    default:
      return {};
  }
}

/** `key.old` and `key.new` if the values differ. */
function difference(key: string, before: string, after: string): Record<string, string> {
  return before === after ? {} : { [`${key}.old`]: before, [`${key}.new`]: after };
}

function nodeChanges(node: Node, old: Node): Record<string, string> {
  const changes = {
    ...difference('availability', availabilityOf(old), availabilityOf(node)),
    ...difference('role', roleWord(old.role), roleWord(node.role)),
    ...difference('state', stateOf(old), stateOf(node)),
  };
  const before = old.managerStatus;
  const after = node.managerStatus;
  if (before === undefined || after === undefined) return changes;
  return {
    ...changes,
    ...difference('leader', String(before.leader), String(after.leader)),
    ...difference('reachability', reachabilityWord(before.reachability), reachabilityWord(after.reachability)),
  };
}

function availabilityOf(node: Node): string {
  return availabilityWord(node.spec?.availability ?? NodeSpec_Availability.ACTIVE);
}

function stateOf(node: Node): string {
  return nodeStateWord(node.status?.state ?? NodeStatus_State.UNKNOWN);
}

function serviceChanges(service: Service, old: Service): Record<string, string> {
  return {
    ...difference('image', imageOfSpec(old.spec?.task), imageOfSpec(service.spec?.task)),
    ...difference('replicas', replicasOf(old), replicasOf(service)),
    ...updateStateChange(service, old),
  };
}

/** Why a manager made this change by itself. */
function automaticReason(service: Service, old: Service | undefined): Record<string, string> {
  const change = automaticChange(service);
  return change === undefined || service.spec === old?.spec ? {} : { automatic: change.reason };
}

function updateStateChange(service: Service, old: Service): Record<string, string> {
  if (service.updateStatus === undefined) return {};
  const after = updateStateWord(service.updateStatus.state);
  if (old.updateStatus === undefined) return { 'updatestate.new': after };
  return difference('updatestate', updateStateWord(old.updateStatus.state), after);
}

function replicasOf(service: Service): string {
  const mode = service.spec?.mode;
  return mode?.case === 'replicated' ? mode.value.replicas.toString() : '';
}

/** The time in the object's meta. Removals have none, so they get the current time. */
function timeOf(event: ObjectEvent, nowMs: number): bigint {
  const meta: Meta | undefined = event.object.meta;
  const timestamp = event.kind === 'create' ? meta?.createdAt : event.kind === 'update' ? meta?.updatedAt : undefined;
  if (timestamp === undefined) return BigInt(Math.floor(nowMs * 1e6));
  return timestamp.seconds * 1_000_000_000n + BigInt(timestamp.nanos);
}
