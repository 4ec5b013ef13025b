import type { ListedRoute, UrlCheck } from '../../api/index.js';
import { awaitRoutes } from '../../features/proxy/client/routes.js';
import { answerText, currentProblem, statusText, urlWarnings } from '../../features/proxy/model/url-checks.js';
import type { Session } from './session.js';

/** Waits until the proxies serve the routes, and prints the URLs of the chosen ones. */
export async function showRoutes(session: Session, isChosen: (route: ListedRoute) => boolean): Promise<void> {
  for (const line of await routeLines(session, isChosen)) await session.report.note(line);
}

/** The same as lines for a result. */
export async function routeLines(
  session: Session,
  isChosen: (route: ListedRoute) => boolean,
  checks: readonly UrlCheck[] = [],
): Promise<readonly string[]> {
  const { routes, warnings } = await awaitRoutes(session);
  for (const warning of [...warnings, ...urlWarnings(checks)]) session.report.warn(warning);
  return routes.filter(isChosen).map((route) => {
    const { url, service, port } = route;
    const problem = currentProblem(route, checks);
    return `  ${url} -> ${targetOf(route, `${service}:${port}`)}${answerAt(url, checks)}${problem === '' ? '' : ` (${problem})`}`;
  });
}

function answerAt(url: string, checks: readonly UrlCheck[]): string {
  const check = checks.find(({ route, status }) => route === url && status !== 0);
  if (check === undefined) return '';
  return check.url === url ? ` ${statusText(check.status)}` : `; ${answerText(check)}`;
}

export function targetOf({ redirectTo, hasAuth }: ListedRoute, service: string): string {
  return redirectTo || (hasAuth ? `${service} with basic auth` : service);
}
