import {
  ContainerSpec_Isolation,
  ContainerSpecSchema,
  create,
  Mount_BindOptions_Propagation,
  Mount_Type,
  MountSchema,
  Privileges_CredentialSpecSchema,
  type ContainerSpec,
  type Mount,
} from '../../../api/index.js';
import { securityOf } from './security.js';
import type { StackHealthCheck, StackMount, StackService } from './stack-file.js';
import type { StackScope } from './stack-scope.js';
import { sortedBy, textsOf, type Values } from './values.js';

const { VOLUME, BIND, TMPFS, NPIPE, CLUSTER } = Mount_Type;
const MOUNT_TYPES = { volume: VOLUME, bind: BIND, tmpfs: TMPFS, npipe: NPIPE, cluster: CLUSTER };
const { RPRIVATE, PRIVATE, RSHARED, SHARED, RSLAVE, SLAVE } = Mount_BindOptions_Propagation;
const PROPAGATIONS = {
  rprivate: RPRIVATE,
  private: PRIVATE,
  rshared: RSHARED,
  shared: SHARED,
  rslave: RSLAVE,
  slave: SLAVE,
};
const { DEFAULT, PROCESS, HYPERV } = ContainerSpec_Isolation;
const ISOLATIONS: Readonly<Record<string, ContainerSpec_Isolation>> = { process: PROCESS, hyperv: HYPERV };

/** The option `exec` of a tmpfs. A spec holds the options of a tmpfs as JSON text, in the format of the Engine API. */
const EXECUTABLE_TMPFS = '[["exec"]]';

/** Makes the container spec for a service of a stack file. Wrong values are refused through `values`. */
export function containerSpecOf(service: StackService, scope: StackScope, values: Values): ContainerSpec {
  const { dns = [], dns_search = [], dns_opt = [] } = service;
  const credential = credentialOf(service, scope, values.at('credential_spec'));
  const configs = [
    ...filesOf('configs', service, scope).map(({ name, target }) => ({ configName: name, target })),
    ...credential.configs,
  ];
  return create(ContainerSpecSchema, {
    image: service.image ?? '',
    labels: scope.labelled(service.labels),
    command: [...(service.entrypoint ?? [])],
    args: [...(service.command ?? [])],
    env: variablesOf(service),
    hostname: service.hostname ?? '',
    dir: service.working_dir ?? '',
    user: service.user ?? '',
    groups: (service.group_add ?? []).map(String),
    init: service.init,
    tty: service.tty === true,
    openStdin: service.stdin_open === true,
    readOnly: service.read_only === true,
    stopSignal: service.stop_signal ?? '',
    stopGracePeriod: values.duration('stop_grace_period', service.stop_grace_period),
    healthcheck: service.healthcheck && healthCheckOf(service.healthcheck, values.at('healthcheck')),
    mounts: (service.volumes ?? []).map((mount, at) => mountOf(mount, scope, values.at(`volumes.${at}`))),
    secrets: filesOf('secrets', service, scope).map(({ name, target }) => ({ secretName: name, target })),
    configs: sortedBy(configs, ({ configName }) => configName),
    hosts: (service.extra_hosts ?? []).map((entry) => entry.replace(/^([^:]*):(.*)$/, '$2 $1')),
    dnsConfig:
      dns.length + dns_search.length + dns_opt.length === 0
        ? undefined
        : { nameservers: [...dns], search: [...dns_search], options: [...dns_opt] },
    privileges: {
      ...securityOf(service.security_opt ?? [], scope.contents, values.at('security_opt')),
      credentialSpec: credential.spec && create(Privileges_CredentialSpecSchema, credential.spec),
    },
    ...capabilitiesOf(service),
    isolation: ISOLATIONS[service.isolation?.toLowerCase() ?? ''] ?? DEFAULT,
    sysctls: textsOf(service.sysctls),
    ulimits: ulimitsOf(service),
    pidsLimit: BigInt(service.deploy?.resources?.limits?.pids ?? 0),
    oomScoreAdj: BigInt(service.oom_score_adj ?? 0),
  });
}

/** The entries of the spec's `env`, sorted. An entry with only a name unsets the variable that the image defines. */
function variablesOf({ environment = {} }: StackService): string[] {
  const entries = Object.entries(environment);
  const set = entries.flatMap(([name, value]) => (value === null ? [] : `${name}=${value}`));
  return [...sortedBy(set, String), ...entries.flatMap(([name, value]) => (value === null ? name : [])).sort()];
}

/**
 * Translates a health check. An absent duration becomes 0, because engines store it so. The newer `start_interval` is
 * the exception, and stays absent.
 */
