import type { HistoryEvent, Kind, NodeRow, Rows, ServiceRow, TaskRow, UpdateState } from './rows.js';
import type { Swarm } from './swarm.js';
import { kindOf } from './task-kind.js';
import { imageName } from './text.js';
import { nodeHref, reasonOf, serviceHref, taskHref, taskLabel } from './verdict.js';

const ROLLBACKS: readonly (UpdateState | undefined)[] = ['rolling-back', 'rollback-paused', 'rolled-back'];

/** A change of one object. `before` is absent if it was created, or if its earlier state is not known. */
export interface Change<K extends Kind = Kind> {
  readonly kind: K;
  readonly before: Rows[K] | undefined;
  /** Absent if it was removed. */
  readonly after: Rows[K] | undefined;
  readonly isCreated: boolean;
  /** The service of a task, if the swarm may no longer have it. */
  readonly service?: ServiceRow | undefined;
  readonly atMs: number;
}

/** What people want to know of a change. Most changes are steps of healthy tasks, and say nothing. */
export function historyEventsOf(swarm: Swarm, change: Change): readonly HistoryEvent[] {
  switch (change.kind) {
    case 'task':
      return ofTask(swarm, change as Change<'task'>);
    case 'service':
      return ofService(change as Change<'service'>);
    case 'node':
      return ofNode(swarm, change as Change<'node'>);
    case 'network':
      return [];
  }
}

/** @param version of the service's spec; undefined for its removal. */
export function changeKey(serviceId: string, version: number | bigint | undefined): string {
  return `${serviceId} ${version ?? 'removed'}`;
}

function ofTask(swarm: Swarm, { before, after, service }: Change<'task'>): readonly HistoryEvent[] {
  if (after === undefined || !hasFailed(after) || (before !== undefined && hasFailed(before))) return [];
  const node = swarm.nodes.get(after.node)?.name;
  const job = (service ?? swarm.services.get(after.service))?.run?.of;
  const text = `${job === undefined ? taskLabel(swarm, after) : `a task of ${job}`} failed${node === undefined ? '' : ` on ${node}`}`;
  return [{ atMs: after.atMs, tone: 'failed', text, reason: reasonOf(after), href: taskHref(after) }];
}

function hasFailed(task: TaskRow): boolean {
  return kindOf(task) === 'failed';
}

function ofService({ before, after, isCreated, atMs }: Change<'service'>): readonly HistoryEvent[] {
  const service = after ?? before;
  // Runs come and go all day, and would push out everything else.
  if (service === undefined || service.run !== undefined) return [];
  // The rollback of a service returns to an earlier version, and is no part of the deployment that made that.
  const isOwn = service.stack === undefined || ROLLBACKS.includes(after?.update?.state);
  const told = (text: string, tone: HistoryEvent['tone'] = 'note', reason = ''): HistoryEvent => ({
    atMs,
    tone,
    text: `${service.name} ${text}`,
    ...(reason === '' ? {} : { reason }),
    ...(after === undefined ? {} : { href: serviceHref(service) }),
    ...(isOwn ? {} : { change: changeKey(service.id, after?.version) }),
  });
  if (after === undefined) return [told('was removed')];
  if (isCreated) return [told('was created')];
  if (before === undefined) return [];
  return [
    ...differences(before, after).map((text) => told(text)),
    ...(before.update?.state === after.update?.state ? [] : updateStep(after).map((step) => told(...step))),
  ];
}

function differences(before: ServiceRow, after: ServiceRow): readonly string[] {
  const found = [
    before.image === after.image ? '' : `changed from ${imageName(before.image)} to ${imageName(after.image)}`,
    before.replicas === after.replicas ? '' : `was scaled from ${before.replicas} to ${after.replicas}`,
  ].filter((text) => text !== '');
  return found.length === 0 && before.version !== after.version && after.isRewritten !== true ? ['was changed'] : found;
}

function updateStep({ update }: ServiceRow): readonly (readonly [string, HistoryEvent['tone'], string])[] {
  switch (update?.state) {
    case 'completed':
      return [['is up to date', 'ok', '']];
    case 'paused':
      return [['paused its update', 'warning', update.message]];
    case 'rolling-back':
      return [['is being rolled back', 'warning', update.message]];
    case 'rollback-paused':
      return [['paused its rollback', 'warning', update.message]];
    case 'rolled-back':
      return [['was rolled back', 'ok', '']];
    default:
      return [];
  }
}

function ofNode(swarm: Swarm, { before, after, isCreated, atMs }: Change<'node'>): readonly HistoryEvent[] {
  const node = after ?? before;
  if (node === undefined) return [];
  // When a node joins, its name is not known yet.
  const name = swarm.nodes.get(node.id)?.name ?? node.name;
  const told = (text: string, tone: HistoryEvent['tone'] = 'note'): HistoryEvent => ({
    atMs,
    tone,
    text: `node ${name} ${text}`,
    ...(after === undefined ? {} : { href: nodeHref(node) }),
  });
  if (after === undefined) return [told('left the swarm')];
  if (isCreated) return [told('joined the swarm')];
  if (before === undefined) return [];
  return [
    ...stateStep(before, after).map((step) => told(...step)),
    ...availabilityStep(before, after).map((text) => told(text)),
  ];
}

function stateStep(before: NodeRow, { state }: NodeRow): readonly (readonly [string, HistoryEvent['tone']])[] {
  if (before.state === state || state === 'unknown') return [];
  // A node that has just joined is unknown before it is ready.
  if (state === 'ready') return before.state === 'unknown' ? [] : [['is ready again', 'ok']];
  return [[state === 'down' ? 'went down' : 'was disconnected', 'warning']];
}

function availabilityStep(before: NodeRow, after: NodeRow): readonly string[] {
  if (before.availability === after.availability) return [];
  return [{ active: 'is active again', pause: 'was paused', drain: 'is being drained' }[after.availability]];
}
