// A replicated group is a program that keeps copies of its data by itself, such as etcd or Patroni. Each replica of the
// group's services is one member.
import { nameOf, stackOf, wrongLabel, type Service, type ServiceSpec } from '../api/index.js';
import { by, type Index, type ReadTransaction } from '../store/index.js';
import { isDeclared } from './job-kinds.js';
import { isPreviewTask, MEMBER_OF_LABEL } from './labels.js';

type HasSpec = Pick<Service, 'spec'>;

const GROUPS: Index<Service> = { keys: memberKeyOf, same: (a, b) => a.spec === b.spec };

export function checkMemberLabel(value: string, spec: ServiceSpec): void {
  if (!/^[\w.-]+$/.test(value)) {
    throw wrongLabel(MEMBER_OF_LABEL, value, 'must have only letters, digits and _ . -', 'db');
  }
  if (isDeclared({ spec }) && spec.mode.case !== 'replicated' && spec.mode.case !== undefined) {
    throw wrongLabel(MEMBER_OF_LABEL, value, 'only a service of the mode replicated can be a member', '');
  }
}

/**
 * The name of the service's replicated group, if it has one. A preview has none, because it need not stay available:
 * its services may share a node, and nothing waits for their health.
 */
export function memberOf(service: HasSpec): string | undefined {
  return isPreviewTask(service.spec?.task) ? undefined : declaredGroupOf(service);
}

/** The group that the service's label names, also in a preview. Two tasks of such a replica must never run at once. */
export function declaredGroupOf({ spec }: HasSpec): string | undefined {
  return spec?.mode.case === 'replicated' ? spec.annotations?.labels[MEMBER_OF_LABEL] : undefined;
}

/** How many members the service gives its group. One that is scaled to 0 counts as a member that is stopped. */
export function memberCount({ spec }: HasSpec): number {
  return spec?.mode.case === 'replicated' ? Math.max(1, Number(spec.mode.value.replicas)) : 0;
}

export function isScaledToZero({ spec }: HasSpec): boolean {
  return spec?.mode.case === 'replicated' && spec.mode.value.replicas === 0n;
}

/** Equal for the members of one group, and undefined for a service without one. */
export function memberKeyOf(service: HasSpec): string | undefined {
  const name = memberOf(service);
  return name === undefined ? undefined : `${stackOf(service.spec) ?? ''}/${name}`;
}

/** The other services of the service's group, sorted by name. A group of one service's replicas has none. */
export function fellowMembers<Other extends HasSpec>(service: HasSpec, services: readonly Other[]): readonly Other[] {
  const key = memberKeyOf(service);
  if (key === undefined) return [];
  return services
    .filter((other) => memberKeyOf(other) === key && nameOf(other) !== nameOf(service))
    .toSorted((one, other) => (nameOf(one) < nameOf(other) ? -1 : 1));
}

/** The same for the stored services. */
export function storedFellows(tx: ReadTransaction, service: HasSpec): readonly Service[] {
  const key = memberKeyOf(service);
  return key === undefined ? [] : fellowMembers(service, tx.find('service', by.key(GROUPS, key)));
}