function healthCheckOf(given: StackHealthCheck, values: Values) {
  const check = given.disable === true ? { test: ['NONE'] } : given;
  return {
    test: [...(check.test ?? [])],
    interval: values.duration('interval', check.interval ?? '0'),
    timeout: values.duration('timeout', check.timeout ?? '0'),
    startPeriod: values.duration('start_period', check.start_period ?? '0'),
    startInterval: values.positiveDuration('start_interval', check.start_interval),
    retries: Number(values.amount('retries', check.retries)),
  };
}

function mountOf(given: StackMount, scope: StackScope, values: Values): Mount {
  const { source = '', target = '', read_only = false, bind, volume, tmpfs } = given;
  const type = values.word('type', given.type, MOUNT_TYPES);
  const isNamed = source !== '' && (type === VOLUME || (type === CLUSTER && !source.startsWith('group:')));
  for (const [key, owner] of [
    ['bind', type === NPIPE ? NPIPE : BIND],
    ['volume', VOLUME],
    ['tmpfs', TMPFS],
  ] as const) {
    if (given[key] !== undefined && type !== owner)
      values.at(key).refuse(`it is not for type ${given.type}: remove it`);
  }
  const { external, labels, driver, driver_opts } = scope.file.volumes?.[source] ?? {};
  const hasDriver = external !== true && (driver !== undefined || driver_opts !== undefined);
  const volumeOptions = {
    nocopy: volume?.nocopy === true,
    subpath: volume?.subpath ?? '',
    labels: external === true ? {} : scope.labelled(labels),
    driverConfig: hasDriver ? { name: driver ?? '', options: textsOf(driver_opts) } : undefined,
  };
  return create(MountSchema, {
    type,
    source: isNamed ? scope.nameOf('volumes', source) : source,
    target,
    readonly: read_only,
    bindOptions: bind && {
      propagation: values.word('bind.propagation', bind.propagation, PROPAGATIONS),
      createmountpoint: bind.create_host_path === true,
    },
    volumeOptions: isNamed && type === VOLUME ? volumeOptions : undefined,
    tmpfsOptions: tmpfs && {
      sizeBytes: values.amount('tmpfs.size', tmpfs.size),
      mode: tmpfs.mode ?? 0,
      options: tmpfs.exec === true ? EXECUTABLE_TMPFS : '',
    },
  });
}

function filesOf(kind: 'secrets' | 'configs', service: StackService, scope: StackScope) {
  const files = (service[kind] ?? []).map(({ source = '', target, uid, gid, mode = 0o444 }) => ({
    name: scope.nameOf(kind, source),
    target: { case: 'file' as const, value: { name: target || source, uid: uid || '0', gid: gid || '0', mode } },
  }));
  return sortedBy(files, ({ name }) => name);
}

function credentialOf({ credential_spec: given }: StackService, scope: StackScope, values: Values) {
  const [kind, other] = (['config', 'file', 'registry'] as const).filter((key) => given?.[key]);
  if (other !== undefined) values.refuse(`it has both ${kind} and ${other}: remove one`);
  if (kind === undefined) return { spec: undefined, configs: [] };
  const value = given?.[kind] ?? '';
  if (kind !== 'config') return { spec: { source: { case: kind, value } }, configs: [] };
  const configName = scope.nameOf('configs', value);
  return {
    spec: { source: { case: kind, value: scope.configIds?.get(configName) ?? configName } },
    configs: [{ configName, target: { case: 'runtime' as const, value: {} } }],
  };
}

/**
 * Normalises `cap_add` and `cap_drop`. `ALL` replaces the rest of its list, and a capability that is in both lists is
 * only added.
 */
function capabilitiesOf({ cap_add = [], cap_drop = [] }: StackService) {
  const standard = (given: readonly string[]): string[] => {
    const names = given.map((name) => name.trim().toUpperCase()).filter((name) => name !== 'RESET');
    return names.includes('ALL') ? ['ALL'] : [...new Set(names.map((name) => name.replace(/^(CAP_)?/, 'CAP_')))].sort();
  };
  const capabilityAdd = standard(cap_add);
  return { capabilityAdd, capabilityDrop: standard(cap_drop).filter((name) => !capabilityAdd.includes(name)) };
}

function ulimitsOf({ ulimits = {} }: StackService) {
  return sortedBy(Object.entries(ulimits), ([name]) => name).map(([name, limit]) => {
    const { soft, hard } = typeof limit === 'number' ? { soft: limit, hard: limit } : limit;
    return { name, soft: BigInt(soft), hard: BigInt(hard) };
  });
}
