import {
  create,
  discreteResource,
  EndpointSpec_ResolutionMode,
  GlobalJobSchema,
  GlobalServiceSchema,
  IMAGE_LABEL,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  ReplicatedJobSchema,
  ReplicatedServiceSchema,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type ServiceSpec,
} from '../../../api/index.js';
import { containerSpecOf } from './container-spec.js';
import type { RestartPolicy, UpdateConfig } from './project.js';
import type { StackDeploy, StackResources, StackService } from './stack-file.js';
import type { StackScope } from './stack-scope.js';
import { sortedBy, textsOf, type Values } from './values.js';

const { ANY, NONE, ON_FAILURE } = RestartPolicy_RestartCondition;
const { PAUSE, CONTINUE, ROLLBACK } = UpdateConfig_FailureAction;
const { STOP_FIRST, START_FIRST } = UpdateConfig_UpdateOrder;
const { VIP, DNSRR } = EndpointSpec_ResolutionMode;
const { TCP, UDP, SCTP } = PortConfig_Protocol;
const { INGRESS, HOST } = PortConfig_PublishMode;

/** The predefined networks of an engine, on which a container can have no alias. */
const ENGINE_NETWORKS = ['host', 'bridge', 'none', 'default'];

/** The spec for a service of a stack file. */
export function serviceSpecOf(name: string, service: StackService, scope: StackScope, values: Values): ServiceSpec {
  const { logging, image = '' } = service;
  // `service.deploy` may be undefined despite its type, because `withoutEmpty` has removed empty sections.
  const deploy: Partial<StackDeploy> = { ...service.deploy };
  const { constraints = [], preferences = [], max_replicas_per_node } = deploy.placement ?? {};
  const ofDeploy = values.at('deploy');
  return create(ServiceSpecSchema, {
    annotations: { name: `${scope.stack}_${name}`, labels: scope.labelled({ ...deploy.labels, [IMAGE_LABEL]: image }) },
    task: {
      runtime: { case: 'container', value: containerSpecOf(service, scope, values) },
      resources: {
        limits: resourcesOf(deploy.resources?.limits, ofDeploy.at('resources.limits')),
        reservations: resourcesOf(deploy.resources?.reservations, ofDeploy.at('resources.reservations')),
      },
      restart: deploy.restart_policy && restartPolicyOf(deploy.restart_policy, ofDeploy.at('restart_policy')),
      placement: {
        constraints: [...constraints],
        preferences: preferences.map(({ spread = '' }) => ({
          Preference: { case: 'spread' as const, value: { spreadDescriptor: spread } },
        })),
        maxReplicas: ofDeploy.amount('placement.max_replicas_per_node', max_replicas_per_node),
      },
      logDriver: logging && { name: logging.driver ?? '', options: textsOf(logging.options) },
      networks: networksOf(name, service, scope),
    },
    mode: modeOf(deploy, ofDeploy),
    update: deploy.update_config && updateConfigOf(deploy.update_config, ofDeploy.at('update_config')),
    rollback: deploy.rollback_config && updateConfigOf(deploy.rollback_config, ofDeploy.at('rollback_config')),
    endpoint: {
      mode: ofDeploy.word('endpoint_mode', deploy.endpoint_mode?.toLowerCase(), { vip: VIP, dnsrr: DNSRR }),
      ports: portsOf(service, values.at('ports')),
    },
  });
}

/** The networks of a service. A service that names no network joins `default`. */
export function attachmentsIn({ networks = {} }: StackService): NonNullable<StackService['networks']> {
  return Object.keys(networks).length === 0 ? { default: {} } : networks;
}

function networksOf(name: string, service: StackService, scope: StackScope) {
  const networks = Object.entries(attachmentsIn(service)).map(([key, { aliases = [], driver_opts }]) => {
    const target = scope.nameOf('networks', key);
    const own = ENGINE_NETWORKS.includes(target) ? [] : [name];
    return {
      target,
      aliases: [...aliases.flatMap((alias) => alias ?? []), ...own],
      driverAttachmentOpts: textsOf(driver_opts),
    };
  });
  return sortedBy(networks, ({ target }) => target);
}

function portsOf({ ports = [] }: StackService, values: Values) {
  return ports
    .map(({ mode, protocol, target = 0, published = 0 }, at) => ({
      protocol: values.word(`${at}.protocol`, protocol?.toLowerCase(), { tcp: TCP, udp: UDP, sctp: SCTP }),
      publishMode: values.word(`${at}.mode`, mode?.toLowerCase(), { ingress: INGRESS, host: HOST }),
      targetPort: target,
      publishedPort: published,
    }))
    .sort((a, b) => a.publishedPort - b.publishedPort);
}

function modeOf({ mode, replicas = 1 }: Partial<StackDeploy>, values: Values): ServiceSpec['mode'] {
  const count = values.amount('replicas', replicas);
  return values.word<ServiceSpec['mode']>('mode', mode, {
    replicated: { case: 'replicated', value: create(ReplicatedServiceSchema, { replicas: count }) },
    global: { case: 'global', value: create(GlobalServiceSchema) },
    'replicated-job': {
      case: 'replicatedJob',
      value: create(ReplicatedJobSchema, { maxConcurrent: count, totalCompletions: count }),
    },
    'global-job': { case: 'globalJob', value: create(GlobalJobSchema) },
  });
}

function resourcesOf(resources: StackResources | undefined, values: Values) {
  if (resources === undefined) return undefined;
  return {
    nanoCpus: values.amount('cpus', resources.cpus, 1e9),
    memoryBytes: values.amount('memory', resources.memory),
    generic: (resources.generic_resources ?? []).map(({ discrete_resource_spec: { kind = '', value } = {} }, at) =>
      discreteResource(kind, values.amount(`generic_resources.${at}`, value)),
    ),
  };
}

function restartPolicyOf({ condition, delay, max_attempts, window }: RestartPolicy, values: Values) {
  return {
    condition: values.word('condition', condition, { any: ANY, none: NONE, 'on-failure': ON_FAILURE }),
    delay: values.duration('delay', delay),
    maxAttempts: values.amount('max_attempts', max_attempts),
    window: values.duration('window', window),
  };
}

function updateConfigOf(config: UpdateConfig, values: Values) {
  const actions = { pause: PAUSE, continue: CONTINUE, rollback: ROLLBACK };
  return {
    parallelism: values.amount('parallelism', config.parallelism ?? 1),
    delay: values.positiveDuration('delay', config.delay),
    failureAction: values.word('failure_action', config.failure_action, actions),
    monitor: values.positiveDuration('monitor', config.monitor),
    maxFailureRatio: config.max_failure_ratio ?? 0,
    order: values.word('order', config.order, { 'stop-first': STOP_FIRST, 'start-first': START_FIRST }),
  };
}
