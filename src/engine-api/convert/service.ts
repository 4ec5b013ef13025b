import {
  create,
  discreteResource,
  EndpointSpec_ResolutionMode,
  EndpointSpecSchema,
  GlobalJobSchema,
  GlobalServiceSchema,
  namedResource,
  NetworkAttachmentConfigSchema,
  PlacementPreferenceSchema,
  PlacementSchema,
  pluginRuntime,
  pluginSpecOf,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  PortConfigSchema,
  ReplicatedJobSchema,
  ReplicatedServiceSchema,
  ResourceRequirementsSchema,
  ResourcesSchema,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  TaskSpecSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateConfigSchema,
  serviceNetworks,
  type Endpoint,
  type Endpoint_VirtualIP,
  type GenericResource,
  type PlacementPreference,
  type ResourceRequirements,
  type Resources,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from '../../api/index.js';
import { withoutUnaskedMounts } from '../../features/data/model/index.js';
import { ApiError, type ApiVersion, type JsonObject } from '../http/index.js';
import {
  duration,
  exactWord,
  int64,
  list,
  message,
  optional,
  optionalInt64,
  plainDuration,
  ratio,
  text,
  textMap,
  texts,
  timeText,
  uint32,
  uint64,
  word,
  type Codec,
  type MessageCodec,
} from './codec.js';
import { annotations, driver, objectHeader, platform, versionToJson } from './common.js';
import { containerSpec } from './container.js';
import { pluginMode, pluginSpec } from './plugin.js';
import { updateStatusToJson } from './update-status.js';
import { dropUnknownTo } from './version-gates.js';

/** A published port, in specs, endpoints and task statuses. */
export const portConfig = message(PortConfigSchema, (field) => [
  field('Name', 'name', text),
  field(
    'Protocol',
    'protocol',
    word([
      ['tcp', PortConfig_Protocol.TCP],
      ['udp', PortConfig_Protocol.UDP],
      ['sctp', PortConfig_Protocol.SCTP],
    ]),
  ),
  field('TargetPort', 'targetPort', uint32),
  field('PublishedPort', 'publishedPort', uint32),
  field(
    'PublishMode',
    'publishMode',
    word([
      ['ingress', PortConfig_PublishMode.INGRESS],
      ['host', PortConfig_PublishMode.HOST],
    ]),
  ),
]);

const endpointSpec = message(EndpointSpecSchema, (field) => [
  field(
    'Mode',
    'mode',
    exactWord(
      [
        ['vip', EndpointSpec_ResolutionMode.VIP],
        ['dnsrr', EndpointSpec_ResolutionMode.DNSRR],
      ],
      (given) => `invalid resolution mode: ${JSON.stringify(given)}`,
    ),
  ),
  field('Ports', 'ports', list(portConfig)),
]);

const networkAttachment = message(NetworkAttachmentConfigSchema, (field) => [
  field('Target', 'target', text),
  field('Aliases', 'aliases', texts),
  field('DriverOpts', 'driverAttachmentOpts', textMap),
]);

const restartPolicy = message(RestartPolicySchema, (field) => [
  field(
    'Condition',
    'condition',
    exactWord(
      [
        ['any', RestartPolicy_RestartCondition.ANY],
        ['none', RestartPolicy_RestartCondition.NONE],
        ['on-failure', RestartPolicy_RestartCondition.ON_FAILURE],
      ],
      (given) => `invalid RestartCondition: ${JSON.stringify(given)}`,
    ),
    'keep',
  ),
  field('Delay', 'delay', duration),
  field('MaxAttempts', 'maxAttempts', uint64, 'keep'),
  field('Window', 'window', duration),
]);

const updateConfig = message(UpdateConfigSchema, (field) => [
  field('Parallelism', 'parallelism', uint64, 'keep'),
  field('Delay', 'delay', plainDuration),
  field(
    'FailureAction',
    'failureAction',
    exactWord(
      [
        ['pause', UpdateConfig_FailureAction.PAUSE],
        ['continue', UpdateConfig_FailureAction.CONTINUE],
        ['rollback', UpdateConfig_FailureAction.ROLLBACK],
      ],
      (given) => `unrecognized update failure action ${given}`,
    ),
  ),
  field('Monitor', 'monitor', plainDuration),
  field('MaxFailureRatio', 'maxFailureRatio', ratio, 'keep'),
  field(
    'Order',
    'order',
    exactWord(
      [
        ['stop-first', UpdateConfig_UpdateOrder.STOP_FIRST],
        ['start-first', UpdateConfig_UpdateOrder.START_FIRST],
      ],
      (given) => `unrecognized update order ${given}`,
    ),
  ),
]);

const preference: MessageCodec<PlacementPreference> = {
  fromJson: (json) => {
    const spread = json.object('Spread');
    return create(PlacementPreferenceSchema, {
      Preference:
        spread === undefined
          ? { case: undefined }
          : { case: 'spread', value: { spreadDescriptor: spread.string('SpreadDescriptor') } },
    });
  },
  toJson: ({ Preference }) =>
    Preference.case === 'spread' ? { Spread: { SpreadDescriptor: Preference.value.spreadDescriptor } } : {},
};

/** Drops entries that name no strategy. */
const preferences: Codec<PlacementPreference[]> = {
  ...list(preference),
  decode: (json, key) =>
    json
      .objects(key)
      .filter((entry) => entry.has('Spread'))
      .map((entry) => preference.fromJson(entry)),
};

const placement = message(PlacementSchema, (field) => [
  field('Constraints', 'constraints', texts),
  field('Preferences', 'preferences', preferences),
  field('MaxReplicas', 'maxReplicas', uint64),
  field('Platforms', 'platforms', list(platform)),
]);

/** A generic resource: an amount, or a named one. */
export const genericResource: MessageCodec<GenericResource> = {
  fromJson: (json) => {
    const discrete = json.object('DiscreteResourceSpec');
    if (discrete !== undefined) return discreteResource(discrete.string('Kind'), discrete.integer('Value'));
    const named = json.object('NamedResourceSpec');
    if (named !== undefined) return namedResource(named.string('Kind'), named.string('Value'));
    throw new ApiError(
      'invalid-parameter',
      `invalid ${json.path}: a generic resource needs DiscreteResourceSpec or NamedResourceSpec`,
    );
  },
  toJson: ({ resource }) => {
    switch (resource.case) {
      case 'discreteResourceSpec':
        return { DiscreteResourceSpec: kindAndValue(resource.value) };
      case 'namedResourceSpec':
        return { NamedResourceSpec: kindAndValue(resource.value) };
      default:
        return {};
    }
  },
};

function kindAndValue({ kind, value }: { readonly kind: string; readonly value: bigint | string }): object {
  return { ...(kind === '' ? {} : { Kind: kind }), ...(value === 0n || value === '' ? {} : { Value: value }) };
}

export const resources: MessageCodec<Resources> = message(ResourcesSchema, (field) => [
  field('NanoCPUs', 'nanoCpus', int64),
  field('MemoryBytes', 'memoryBytes', int64),
  field('GenericResources', 'generic', list(genericResource)),
]);

const resourceRequirements = message(ResourceRequirementsSchema, (field) => [
  field('Limits', 'limits', optional(resources)),
  field('Reservations', 'reservations', optional(resources)),
  field('SwapBytes', 'swapBytes', optionalInt64),
  field('MemorySwappiness', 'memorySwappiness', optionalInt64),
]);

const taskSpec = message(TaskSpecSchema, (field) => [
  field('RestartPolicy', 'restart', optional(restartPolicy)),
  field('Placement', 'placement', optional(placement)),
  field('Networks', 'networks', list(networkAttachment)),
  field('LogDriver', 'logDriver', optional(driver)),
  field('ForceUpdate', 'forceUpdate', uint64, 'keep'),
]);

/** Reads a service spec. `randomName` makes a name for a service without one. */
export function serviceSpecFromJson(json: JsonObject, version: ApiVersion, randomName: () => string): ServiceSpec {
  const task = taskSpecFromJson(json.object('TaskTemplate'));
  const endpoint = json.object('EndpointSpec');
  const given = annotations.fromJson(json);
  const spec = create(ServiceSpecSchema, {
    annotations: given.name === '' ? { ...given, name: randomName() } : given,
    task,
    networks: list(networkAttachment).decode(json, 'Networks'),
    mode: task.runtime.case === 'generic' ? pluginMode(json.object('Mode')) : modeFromJson(json.object('Mode')),
    update: optional(updateConfig).decode(json, 'UpdateConfig'),
    rollback: optional(updateConfig).decode(json, 'RollbackConfig'),
    endpoint: endpoint === undefined ? undefined : endpointSpec.fromJson(endpoint),
  });
  return dropUnknownTo(version, spec);
}

function taskSpecFromJson(json: JsonObject | undefined): TaskSpec {
  const runtime = json?.string('Runtime') ?? '';
  if (runtime !== '' && runtime !== 'plugin' && runtime !== 'container')
    throw new ApiError('invalid-parameter', 'unsupported runtime');
  const what = json?.object(runtime === 'plugin' ? 'PluginSpec' : 'ContainerSpec');
  if (json === undefined || what === undefined) {
    throw new ApiError('invalid-parameter', 'mismatched Runtime and *Spec fields');
  }
  const requirements = optional(resourceRequirements).decode(json, 'Resources');
  if (requirements?.swapBytes !== undefined && (requirements.limits?.memoryBytes ?? 0n) === 0n) {
    throw new ApiError('invalid-parameter', 'memory swap provided, but no memory-limit was set');
  }
  const pidsLimit = json.object('Resources')?.object('Limits')?.integer('Pids') ?? 0n;
  return {
    ...taskSpec.fromJson(json),
    resources: requirements,
    runtime:
      runtime === 'plugin'
        ? pluginRuntime(pluginSpec.fromJson(what))
        : { case: 'container', value: { ...containerSpec.fromJson(what), pidsLimit } },
  };
}

function modeFromJson(json: JsonObject | undefined): ServiceSpec['mode'] {
  const given = ['Replicated', 'Global', 'ReplicatedJob', 'GlobalJob'].filter((key) => json?.has(key) === true);
  if (given.length > 1) throw new ApiError('invalid-parameter', 'must specify only one service mode');
  switch (given[0]) {
    case 'Global':
      return { case: 'global', value: create(GlobalServiceSchema) };
    case 'GlobalJob':
      return { case: 'globalJob', value: create(GlobalJobSchema) };
    case 'ReplicatedJob': {
      const job = json?.object('ReplicatedJob');
      const maxConcurrent = job?.optionalUnsigned('MaxConcurrent') ?? 1n;
      const totalCompletions = job?.optionalUnsigned('TotalCompletions') ?? maxConcurrent;
      return { case: 'replicatedJob', value: create(ReplicatedJobSchema, { maxConcurrent, totalCompletions }) };
    }
    default: {
      const replicas = json?.object('Replicated')?.optionalUnsigned('Replicas') ?? 1n;
      return { case: 'replicated', value: create(ReplicatedServiceSchema, { replicas }) };
    }
  }
}

/** A service as the API shows it, without its status counts. */
export function serviceToJson(service: Service, version: ApiVersion): Record<string, unknown> {
  const toJson = (spec: ServiceSpec) => serviceSpecToJson(withoutUnaskedMounts(spec), version);
  return {
    ...objectHeader(service.id, service.meta),
    Spec: service.spec === undefined ? {} : toJson(service.spec),
    ...(service.previousSpec === undefined ? {} : { PreviousSpec: toJson(service.previousSpec) }),
    Endpoint: endpointToJson(service.endpoint),
    ...(service.updateStatus === undefined ? {} : { UpdateStatus: updateStatusToJson(service.updateStatus) }),
    ...(service.jobStatus === undefined
      ? {}
      : {
          JobStatus: {
            JobIteration: versionToJson(service.jobStatus.jobIteration),
            LastExecution: timeText(service.jobStatus.lastExecution),
          },
        }),
  };
}

export function serviceSpecToJson(spec: ServiceSpec, version: ApiVersion): Record<string, unknown> {
  const task = spec.task ?? create(TaskSpecSchema);
  // API 1.44 deprecates the list beside the template. A client that lacks it would drop the networks in an update.
  const networks = version.lessThan('1.44') ? task.networks : [...serviceNetworks(spec)];
  return {
    ...annotations.toJson(spec.annotations),
    TaskTemplate: { ...taskSpecToJson({ ...task, networks }), ...runtimeToJson(task) },
    Mode: modeToJson(spec.mode),
    ...(spec.update === undefined ? {} : { UpdateConfig: updateConfig.toJson(spec.update) }),
    ...(spec.rollback === undefined ? {} : { RollbackConfig: updateConfig.toJson(spec.rollback) }),
    ...(spec.networks.length === 0 ? {} : { Networks: spec.networks.map((each) => networkAttachment.toJson(each)) }),
    ...(spec.endpoint === undefined ? {} : { EndpointSpec: endpointSpec.toJson(spec.endpoint) }),
  };
}

/** A task template, in services and tasks. */
export function taskSpecToJson(task: TaskSpec): Record<string, unknown> {
  const requirements = requirementsToJson(task);
  const plugin = pluginSpecOf(task);
  return {
    ...(task.runtime.case === 'container' ? { ContainerSpec: containerSpec.toJson(task.runtime.value) } : {}),
    ...(task.runtime.case === 'attachment'
      ? { NetworkAttachmentSpec: { ContainerID: task.runtime.value.containerId } }
      : {}),
    ...(plugin === undefined ? {} : { PluginSpec: pluginSpec.toJson(plugin) }),
    ...(requirements === undefined ? {} : { Resources: requirements }),
    ...taskSpec.toJson(task),
    ...(task.runtime.case === 'attachment' ? { Runtime: 'attachment' } : {}),
  };
}

/** The API shows the runtime in service templates, but in tasks only for network attachments. */
function runtimeToJson(task: TaskSpec): Record<string, unknown> {
  if (task.runtime.case === 'container') return { Runtime: 'container' };
  return task.runtime.case === 'generic' ? { Runtime: task.runtime.value.kind } : {};
}

/** The pids limit is part of the container spec in the protocol, but of the resource limits in the API. */
function requirementsToJson(task: TaskSpec): Record<string, unknown> | undefined {
  const pids = task.runtime.case === 'container' ? task.runtime.value.pidsLimit : 0n;
  const requirements: ResourceRequirements | undefined = task.resources;
  if (requirements === undefined && pids === 0n) return undefined;
  const json = requirements === undefined ? {} : resourceRequirements.toJson(requirements);
  return pids === 0n ? json : { ...json, Limits: { ...(json['Limits'] as object | undefined), Pids: pids } };
}

function modeToJson(mode: ServiceSpec['mode']): Record<string, unknown> {
  switch (mode.case) {
    case 'replicated':
      return { Replicated: { Replicas: mode.value.replicas } };
    case 'global':
      return { Global: {} };
    case 'replicatedJob':
      return {
        ReplicatedJob: { MaxConcurrent: mode.value.maxConcurrent, TotalCompletions: mode.value.totalCompletions },
      };
    case 'globalJob':
      return { GlobalJob: {} };
    default:
      return {};
  }
}

function endpointToJson(endpoint: Endpoint | undefined): Record<string, unknown> {
  if (endpoint === undefined) return { Spec: {} };
  return {
    Spec: endpoint.spec === undefined ? {} : endpointSpec.toJson(endpoint.spec),
    ...(endpoint.ports.length === 0 ? {} : { Ports: endpoint.ports.map((port) => portConfig.toJson(port)) }),
    ...(endpoint.virtualIps.length === 0 ? {} : { VirtualIPs: endpoint.virtualIps.map(virtualIpToJson) }),
  };
}

/** A service has no address on networks that are local to each node. */
function virtualIpToJson({ networkId, addr }: Endpoint_VirtualIP): Record<string, unknown> {
  return { NetworkID: networkId, ...(addr === '' ? {} : { Addr: addr }) };
}
