import { deflateRawSync } from 'node:zlib';

import { equals } from '@bufbuild/protobuf';

import {
  AnnotationsSchema,
  create,
  nameOf,
  NAMESPACE_LABEL,
  ResourceSchema,
  ServiceSchema,
  ServiceSpecSchema,
  StoreSnapshotSchema,
  toBinary,
  withLabels,
  type Service,
  type ServiceSpec,
} from '../../../../api/index.js';
import { cached, cachedIfFrozen, newId, type Random } from '../../../../base/index.js';
import { unpinned } from '../../../../specs/data-pin.js';
import { withoutKeptMounts } from '../../../../specs/kept-mounts.js';
import { unscaled } from '../../../../specs/scaling.js';
import { declareKind, type WriteTransaction } from '../../../../store/index.js';
import { withoutEarlierImage } from '../../../data/model/index.js';
import { recordFolders } from '../../../folders/model/records.js';
import { asByPerson } from '../../../automation/model/index.js';
import { CRON_SINCE_LABEL } from '../../../jobs/model/labels.js';
import { REQUEST_LABELS } from '../../../labels/manager/index.js';
import { withCurrentNames, withReferences, type Names } from '../../../secret-versions/manager/index.js';
import { FALLBACK_LABEL } from '../../../secret-versions/model/labels.js';
import {
  REVISION_KIND,
  revisionFrom,
  revisionsOf,
  servicesIn,
  STACK_FROM_LABEL,
  STACK_NUMBER_LABEL,
  STACK_STATE_LABEL,
  STACK_UNPROVEN_LABEL,
  type RevisionState,
  type StackRevision,
} from '../../../stacks/model/index.js';

/**
 * The size limit for all revisions of one stack, because they are in every Raft snapshot and in every manager's memory.
 */
export const REVISIONS_BYTES_MAX = 256 * 2 ** 10;

/**
 * What is known of a revision: its services have all run (`ran`), have also stayed healthy (`good`), or have `failed`.
 * One under suspicion is `new` again.
 */
export type RevisionMark = RevisionState | 'ran';

/** What a rollback to a revision changes. */
export interface RollbackChanges {
  /** The services that differ, each as it is in the revision (`earlier`) and as it is now. */
  readonly changed: readonly { readonly earlier: Service; readonly now: Service }[];
  /** The revision's services that have been removed since, and are created again. */
  readonly created: readonly Service[];
  /** The current services that the revision lacks. They stay, unless the user gives `--prune`. */
  readonly kept: readonly Service[];
  /** The new services that an automatic rollback removes (`now`), each with the one that needs its place. */
  readonly displaced?: RollbackChanges['changed'];
}

/**
 * The labels that a revision does not store: the managers' own bookkeeping, and labels that request a one-time action
 * such as a rollback. A spec has the latter only if a manager that does not know them has stored it.
 */
const LABELS_LEFT_OUT = Object.fromEntries(
  [CRON_SINCE_LABEL, FALLBACK_LABEL, ...REQUEST_LABELS].map((label) => [label, undefined]),
);

/**
 * The service as a revision stores it: its id, its update status, its declared replica count, and its spec without what
 * the swarm has added. Registry credentials are left out too, because they expire and are confidential.
 */
export function asInRevision(tx: Names, service: Service): Service {
  return {
    ...create(ServiceSchema, { id: service.id, scaledFrom: service.scaledFrom }),
    spec: withCurrentNames(tx, revisionSpec(service)),
    ...(service.updateStatus === undefined ? {} : { updateStatus: service.updateStatus }),
  };
}

function revisionSpec({ spec = create(ServiceSpecSchema) }: Pick<Service, 'spec'>): ServiceSpec {
  return withLabels(
    asByPerson(withoutCredentials(unpinned(withoutEarlierImage(withoutKeptMounts(spec))))),
    LABELS_LEFT_OUT,
  );
}

function withoutCredentials(spec: ServiceSpec): ServiceSpec {
  if (spec.task?.runtime.case !== 'container') return spec;
  const { pullOptions: _, ...container } = spec.task.runtime.value;
  return { ...spec, task: { ...spec.task, runtime: { case: 'container', value: container } } };
}

/** Whether the stack is currently as in the revision. */
export function matchesServices(revision: StackRevision, services: readonly Service[]): boolean {
  return areSameServices(servicesIn(revision), services);
}

