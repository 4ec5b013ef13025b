import type { ProxySettings, Service } from '../../../api/index.js';
import { checkOf } from '../model/check-labels.js';
import { urlOf, type Route } from '../model/index.js';
import { routeId } from '../model/site-states.js';

/** A served route, as the counters and the checks know it. */
export interface WatchedSite {
  readonly id: string;
  readonly url: string;
  readonly service: Service;
  /** Traefik's router that serves it. The one that only redirects to HTTPS is not counted. */
  readonly router: string;
  /** What a check requests. Undefined for a wildcard, for a redirect, and if the label turns the check off. */
  readonly target: { readonly url: string; readonly backend: string } | undefined;
}

export function watchedSites(routes: readonly Route[], settings: ProxySettings): readonly WatchedSite[] {
  return routes.flatMap((route) => {
    const { name, service, backend, isHttps, problem } = route;
    if (problem !== '') return [];
    const [id, url, check] = [routeId(route), urlOf(route, settings), checkOf(service.spec)];
    const isChecked = check !== false && backend !== '' && route.redirectTo === undefined && !name.startsWith('*');
    const target = { url: typeof check === 'string' ? urlOf({ ...route, path: check }, settings) : url, backend };
    return { id, url, service, router: `${isHttps ? 'https' : 'http'}-${id}`, target: isChecked ? target : undefined };
  });
}
