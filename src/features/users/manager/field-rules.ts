import type { DescField, DescMessage, Message, MessageShape } from '@bufbuild/protobuf';

import * as api from '../../../api/index.js';
import {
  ADDRESS_DRIVERS,
  aliasProblem,
  containerLabelProblem,
  containerProblem,
  driverProblem,
  hostProblem,
  LOG_DRIVERS,
  mountSourceProblem,
  mountTypeProblem,
  NETWORK_DRIVERS,
  networkProblem,
  partsOf,
  payloadProblem,
  portProblem,
  VOLUME_DRIVERS,
  type Problem,
  type Scope,
} from './field-checks.js';
import { imageProblem } from './image-rule.js';
import { labelProblem } from './label-rules.js';
import { FOR_ADMINS } from './refusal.js';

/** With `admin`, the field must be unset. Under any other rule, the fields of a nested message have their own rules. */
type Rule<M = Message> = 'free' | 'admin' | ((message: M, scope: Scope) => Problem);

/** The ulimits that are allowed. Others, such as `rtprio`, could give a task priority over the node's own programs. */
const ULIMITS = ['core', 'memlock', 'nofile', 'nproc', 'stack'];

function rules<D extends DescMessage>(
  { typeName }: D,
  free: readonly string[],
  others: Readonly<Record<string, Rule<MessageShape<D>>>> = {},
): readonly [string, Readonly<Record<string, Rule>>] {
  return [typeName, { ...Object.fromEntries(free.map((name) => [name, 'free'])), ...others } as Record<string, Rule>];
}

/** What the role deploy may put into a spec. A field that is missing here counts as `admin`. */
export const FIELD_RULES = new Map([
  rules(api.AnnotationsSchema, ['name'], {
    labels: ({ labels }, { stored }) => labelProblem(labels, stored?.labels),
    indices: 'admin',
  }),
  rules(api.DriverSchema, ['name', 'options']),
  rules(
    api.ServiceSpecSchema,
    ['task', 'replicated', 'global', 'replicatedJob', 'globalJob', 'update', 'rollback', 'networks', 'endpoint'],
    { annotations: hostProblem },
  ),
  rules(api.ReplicatedServiceSchema, ['replicas']),
  rules(api.ReplicatedJobSchema, ['maxConcurrent', 'totalCompletions']),
  rules(api.UpdateConfigSchema, ['parallelism', 'delay', 'failureAction', 'monitor', 'maxFailureRatio', 'order']),
  rules(api.EndpointSpecSchema, ['mode', 'ports']),
  rules(api.PortConfigSchema, ['name', 'protocol', 'targetPort', 'publishMode'], { publishedPort: portProblem }),
  rules(api.NetworkAttachmentConfigSchema, [], {
    target: networkProblem,
    aliases: aliasProblem,
    addresses: 'admin',
    driverAttachmentOpts: 'admin',
  }),
  rules(api.TaskSpecSchema, ['resources', 'restart', 'placement', 'networks', 'forceUpdate'], {
    container: containerProblem,
    logDriver: ({ logDriver }) => driverProblem(logDriver, LOG_DRIVERS),
    attachment: 'admin',
    generic: 'admin',
    resourceReferences: 'admin',
  }),
  rules(api.ResourceRequirementsSchema, ['limits', 'reservations', 'swapBytes', 'memorySwappiness']),
  rules(api.ResourcesSchema, ['nanoCpus', 'memoryBytes'], { generic: 'admin' }),
  rules(api.RestartPolicySchema, ['condition', 'delay', 'maxAttempts', 'window']),
  rules(api.PlacementSchema, ['constraints', 'preferences', 'platforms', 'maxReplicas']),
  rules(api.PlacementPreferenceSchema, ['spread']),
  rules(api.SpreadOverSchema, ['spreadDescriptor']),
  rules(api.PlatformSchema, ['architecture', 'os']),
  rules(
    api.ContainerSpecSchema,
    [
      'command',
      'args',
      'hostname',
      'env',
      'dir',
      'user',
      'groups',
      'privileges',
      'init',
      'tty',
      'openStdin',
      'readOnly',
      'stopSignal',
      'mounts',
      'stopGracePeriod',
      'pullOptions',
      'secrets',
      'configs',
      'hosts',
      'dnsConfig',
      'healthcheck',
      'pidsLimit',
      'capabilityDrop',
      'ulimits',
    ],
    {
      image: imageProblem,
      labels: containerLabelProblem,
      sysctls: ({ sysctls }) =>
        unless(
          Object.keys(sysctls).every((key) => /^net(\.[\w-]+)+$/.test(key)),
          'a setting outside net.*',
        ),
      oomScoreAdj: ({ oomScoreAdj }) => unless(oomScoreAdj >= 0n, 'a negative value'),
      isolation: 'admin',
      capabilityAdd: 'admin',
    },
  ),
  rules(api.ContainerSpec_PullOptionsSchema, ['registryAuth']),
  rules(api.ContainerSpec_DNSConfigSchema, ['nameservers', 'search', 'options']),
  rules(api.ContainerSpec_UlimitSchema, ['soft', 'hard'], {
    name: ({ name }) => unless(ULIMITS.includes(name), `a limit other than ${ULIMITS.join(', ')}`),
  }),
  rules(api.HealthConfigSchema, ['test', 'interval', 'timeout', 'retries', 'startPeriod', 'startInterval']),
  rules(api.PrivilegesSchema, ['noNewPrivileges', 'seccomp', 'apparmor'], {
    credentialSpec: 'admin',
    selinuxContext: 'admin',
  }),
  rules(api.Privileges_SeccompOptsSchema, [], { mode: 'admin', profile: 'admin' }),
  rules(api.Privileges_AppArmorOptsSchema, [], { mode: 'admin' }),
  rules(api.MountSchema, ['target', 'readonly', 'consistency', 'bindOptions', 'volumeOptions', 'tmpfsOptions'], {
    type: mountTypeProblem,
    source: mountSourceProblem,
  }),
  rules(api.Mount_BindOptionsSchema, ['createmountpoint'], {
    propagation: 'admin',
    nonrecursive: 'admin',
    readonlynonrecursive: 'admin',
    readonlyforcerecursive: 'admin',
  }),
  rules(api.Mount_VolumeOptionsSchema, ['nocopy', 'subpath'], {
    labels: ({ labels }) => labelProblem(labels),
    driverConfig: ({ driverConfig }) => driverProblem(driverConfig, VOLUME_DRIVERS),
  }),
  rules(api.Mount_TmpfsOptionsSchema, ['sizeBytes', 'mode', 'options']),
  rules(api.SecretReferenceSchema, ['secretId', 'file'], {
    secretName: ({ secretId, secretName }, scope) => payloadProblem('secret', secretId, secretName, scope),
  }),
  rules(api.ConfigReferenceSchema, ['configId', 'file'], {
    configName: ({ configId, configName }, scope) => payloadProblem('config', configId, configName, scope),
    runtime: 'admin',
  }),
  rules(api.FileTargetSchema, ['name', 'uid', 'gid', 'mode']),
  // A template reads only the secrets of its own task. A driver would fetch whatever the labels name.
  rules(api.SecretSpecSchema, ['annotations', 'data', 'templating'], { driver: 'admin' }),
  rules(api.ConfigSpecSchema, ['annotations', 'data', 'templating']),
  rules(api.NetworkSpecSchema, ['annotations', 'ipv6Enabled', 'internal', 'ipam', 'attachable'], {
    driverConfig: ({ driverConfig }) => driverProblem(driverConfig, NETWORK_DRIVERS),
    ingress: 'admin',
    network: 'admin',
  }),
  rules(api.IPAMOptionsSchema, ['configs'], { driver: ({ driver }) => driverProblem(driver, ADDRESS_DRIVERS) }),
  rules(api.IPAMConfigSchema, ['family', 'subnet', 'range', 'gateway', 'reserved']),
]);

