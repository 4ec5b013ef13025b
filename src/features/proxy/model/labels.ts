// The labels by which a service asks for routes, and their parsers.
import {
  EndpointSpec_ResolutionMode,
  isJob,
  parseSwitch,
  unlessWrong,
  wrongLabel,
  type ServiceSpec,
} from '../../../api/index.js';
import { cachedIfFrozen, HOUR_MS, readDurationMs } from '../../../base/index.js';
import { networkModeOf } from '../../../specs/groups.js';
import { hasHostLabel, HOST_LABEL } from '../../../specs/labels.js';

export { hasHostLabel, HOST_LABEL };

/** `false` serves the routes over plain HTTP. */
export const HTTPS_LABEL = 'com.swarmkit.host.https';
/** Further names that redirect to the service's first name. */
export const REDIRECT_LABEL = 'com.swarmkit.host.redirect';
/** The secret with the users and passwords for basic auth. */
export const AUTH_LABEL = 'com.swarmkit.host.auth';
/** `true`, or the container's ports to which the proxy connects with HTTP/2. */
export const HTTP2_LABEL = 'com.swarmkit.host.http2';
/** `true` turns on sticky sessions: a cookie keeps a client with one task. */
export const STICKY_LABEL = 'com.swarmkit.host.sticky';
/** The path that URL checks request, or `false` for no checks. */
export const CHECK_LABEL = 'com.swarmkit.host.check';
/** How long the service may take to start before a failing check counts. */
export const CHECK_TIMEOUT_LABEL = 'com.swarmkit.host.check-timeout';

const EXAMPLE = 'shop.example.org:8080';
const ENTRIES_MAX = 100;
const PATH_LENGTH_MAX = 200;
const PORT_MAX = 65_535;
/** The longest host name. Source: RFC 1035. */
const NAME_LENGTH_MAX = 253;
const NAME_PART = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

const CHECK_TIMEOUT_MS = { min: 5_000, max: HOUR_MS };

/** How long an application may take to start, unless the label check-timeout says otherwise. */
export const START_TIMEOUT_MS = 180_000;

const cachedHostsOf = cachedIfFrozen((spec: ServiceSpec) => unlessWrong(() => checkedHosts(spec)) ?? []);

/** One entry of the host label, or of the redirect label. */
export interface Host {
  /** In lower case and ASCII, without a final dot. It may begin with `*.`. */
  readonly name: string;
  /** The port of the container. */
  readonly port: number;
  /** Empty, or such as `/api`. */
  readonly path: string;
  readonly isHttps: boolean;
  /** Whether the container speaks HTTP/2 without TLS on the port. */
  readonly isHttp2?: boolean;
  /** The name to which the proxy redirects. No request then reaches the service. */
  readonly redirectTo?: string;
}

/** The entries of a service's host and redirect labels. Empty if a label is invalid, as a stock leader may store it. */
export function hostsOf(spec: ServiceSpec | undefined): readonly Host[] {
  if (spec === undefined || !hasHostLabel(spec)) return [];
  return cachedHostsOf(spec);
}

/**
 * Parses the entries of a service's host and redirect labels.
 * @throws SwarmError InvalidArgument for an invalid label, or a service that cannot be routed.
 */
export function checkedHosts(spec: ServiceSpec): readonly Host[] {
  if (!hasHostLabel(spec)) return [];
  const { [HOST_LABEL]: value = '', [HTTPS_LABEL]: https = 'true' } = spec.annotations?.labels ?? {};
  const obstacle = whyUnroutable(spec);
  if (obstacle !== undefined) throw wrongLabel(HOST_LABEL, value, obstacle, '');
  const wrong = (problem: string): Error => wrongLabel(HOST_LABEL, value, problem, EXAMPLE);
  const isHttps = parseSwitch(HTTPS_LABEL, https);
  const hosts = (value.match(/[^\s,]+/g) ?? []).map((entry) => ({ ...parseEntry(entry, wrong), isHttps }));
  if (hosts.length > ENTRIES_MAX) throw wrong(`at most ${ENTRIES_MAX} entries are allowed`);
  const duplicate = hosts.map(routeKey).find((key, at, keys) => keys.indexOf(key) < at);
  if (duplicate !== undefined) throw wrong(`${duplicate} is listed twice`);
  const http2 = http2Ports(spec, hosts);
  return [...hosts.map((host) => ({ ...host, isHttp2: http2.includes(host.port) })), ...redirectsOf(spec, hosts)];
}

/**
 * Whether a label that needs the host label, such as `com.swarmkit.host.auth`, is in effect. It is not if its own value
 * or that of the host label is empty.
 * @throws SwarmError InvalidArgument if the service has no host label at all.
 */
export function checkCompanionLabel(label: string, value: string, spec: ServiceSpec): boolean {
  if (value.trim() === '') return false;
  if (spec.annotations?.labels[HOST_LABEL] !== undefined) return hasHostLabel(spec);
  throw wrongLabel(label, value, `it applies only to the names in the label ${HOST_LABEL}: add that label`, '');
}

