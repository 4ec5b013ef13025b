import type { ProxySettings } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { basicAuthOf } from '../model/basic-auth.js';
import { GrantedRoutes, urlOf, type Route } from '../model/index.js';

/**
 * A placeholder user whose hash matches no password, for a site with an unusable auth secret. With no user at all,
 * Traefik would drop the router, and another route could take its requests.
 */
const NOBODY = 'nobody:{SHA}!';
const NO_DOT_SEGMENT = '!PathRegexp(`/[.][.]?(/|$)`)';

/**
 * Builds each route's Traefik rule, which says what requests it takes, and its middlewares, which handle the requests
 * before they reach the service.
 */
export class RouteHandling {
  /** The definitions of all middlewares that {@link middlewaresOf} has returned. */
  readonly middlewares: Record<string, object> = {};
  readonly #withPaths = new GrantedRoutes();

  constructor(
    private readonly tx: ReadTransaction,
    routes: readonly Route[],
    private readonly settings: ProxySettings,
  ) {
    for (const route of routes) if (route.path !== '') this.#withPaths.add(route, route.service.spec);
  }

  ruleOf(route: Route): string {
    const { name, path } = route;
    const host = name.startsWith('*') ? `HostRegexp(\`^[^.]+${escaped(name.slice(1))}$\`)` : `Host(\`${name}\`)`;
    if (!this.#isRoutedByPath(route)) return host;
    // A regular expression is used, because Traefik's `PathPrefix` for /api would also match /apiary.
    const prefix = path === '' ? [] : [`PathRegexp(\`^${escaped(path).replaceAll('/', '/+')}(/|$)\`)`];
    return [host, ...prefix, NO_DOT_SEGMENT].join(' && ');
  }

  /** The names of the route's middlewares. It also adds their definitions to {@link middlewares}. */
  middlewaresOf(route: Route): readonly string[] {
    const definitions = this.#definitionsOf(route);
    Object.assign(this.middlewares, definitions);
    return Object.keys(definitions);
  }

  #definitionsOf(route: Route): Record<string, object> {
    const { redirectTo, service } = route;
    if (redirectTo !== undefined) {
      const replacement = `${urlOf({ ...route, name: redirectTo }, this.settings)}/$1`;
      return {
        [`redirect-${service.id}`]: {
          redirectRegex: { regex: '^https?://[^/]*/?(.*)$', replacement, permanent: true },
        },
      };
    }
    const users = basicAuthOf(this.tx, service.spec)?.users;
    // The Authorization header is removed, because applications such as WordPress and Gitea would take it for their own
    // login.
    const basicAuth = users && { users: users.length > 0 ? users : [NOBODY], realm: 'Restricted', removeHeader: true };
    return {
      ...(basicAuth && { [`auth-${service.id}`]: { basicAuth } }),
      ...(this.#isRoutedByPath(route) && { slashes: { replacePathRegex: { regex: '//+', replacement: '/' } } }),
    };
  }

  /**
   * Whether any route for this name has a path. If so, requests with `.` or `..` segments are not routed, and double
   * slashes are merged. Otherwise `/api/../admin` would match the route `/api`, while the service reads it as `/admin`.
   */
  #isRoutedByPath(route: Route): boolean {
    return this.#withPaths.overlapping(route).length > 0;
  }
}

function escaped(text: string): string {
  return text.replaceAll('.', '[.]');
}
