import { inflateRawSync } from 'node:zlib';

import {
  fromBinary,
  nameOf,
  NAMESPACE_LABEL,
  StoreSnapshotSchema,
  type Resource,
  type Service,
} from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { STACK_FROM_LABEL, STACK_NUMBER_LABEL, STACK_STATE_LABEL, STACK_UNPROVEN_LABEL } from './labels.js';

/**
 * Kind of the resources that hold revisions. Stock managers replicate resources of any kind, so revisions survive while
 * such a manager leads.
 */
export const REVISION_KIND = 'com.swarmkit.stack.revision';

/** Maximum unpacked size of a revision. A larger one is damaged, because no stack can be that large. */
const UNPACKED_BYTES_MAX = 64 * 2 ** 20;

/** `new` until every service has run steadily. Only the state of the current revision changes. */
export type RevisionState = 'new' | 'good' | 'failed';

/** All services of a stack at one point in time. */
export interface StackRevision {
  readonly resource: Resource;
  readonly number: number;
  readonly state: RevisionState;
  /** Whether all of it has run, however briefly, and it has not failed. */
  readonly hasRun: boolean;
  /** The revision to which the stack was rolled back, if this is the result of a rollback. */
  readonly from: number | undefined;
  readonly bytes: number;
}

/** The existing revisions of a stack, oldest first. */
export function revisionsOf(tx: ReadTransaction, stack: string): readonly StackRevision[] {
  return sortedRevisions(tx.find('resource', by.stack(stack)), stack);
}

/** The same from a list of resources. */
export function sortedRevisions(resources: readonly Resource[], stack: string): readonly StackRevision[] {
  return resources
    .filter(({ kind, annotations }) => kind === REVISION_KIND && annotations?.labels[NAMESPACE_LABEL] === stack)
    .map(revisionFrom)
    .filter(({ number }) => Number.isSafeInteger(number) && number > 0)
    .sort((a, b) => a.number - b.number);
}

export function revisionFrom(resource: Resource): StackRevision {
  const labels = resource.annotations?.labels ?? {};
  const state = labels[STACK_STATE_LABEL];
  const from = labels[STACK_FROM_LABEL];
  return {
    resource,
    number: Number(labels[STACK_NUMBER_LABEL] ?? 0),
    state: (state === 'good' && labels[STACK_UNPROVEN_LABEL] === undefined) || state === 'failed' ? state : 'new',
    hasRun: state === 'good',
    from: from === undefined ? undefined : Number(from),
    bytes: resource.payload?.value.length ?? 0,
  };
}

/** Cache of unpacked revisions: the payload of a resource never changes. */
const unpackedOnce = cached(unpacked);

/** The services of a revision, by name. Each has only its spec, its version and the status of its update. */
export function servicesIn({ resource }: Pick<StackRevision, 'resource'>): readonly Service[] {
  return unpackedOnce(resource.payload?.value ?? new Uint8Array());
}

const byName = cached((services: readonly Service[]) => new Map(services.map((one) => [nameOf(one), one])));

export function serviceIn(revision: Pick<StackRevision, 'resource'>, name: string): Service | undefined {
  return byName(servicesIn(revision)).get(name);
}

/** The services in all revisions of all stacks. */
export function rememberedServices(tx: ReadTransaction): readonly Service[] {
  return tx.find('resource', by.resourceKind(REVISION_KIND)).flatMap((resource) => servicesIn({ resource }));
}

/** Users may create resources of any kind, so the payload may be something else. */
function unpacked(packed: Uint8Array): readonly Service[] {
  try {
    const bytes = inflateRawSync(packed, { maxOutputLength: UNPACKED_BYTES_MAX });
    return fromBinary(StoreSnapshotSchema, bytes).services;
  } catch {
    return [];
  }
}
