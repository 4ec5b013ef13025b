// Builds the section `services` of Traefik's routes file, where a service is a load balancer. The leader writes it with
// virtual addresses. An agent adds the tasks' own addresses once its node guards them; see routes-file.ts.
import { hash } from 'node:crypto';

import type { Balancer, Balancer_Server } from '../../../api/index.js';
import { checkRouter, checkRouterKey } from './traefik-monitoring.js';

/**
 * Traefik's transport settings that reuse connections to tasks. Idle connections are closed after a second. That is
 * sooner than applications close them, and sooner than a lost node is noticed. So by the time a node counts as lost, no
 * idle connection leads to it.
 */
const POOLED = { maxIdleConnsPerHost: 200, forwardingTimeouts: { idleConnTimeout: '1s' } };
/** The transport settings that give each HTTP/1.1 request a new connection. HTTP/2 connections are kept anyway. */
const UNPOOLED = { maxIdleConnsPerHost: -1 };

type Named = Readonly<Record<string, object>>;

/** The section `http` of Traefik's routes file. */
export interface HttpSection {
  readonly routers: Named;
  readonly services?: Named;
}

/**
 * Writes one Traefik service for each balancer into the section. Also adds routers for the URL checks of single tasks.
 */
export function withBalancers(http: HttpSection, balancers: readonly Balancer[]): object {
  // Without balancers nothing is added, because Traefik refuses an empty section.
  if (balancers.length === 0) return http;
  const routers = { ...http.routers };
  const services = { ...http.services };
  const serversTransports: Record<string, object> = {};
  for (const balancer of balancers) {
    const { name, serviceId, tasks, fallback, keepsConnections } = balancer;
    const serving = tasks.filter(({ isExcluded }) => !isExcluded);
    const servers = (serving.length === 0 && fallback ? [fallback] : serving).map(serverOf);
    // The transport's name depends on the servers, so each new set of servers gets a new connection pool. The old pool
    // may hold a connection that the node's guard has diverted to another task.
    const serversTransport = hash('sha256', JSON.stringify([name, serviceId, servers])).slice(0, 16);
    serversTransports[serversTransport] = keepsConnections && serving.length > 0 ? POOLED : UNPOOLED;
    const plain = {
      loadBalancer: {
        ...(servers.length > 0 && { servers }),
        serversTransport,
        ...(serving.length > 0 && stickyOf(balancer)),
      },
    };
    services[name] = plain;
    if (balancer.isSplit && serving.length > 0) {
      Object.assign(services, splitServices(balancer, serving, serversTransport));
      // URL checks keep the plain form, so that they do not count as a task's requests.
      services[`${name}-checks`] = plain;
      routers[checkRouterKey(name)] = { ...routers[checkRouterKey(name)], service: `${name}-checks` };
    }
    for (const task of tasks.filter(({ check }) => check !== '')) {
      const [key, router] = checkRouter(task.check, serviceKey(task.check));
      routers[key] = router;
      services[serviceKey(task.check)] = { loadBalancer: { servers: [serverOf(task)], serversTransport } };
    }
  }
  return { ...http, routers, services, serversTransports };
}

/** The name of Traefik's service for a backend. */
export function serviceKey(backend: string): string {
  return `to-${backend.replaceAll(/\W/g, '-')}`;
}

/**
 * The text of the routes file, in JSON, which is valid YAML. Traefik reads the file as a Go template, so `{{` is
 * escaped. It can occur only inside a string.
 */
export function fileText(file: object): string {
  return JSON.stringify(file).replaceAll('{{', String.raw`\u007b\u007b`);
}

/**
 * A weighted service with one child for each task, because Traefik counts requests only by service. A sticky cookie
 * holds a hash of the child's name here, and of the server's URL in the plain form. So a child is named by its task's
 * URL, and sessions survive the change between the forms.
 */
function splitServices(balancer: Balancer, serving: readonly Balancer_Server[], serversTransport: string): Named {
  const children = serving.map((task) => ({ name: serverOf(task).url, weight: task.weight }));
  return Object.fromEntries([
    [balancer.name, { weighted: { services: children, ...stickyOf(balancer) } }],
    ...children.map(({ name }) => [name, { loadBalancer: { servers: [{ url: name }], serversTransport } }] as const),
  ]);
}

function serverOf({ address, port, isHttp2 }: Balancer_Server): { readonly url: string } {
  return { url: `${isHttp2 ? 'h2c' : 'http'}://${address}:${port}` };
}

/**
 * Traefik's settings for sticky sessions. The cookie holds a hash of the task's URL, so the proxies on all nodes
 * understand it. The cookie grants no access, so `sameSite` can be `none`.
 */
function stickyOf({ cookie: name, isHttps }: Balancer): object {
  return name === ''
    ? {}
    : { sticky: { cookie: { name, httpOnly: true, ...(isHttps && { secure: true, sameSite: 'none' }) } } };
}