/** Checks a message against {@link FIELD_RULES}, recursively. */
export function fieldDenials(schema: DescMessage, message: Message, scope: Scope, path = ''): readonly api.Denial[] {
  const ofType = FIELD_RULES.get(schema.typeName);
  const denials: api.Denial[] = [];
  const deny = (name: string, problem: Problem): void => {
    for (const part of partsOf(problem))
      denials.push(api.create(api.DenialSchema, { ...part, user: scope.user.name, field: path + name }));
  };
  if ((message.$unknown?.length ?? 0) > 0) deny('(a field of a newer release)', FOR_ADMINS);
  for (const field of schema.fields) {
    const rule = ofType?.[field.localName] ?? 'admin';
    const value = valueOf(message, field);
    if (typeof rule === 'function') deny(field.name, rule(message, scope) || undefined);
    if (rule === 'admin' && isSet(value)) deny(field.name, FOR_ADMINS);
    const inner = innerSchema(field);
    if (rule === 'admin' || inner === undefined || value === undefined) continue;
    const isList = Array.isArray(value);
    for (const [at, item] of ((isList ? value : [value]) as Message[]).entries()) {
      denials.push(...fieldDenials(inner, item, scope, `${path}${field.name}${isList ? `[${at}]` : ''}.`));
    }
  }
  return denials;
}

/** Durations and wrapped numbers count as plain values. */
export function innerSchema({ message }: DescField): DescMessage | undefined {
  return message?.typeName.startsWith('google.') === true ? undefined : message;
}

function valueOf(message: Readonly<Record<string, unknown>>, { oneof, localName }: DescField): unknown {
  if (oneof === undefined) return message[localName];
  const chosen = message[oneof.localName] as { readonly case?: string; readonly value?: unknown };
  return chosen.case === localName ? chosen.value : undefined;
}

function isSet(value: unknown): boolean {
  if (value instanceof Uint8Array) return value.length > 0;
  return typeof value === 'object' && value !== null ? Object.keys(value).length > 0 : Boolean(value);
}

function unless(isAllowed: boolean, what: string): Problem {
  return isAllowed ? undefined : `${what} is ${FOR_ADMINS}`;
}
