import { equals } from '@bufbuild/protobuf';

import {
  NetworkAttachmentConfigSchema,
  type NetworkAttachmentConfig,
  type Service,
  type ServiceSpec,
  type Task,
} from './messages.js';
import { isIngressNetwork } from './network-kind.js';

type Networks = readonly NetworkAttachmentConfig[];

/** The networks that a service's tasks join. The deprecated list beside the template counts if that names none. */
export function serviceNetworks(spec: ServiceSpec | undefined): Networks {
  const ofTemplate = spec?.task?.networks ?? [];
  return ofTemplate.length > 0 ? ofTemplate : (spec?.networks ?? []);
}

/** The networks a task asks for: its own, or the service's list when that is empty. */
export function taskNetworks(task: Task, service: Service | undefined): Networks {
  const ofTask = task.spec?.networks ?? [];
  return ofTask.length > 0 ? ofTask : (service?.spec?.networks ?? []);
}

/** Whether a task names a network, or got it from the deprecated list of its service. */
export function refersToNetwork({ spec, networks }: Task, id: string): boolean {
  return (
    spec?.networks.some(({ target }) => target === id) === true ||
    networks.some(({ network }) => network?.id === id && !isIngressNetwork(network))
  );
}

export function sameNetworks(one: Networks, other: Networks): boolean {
  return (
    one.length === other.length &&
    one.every((network, at) => equals(NetworkAttachmentConfigSchema, network, other[at] ?? network))
  );
}

export function shareNetwork(some: Networks, others: Networks): boolean {
  return some.some(({ target }) => others.some((other) => other.target === target));
}

/** Whether the deprecated list changes, but not the template's. That alone would replace no task. */
export function changesOnlyDeprecatedNetworks(spec: ServiceSpec, present: ServiceSpec | undefined): boolean {
  return (
    !sameNetworks(spec.networks, present?.networks ?? []) &&
    sameNetworks(spec.task?.networks ?? [], present?.task?.networks ?? [])
  );
}

/** Managers refuse a change of the deprecated list alone. Returns a spec with the same meaning that they accept. */
export function withNetworksMigrated(spec: ServiceSpec, present: ServiceSpec): ServiceSpec {
  const { task, networks } = spec;
  if (task === undefined || !changesOnlyDeprecatedNetworks(spec, present)) return spec;
  if (task.networks.length > 0) return { ...spec, networks: present.networks };
  if (networks.length > 0) return { ...spec, networks: [], task: { ...task, networks } };
  const isForced = task.forceUpdate !== present.task?.forceUpdate;
  return isForced ? spec : { ...spec, task: { ...task, forceUpdate: BigInt.asUintN(64, task.forceUpdate + 1n) } };
}
