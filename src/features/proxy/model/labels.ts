import {
  EndpointSpec_ResolutionMode,
  isJob,
  parseSwitch,
  unlessWrong,
  wrongLabel,
  type ServiceSpec,
} from '../../../api/index.js';
import { cachedIfFrozen } from '../../../base/index.js';
import { networkModeOf } from '../../../specs/groups.js';

export const HOST_LABEL = 'com.swarmkit.host';
export const HTTPS_LABEL = 'com.swarmkit.host.https';
export const REDIRECT_LABEL = 'com.swarmkit.host.redirect';
export const AUTH_LABEL = 'com.swarmkit.host.auth';
export const HTTP2_LABEL = 'com.swarmkit.host.http2';
export const STICKY_LABEL = 'com.swarmkit.host.sticky';
export const CHECK_LABEL = 'com.swarmkit.host.check';
export const CHECK_TIMEOUT_LABEL = 'com.swarmkit.host.check-timeout';

const EXAMPLE = 'shop.example.org:8080';
const ENTRIES_MAX = 100;
const PATH_LENGTH_MAX = 200;
const PORT_MAX = 65_535;
/** Source: RFC 1035. */
const NAME_LENGTH_MAX = 253;
const NAME_PART = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

const parsed = cachedIfFrozen((spec: ServiceSpec) => unlessWrong(() => checkedHosts(spec)) ?? []);

/** One entry of the host label, or of the redirect label. */
export interface Host {
  /** In lower case and ASCII, without a final dot. It may begin with `*.`. */
  readonly name: string;
  /** The container's. */
  readonly port: number;
  /** Empty, or such as `/api`. */
  readonly path: string;
  readonly isHttps: boolean;
  /** The port speaks HTTP/2 without TLS. */
  readonly isHttp2?: boolean;
  /** The name to which the proxy redirects. No request then reaches the service. */
  readonly redirectTo?: string;
}

/** An empty value asks for nothing, so that a variable can turn the label off. */
export function hasHostLabel(spec: Pick<ServiceSpec, 'annotations'> | undefined): boolean {
  return /[^\s,]/.test(spec?.annotations?.labels[HOST_LABEL] ?? '');
}

/** None if a label is wrong, as a stock leader may have stored it. */
export function hostsOf(spec: ServiceSpec | undefined): readonly Host[] {
  if (spec === undefined || !hasHostLabel(spec)) return [];
  return parsed(spec);
}

/** @throws SwarmError InvalidArgument for a wrong label, or a service that cannot have it. */
export function checkedHosts(spec: ServiceSpec): readonly Host[] {
  if (!hasHostLabel(spec)) return [];
  const { [HOST_LABEL]: value = '', [HTTPS_LABEL]: https = 'true' } = spec.annotations?.labels ?? {};
  const obstacle = obstacleIn(spec);
  if (obstacle !== undefined) throw wrongLabel(HOST_LABEL, value, obstacle, '');
  const wrong = (problem: string): Error => wrongLabel(HOST_LABEL, value, problem, EXAMPLE);
  const isHttps = parseSwitch(HTTPS_LABEL, https);
  const hosts = (value.match(/[^\s,]+/g) ?? []).map((entry) => ({ ...parseEntry(entry, wrong), isHttps }));
  if (hosts.length > ENTRIES_MAX) throw wrong(`at most ${ENTRIES_MAX} entries are allowed`);
  const twice = hosts.map(routeKey).find((key, at, keys) => keys.indexOf(key) < at);
  if (twice !== undefined) throw wrong(`${twice} is listed twice`);
  const http2 = http2Ports(spec, hosts);
  return [...hosts.map((host) => ({ ...host, isHttp2: http2.includes(host.port) })), ...redirectsOf(spec, hosts)];
}

/** The check of a label that adds to the host label. An empty value of either turns it off. */
export function checkAddition(label: string, value: string, spec: ServiceSpec): boolean {
  if (value.trim() === '') return false;
  if (spec.annotations?.labels[HOST_LABEL] !== undefined) return hasHostLabel(spec);
  throw wrongLabel(label, value, `it applies only to the names in the label ${HOST_LABEL}: add that label`, '');
}

/** An empty value turns it off. */
export function parseSticky(value = ''): boolean {
  return value.trim() !== '' && parseSwitch(STICKY_LABEL, value);
}

export function labelOf({ redirectTo }: Host): string {
  return redirectTo === undefined ? HOST_LABEL : REDIRECT_LABEL;
}

export function routeKey({ name, path }: Host): string {
  return name + path;
}