/** Parses the label `check`: the path that a URL check requests, true for the route's own path, or false for no check. */
export function parseCheck(value = ''): string | boolean {
  const text = value.trim();
  if (/^(|true|yes|on|1)$/i.test(text)) return true;
  if (/^(false|no|off|0|none)$/i.test(text)) return false;
  if (/^\/[\w./~-]*$/.test(text) && text.length <= PATH_LENGTH_MAX) return text;
  const problem = `must be false, or a path that begins with / and has up to ${PATH_LENGTH_MAX} letters, digits and / . _ ~ -`;
  throw wrongLabel(CHECK_LABEL, value, problem, '/health');
}

/** Parses the label `check-timeout`. Undefined for an empty value; throws for an invalid one. */
export function parseCheckTimeoutMs(value = ''): number | undefined {
  if (value.trim() === '') return undefined;
  const ms = readDurationMs(value.trim()) ?? 0;
  if (ms >= CHECK_TIMEOUT_MS.min && ms <= CHECK_TIMEOUT_MS.max) return ms;
  throw wrongLabel(CHECK_TIMEOUT_LABEL, value, 'must be a duration from 5s to 1h', '10m');
}

/** The service's label `check`, as {@link parseCheck} reads it. An invalid value counts as none. */
export function checkOf(spec: ServiceSpec | undefined): string | boolean {
  return unlessWrong(() => parseCheck(spec?.annotations?.labels[CHECK_LABEL])) ?? true;
}

/** The service's label `check-timeout`. Undefined if it is absent or invalid. */
export function checkTimeoutMsOf(spec: ServiceSpec | undefined): number | undefined {
  return unlessWrong(() => parseCheckTimeoutMs(spec?.annotations?.labels[CHECK_TIMEOUT_LABEL]));
}

/** Whether the label asks for sticky sessions. An empty value does not. */
export function parseSticky(value = ''): boolean {
  return value.trim() !== '' && parseSwitch(STICKY_LABEL, value);
}

/** The label in which the entry is written. */
export function labelOf({ redirectTo }: Host): string {
  return redirectTo === undefined ? HOST_LABEL : REDIRECT_LABEL;
}

/** The route's name and path, such as `shop.example.org/api`. Only one service can hold a route with this key. */
export function routeKey({ name, path }: Host): string {
  return name + path;
}

/** The standard spelling of a host name or a wildcard. Undefined if it is neither. */
export function hostName(text: string): string | undefined {
  const star = text.startsWith('*.') ? '*.' : '';
  const rest = text.slice(star.length);
  if (!/^[\p{L}\p{M}\p{N}.-]+$/u.test(rest) || !URL.canParse(`http://${rest}`)) return undefined;
  const name = new URL(`http://${rest}`).hostname.replace(/\.$/, '');
  const isName = name.split('.').every((part) => NAME_PART.test(part)) && !/^[\d.]+$/.test(name);
  return isName && name.length <= NAME_LENGTH_MAX ? star + name : undefined;
}

/** Whether the pattern is the name or its wildcard. A star stands for one DNS label, as in certificates. */
export function coversName(pattern: string, name: string): boolean {
  return pattern === name || pattern === wildcardOf(name);
}

/** The wildcard that covers a name. */
export function wildcardOf(name: string): string {
  return name.replace(/^[^.]+\./, '*.');
}

/** The address of a route, given the ports that the proxy publishes. */
export function urlOf({ name, path, isHttps }: Host, ports: { httpPort: number; httpsPort: number }): string {
  const scheme = isHttps ? 'https' : 'http';
  const port = isHttps ? ports.httpsPort : ports.httpPort;
  const isDefaultPort = port === (isHttps ? 443 : 80);
  return `${scheme}://${name}${isDefaultPort ? '' : `:${port}`}${path}`;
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

/** Why the proxy cannot connect to such a service, and the remedy. Undefined if it can. */
function whyUnroutable(spec: ServiceSpec): string | undefined {
  if (isJob({ spec })) return 'a job has no virtual address for the proxy to connect to: remove the label';
  if (spec.endpoint?.mode === EndpointSpec_ResolutionMode.DNSRR) {
    return 'with the endpoint mode dnsrr, the service has no virtual address for the proxy to connect to: use vip';
  }
  const mode = networkModeOf(spec.task);
  if (mode === undefined) return undefined;
  const remedy = mode.kind === 'sidecar' ? `put the label on ${mode.owner}` : 'remove its network mode';
  return `the service has no address of its own for the proxy to connect to: ${remedy}`;
}

export function hasStickySessions(spec: ServiceSpec | undefined): boolean {
  return unlessWrong(() => parseSticky(spec?.annotations?.labels[STICKY_LABEL])) === true;
}
