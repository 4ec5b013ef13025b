import {
  containerLabelsOf,
  stackOf,
  TaskState,
  taskState,
  unlessWrong,
  wrongLabel,
  type Service,
  type Task,
  type TaskSpec,
} from '../api/index.js';
import { by, type Index, type ReadTransaction } from '../store/index.js';
import { isDeclared } from './job-kinds.js';
import { GROUP_LABEL, NETWORK_MODE_LABEL } from './labels.js';

/** A container without networks of its own. A sidecar uses those of a task of its owner. */
export type NetworkMode =
  | { readonly kind: 'none' }
  | { readonly kind: 'sidecar'; readonly owner: string; readonly awaitsHealth: boolean };

export function parseNetworkMode(value: string): NetworkMode {
  if (value === 'none') return { kind: 'none' };
  const [, owner, health] = /^service:([\w-]+)(:healthy)?$/.exec(value) ?? [];
  if (owner !== undefined) return { kind: 'sidecar', owner, awaitsHealth: health !== undefined };
  throw wrongLabel(NETWORK_MODE_LABEL, value, 'must be none, service:NAME or service:NAME:healthy', 'service:shop_vpn');
}

/** A wrong value, which a stock leader may have stored, gives no network rather than the wrong one. */
export function networkModeOf(spec: TaskSpec | undefined): NetworkMode | undefined {
  const value = containerLabelsOf(spec)[NETWORK_MODE_LABEL];
  return value === undefined ? undefined : (unlessWrong(() => parseNetworkMode(value)) ?? { kind: 'none' });
}

/** Whether its node has stopped a sidecar because the owner's task has ended. That is no failure of the sidecar. */
export function hasLostOwner(task: Task): boolean {
  return taskState(task) === TaskState.SHUTDOWN && networkModeOf(task.spec)?.kind === 'sidecar';
}

/** Equal for the services of one group, and undefined for a service without one. */
export function groupKeyOf(service: Pick<Service, 'spec'>): string | undefined {
  const name = service.spec?.annotations?.labels[GROUP_LABEL];
  return name === undefined || !isDeclared(service) ? undefined : `${stackOf(service.spec) ?? ''}/${name}`;
}

const GROUPS: Index<Service> = { keys: groupKeyOf, same: (a, b) => a.spec === b.spec };

/** All services of the groups that these services are in. */
export function servicesGroupedWith(tx: ReadTransaction, services: readonly Service[]): readonly Service[] {
  const keys = new Set(services.flatMap((service) => groupKeyOf(service) ?? []));
  return tx.find('service', by.or(...[...keys].map((key) => by.key(GROUPS, key))));
}
