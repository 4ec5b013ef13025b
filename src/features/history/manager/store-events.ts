// Turns changes in the store into events of the timeline. Services, tasks and nodes are handled here.

import {
  hasFailed,
  imageOfSpec,
  isComplete,
  isOwnLabel,
  nameOf,
  nodeName,
  NodeRole,
  NodeSpec_Availability,
  stackOf,
  statusMs,
  taskReason,
  taskState,
  UpdateStatus_UpdateState,
  withoutHealthReport,
  type Annotations,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { isDeclared, oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL, isDrainingSafely, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { haveSameMeaning } from '../../../specs/same-meaning.js';
import { isStopped } from '../../../specs/stops.js';
import { by, type ObjectEvent, type ReadTransaction } from '../../../store/index.js';
import { takeovers } from '../../adoption/model/takeovers.js';
import { asByPerson, automaticChange } from '../../automation/model/index.js';
import { backedUpBy } from '../../backups/model/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { SERVICE_REMOVAL } from './command-events.js';
import { specVersionKey, takeoverEvent } from './deployment-events.js';
import { recordEvent } from './record-events.js';
import { serviceAndStackOf } from './subjects.js';
import type { TimelineEvent } from './timeline.js';

type ChangeOf<Table> = Extract<ObjectEvent, { readonly table: Table }>;

/** The `action` of the entry that tells of a stack's removal. */
export const STACK_REMOVAL = 'stack remove';

const { COMPLETED, ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_UpdateState;
const ROLLBACK_STATES: readonly unknown[] = [ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED];

/**
 * The texts for the end of an update. An update or rollback that pauses needs none, because it causes a finding, which
 * gets an entry.
 */
const UPDATE_ENDS = new Map<unknown, string>([
  [COMPLETED, 'is up to date'],
  [ROLLBACK_COMPLETED, 'was rolled back'],
]);

/**
 * Matches the parts of an error that vary between repetitions: line ends, and words of five or more characters with a
 * digit, such as ids and addresses.
 */
const VARYING_TEXT = /(?=\S{5})\S*\d\S*|\n/g;
const CAUSE_LENGTH_MAX = 100;

/**
 * Whether a change in the store may lead to an event. It is a cheap filter for the store's watch, and above all drops
 * the many state changes of healthy tasks.
 */
export function mayYieldEvents(change: ObjectEvent): boolean {
  if (change.table === 'secret') return takeovers.holds(change.object);
  if (change.table !== 'task') return true;
  const hasNewState = change.kind === 'update' && taskState(change.object) !== taskState(change.oldObject);
  return hasNewState && (hasFailed(change.object) || isComplete(change.object));
}

/** The events for a change that has passed {@link mayYieldEvents}. `tx` may show a later state than the change. */
export function storeEvents(tx: ReadTransaction, change: ObjectEvent, nowMs: number): readonly TimelineEvent[] {
  switch (change.table) {
    case 'service':
      return [...serviceEvents(change, nowMs), ...oneOrNone(stackRemovalEvent(tx, change, nowMs))];
    case 'node':
      return nodeEvents(change, nowMs);
    case 'task':
      return oneOrNone(taskEvent(tx, change.object));
    case 'secret':
      return change.kind !== 'remove' && takeovers.holds(change.object) ? oneOrNone(takeoverEvent(change.object)) : [];
    case 'resource':
      return oneOrNone(recordEvent(tx, change, nowMs));
    default:
      return [];
  }
}

function oneOrNone(event: TimelineEvent | undefined): readonly TimelineEvent[] {
  return event === undefined ? [] : [event];
}

/**
 * Whether the service is a job that the swarm runs for itself. Such jobs get no entries, because they have a new name
 * each time, and their failures are reported as findings.
 */
function isInternalJob(annotations: Annotations | undefined): boolean {
  return annotations?.labels[ONE_OFF_OF_LABEL] === '';
}

/** The event of a task that has failed, or of a backup job's task that has completed. */
function taskEvent(tx: ReadTransaction, task: Task): TimelineEvent | undefined {
  const annotations = task.serviceAnnotations;
  const { service, stack } = serviceAndStackOf(tx, annotations);
  if (service === '' || isInternalJob(annotations)) return undefined;
  const common = { service, stack, nodeId: task.nodeId, taskId: task.id, startMs: statusMs(task) };
  const isCronRun = annotations?.labels[CRON_OF_LABEL] !== undefined;

  if (isComplete(task)) {
    const [cronJob] = isCronRun ? tx.find('service', by.name(service)) : [];
    if (cronJob === undefined || backedUpBy(cronJob) === undefined) return undefined;
    return { ...common, topic: `backup ${service}`, kind: 'backup', tone: 'ok', what: `${service} made a backup` };
  }

  const otherNoun = oneOffOf(annotations) === undefined ? 'task' : 'one-off command';
  const noun = isCronRun ? 'run' : otherNoun;
  const node = tx.get('node', task.nodeId);
  const place = node === undefined ? '' : ` on ${nodeName(node)}`;
  const reason = taskReason(task);
  return {
    ...common,
    topic: `${noun} ${service} ${causeIn(reason)}`,
    kind: 'task',
    tone: 'failed',
    what: `a ${noun} of ${service} failed${place}`,
    whatOnSeveralNodes: `${noun}s of ${service} failed on several nodes`,
    why: reason,
  };
}

/**
 * The part of a task's error that is the same in each repetition of the failure. Exit codes remain in it, because they
 * are too short for `VARYING_TEXT`.
 */
function causeIn(reason: string): string {
  return withoutHealthReport(reason).replaceAll(VARYING_TEXT, '').slice(0, CAUSE_LENGTH_MAX).toWellFormed();
}

function serviceEvents(change: ChangeOf<'service'>, nowMs: number): readonly TimelineEvent[] {
  const service = change.object;
  if (!isDeclared(service) || isInternalJob(service.spec?.annotations)) return [];
  const name = nameOf(service);
  const eventWith = (text: string): TimelineEvent => ({
    ...changeEvent(change, name, `${name} ${text}`, nowMs),
    service: name,
    stack: stackOf(service.spec) ?? '',
    specVersions: specVersionsOf(change),
  });
  if (change.kind === 'remove') return [{ ...eventWith('was removed'), action: SERVICE_REMOVAL }];
  if (change.kind !== 'update') return [eventWith('was created')];

  const old = change.oldObject;
  const why = automaticChange(service)?.reason;
  const automatic = why ? { why, author: 'the swarm' } : {};
  const events: TimelineEvent[] = specChangeTexts(old, service).map((text) => ({ ...eventWith(text), ...automatic }));

  // The end of an update has no author, because no command causes it. So its event has no `changedObject`, by which a
  // command would be looked up.
  const updateState = service.updateStatus?.state;
  const updateEnd = updateState === old.updateStatus?.state ? undefined : UPDATE_ENDS.get(updateState);
  if (updateEnd !== undefined) events.push({ ...eventWith(updateEnd), tone: 'ok', changedObject: '' });

  // A stop or start is not part of a deployment. Its event has no `specVersions`, so that no deployment hides it.
  if (isStopped(old) !== isStopped(service)) {
    events.push({ ...eventWith(isStopped(service) ? 'was stopped' : 'was started'), specVersions: [] });
  }
  return events;
}

/**
 * The version of the spec that a change belongs to. The entry of the deployment that wrote this version hides the
 * change.
 */
function specVersionsOf({ kind, object: service }: ChangeOf<'service'>): string[] {
  if (kind === 'remove') return [specVersionKey(service.id, undefined)];
  // A rollback returns to an earlier version. It names no version, or the deployment of that version would hide it.
  if (ROLLBACK_STATES.includes(service.updateStatus?.state)) return [];
  return [specVersionKey(service.id, service.specVersion?.index ?? 0n)];
}

/** The event for the removal of a stack. The store has no object for a stack, so it ends with its last service. */
function stackRemovalEvent(tx: ReadTransaction, change: ChangeOf<'service'>, nowMs: number): TimelineEvent | undefined {
  const service = change.object;
  const stack = stackOf(service.spec);
  if (change.kind !== 'remove' || stack === undefined || !isDeclared(service)) return undefined;
  if (servicesOfStack(tx, stack).some(isDeclared)) return undefined;
  const event = changeEvent(change, nameOf(service), `the stack ${stack} was removed`, nowMs);
  return { ...event, stack, action: STACK_REMOVAL };
}

/**
 * Describes each change of the spec in words that follow the service's name, such as "was scaled from 1 to 2". The list
 * is empty if the spec was stored again without a change.
 */
function specChangeTexts(old: Service, service: Service): readonly string[] {
  const before = old.spec;
  const after = service.spec;
  if (before === undefined || after === undefined || old.specVersion?.index === service.specVersion?.index) return [];
  const texts: string[] = [];
  if (imageName(before) !== imageName(after)) texts.push(`changed from ${imageName(before)} to ${imageName(after)}`);
  if (replicas(before) !== replicas(after)) texts.push(`was scaled from ${replicas(before)} to ${replicas(after)}`);
  if ((after.task?.forceUpdate ?? 0n) > (before.task?.forceUpdate ?? 0n)) texts.push('was restarted');
  if (texts.length === 0 && !haveSameMeaning(asByPerson(before), asByPerson(after))) texts.push('was changed');
  return texts;
}

function imageName({ task }: ServiceSpec): string {
  return imageOfSpec(task).replace(/@sha256:\w+$/, '');
}

function replicas({ mode }: ServiceSpec): bigint {
  return mode.case === 'replicated' ? mode.value.replicas : 0n;
}

/**
 * The events for a change of a node. A node that goes down needs none, because it causes a finding, which gets an
 * entry.
 */
function nodeEvents(change: ChangeOf<'node'>, nowMs: number): readonly TimelineEvent[] {
  const node = change.object;
  const name = nodeName(node);
  const eventWith = (text: string): TimelineEvent => ({
    ...changeEvent(change, name, `node ${name} ${text}`, nowMs),
    nodeId: node.id,
  });
  if (change.kind === 'remove') return [eventWith('left the swarm')];
  return change.kind === 'update' ? nodeChangeTexts(change.oldObject, node).map(eventWith) : [];
}

/** Describes each change of a node in words that follow its name, such as "was promoted". */
function nodeChangeTexts(before: Node, after: Node): readonly string[] {
  // A new node has no host name until its agent first connects and sends its description. So that moment is recorded as
  // its joining.
  if (before.description === undefined) return after.description === undefined ? [] : ['joined the swarm'];
  const texts: string[] = [];
  if (availabilityText(before) !== availabilityText(after)) texts.push(availabilityText(after));
  const role = after.spec?.desiredRole;
  if (before.spec?.desiredRole !== role) texts.push(role === NodeRole.MANAGER ? 'was promoted' : 'was demoted');
  if (userLabels(before) !== userLabels(after)) texts.push('had its labels changed');
  return texts;
}

function availabilityText(node: Node): string {
  const availability = node.spec?.availability;
  if (availability === NodeSpec_Availability.DRAIN || isDrainingSafely(node)) return 'is being drained';
  return availability === NodeSpec_Availability.PAUSE ? 'was paused' : 'is active again';
}

/** The node's labels without the swarm's own, as one text to compare. */
function userLabels({ spec }: Node): string {
  return Object.entries(spec?.annotations?.labels ?? {})
    .filter(([key]) => !isOwnLabel(key))
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join();
}

/**
 * Makes the event for a change of an object. It has the object's name and store version, by which `readTimeline` finds
 * the command that made the change.
 */
function changeEvent(change: ObjectEvent, changedObject: string, what: string, startMs: number): TimelineEvent {
  // A removal gives its object no new version, and is marked by 0.
  const storeVersion = change.kind === 'remove' ? 0n : (change.object.meta?.version?.index ?? 0n);
  return { topic: `change ${what}`, kind: 'change', tone: 'note', startMs, what, changedObject, storeVersion };
}
