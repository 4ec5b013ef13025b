import { masked, PortConfig_Protocol, stackOf, type PortConfig, type Service } from '../api/index.js';
import { joinHostPort, parseIp, within, type Clock } from '../base/index.js';
import type { ControlAccess } from '../features/automation/manager/index.js';
import { privateAddressOf } from '../features/ports/model/index.js';
import { hasHostLabel, PROXY_NAME } from '../features/proxy/model/index.js';
import { hostsOf, urlOf } from '../features/proxy/model/labels.js';
import { isProxyTask } from '../specs/labels.js';
import type { Link, LinkFault } from './model/inventory.js';
import type { Swarm } from './model/swarm.js';
import { kindOf } from './model/task-kind.js';

/** Only such text becomes a link: a domain, perhaps with a port and a path. */
const PLAIN_URL = /^https?:\/\/[a-z\d][a-z\d.-]*(:\d{1,5})?(\/[\w./~-]*)?$/i;

/** The usual ports of ssh, mail, DNS, databases and queues, which no browser can use. */
const NOT_WEB = new Set([22, 25, 53, 465, 587, 1433, 1883, 3306, 4222, 5432, 5672, 6379, 9092, 11211, 27017]);

/** What a proxy answers if it has no route to an application, or cannot reach it. */
const FAULTS = new Set([404, 502, 503, 504]);

const ASKED_MAX = 20;
const ANSWER_MS = 3_000;

/** The status with which the machine at this IP address answers a HEAD request for the URL. */
export type AskLink = (url: URL, address: string, signal: AbortSignal) => Promise<number>;

/**
 * The links of a stack that answer with a fault. Labels may name any host, so no name is resolved: requests go only to
 * ports that the swarm publishes. A stack with domains may leave its bare ports without an answer.
 */
export async function linkFaults(
  stack: string,
  { services, swarm }: { readonly services: readonly Service[]; readonly swarm: Swarm },
  { askLink, clock }: { readonly askLink: AskLink; readonly clock: Clock },
  signal: AbortSignal,
): Promise<readonly LinkFault[]> {
  const own = services.filter(({ spec }) => stackOf(spec) === stack);
  const domains = new Set(own.flatMap((service) => domainUrls(service, services)));
  const links = linksOf(own, swarm, services).filter(
    ({ href }) => URL.canParse(href) && (domains.size === 0 || domains.has(href)),
  );
  const asked = links.slice(0, ASKED_MAX).map(async ({ name, href }) => {
    const url = new URL(href);
    const port = Number(url.port || (url.protocol === 'https:' ? 443 : 80));
    const isAsked = (one: PortConfig): boolean => one.publishedPort === port && isForBrowsers(one);
    const servers = (domains.size === 0 ? own : services).filter(({ endpoint }) => endpoint?.ports.some(isAsked));
    const [address] = servers.flatMap((service) => addressOf(service, swarm) ?? []);
    if (address === undefined) return [];
    // A firewall may shut out the dashboard, and admit browsers.
    const status = await within(clock, ANSWER_MS, signal, (inner) => askLink(url, address, inner)).catch(() => 0);
    return FAULTS.has(status) ? [{ name, status }] : [];
  });
  return (await Promise.all(asked)).flat();
}

/**
 * Where a browser reaches these services: their host names, the domains in the labels for Traefik and Caddy, and
 * published ports.
 * @param all the swarm's services, among which is its proxy.
 */
export function linksOf(services: readonly Service[], swarm: Swarm, all = services): readonly Link[] {
  const urls = services.flatMap((service) => [...domainUrls(service, all), ...portUrls(service, swarm)]);
  // Of two links with the same name, that with https comes last and stays.
  const byName = new Map(urls.toSorted().map((href) => [href.replace(/^https?:\/\/|\/$/g, ''), href]));
  return [...byName].map(([name, href]) => ({ name, href }));
}

/** The proxy's service, whose ports are part of the links of routed services. */
export async function proxiesFor(
  services: readonly Service[],
  { control, call }: ControlAccess,
): Promise<readonly Service[]> {
  if (!services.some(({ spec }) => hasHostLabel(spec))) return [];
  return (await control.listServices({ filters: { names: [PROXY_NAME] } }, call)).services;
}

function domainUrls({ spec }: Service, all: readonly Service[]): readonly string[] {
  const labels = masked(spec?.annotations)?.labels ?? {};
  const [http, https] = all.find((one) => isProxyTask(one.spec?.task))?.spec?.endpoint?.ports ?? [];
  const ports = http && https && { httpPort: http.publishedPort, httpsPort: https.publishedPort };
  const routed =
    ports === undefined ? [] : hostsOf(spec).flatMap((host) => (host.redirectTo ? [] : urlOf(host, ports)));
  return [...routed, ...traefikUrls(labels), ...caddyUrls(labels)].filter((url) => PLAIN_URL.test(url));
}

/** The proxy's own settings may turn TLS on, so a link has http only if the router keeps to the usual plain entry point. */
function traefikUrls(labels: Readonly<Record<string, string>>): readonly string[] {
  if (labels['traefik.enable'] === 'false') return [];
  return Object.entries(labels).flatMap(([key, rule]) => {
    const router = /^(traefik\.http\.routers\.[^.]+)\.rule$/.exec(key)?.[1];
    if (router === undefined) return [];
    const entryPoints = labels[`${router}.entrypoints`] ?? labels[`${router}.entryPoints`] ?? '';
    const isPlain = /^(web|http)$/.test(entryPoints) && labels[`${router}.tls`] !== 'true';
    const [path = ''] = rule.includes('||') ? [] : argumentsOf(rule, /(?<![!\w])Path(?:Prefix)?\(([^()]*)\)/g);
    const hosts = argumentsOf(rule, /(?<![!\w])Host\(([^()]*)\)/g);
    return hosts.map((host) => `${isPlain ? 'http' : 'https'}://${host}${path.startsWith('/') ? path : ''}`);
  });
}

function argumentsOf(rule: string, matcher: RegExp): readonly string[] {
  return [...rule.matchAll(matcher)].flatMap(([, list = '']) => list.match(/[^`",\s]+/g) ?? []);
}

/** The labels of caddy-docker-proxy. */
function caddyUrls(labels: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(labels)
    .flatMap(([key, sites]) => (/^caddy(_\d+)?$/.test(key) ? sites.split(/[,\s]+/) : []))
    .map((site) => (site.includes('://') ? site : `https://${site}`));
}

function portUrls(service: Service, swarm: Swarm): readonly string[] {
  const address = addressOf(service, swarm);
  if (address === undefined) return [];
  return (service.endpoint?.ports ?? []).filter(isForBrowsers).map(({ publishedPort, targetPort }) => {
    return `${[443, 8443].includes(targetPort) ? 'https' : 'http'}://${joinHostPort(address, publishedPort)}`;
  });
}

/** Every node answers for a port of the routing mesh, but one that runs a task answers in host mode too. */
function addressOf({ id }: Service, swarm: Swarm): string | undefined {
  const running = [...swarm.tasksOfService(id).values()].filter((task) => kindOf(task) === 'running');
  const addresses = running.map(({ node }) => swarm.nodes.get(node)?.address ?? '').sort();
  return addresses.find((one) => one !== '0.0.0.0' && parseIp(one) !== undefined);
}

function isForBrowsers(port: PortConfig): boolean {
  const { protocol, publishedPort, targetPort } = port;
  const isWeb = protocol === PortConfig_Protocol.TCP && publishedPort !== 0 && !NOT_WEB.has(targetPort);
  return isWeb && privateAddressOf(port) === undefined;
}