/** The standard spelling of a host name or a wildcard. Undefined if it is neither. */
export function hostName(text: string): string | undefined {
  const [star, rest] = text.startsWith('*.') ? ['*.', text.slice(2)] : ['', text];
  if (!/^[\p{L}\p{M}\p{N}.-]+$/u.test(rest) || !URL.canParse(`http://${rest}`)) return undefined;
  const name = new URL(`http://${rest}`).hostname.replace(/\.$/, '');
  const isName = name.split('.').every((part) => NAME_PART.test(part)) && !/^[\d.]+$/.test(name);
  return isName && name.length <= NAME_LENGTH_MAX ? star + name : undefined;
}

/** A star stands for one part of a name, as in certificates. */
export function coversName(pattern: string, name: string): boolean {
  return pattern === name || pattern === wildcardOf(name);
}

/** The wildcard that covers a name. */
export function wildcardOf(name: string): string {
  return name.replace(/^[^.]+\./, '*.');
}

/** The address of a route, given the ports that the proxy publishes. */
export function urlOf({ name, path, isHttps }: Host, ports: { httpPort: number; httpsPort: number }): string {
  const [scheme, port, standard] = isHttps ? ['https', ports.httpsPort, 443] : ['http', ports.httpPort, 80];
  return `${scheme}://${name}${port === standard ? '' : `:${port}`}${path}`;
}

function http2Ports(spec: ServiceSpec, hosts: readonly Host[]): readonly number[] {
  const value = spec.annotations?.labels[HTTP2_LABEL] ?? '';
  const routed = [...new Set(hosts.map(({ port }) => port))];
  const isForAll = unlessWrong(() => parseSwitch(HTTP2_LABEL, value));
  if (isForAll !== undefined) return isForAll ? routed : [];
  const ports = (value.match(/[^\s,]+/g) ?? []).map(Number);
  if (ports.every((port) => routed.includes(port))) return ports;
  throw wrongLabel(
    HTTP2_LABEL,
    value,
    `must be true, false, or ports from ${HOST_LABEL} (${routed.join(', ')})`,
    'true',
  );
}

function redirectsOf(spec: ServiceSpec, hosts: readonly Host[]): readonly Host[] {
  const value = spec.annotations?.labels[REDIRECT_LABEL] ?? '';
  const wrong = (problem: string, example = ''): Error => wrongLabel(REDIRECT_LABEL, value, problem, example);
  const names = [...new Set((value.match(/[^\s,]+/g) ?? []).map(hostName))];
  if (names.length > ENTRIES_MAX) throw wrong(`at most ${ENTRIES_MAX} names are allowed`);
  const target = hosts.find(({ name }) => !name.startsWith('*'));
  return names.map((name) => {
    if (name === undefined)
      throw wrong('must list the names to redirect from, without scheme, port or path', 'www.example.org');
    if (target === undefined) throw wrong(`a wildcard cannot be the target: add a full name to ${HOST_LABEL}`);
    if (hosts.some((host) => host.name === name)) {
      throw wrong(
        `${name} is also in ${HOST_LABEL}: list the names to redirect from only here, and their target only there`,
      );
    }
    if (target.path !== '' && coversName(name, target.name))
      throw wrong(`${name} includes its own target, ${target.name}: list full names`);
    return { ...target, name, path: '', redirectTo: target.name };
  });
}

function parseEntry(entry: string, wrong: (problem: string) => Error): Omit<Host, 'isHttps'> {
  if (entry.includes('://')) throw wrong(`leave out the scheme; for plain HTTP, add the label ${HTTPS_LABEL}=false`);
  const [, given = '', port = '80', path = ''] = /^([^:/]*)(?::([^/]*))?(\/.*)?$/.exec(entry) ?? [];
  const name = hostName(given);
  if (name === undefined) throw wrong(`${entry} must be NAME[:PORT][/PATH], with a host name and no IP address`);
  if (!/^\d+$/.test(port) || Number(port) < 1 || Number(port) > PORT_MAX) {
    throw wrong(`the port must be that of the container, from 1 to ${PORT_MAX}`);
  }
  if (!/^(\/(?!\.\.?(\/|$))[\w.~-]+)*\/?$/.test(path) || path.length > PATH_LENGTH_MAX) {
    throw wrong(`a path follows the port, and has up to ${PATH_LENGTH_MAX} letters, digits and / . _ ~ -`);
  }
  return { name, port: Number(port), path: path.replace(/\/$/, '') };
}

function obstacleIn(spec: ServiceSpec): string | undefined {
  if (isJob({ spec })) return 'a job has no virtual address for the proxy to connect to: remove the label';
  if (spec.endpoint?.mode === EndpointSpec_ResolutionMode.DNSRR) {
    return 'with the endpoint mode dnsrr, the service has no virtual address for the proxy to connect to: use vip';
  }
  const mode = networkModeOf(spec.task);
  if (mode === undefined) return undefined;
  const remedy = mode.kind === 'sidecar' ? `put the label on ${mode.owner}` : 'remove its network mode';
  return `the service has no address of its own for the proxy to connect to: ${remedy}`;
}
