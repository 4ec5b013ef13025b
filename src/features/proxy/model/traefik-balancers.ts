// The services in Traefik's routes file. The leader writes them with virtual addresses. An agent adds the tasks' own
// addresses once its node guards them; see routes-file.ts.
import { hash } from 'node:crypto';

import type { Balancer, Balancer_Server } from '../../../api/index.js';
import { checkRouter } from './traefik-monitoring.js';

/**
 * The transport settings that keep connections to tasks. Idle ones end after a second. That is before servers close
 * them, and before the nodes notice a lost node, so no idle connection still leads to one then.
 */
const POOLED = { maxIdleConnsPerHost: 200, forwardingTimeouts: { idleConnTimeout: '1s' } };
/** The transport settings that give each HTTP/1.1 request a new connection. HTTP/2 connections are kept anyway. */
const UNPOOLED = { maxIdleConnsPerHost: -1 };

type Named = Readonly<Record<string, object>>;

export interface HttpSection {
  readonly routers: Named;
  readonly services?: Named;
}

/** Replaces the services of these balancers, and adds a router for the check of each task. */
export function withBalancers(http: HttpSection, balancers: readonly Balancer[]): object {
  // Traefik refuses an empty section.
  if (balancers.length === 0) return http;
  const routers = { ...http.routers };
  const services = { ...http.services };
  const serversTransports: Record<string, object> = {};
  for (const balancer of balancers) {
    const { name, serviceId, tasks, fallback, keepsConnections } = balancer;
    const serving = tasks.filter(({ isExcluded }) => !isExcluded);
    const servers = (serving.length === 0 && fallback ? [fallback] : serving).map(serverOf);
    // Each set of servers gets its own connection pool, because the node may have diverted a connection of an older one.
    const serversTransport = hash('sha256', JSON.stringify([name, serviceId, servers])).slice(0, 16);
    serversTransports[serversTransport] = keepsConnections && serving.length > 0 ? POOLED : UNPOOLED;
    services[name] = {
      loadBalancer: {
        ...(servers.length > 0 && { servers }),
        serversTransport,
        ...(serving.length > 0 && stickyOf(balancer)),
      },
    };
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

function serverOf({ address, port, isHttp2 }: Balancer_Server): object {
  return { url: `${isHttp2 ? 'h2c' : 'http'}://${address}:${port}` };
}

/**
 * The settings for sticky sessions. The cookie holds a hash of the task's URL, so every proxy understands it. It grants
 * no access, so `sameSite` can be `none`.
 */
function stickyOf({ cookie: name, isHttps }: Balancer): object {
  return name === ''
    ? {}
    : { sticky: { cookie: { name, httpOnly: true, ...(isHttps && { secure: true, sameSite: 'none' }) } } };
}
