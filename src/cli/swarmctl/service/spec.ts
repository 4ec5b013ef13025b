import {
  create,
  AnnotationsSchema,
  EndpointSpecSchema,
  GlobalJobSchema,
  GlobalServiceSchema,
  NAMESPACE_LABEL,
  NetworkAttachmentConfigSchema,
  PortConfig_PublishMode,
  ReplicatedJobSchema,
  ReplicatedServiceSchema,
  serviceNetworks,
  ServiceSpecSchema,
  TaskSpecSchema,
  withNetworksMigrated,
  type EndpointSpec,
  type NetworkAttachmentConfig,
  type PortConfig,
  type ReplicatedJob,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { withReplicaCount } from '../../../specs/scaling.js';
import { UsageError } from '../usage-error.js';
import { parseCount } from '../values/amounts.js';
import { parseChoice } from '../values/choice.js';
import { editedList } from '../values/edited-list.js';
import { changeLabels, parseLabels } from '../values/pairs.js';
import { parsePort, parsePortFilter } from '../values/port.js';
import { withContainer } from './container.js';
import { logDriverOf } from './log-driver.js';
import { placementOf } from './placement.js';
import { restartOf, rollbackOf, updateOf } from './policies.js';
import { withResources } from './resources.js';
import { NO_REFERENCES, type References, type ServiceFlags } from './flags.js';

const PUBLISH_MODES = { host: PortConfig_PublishMode.HOST, ingress: PortConfig_PublishMode.INGRESS };

/** They tie a service to its stack, its data and its domain. */
const STACK_LABELS = /^com\.(docker\.stack|swarmkit)\./;

/** Modes of new services, with their defaults. */
const NEW_MODES: Readonly<Record<string, ServiceSpec['mode']>> = {
  replicated: { case: 'replicated', value: create(ReplicatedServiceSchema, { replicas: 1n }) },
  global: { case: 'global', value: create(GlobalServiceSchema) },
  'replicated-job': {
    case: 'replicatedJob',
    value: create(ReplicatedJobSchema, { totalCompletions: 1n, maxConcurrent: 1n }),
  },
  'global-job': { case: 'globalJob', value: create(GlobalJobSchema) },
};

/**
 * The spec of a new service.
 * @throws UsageError that names the flag.
 */
export function newServiceSpec(flags: ServiceFlags, references: References = NO_REFERENCES): ServiceSpec {
  if (flags.name === undefined || flags.name === '' || flags.image === undefined || flags.image === '') {
    throw new UsageError('service create: --name and --image must be given');
  }
  const mode = parseChoice('--mode', flags.mode ?? 'replicated', NEW_MODES);
  const task = create(TaskSpecSchema, { runtime: { case: 'container', value: {} } });
  return withFlags(create(ServiceSpecSchema, { mode, task }), flags, references);
}

/**
 * Applies the flags to a spec. The result shares unchanged parts with the old spec.
 * @throws UsageError that names the flag.
 */
export function withFlags(spec: ServiceSpec, flags: ServiceFlags, references: References = NO_REFERENCES): ServiceSpec {
  const update = updateOf(spec.update, flags);
  const rollback = rollbackOf(spec.rollback, flags);
  const endpoint = endpointOf(spec.endpoint, flags);
  const changed = {
    ...spec,
    annotations: annotationsOf(spec, flags),
    mode: modeOf(spec, flags),
    task: taskOf(spec, flags, references),
    ...(update === undefined ? {} : { update }),
    ...(rollback === undefined ? {} : { rollback }),
    ...(endpoint === undefined ? {} : { endpoint }),
  };
  return changesNetworks(flags) ? withNetworksMigrated({ ...changed, networks: [] }, spec) : changed;
}

export function withReplicas(name: string, spec: ServiceSpec, replicas: bigint): ServiceSpec {
  if (spec.mode.case !== 'replicated') {
    throw new UsageError(`service ${name}: only a replicated service can be scaled`);
  }
  return withReplicaCount(spec, replicas);
}

function annotationsOf(spec: ServiceSpec, flags: ServiceFlags): NonNullable<ServiceSpec['annotations']> {
  const present = spec.annotations ?? create(AnnotationsSchema);
  const { label, ...edits } = flags;
  const labels = label === undefined ? present.labels : replacedLabels(present.labels, parseLabels('--label', label));
  return { ...present, name: flags.name ?? present.name, labels: changeLabels(labels, edits) };
}

/** A list that names the stack is complete. Any other was written without the stack's own labels in mind. */
function replacedLabels(current: Record<string, string>, given: Record<string, string>): Record<string, string> {
  if (!(NAMESPACE_LABEL in current) || NAMESPACE_LABEL in given) return given;
  return { ...Object.fromEntries(Object.entries(current).filter(([key]) => STACK_LABELS.test(key))), ...given };
}

function modeOf(spec: ServiceSpec, flags: ServiceFlags): ServiceSpec['mode'] {
  if (spec.mode.case === 'replicatedJob') return { case: 'replicatedJob', value: jobOf(spec.mode.value, flags) };
  if (flags.maxConcurrent !== undefined) {
    throw new UsageError('--max-concurrent: only a replicated job runs a few of its tasks at a time');
  }
  if (flags.replicas === undefined) return spec.mode;
  const replicas = parseCount('--replicas', flags.replicas);
  if (spec.mode.case !== 'replicated') throw new UsageError('--replicas: only a replicated service has replicas');
  return { case: 'replicated', value: { ...spec.mode.value, replicas } };
}

/**
 * Applies `--replicas` (the number of completions) and `--max-concurrent` to a job. By default, all tasks run at once.
 */
function jobOf(present: ReplicatedJob, { replicas, maxConcurrent }: ServiceFlags): ReplicatedJob {
  const totalCompletions = replicas === undefined ? undefined : parseCount('--replicas', replicas);
  const atATime = maxConcurrent === undefined ? totalCompletions : parseCount('--max-concurrent', maxConcurrent);
  return {
    ...present,
    totalCompletions: totalCompletions ?? present.totalCompletions,
    maxConcurrent: atATime ?? present.maxConcurrent,
  };
}

function taskOf(spec: ServiceSpec, flags: ServiceFlags, references: References): TaskSpec {
  const present = spec.task ?? create(TaskSpecSchema);
  const restart = restartOf(present.restart, flags);
  const placement = placementOf(spec, present.placement, flags);
  const logDriver = logDriverOf(flags) ?? present.logDriver;
  const task: TaskSpec = {
    ...present,
    ...(restart === undefined ? {} : { restart }),
    ...(placement === undefined ? {} : { placement }),
    ...(logDriver === undefined ? {} : { logDriver }),
    networks: changesNetworks(flags) ? networksOf(spec, flags, references) : present.networks,
    forceUpdate: flags.force === true ? present.forceUpdate + 1n : present.forceUpdate,
  };
  return withContainer(withResources(task, flags), flags, references);
}

function changesNetworks({ network, networkAdd, networkRm }: ServiceFlags): boolean {
  return (network ?? networkAdd ?? networkRm) !== undefined;
}

/** A network that stays keeps its aliases, by which the other services of a stack find this one. */
function networksOf(spec: ServiceSpec, flags: ServiceFlags, references: References): NetworkAttachmentConfig[] {
  const current = serviceNetworks(spec);
  const attachment = (target: string): NetworkAttachmentConfig =>
    current.find((one) => one.target === target) ?? create(NetworkAttachmentConfigSchema, { target });
  return editedList(
    flags.network === undefined ? current : references.networkIds.map(attachment),
    ({ target }) => target,
    references.addedNetworkIds?.map(attachment),
    references.removedNetworkIds,
  );
}

/** `--ports` has SwarmKit's default mode, and `--publish-add` has Docker's. */
function endpointOf(current: EndpointSpec | undefined, flags: ServiceFlags): EndpointSpec | undefined {
  const modeOr = (standard: string) => parseChoice('--publish-mode', flags.publishMode ?? standard, PUBLISH_MODES);
  const all = flags.ports?.map((port) => parsePort('--ports', port, modeOr('host')));
  const added = flags.publishAdd?.map((port) => parsePort('--publish-add', port, modeOr('ingress')));
  const removals = (flags.publishRm ?? []).map((port) => parsePortFilter('--publish-rm', port));
  if (all === undefined && added === undefined) {
    if (flags.publishMode !== undefined) throw new UsageError('--publish-mode: needs --ports');
    if (current === undefined) return undefined;
  }
  const kept = (all ?? current?.ports ?? []).filter((port) => !removals.some((names) => names(port)));
  return { ...(current ?? create(EndpointSpecSchema)), ports: editedList(kept, portKey, added) };
}

function portKey({ protocol, publishedPort, targetPort }: PortConfig): string {
  return `${protocol} ${publishedPort || `any to ${targetPort}`}`;
}