/** The same, but it does not count that somebody has scaled services, then or now. */
export function matchesVersion(revision: StackRevision, services: readonly Service[]): boolean {
  return areSameServices(servicesIn(revision).map(unscaled), services.map(unscaled));
}

/** The newest revisions, as far as they differ from the stack's services only by scaling. */
export function revisionsOfVersion(
  revisions: readonly StackRevision[],
  services: readonly Service[],
): readonly StackRevision[] {
  return revisions.slice(revisions.findLastIndex((revision) => !matchesVersion(revision, services)) + 1);
}

function areSameServices(recorded: readonly Service[], services: readonly Service[]): boolean {
  if (recorded.length !== services.length) return false;
  const now = new Map(services.map((service) => [nameOf(service), service]));
  return recorded.every((service) => {
    const current = now.get(nameOf(service));
    return current !== undefined && isSameService(service, current);
  });
}

/**
 * Whether a service of a revision equals a current one. Secrets and configs are compared by id, because old versions
 * get renamed.
 */
export function isSameService(recorded: Service, now: Service): boolean {
  return recorded.spec !== undefined && comparerOf(now.spec ?? create(ServiceSpecSchema))(recorded.spec);
}

/** Each change in a stack has all its services compared with its revisions again. */
const comparerOf = cachedIfFrozen((spec: ServiceSpec) =>
  cached((recorded: ServiceSpec) =>
    equals(ServiceSpecSchema, withoutNames(recorded), withoutNames(revisionSpec({ spec }))),
  ),
);

function withoutNames(spec: ServiceSpec): ServiceSpec {
  return withReferences(spec, (_table, { id }) => ({ id, name: '' }));
}

/**
 * Stores the services as the stack's newest revision, and returns it. A revision above `REVISIONS_BYTES_MAX` is
 * returned but not stored. If a rollback has led to this state, `from` is the number of its target.
 */
export function recordRevision(
  tx: WriteTransaction,
  random: Random,
  wanted: {
    readonly stack: string;
    readonly services: readonly Service[];
    readonly state?: RevisionState;
    readonly from?: number;
  },
): StackRevision {
  const { stack, services, state = 'new', from } = wanted;
  declareKind(tx, random, REVISION_KIND, 'Earlier states of stacks, for swarmctl stack');
  const number = (revisionsOf(tx, stack).at(-1)?.number ?? 0) + 1;
  const stored = services.map((service) => asInRevision(tx, service)).sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  const value = deflateRawSync(toBinary(StoreSnapshotSchema, { ...create(StoreSnapshotSchema), services: stored }));
  const resource = create(ResourceSchema, {
    id: newId(random),
    kind: REVISION_KIND,
    annotations: {
      name: `${REVISION_KIND}/${stack}/${number}`,
      labels: {
        [NAMESPACE_LABEL]: stack,
        [STACK_NUMBER_LABEL]: String(number),
        [STACK_STATE_LABEL]: state,
        ...(from === undefined ? {} : { [STACK_FROM_LABEL]: String(from) }),
      },
    },
    payload: { typeUrl: 'docker.swarmkit.v1.StoreSnapshot+deflate', value: new Uint8Array(value) },
  });
  if (value.length <= REVISIONS_BYTES_MAX) tx.create('resource', resource);
  recordFolders(tx, random, services, { number, from });
  return revisionFrom(tx.get('resource', resource.id) ?? resource);
}

/** Stores the revision's mark in its labels, if it differs. */
export function markRevision(tx: WriteTransaction, { resource }: StackRevision, mark: RevisionMark): void {
  const annotations = resource.annotations ?? create(AnnotationsSchema);
  const { [STACK_UNPROVEN_LABEL]: unproven, ...labels } = annotations.labels;
  // The state label says whether a rollback may choose the revision, which it may once the revision has run.
  labels[STACK_STATE_LABEL] = mark === 'ran' ? 'good' : mark;
  if (mark === 'ran') labels[STACK_UNPROVEN_LABEL] = 'true';
  const isUnchanged =
    labels[STACK_STATE_LABEL] === annotations.labels[STACK_STATE_LABEL] && labels[STACK_UNPROVEN_LABEL] === unproven;
  if (isUnchanged) return;
  tx.update('resource', { ...resource, annotations: { ...annotations, labels } });
}
