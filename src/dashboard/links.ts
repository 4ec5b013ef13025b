import { masked, PortConfig_Protocol, type Service } from '../api/index.js';
import { joinHostPort, parseIp } from '../base/index.js';
import { privateAddressOf } from '../features/ports/model/index.js';
import type { Link } from './model/inventory.js';
import type { Swarm } from './model/swarm.js';
import { kindOf } from './model/task-kind.js';

/** Only such text becomes a link: a domain, perhaps with a port and a path. */
const PLAIN_URL = /^https?:\/\/[a-z\d][a-z\d.-]*(:\d{1,5})?(\/[\w./~-]*)?$/i;

/** The usual ports of ssh, mail, DNS, databases and queues, which no browser can use. */
const NOT_WEB = new Set([22, 25, 53, 465, 587, 1433, 1883, 3306, 4222, 5432, 5672, 6379, 9092, 11211, 27017]);

/** Where a browser reaches these services: the domains in the labels for Traefik and Caddy, and published ports. */
export function linksOf(services: readonly Service[], swarm: Swarm): readonly Link[] {
  const domains = services.flatMap(({ spec }) => {
    const labels = masked(spec?.annotations)?.labels ?? {};
    return [...traefikUrls(labels), ...caddyUrls(labels)].filter((url) => PLAIN_URL.test(url));
  });
  const urls = [...domains, ...services.flatMap((service) => portUrls(service, swarm))];
  // Of two links with the same name, that with https comes last and stays.
  const byName = new Map(urls.toSorted().map((href) => [href.replace(/^https?:\/\/|\/$/g, ''), href]));
  return [...byName].map(([name, href]) => ({ name, href }));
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

/** Every node answers for a port of the routing mesh, but one that runs a task answers in host mode too. */
function portUrls({ id, endpoint }: Service, swarm: Swarm): readonly string[] {
  const running = [...swarm.tasksOfService(id).values()].filter((task) => kindOf(task) === 'running');
  const addresses = running.map(({ node }) => swarm.nodes.get(node)?.address ?? '').sort();
  const address = addresses.find((one) => one !== '0.0.0.0' && parseIp(one) !== undefined);
  if (address === undefined) return [];
  return (endpoint?.ports ?? []).flatMap((port) => {
    const { protocol, publishedPort, targetPort } = port;
    if (protocol !== PortConfig_Protocol.TCP || publishedPort === 0 || NOT_WEB.has(targetPort)) return [];
    const scheme = [443, 8443].includes(targetPort) ? 'https' : 'http';
    return privateAddressOf(port) === undefined ? `${scheme}://${joinHostPort(address, publishedPort)}` : [];
  });
}
