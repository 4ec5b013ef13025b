// Traefik's services. The leader writes them with virtual addresses, and an agent that can guard them adds the tasks.
import { hash } from 'node:crypto';

import type { Balancer, Balancer_Server } from '../../../api/index.js';
import { checkRouter } from './traefik-monitoring.js';

/**
 * Kept connections end after a second without a request. That is sooner than servers close them, and sooner than the
 * nodes notice a lost one, so none leads to a lost node afterwards.
 */
const POOLED = { maxIdleConnsPerHost: 200, forwardingTimeouts: { idleConnTimeout: '1s' } };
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
  const [routers, services] = [{ ...http.routers }, { ...http.services }];
  const serversTransports: Record<string, object> = {};
  for (const balancer of balancers) {
    const { name, serviceId, tasks, fallback, keepsConnections } = balancer;
    const serving = tasks.filter(({ isExcluded }) => !isExcluded);
    const servers = (serving.length === 0 && fallback ? [fallback] : serving).map(serverOf);
    // A kept connection may have been diverted, so it serves neither another service nor other tasks.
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

export function serviceKey(backend: string): string {
  return `to-${backend.replaceAll(/\W/g, '-')}`;
}

/** JSON is YAML. Traefik reads the file as a template, and only a string can have two opening braces. */
export function fileText(file: object): string {
  return JSON.stringify(file).replaceAll('{{', String.raw`\u007b\u007b`);
}

function serverOf({ address, port, isHttp2 }: Balancer_Server): object {
  return { url: `${isHttp2 ? 'h2c' : 'http'}://${address}:${port}` };
}

/** The cookie holds a hash of the task's URL, so every proxy understands it. It grants nothing, so any site may send it. */
function stickyOf({ cookie: name, isHttps }: Balancer): object {
  return name === ''
    ? {}
    : { sticky: { cookie: { name, httpOnly: true, ...(isHttps && { secure: true, sameSite: 'none' }) } } };
}
