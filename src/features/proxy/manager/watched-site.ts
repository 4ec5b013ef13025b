import type { ProxySettings, Service } from '../../../api/index.js';
import { checkOf, urlOf, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';
import { taskBackend } from './balancers.js';

/** A site: a served route, as the request counters and the URL checks know it. */
export interface WatchedSite {
  /** The route's id. */
  readonly id: string;
  readonly url: string;
  readonly service: Service;
  /**
   * The name of the Traefik router whose requests are counted. For HTTPS, that is not the one that redirects from HTTP.
   */
  readonly router: string;
  /** Whether the proxy answers its requests itself. */
  readonly isRedirect: boolean;
  /** What a check requests. Undefined for a wildcard, for a redirect, and if the label turns the check off. */
  readonly target: { readonly url: string; readonly backend: string } | undefined;
}

/** One site for each of these routes that is served. */
export function watchedSites(routes: readonly Route[], settings: ProxySettings): readonly WatchedSite[] {
  return routes.flatMap((route) => {
    const { name, service, backend, isHttps, problem } = route;
    if (problem !== '') return [];
    const id = routeId(route);
    const url = urlOf(route, settings);
    const check = checkOf(service.spec);
    const isChecked = check !== false && backend !== '' && route.redirectTo === undefined && !name.startsWith('*');
    const target = { url: typeof check === 'string' ? urlOf({ ...route, path: check }, settings) : url, backend };
    const router = `${isHttps ? 'https' : 'http'}-${id}`;
    return {
      id,
      url,
      service,
      router,
      isRedirect: route.redirectTo !== undefined,
      target: isChecked ? target : undefined,
    };
  });
}

/** The site whose checks reach one particular task. */
export function siteOfTask(site: WatchedSite, taskId: string): WatchedSite {
  const { id, target } = site;
  return {
    ...site,
    id: `${id} ${taskId}`,
    target: target && { ...target, backend: taskBackend(target.backend, taskId) },
  };
}
