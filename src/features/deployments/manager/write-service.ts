import { equals } from '@bufbuild/protobuf';

import {
  DeployedService_Change,
  hasFailed,
  hasRolledItselfBack,
  isComplete,
  isJob,
  isPaused,
  nameOf,
  NAMESPACE_LABEL,
  PlannedStep_Action,
  PlannedStep_Cause,
  ServiceSpecSchema,
  stackOf,
  taskState,
  TaskState,
  type DeployedService,
  type NetworkAttachmentConfig,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { argv, Code, commandLine, refusal, SwarmError } from '../../../base/index.js';
import { asksForPlan, checkService, draftService, storeService } from '../../../manager/control-api/index.js';
import { replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { hasEndedItself, replicasOf, type Replica } from '../../../specs/replicas.js';
import { replicaCountOf, withRaisedCount } from '../../../specs/scaling.js';
import { isStopped, resumed } from '../../../specs/stops.js';
import { sameTaskSpec } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { REQUEST_LABELS } from '../../labels/manager/index.js';
import { PLAN_LABEL } from '../../labels/model/labels.js';
import { withReferences } from '../../secret-versions/manager/index.js';
import { deployedService } from './history/stack-deployments.js';
import { asByPerson } from '../../automation/model/index.js';
import type { WriteResult, Writer } from './deps.js';

const { UNCHANGED, CREATED, UPDATED, REPEATED } = DeployedService_Change;

/**
 * Turns a declared service into the id and the spec to write. The id is empty if the service is new. Throws if the user
 * may not make the change, or if a service outside all stacks has the name.
 */
export function desiredServiceOf(
  tx: ReadTransaction,
  declared: ServiceSpec,
  { stack, permits }: Omit<Writer, 'context'>,
): { readonly serviceId: string; readonly spec: ServiceSpec } {
  if (asksForPlan(declared)) {
    throw refusal(`label ${PLAN_LABEL}: remove it, and use --plan to see the plan`);
  }
  const [found] = tx.find('service', by.name(declared.annotations?.name ?? ''));
  const old = found !== undefined && stackOf(found.spec) === stack ? found : undefined;
  const spec = withForceUpdate(withIds(tx, declared), old?.spec?.task?.forceUpdate ?? 0n);
  permits?.change('service', old, spec);
  if (found !== undefined && stackOf(found.spec) === undefined) {
    const join = commandLine(
      argv`swarmctl service update ${nameOf(found)} --label-add ${`${NAMESPACE_LABEL}=${stack}`}`,
    );
    const cause = `name conflicts with an existing object: service ${nameOf(found)} already exists, and is in no stack`;
    throw new SwarmError(Code.ALREADY_EXISTS, `${cause}: use another name, or add it to this stack with ${join}`);
  }
  const scaled = old !== undefined && declaresSameCount(spec, old) ? withRaisedCount(spec, old) : spec;
  return { serviceId: old?.id ?? '', spec: permits?.signed(scaled, old) ?? scaled };
}

/** Creates or updates a declared service. It also starts a stopped one, as `docker compose up` does. */
export function writeService(tx: WriteTransaction, declared: ServiceSpec, writer: Writer): WriteResult {
  const result = writeSpec(tx, declared, writer);
  const written = tx.get('service', result.entry?.serviceId ?? '');
  if (written === undefined) return result;
  const isUnscaled = written.scaledFrom !== undefined && !declaresSameCount(declared, written);
  const service = isUnscaled ? { ...written, scaledFrom: undefined } : written;
  if (isStopped(service)) {
    tx.update('service', resumed(service));
    return { ...result, cause: PlannedStep_Cause.STARTS_AGAIN };
  }
  if (isUnscaled) tx.update('service', service);
  return result;
}

/** Whether the file still has the replica count from which somebody has scaled the service. */
function declaresSameCount(declared: ServiceSpec, { scaledFrom }: Service): boolean {
  return replicaCountOf(declared) === scaledFrom;
}

/** Replaces a service's tasks by raising its `forceUpdate` counter, as `service restart` does. */
export function replaceTasks(tx: WriteTransaction, context: Writer['context'], { id, spec }: Service): void {
  if (spec === undefined) return;
  const desired = { serviceId: id, spec: withForceUpdate(spec, (spec.task?.forceUpdate ?? 0n) + 1n), rollback: false };
  storeService(tx, context, draftService(tx, context, desired));
}

/**
 * Stores the declared spec. A healthy service that already has this spec is not written, so that its previous spec
 * stays available for a rollback. Jobs and failed services are written even if unchanged, so that they run again.
 */
function writeSpec(tx: WriteTransaction, declared: ServiceSpec, writer: Writer): WriteResult {
  const { context } = writer;
  const { serviceId, spec } = desiredServiceOf(tx, declared, writer);
  const draft = draftService(tx, context, { serviceId, spec, rollback: false });
  const { before, after } = draft;
  if (before?.spec === undefined || after.spec === undefined) {
    return {
      action: PlannedStep_Action.CREATE,
      entry: deployedService(storeService(tx, context, draft), CREATED),
    };
  }
  const tasks = tx.find('task', by.service(serviceId));
  const needsForce =
    sameTaskSpec(before.spec.task, after.spec.task) &&
    hasGivenUp(before, tasks) &&
    replicasWithoutNode(before, tasks, () => tx.find('node', by.all())).size === 0;
  const store = (change: DeployedService_Change): DeployedService => {
    const desired = { serviceId, spec: withForceUpdate(spec, (spec.task?.forceUpdate ?? 0n) + 1n), rollback: false };
    return deployedService(storeService(tx, context, needsForce ? draftService(tx, context, desired) : draft), change);
  };
  const isRequest = REQUEST_LABELS.some((label) => spec.annotations?.labels[label] !== undefined);
  if (isRequest || !equals(ServiceSpecSchema, asByPerson(before.spec), after.spec)) {
    return { action: PlannedStep_Action.UPDATE, entry: store(UPDATED) };
  }
  const action = PlannedStep_Action.NONE;
  if (isJob(before)) return { action, cause: PlannedStep_Cause.JOB_RUNS_AGAIN, entry: store(REPEATED) };
  if (needsForce || isPaused(before)) return { action, cause: PlannedStep_Cause.IS_RETRIED, entry: store(REPEATED) };
  // The service has rolled itself back to the spec that is now declared. Writing it clears the status of the failed
  // update, which would otherwise block the services that start after it.
  if (hasRolledItselfBack(before)) return { action, entry: store(UNCHANGED) };
  checkService(tx, context, draft);
  const cause = hasCompleted(before, tasks) ? PlannedStep_Cause.HAS_COMPLETED : PlannedStep_Cause.NO_CAUSE;
  return { action, cause, entry: deployedService(before, UNCHANGED) };
}

/**
 * Whether the service has failed so that an unchanged deployment must force new tasks: a replica has failed and does
 * not run, and either the update is paused or no task runs at all. So unless its update is paused, one failed replica
 * does not restart a service whose other replicas run.
 */
function hasGivenUp(service: Service, tasks: readonly Task[]): boolean {
  if (isJob(service) || isStopped(service) || !tasks.some(hasFailed)) return false;
  const isRunning = (task: Task): boolean => taskState(task) === TaskState.RUNNING;
  const isFailing = ({ ends: [ended], tasks: own }: Replica): boolean =>
    ended !== undefined && hasFailed(ended) && !own.some(isRunning);
  return replicasOf(service, tasks).some(isFailing) && (isPaused(service) || !tasks.some(isRunning));
}

function hasCompleted(service: Service, tasks: readonly Task[]): boolean {
  if (!tasks.some(isComplete)) return false;
  const newest = replicasOf(service, tasks).flatMap((replica) => replica.tasks.slice(0, 1));
  return newest.every((task) => hasEndedItself(task) && isComplete(task));
}

function withForceUpdate(spec: ServiceSpec, forceUpdate: bigint): ServiceSpec {
  return spec.task === undefined ? spec : { ...spec, task: { ...spec.task, forceUpdate } };
}

/**
 * Fills in the ids of the networks, secrets and configs that the spec refers to by name. The client cannot do that,
 * because the same deployment may only just have created them.
 */
function withIds(tx: ReadTransaction, declared: ServiceSpec): ServiceSpec {
  const spec = withReferences(declared, (table, reference) => {
    const [found] = tx.find(table, by.name(reference.name));
    return found === undefined ? reference : { ...reference, id: found.id };
  });
  const resolved = (networks: readonly NetworkAttachmentConfig[]): NetworkAttachmentConfig[] =>
    networks.map((one) => ({
      ...one,
      target: (tx.get('network', one.target) ?? tx.find('network', by.name(one.target))[0])?.id ?? one.target,
    }));
  const task = spec.task && { ...spec.task, networks: resolved(spec.task.networks) };
  return { ...spec, task, networks: resolved(spec.networks) };
}
