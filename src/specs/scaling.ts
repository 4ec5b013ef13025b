// A replica count that somebody has raised, as during a peak or an incident, outlasts deployments and rollbacks.
import type { Service, ServiceSpec } from '../api/index.js';
import { haveSameMeaning } from './same-meaning.js';

type Scalable = Pick<Service, 'spec' | 'scaledFrom'>;

/** Undefined unless the service is replicated. */
export function replicaCountOf(spec: ServiceSpec | undefined): bigint | undefined {
  return spec?.mode.case === 'replicated' ? spec.mode.value.replicas : undefined;
}

/** Leaves a spec of another mode as it is. */
export function withReplicaCount(spec: ServiceSpec, replicas: bigint | undefined): ServiceSpec {
  if (spec.mode.case !== 'replicated' || replicas === undefined || replicas === spec.mode.value.replicas) return spec;
  return { ...spec, mode: { case: 'replicated', value: { ...spec.mode.value, replicas } } };
}

/** Whether a change to `spec` only scales the service. */
export function isScaling(present: ServiceSpec | undefined, spec: ServiceSpec): boolean {
  const count = replicaCountOf(present);
  if (present === undefined || count === replicaCountOf(spec)) return false;
  return haveSameMeaning(present, withReplicaCount(spec, count));
}

/** The service's `scaledFrom` after an update to `spec`. A count that comes with other changes is a declared one. */
export function scaledFromAfter(old: Scalable, spec: ServiceSpec): bigint | undefined {
  if (replicaCountOf(old.spec) === replicaCountOf(spec)) return old.scaledFrom;
  const declared = old.scaledFrom ?? replicaCountOf(old.spec);
  return declared !== replicaCountOf(spec) && isScaling(old.spec, spec) ? declared : undefined;
}

/** Gives `spec` the service's present count, if somebody has raised that, and the spec has fewer replicas. */
export function withRaisedCount(spec: ServiceSpec, { spec: present, scaledFrom }: Scalable): ServiceSpec {
  const count = replicaCountOf(present) ?? 0n;
  const isKept = scaledFrom !== undefined && count > scaledFrom && count > (replicaCountOf(spec) ?? count);
  return isKept ? withReplicaCount(spec, count) : spec;
}

/** The service with the count that it had before somebody scaled it. */
export function unscaled(service: Service): Service {
  const { spec, scaledFrom } = service;
  if (spec === undefined || scaledFrom === undefined) return service;
  return { ...service, spec: withReplicaCount(spec, scaledFrom), scaledFrom: undefined };
}
