import {
  isPredefinedNetwork,
  Mount_Type,
  OVERLAY_DRIVER,
  PortConfig_PublishMode,
  serviceNetworks,
  unlessWrong,
  type Annotations,
  type ContainerSpec,
  type Driver,
  type Mount,
  type NetworkAttachmentConfig,
  type PortConfig,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { networkModeOf, parseNetworkMode } from '../../../specs/groups.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { NETWORK_MODE_LABEL } from '../../../specs/labels.js';
import { isTimeZoneFile } from '../../../specs/time-zone-files.js';
import { baseName, isAsideName } from '../../data/model/index.js';
import { allowsPrivilegedHooks, POST_START_LABEL } from '../../hooks/model/index.js';
import {
  ADDRESS_LABEL,
  fixedAddressesOf,
  isInSubnet,
  parsePrivatePorts,
  PUBLISH_LABEL,
} from '../../ports/model/index.js';
import { hostsOf, isProxyNetwork, labelOf } from '../../proxy/model/index.js';
import { VERSION_OF_LABEL } from '../../secret-versions/model/labels.js';
import { granted } from '../model/index.js';
import { hasHost, hasPorts } from './grant.js';
import { labelProblem } from './label-rules.js';
import { isOwnNetwork } from './network-names.js';
import { isOwn, isOwnName, otherStacks, type Requester } from './ownership.js';
import { FOR_ADMINS, missingGrant, type MissingGrant } from './refusal.js';

/** What the check of a single field knows about the request. */
export interface Scope extends Requester {
  /** The name of the object whose spec is checked. For a run of a cron job, that of the job. */
  readonly name: string;
  readonly stack: string;
  /** The annotations of the stored object, if it exists. */
  readonly stored: Annotations | undefined;
}

/** Why a value is not allowed: a text, or the grants that the user lacks. Undefined if it is allowed. */
export type Problem = string | readonly MissingGrant[] | undefined;

/** A problem as a list, in which a text is an entry without a grant. */
export function partsOf(problem: Problem, prefix = ''): readonly MissingGrant[] {
  const parts = typeof problem === 'string' ? [{ text: problem, grantFlag: '', grantValue: '' }] : (problem ?? []);
  return parts.map((part) => ({ ...part, text: prefix + part.text }));
}

/** The ranges from which a port without a number is chosen. Sources: SwarmKit's allocator; Linux's default. */
const ANY_MESH_PORT = '30000-32767';
const ANY_HOST_PORT = '32768-60999';

/** Templates that yield only the characters of a name. Others can compute any text. */
const PLAIN_TEMPLATE = /\{\{\s*\.(?:Task\.(?:Slot|ID)|Service\.ID|Node\.(?:ID|Hostname))\s*\}\}/g;
const NAME_TEMPLATE = /\{\{\s*\.(?:Service|Task)\.Name\s*\}\}/g;

interface Drivers {
  readonly names: readonly string[];
  readonly options: readonly string[];
}

/** The log drivers and options that are allowed. With others the engine, as root, opens whatever the options name. */
export const LOG_DRIVERS: Drivers = {
  names: ['', 'json-file', 'local', 'journald', 'none'],
  options: [
    'max-size',
    'max-file',
    'compress',
    'mode',
    'max-buffer-size',
    'tag',
    'labels',
    'labels-regex',
    'env',
    'env-regex',
  ],
};
/** The volume drivers that are allowed. No option is, because those of `local` can mount any path of the host. */
export const VOLUME_DRIVERS: Drivers = { names: ['', 'local'], options: [] };
export const NETWORK_DRIVERS: Drivers = {
  names: [OVERLAY_DRIVER],
  options: ['encrypted', 'com.docker.network.driver.mtu'],
};
export const ADDRESS_DRIVERS: Drivers = { names: ['', 'default'], options: [] };

export function driverProblem(driver: Driver | undefined, { names, options }: Drivers): Problem {
  if (!names.includes(driver?.name ?? ''))
    return `a driver other than ${names.filter(Boolean).join(', ')} is ${FOR_ADMINS}`;
  const option = Object.keys(driver?.options ?? {}).find((key) => !options.includes(key));
  return option === undefined ? undefined : `the option ${option} is ${FOR_ADMINS}`;
}

export function mountTypeProblem({ type, source, readonly }: Mount): Problem {
  if (type === Mount_Type.BIND && isTimeZoneFile(source))
    return readonly
      ? undefined
      : `a writable bind mount is only for the role admin; mount ${source} read-only, with :ro`;
  const isAllowed = [Mount_Type.VOLUME, Mount_Type.TMPFS, Mount_Type.CLUSTER].includes(type);
  return isAllowed ? undefined : 'a bind mount is only for the role admin; use a volume or a config';
}

export function mountSourceProblem({ type, source }: Mount, scope: Scope): Problem {
  if (source === '' || granted(scope.user, 'volumes').includes(source)) return undefined;
  if (type === Mount_Type.CLUSTER) return [missingGrant(scope.user, 'volumes', source)];
  if (type !== Mount_Type.VOLUME) return undefined;
  if (isAnonymousName(source) && scope.facts.stackOfVolume(source) === scope.stack) return undefined;
  // The swarm also names what it sets aside after containers, and a container of any project may have any name.
  const isOthersAside = isAsideName(source) && scope.facts.stackOfVolume(baseName({ name: source })) !== scope.stack;
  if (isOthersAside) return [missingGrant(scope.user, 'volumes', source)];
  const parts = partsAroundTemplates(source, scope);
  const isPlain = parts.every((part) => /^[\w.-]*$/.test(part));
  if (isPlain && isOwnName(scope, parts[0] ?? '', parts.length > 1)) return undefined;
  if (!source.includes('{{')) return [missingGrant(scope.user, 'volumes', source)];
  return `the template could name a volume of another stack; write it like ${scope.stack}_data-{{.Task.Slot}}`;
}

export function portProblem(
  { publishedPort, publishMode }: Pick<PortConfig, 'publishedPort' | 'publishMode'>,
  { user }: Scope,
): Problem {
  const any = publishMode === PortConfig_PublishMode.HOST ? ANY_HOST_PORT : ANY_MESH_PORT;
  const range = publishedPort === 0 ? any : `${publishedPort}`;
  if (hasPorts(user, range)) return undefined;
  const prefix = publishedPort === 0 ? 'without a number it may become any, and ' : '';
  return partsOf([missingGrant(user, 'ports', range)], prefix);
}

export function containerLabelProblem({ labels }: ContainerSpec, scope: Scope): Problem {
  if (allowsPrivilegedHooks(labels)) return `${POST_START_LABEL}: a privileged hook is ${FOR_ADMINS}`;
  const sharing = ownerProblem(labels[NETWORK_MODE_LABEL], scope);
  if (sharing !== undefined) return partsOf(sharing, `${NETWORK_MODE_LABEL}: `);
  const value = labels[PUBLISH_LABEL];
  const parsed = value === undefined ? { ports: [] } : parsePrivatePorts(value);
  if ('problem' in parsed) return `${PUBLISH_LABEL}: ${parsed.problem}`;
  const problems = [
    ...parsed.ports.flatMap((port) =>
      partsOf(portProblem({ ...port, publishMode: PortConfig_PublishMode.HOST }, scope)),
    ),
    ...partsOf(labelProblem(labels)),
  ];
  return problems.length === 0 ? undefined : problems;
}

export function hostProblem(spec: ServiceSpec, scope: Scope): Problem {
  const hosts = hostsOf(spec);
  const foreign = hosts.filter(({ name }) => !hasHost(scope.user, name));
  if (foreign.length > 0)
    return foreign.flatMap((host) => partsOf([missingGrant(scope.user, 'hosts', host.name)], `${labelOf(host)}: `));
  // The leader adds a service with a host name to the proxy's network, which is shared.
  return hosts.length > 0 && spec.task !== undefined ? sharedHostnameProblem(spec.task, scope) : undefined;
}

/** A sidecar is in all networks of its owner, so the user must be allowed to join each of them. */
function ownerProblem(value: string | undefined, scope: Scope): Problem {
  const mode = value === undefined ? undefined : unlessWrong(() => parseNetworkMode(value));
  if (mode?.kind !== 'sidecar') return undefined;
  const { spec } = scope.facts.named('service', mode.owner) ?? {};
  if (!isOwn(scope.user, spec?.annotations)) return `${mode.owner} is not a service of the user's stacks`;
  if (networkModeOf(spec?.task)?.kind === 'sidecar') return `${mode.owner} is a sidecar itself: name its owner`;
  return serviceNetworks(spec)
    .map((network) => networkProblem(network, scope))
    .find(Boolean);
}

export function networkProblem({ target }: NetworkAttachmentConfig, { user, facts }: Scope): Problem {
  // This is safe: the leader removes services without a host name from the proxy's network.
  if (granted(user, 'hosts').length > 0 && isProxyNetwork(facts.proxy(), target)) return undefined;
  const network = facts.get('network', target);
  if (network?.spec?.annotations === undefined) return `network ${target} does not exist`;
  const { annotations } = network.spec;
  if (isPredefinedNetwork(network)) return `the network ${annotations.name} is ${FOR_ADMINS}`;
  const isAllowed = isOwnNetwork({ user, facts }, network) || granted(user, 'networks').includes(annotations.name);
  return isAllowed ? undefined : [missingGrant(user, 'networks', annotations.name)];
}

/**
 * Checks the aliases on a shared network, where an alias could capture another service's connections. The short name
 * needs a rule of its own, because `docker stack deploy` always adds it.
 */
export function aliasProblem({ target, aliases }: NetworkAttachmentConfig, scope: Scope): Problem {
  if (!isShared(target, scope)) return undefined;
  const short = scope.name.slice(scope.stack.length + 1);
  if (aliases.includes(short) && isNameOfOthers(short, scope)) {
    return `on a shared network, ${short} is the name of somebody else's service; rename this one`;
  }
  const isFromCompose = (alias: string): boolean =>
    scope.facts.adopted(scope.stack)?.aliases.some(({ service, name }) => service === short && name === alias) === true;
  const isAllowed = (alias: string): boolean =>
    (isOwnName(scope, alias) || isFromCompose(alias)) && !isNameOfOthers(alias, scope);
  const alias = aliases.find((each) => each !== short && !isAllowed(each));
  if (alias === undefined) return undefined;
  return `on a shared network, the alias ${alias} must begin with ${scope.stack}_ and be no other service's name`;
}

export function containerProblem(task: TaskSpec, scope: Scope): Problem {
  return hostnameProblem(task, scope) ?? fixedAddressProblem(task, scope);
}

/**
 * Allows fixed addresses only in the user's own networks. Elsewhere, one could receive traffic meant for a former task.
 */
function fixedAddressProblem(task: TaskSpec, scope: Scope): Problem {
  const own = task.networks.flatMap(({ target }) =>
    isShared(target, scope) ? [] : scope.facts.get('network', target),
  );
  const subnets = own.flatMap((network) => network?.spec?.ipam?.configs ?? []).map(({ subnet }) => subnet);
  const foreign = fixedAddressesOf(task).find((address) => !subnets.some((subnet) => isInSubnet(address, subnet)));
  return (
    foreign && `${ADDRESS_LABEL}: ${foreign} is in no subnet that your own networks declare; others are ${FOR_ADMINS}`
  );
}

/** Checks the hostname on shared networks, because engines resolve it like an alias. */
function hostnameProblem(task: TaskSpec, scope: Scope): Problem {
  return task.networks.some(({ target }) => isShared(target, scope)) ? sharedHostnameProblem(task, scope) : undefined;
}

function sharedHostnameProblem({ runtime }: TaskSpec, scope: Scope): Problem {
  const hostname = runtime.case === 'container' ? runtime.value.hostname : '';
  if (hostname === '') return undefined;
  const parts = partsAroundTemplates(hostname, scope);
  if (parts.some((part) => part.includes('{{'))) {
    return `on a shared network, the template could yield the name of somebody else's service; write the hostname like {{.Service.Name}}-{{.Task.Slot}}`;
  }
  return isNameOfOthers(parts[0] ?? '', scope) || couldBeNameOfOthers(parts, scope)
    ? `on a shared network, the hostname ${hostname} is the name of somebody else's service; choose another`
    : undefined;
}

/** Splits the text at the templates whose results the user cannot choose, after filling in the service's name. */
function partsAroundTemplates(text: string, { name }: Scope): readonly string[] {
  return text.replace(NAME_TEMPLATE, () => name).split(PLAIN_TEMPLATE);
}

/**
 * Whether the templates could expand to the name of somebody else's service. Only numbers are considered, because the
 * slot is the only such template whose result is likely in a name.
 */
function couldBeNameOfOthers(parts: readonly string[], { user, facts }: Scope): boolean {
  if (parts.length === 1) return false;
  const withoutDigits = (text = ''): string => text.toLowerCase().replaceAll(/\d+/g, '0');
  const shape = withoutDigits(parts.join('0'));
  return facts
    .all('service')
    .some(({ spec }) => withoutDigits(spec?.annotations?.name) === shape && !isOwn(user, spec?.annotations));
}

function isShared(networkId: string, scope: Scope): boolean {
  return !isOwnNetwork(scope, scope.facts.get('network', networkId));
}

function isNameOfOthers(name: string, scope: Scope): boolean {
  const service = scope.facts.named('service', name);
  if (service !== undefined) return !isOwn(scope.user, service.spec?.annotations);
  return otherStacks(scope).some((stack) => name.toLowerCase().startsWith(`${stack.toLowerCase()}_`));
}

/**
 * Checks a reference to a secret or config by both id and name. The leader goes by the name if the id is unknown, or
 * belongs to an older version.
 */
export function payloadProblem(table: 'secret' | 'config', id: string, name: string, { user, facts }: Scope): Problem {
  const meant = [facts.get(table, id), facts.named(table, name)].flatMap((each) => each?.spec?.annotations ?? []);
  if (meant.length === 0) return `${table} ${name} does not exist`;
  const foreign = meant
    .filter((annotations) => !isOwn(user, annotations))
    .map((annotations) => annotations.labels[VERSION_OF_LABEL] ?? annotations.name)
    .find((each) => !granted(user, `${table}s`).includes(each));
  return foreign === undefined ? undefined : [missingGrant(user, `${table}s`, foreign)];
}
