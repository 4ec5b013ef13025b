import {
  ConfigSpecSchema,
  containerOfSpec,
  create,
  NetworkSpecSchema,
  SecretSpecSchema,
  ServiceSpecSchema,
  stackOf,
  UpdateServiceRequest_Rollback,
  type ServiceSpec,
  type UpdateServiceRequest,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import type { Objects } from '../../../store/index.js';
import { authorOf, BACKUP_PIPE_LABEL } from '../../backups/model/index.js';
import { withContainer } from '../../backups/model/restic-task.js';
import { rollbackChanges } from '../../deployments/manager/index.js';
import { referencesOf } from '../../secret-versions/manager/index.js';
import { VERSIONS_LABEL } from '../../secret-versions/model/labels.js';
import { REVISION_KIND, sortedRevisions, STACK_ROLLBACK_LABEL } from '../../stacks/model/index.js';
import { granted } from '../model/index.js';
import { fieldProblems } from './field-rules.js';
import { networkNameProblem } from './network-names.js';
import { isOwn, isOwnName, ownerOf, whyNotOwn, type Asker, type JudgedTable, type NamedTable } from './ownership.js';
import { refusal } from './refusal.js';

// What the role deploy may change. Each function returns, or throws the refusal.

const SCHEMAS = {
  service: ServiceSpecSchema,
  network: NetworkSpecSchema,
  secret: SecretSpecSchema,
  config: ConfigSpecSchema,
};

const PROBLEMS_SHOWN = 10;

type Spec = Objects[NamedTable]['spec'];

export function judgeNew(asker: Asker, table: NamedTable, spec: Spec): void {
  judgeSpec(asker, table, spec, undefined);
  const name = spec?.annotations?.name ?? '';
  if (!isFreelyNamed(asker, table, spec) && !isOwnName(asker, name))
    throw refusal(asker.user, `${table} ${name}: that name belongs to another stack; choose another`);
  if (table === 'service') judgeStackRollback(asker, spec as ServiceSpec);
  else if (table !== 'network') judgeReceivers(asker, table, name);
}

/** What an admin has given more rights is the admin's, also within the stack. */
export function judgeStored<T extends NamedTable>(asker: Asker, table: T, id: string): Objects[T] {
  const object = required(asker, table, id);
  judgeSpec(asker, table, object.spec, object.spec, ', as it is now');
  return object;
}

export function judgeServiceUpdate(
  asker: Asker,
  { serviceId, serviceVersion, spec, rollback }: UpdateServiceRequest,
): void {
  const old = judgeStored(asker, 'service', serviceId);
  // The leader would apply the update to a spec that was not judged.
  if ((serviceVersion?.index ?? 0n) > (old.meta?.version?.index ?? 0n))
    throw new SwarmError(Code.UNKNOWN, 'update out of sequence');
  judgeSpec(asker, 'service', spec, old.spec);
  if (rollback !== UpdateServiceRequest_Rollback.NONE && old.previousSpec !== undefined) {
    judgeSpec(asker, 'service', old.previousSpec, old.previousSpec, ', in its previous spec');
  }
  judgeStackRollback(asker, spec);
}

export function judgePayloadUpdate(asker: Asker, table: 'secret' | 'config', id: string, spec: Spec): void {
  const old = judgeStored(asker, table, id);
  judgeSpec(asker, table, spec, old.spec);
  if ([spec, old.spec].every((each) => each?.annotations?.labels[VERSIONS_LABEL] === undefined)) return;
  judgeReceivers(asker, table, old.spec?.annotations?.name ?? '');
}

/** New data reach every service that uses the old, and may be a script there. */
function judgeReceivers(asker: Asker, table: 'secret' | 'config', name: string): void {
  for (const service of asker.facts.all('service')) {
    if (
      referencesOf(service.spec).some(
        (each) => each.table === table && [each.name, each.name.replace(/\.v\d+$/, '')].includes(name),
      )
    ) {
      const spec = withoutDumpOrder(service.spec);
      judgeSpec(asker, 'service', spec, spec, `, which would get the data of ${table} ${name}`);
    }
  }
}

/** The leader gives a run of a backup job a label that is only for admins. Whether it may dump is judged with its job. */
function withoutDumpOrder(spec: ServiceSpec | undefined): ServiceSpec | undefined {
  if (spec?.task === undefined || spec.annotations?.labels[CRON_OF_LABEL] === undefined) return spec;
  const { [BACKUP_PIPE_LABEL]: _, ...labels } = containerOfSpec(spec.task)?.labels ?? {};
  return { ...spec, task: withContainer(spec.task, { labels }) };
}

/** A task may still run an earlier spec than its service has. */
export function judgeTask(asker: Asker, taskId: string): void {
  const task = required(asker, 'task', taskId);
  const { spec = create(ServiceSpecSchema) } = required(asker, 'service', task.serviceId);
  const endpoint = task.endpoint?.spec ?? spec.endpoint;
  judgeSpec(asker, 'service', { ...spec, task: task.spec, endpoint }, spec, `, task ${taskId}`);
}

function judgeStackRollback(asker: Asker, spec: ServiceSpec | undefined): void {
  const [toRevision, stack = ''] = [spec?.annotations?.labels[STACK_ROLLBACK_LABEL], stackOf(spec)];
  if (toRevision !== undefined) judgeRollbackTo(asker, stack, toRevision);
}

/** @param toRevision the number of a revision, or `previous`. */
export function judgeRollbackTo(asker: Asker, stack: string, toRevision: string): void {
  const { facts } = asker;
  const services = facts.all('service').filter((service) => stackOf(service.spec) === stack);
  const revisions = sortedRevisions(
    facts.all('resource').filter(({ kind }) => kind === REVISION_KIND),
    stack,
  );
  // Only the leader knows which one `previous` will be.
  const isNumber = /^\d+$/.test(toRevision);
  const possible = revisions.filter(({ number }) => !isNumber || number === Number(toRevision));
  if (possible.length === 0) throw new SwarmError(Code.NOT_FOUND, `stack ${stack} has no revision ${toRevision}`);
  for (const revision of possible) {
    const { changed, created } = rollbackChanges(revision, services);
    const when = `, in a rollback to revision ${revision.number}${isNumber ? '' : ' (name another by its number)'}`;
    for (const service of [...created, ...changed.flatMap(({ earlier, now }) => [earlier, now])]) {
      judgeSpec(asker, 'service', service.spec, service.spec, when);
    }
  }
}

function judgeSpec(asker: Asker, table: NamedTable, spec: Spec, stored: Spec, when = ''): void {
  const { user, facts } = asker;
  const annotations = table === 'service' ? ownerOf(facts, spec?.annotations) : spec?.annotations;
  const what = `${table} ${spec?.annotations?.name ?? ''}${when}`;
  const foreign = isFreelyNamed(asker, table, spec)
    ? networkNameProblem(asker, stackOf(spec) ?? '', annotations?.name ?? '')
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
  const problems = fieldProblems(SCHEMAS[table], spec, scope);
  if (problems.length > 0) throw refusal(user, `${what}: ${problems.slice(0, PROBLEMS_SHOWN).join('\n')}`);
  if (table === 'service') judgeEntered(asker, spec as ServiceSpec, spec === stored);
}

/** A stored job of the role deploy is judged at each run, so its users stay free to correct or remove it. */
function judgeEntered(asker: Asker, job: ServiceSpec, isStored: boolean): void {
  const server = isStored && authorOf(job) !== undefined ? undefined : asker.facts.enteredBy(job)?.spec;
  if (server === undefined) return;
  judgeSpec(asker, 'service', server, server, `, in which backup job ${job.annotations?.name} runs commands`);
}

/** Whether it is a network of the user's stack without that stack's prefix. */
function isFreelyNamed({ user }: Asker, table: NamedTable, spec: Spec): boolean {
  return (
    table === 'network' && granted(user, 'stacks').includes(stackOf(spec) ?? '') && !isOwn(user, spec?.annotations)
  );
}

function required<T extends JudgedTable>({ facts }: Asker, table: T, id: string): Objects[T] {
  const object = facts.get(table, id);
  if (object === undefined) throw new SwarmError(Code.NOT_FOUND, `${table} ${id} not found`);
  return object;
}
