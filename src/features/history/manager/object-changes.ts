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
  type Node,
  type Service,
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
import { DATA_KIND, dataRecordIn } from '../../data/model/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { SERVICE_REMOVAL } from './commands.js';
import { ownerOf } from './owner.js';
import { ofMove, ofTakeover, recordHappening, specVersionKey } from './record-changes.js';
import type { Happening } from './timeline.js';

type EventOf<T> = Extract<ObjectEvent, { readonly table: T }>;

export const STACK_REMOVAL = 'stack remove';

const { COMPLETED, ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_UpdateState;
const ROLLBACKS: readonly unknown[] = [ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED];

/** Paused updates and rollbacks are findings. */
const UPDATE_STEPS = new Map<unknown, string>([
  [COMPLETED, 'is up to date'],
  [ROLLBACK_COMPLETED, 'was rolled back'],
]);

/** Is cheap, and rules out the steps of healthy tasks. */
export function mayMatter(event: ObjectEvent): boolean {
  if (event.table === 'secret') return takeovers.holds(event.object);
  if (event.table !== 'task') return true;
  if (event.kind !== 'update' || taskState(event.object) === taskState(event.oldObject)) return false;
  return hasFailed(event.object) || isComplete(event.object);
}

/** What people want to know of a change in the store. */
export function happeningsOf(tx: ReadTransaction, event: ObjectEvent, nowMs: number): readonly Happening[] {
  if (event.table === 'service') return [...ofService(event, nowMs), ...ofStackRemoval(tx, event, nowMs)];
  if (event.table === 'node') return ofNode(event, nowMs);
  if (event.table === 'task') return ofTask(tx, event.object);
  if (event.kind === 'remove') return [];
  if (event.table === 'secret') {
    const result = takeovers.holds(event.object) ? ofTakeover(event.object) : undefined;
    return result === undefined ? [] : [result];
  }
  if (event.table !== 'resource') return [];
  if (event.kind === 'update' && event.object.kind === DATA_KIND)
    return ofMove(tx, dataRecordIn(event.oldObject), dataRecordIn(event.object), nowMs);
  const [now, before] = [event.object, event.kind === 'update' ? event.oldObject : undefined].map(
    (resource) => resource && recordHappening(tx, resource),
  );
  return now === undefined || JSON.stringify(now) === JSON.stringify(before) ? [] : [now];
}

function ofTask(tx: ReadTransaction, task: Task): readonly Happening[] {
  const { serviceAnnotations: annotations, nodeId } = task;
  const { service, stack } = ownerOf(tx, annotations);
  // The swarm's own jobs have a new name each time, and report their failures as findings.
  if (service === '' || annotations?.labels[ONE_OFF_OF_LABEL] === '') return [];
  const common = { service, stack, nodeId, taskId: task.id, startMs: statusMs(task) };
  const isRun = annotations?.labels[CRON_OF_LABEL] !== undefined;
  if (isComplete(task)) {
    const [job] = isRun ? tx.find('service', by.name(service)) : [];
    if (job === undefined || backedUpBy(job) === undefined) return [];
    return [{ ...common, topic: `backup ${service}`, kind: 'backup', tone: 'ok', what: `${service} made a backup` }];
  }
  const noun = isRun ? 'run' : oneOffOf(annotations) === undefined ? 'task' : 'one-off command';
  const [node, why] = [tx.get('node', nodeId), taskReason(task)];
  const what = `a ${noun} of ${service} failed${node === undefined ? '' : ` on ${nodeName(node)}`}`;
  const whatOnSeveral = `${noun}s of ${service} failed on several nodes`;
  return [
    { ...common, topic: `${noun} ${service} ${causeIn(why)}`, kind: 'task', tone: 'failed', what, whatOnSeveral, why },
  ];
}

/** Without the ids, addresses and output that differ from one failure to the next. Exit codes stay. */
function causeIn(reason: string): string {
  return withoutHealthReport(reason)
    .replaceAll(/(?=\S{5})\S*\d\S*|\n/g, '')
    .slice(0, 100)
    .toWellFormed();
}

function ofService(event: EventOf<'service'>, startMs: number): readonly Happening[] {
  const { kind, object } = event;
  if (!isDeclared(object) || object.spec?.annotations?.labels[ONE_OFF_OF_LABEL] === '') return [];
  const [service, state] = [nameOf(object), object.updateStatus?.state];
  const version = specVersionKey(object.id, kind === 'remove' ? undefined : (object.specVersion?.index ?? 0n));
  const change = (text: string): Happening => ({
    ...changeOf(event, service, `${service} ${text}`, startMs),
    service,
    stack: stackOf(object.spec) ?? '',
    // A rollback returns to an earlier version, and is no part of the deployment that made that.
    specVersions: kind !== 'remove' && ROLLBACKS.includes(state) ? [] : [version],
  });
  if (kind === 'remove') return [{ ...change('was removed'), action: SERVICE_REMOVAL }];
  if (kind !== 'update') return [change('was created')];
  const { oldObject: old } = event;
  const why = automaticChange(object)?.reason;
  const step = state === old.updateStatus?.state ? undefined : UPDATE_STEPS.get(state);
  const stop = isStopped(object) ? 'was stopped' : 'was started';
  return [
    ...specChanges(old, object).map((text) => ({ ...change(text), ...(why && { why, author: 'the swarm' }) })),
    ...(step === undefined ? [] : [{ ...change(step), tone: 'ok' as const, changedObject: '' }]),
    ...(isStopped(old) === isStopped(object) ? [] : [{ ...change(stop), specVersions: [] }]),
  ];
}

/** A stack ends with its last service. */
function ofStackRemoval(tx: ReadTransaction, event: EventOf<'service'>, startMs: number): readonly Happening[] {
  const stack = stackOf(event.object.spec);
  if (event.kind !== 'remove' || stack === undefined || !isDeclared(event.object)) return [];
  if (servicesOfStack(tx, stack).some(isDeclared)) return [];
  const change = changeOf(event, nameOf(event.object), `the stack ${stack} was removed`, startMs);
  return [{ ...change, stack, action: STACK_REMOVAL }];
}

function specChanges({ spec: before, specVersion }: Service, service: Service): readonly string[] {
  const { spec: after } = service;
  if (before === undefined || after === undefined || specVersion?.index === service.specVersion?.index) return [];
  const [oldImage, image] = [before, after].map(({ task }) => imageOfSpec(task).replace(/@sha256:\w+$/, ''));
  const [oldCount, count] = [before, after].map(({ mode }) => (mode.case === 'replicated' ? mode.value.replicas : 0n));
  const texts = [
    oldImage !== image && `changed from ${oldImage} to ${image}`,
    oldCount !== count && `was scaled from ${oldCount} to ${count}`,
    (after.task?.forceUpdate ?? 0n) > (before.task?.forceUpdate ?? 0n) && 'was restarted',
  ].filter((text) => text !== false);
  return texts.length > 0 || haveSameMeaning(asByPerson(before), asByPerson(after)) ? texts : ['was changed'];
}

/** A node that is down is a finding. */
function ofNode(event: EventOf<'node'>, startMs: number): readonly Happening[] {
  const { kind, object } = event;
  const name = nodeName(object);
  const texts = kind === 'update' ? nodeChanges(event.oldObject, object) : kind === 'remove' ? ['left the swarm'] : [];
  return texts.map((text) => ({ ...changeOf(event, name, `node ${name} ${text}`, startMs), nodeId: object.id }));
}

function nodeChanges(before: Node, after: Node): readonly string[] {
  // A new node has no name until its first session.
  if (before.description === undefined) return after.description === undefined ? [] : ['joined the swarm'];
  const role = after.spec?.desiredRole;
  const [oldLabels, labels] = [before, after].map(({ spec }) =>
    Object.entries(spec?.annotations?.labels ?? {})
      .flatMap(([key, value]) => (isOwnLabel(key) ? [] : `${key}=${value}`))
      .sort()
      .join(),
  );
  return [
    availabilityText(before) !== availabilityText(after) && availabilityText(after),
    before.spec?.desiredRole !== role && (role === NodeRole.MANAGER ? 'was promoted' : 'was demoted'),
    oldLabels !== labels && 'had its labels changed',
  ].filter((text) => text !== false);
}

function availabilityText(node: Node): string {
  const availability = node.spec?.availability;
  if (availability === NodeSpec_Availability.DRAIN || isDrainingSafely(node)) return 'is being drained';
  return availability === NodeSpec_Availability.PAUSE ? 'was paused' : 'is active again';
}

function changeOf({ kind, object }: ObjectEvent, changedObject: string, what: string, startMs: number): Happening {
  // A removed object has no version after its removal.
  const storeVersion = kind === 'remove' ? 0n : (object.meta?.version?.index ?? 0n);
  return { topic: `change ${what}`, kind: 'change', tone: 'note', startMs, what, changedObject, storeVersion };
}
