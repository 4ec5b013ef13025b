import { equals } from '@bufbuild/protobuf';

import {
  ConfigSpecSchema,
  containerOfSpec,
  create,
  NetworkSpecSchema,
  SecretSpecSchema,
  ServiceSpecSchema,
  stackOf,
  UpdateServiceRequest_Rollback,
  withLabels,
  type Service,
  type ServiceSpec,
  type UpdateServiceRequest,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { isCronJob, isDefaultBackup, oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import type { Objects } from '../../../store/index.js';
import { authorOf, BACKUP_PIPE_LABEL } from '../../backups/model/index.js';
import { withContainer } from '../../backups/model/restic-task.js';
import { rollbackChanges } from '../../deployments/manager/index.js';
import { CRON_RUN_LABEL } from '../../jobs/model/labels.js';
import { referencesOf } from '../../secret-versions/manager/index.js';
import { VERSIONS_LABEL } from '../../secret-versions/model/labels.js';
import { REVISION_KIND, sortedRevisions, STACK_ROLLBACK_LABEL } from '../../stacks/model/index.js';
import { granted } from '../model/index.js';
import { fieldDenials } from './field-rules.js';
import { networkNameProblem } from './network-names.js';
import {
  isOwn,
  isOwnName,
  ownerOf,
  whyNotOwn,
  type Requester,
  type JudgedTable,
  type NamedTable,
} from './ownership.js';
import { fieldsRefusal, refusal } from './refusal.js';

// Authorizes the changes of the role deploy. Each function returns if the change is allowed, and throws otherwise.

const SCHEMAS = {
  service: ServiceSpecSchema,
  network: NetworkSpecSchema,
  secret: SecretSpecSchema,
  config: ConfigSpecSchema,
};

type Spec = Objects[NamedTable]['spec'];

export function judgeNew(requester: Requester, table: NamedTable, spec: Spec): void {
  judgeSpec(requester, table, spec, undefined);
  const name = spec?.annotations?.name ?? '';
  if (!isFreelyNamed(requester, table, spec) && !isOwnName(requester, name))
    throw refusal(requester.user, `${table} ${name}: that name belongs to another stack; choose another`);
  if (table === 'service') judgeStackRollback(requester, spec as ServiceSpec);
  else if (table !== 'network') judgeReceivers(requester, table, name);
}

/**
 * Checks that the user may change a stored object, and returns it. An object to which an admin has given more than the
 * user may have is off limits, even in the user's stack.
 */
export function judgeStored<T extends NamedTable>(requester: Requester, table: T, id: string): Objects[T] {
  const object = required(requester, table, id);
  judgeSpec(requester, table, object.spec, object.spec, ', as it is now');
  return object;
}

export function judgeServiceUpdate(
  requester: Requester,
  { serviceId, serviceVersion, spec, rollback }: UpdateServiceRequest,
): void {
  const old = required(requester, 'service', serviceId);
  const onlyStarts = rollback === UpdateServiceRequest_Rollback.NONE && startsDefaultBackup(requester, old, spec);
  if (!onlyStarts) judgeStored(requester, 'service', serviceId);
  // With a version from the future, the leader could apply the update to a spec that was never checked.
  if ((serviceVersion?.index ?? 0n) > (old.meta?.version?.index ?? 0n))
    throw new SwarmError(Code.UNKNOWN, 'update out of sequence');
  if (onlyStarts) return;
  judgeSpec(requester, 'service', spec, old.spec);
  if (rollback !== UpdateServiceRequest_Rollback.NONE && old.previousSpec !== undefined) {
    judgeSpec(requester, 'service', old.previousSpec, old.previousSpec, ', in its previous spec');
  }
  judgeStackRollback(requester, spec);
}

/** Whether the spec only asks for a run of the default backup of one of the user's volumes. */
function startsDefaultBackup({ user, facts }: Requester, job: Service, spec: ServiceSpec | undefined): boolean {
  if (job.spec === undefined || spec === undefined || !isDefaultBackup(job) || !isCronJob(job)) return false;
  const asked = withLabels(job.spec, { [CRON_RUN_LABEL]: 'now' });
  return isOwn(user, ownerOf(facts, job.spec.annotations)) && equals(ServiceSpecSchema, spec, asked);
}

export function judgePayloadUpdate(requester: Requester, table: 'secret' | 'config', id: string, spec: Spec): void {
  const old = judgeStored(requester, table, id);
  judgeSpec(requester, table, spec, old.spec);
  if ([spec, old.spec].every((each) => each?.annotations?.labels[VERSIONS_LABEL] === undefined)) return;
  judgeReceivers(requester, table, old.spec?.annotations?.name ?? '');
}

/**
 * Checks access to every service that uses the secret or config. New data reach all of them, and may run as a script.
 */
function judgeReceivers(requester: Requester, table: 'secret' | 'config', name: string): void {
  for (const service of requester.facts.all('service')) {
    const usesIt = referencesOf(service.spec).some(
      (each) => each.table === table && [each.name, each.name.replace(/\.v\d+$/, '')].includes(name),
    );
    if (usesIt) {
      const spec = withoutPipeLabel(service.spec);
      judgeSpec(requester, 'service', spec, spec, `, which would get the data of ${table} ${name}`);
    }
  }
}

/**
 * Removes the admin-only label that the leader puts on a run of a backup job. The job itself is checked for that right.
 */
function withoutPipeLabel(spec: ServiceSpec | undefined): ServiceSpec | undefined {
  if (spec?.task === undefined || spec.annotations?.labels[CRON_OF_LABEL] === undefined) return spec;
  const { [BACKUP_PIPE_LABEL]: _, ...labels } = containerOfSpec(spec.task)?.labels ?? {};
  return { ...spec, task: withContainer(spec.task, { labels }) };
}

/** Checks access to a task by its own spec, which may be older than its service's. */
export function judgeTask(requester: Requester, taskId: string): void {
  const task = required(requester, 'task', taskId);
  const { spec = create(ServiceSpecSchema) } = required(requester, 'service', task.serviceId);
  const endpoint = task.endpoint?.spec ?? spec.endpoint;
  judgeSpec(requester, 'service', { ...spec, task: task.spec, endpoint }, spec, `, task ${taskId}`);
}

function judgeStackRollback(requester: Requester, spec: ServiceSpec | undefined): void {
  const toRevision = spec?.annotations?.labels[STACK_ROLLBACK_LABEL];
  const stack = stackOf(spec) ?? '';
  if (toRevision !== undefined) judgeRollbackTo(requester, stack, toRevision);
}

/** @param toRevision the number of a revision, or `previous`. */
export function judgeRollbackTo(requester: Requester, stack: string, toRevision: string): void {
  const { facts } = requester;
  const services = facts.all('service').filter((service) => stackOf(service.spec) === stack);
  const revisions = sortedRevisions(
    facts.all('resource').filter(({ kind }) => kind === REVISION_KIND),
    stack,
  );
  // Only the leader knows which revision `previous` means, so all of them are checked.
  const isNumber = /^\d+$/.test(toRevision);
  const possible = revisions.filter(({ number }) => !isNumber || number === Number(toRevision));
  if (possible.length === 0) throw new SwarmError(Code.NOT_FOUND, `stack ${stack} has no revision ${toRevision}`);
  for (const revision of possible) {
    const { changed, created } = rollbackChanges(revision, services);
    const when = `, in a rollback to revision ${revision.number}${isNumber ? '' : ' (name another by its number)'}`;
    for (const service of [...created, ...changed.flatMap(({ earlier, now }) => [earlier, now])]) {
      judgeSpec(requester, 'service', service.spec, service.spec, when);
    }
  }
}

function judgeSpec(requester: Requester, table: NamedTable, spec: Spec, stored: Spec, when = ''): void {
  const { user, facts } = requester;
  const annotations = table === 'service' ? ownerOf(facts, spec?.annotations) : spec?.annotations;
  const what = `${table} ${spec?.annotations?.name ?? ''}${when}`;
  const foreign = isFreelyNamed(requester, table, spec)
    ? networkNameProblem(requester, stackOf(spec) ?? '', annotations?.name ?? '')
    : whyNotOwn(user, annotations);
  if (foreign !== undefined || spec === undefined) throw refusal(user, `${what}: ${foreign}`);
  const scope = {
    user,
    facts,
    // The user chooses the name of a one-off command, and templates expand to it.
    name: (oneOffOf(spec.annotations) === undefined ? annotations : spec.annotations)?.name ?? '',
    stack: stackOf({ annotations }) ?? '',
    stored: stored?.annotations,
  };
  const denials = fieldDenials(SCHEMAS[table], spec, scope);
  if (denials.length > 0) {
    const error = fieldsRefusal(user, what, denials);
    // The fields of another spec than the declared one are not in the user's files, so a plan does not list them.
    throw when === '' ? error : new SwarmError(error.code, error.message);
  }
  if (table === 'service') judgeEntered(requester, spec as ServiceSpec, spec === stored);
}

/**
 * Checks access to the service in which a backup job runs commands. A stored job of the role deploy is exempt: it is
 * checked at each run, and its users must stay able to correct or remove it.
 */
function judgeEntered(requester: Requester, job: ServiceSpec, isStored: boolean): void {
  const server = isStored && authorOf(job) !== undefined ? undefined : requester.facts.enteredBy(job)?.spec;
  if (server === undefined) return;
  judgeSpec(requester, 'service', server, server, `, in which backup job ${job.annotations?.name} runs commands`);
}

/** Whether it is a network of the user's stack without that stack's prefix. */
function isFreelyNamed({ user }: Requester, table: NamedTable, spec: Spec): boolean {
  return (
    table === 'network' && granted(user, 'stacks').includes(stackOf(spec) ?? '') && !isOwn(user, spec?.annotations)
  );
}

function required<T extends JudgedTable>({ facts }: Requester, table: T, id: string): Objects[T] {
  const object = facts.get(table, id);
  if (object === undefined) throw new SwarmError(Code.NOT_FOUND, `${table} ${id} not found`);
  return object;
}
