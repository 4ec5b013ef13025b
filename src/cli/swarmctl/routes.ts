import type { ListedRoute } from '../../api/index.js';
import { awaitRoutes } from '../../features/proxy/client/routes.js';
import type { Session } from './session.js';

/** Waits until the proxies serve the routes, and prints the URLs of the chosen ones. */
export async function showRoutes(session: Session, isChosen: (route: ListedRoute) => boolean): Promise<void> {
  const { routes, warnings } = await awaitRoutes(session);
  for (const route of routes.filter(isChosen)) {
    const { url, service, port, problem } = route;
    await session.note(`  ${url} -> ${targetOf(route, `${service}:${port}`)}${problem === '' ? '' : ` (${problem})`}`);
  }
  await session.notes(warnings, 'Warning: ');
}

export function targetOf({ redirectTo, hasAuth }: ListedRoute, service: string): string {
  return redirectTo || (hasAuth ? `${service} with basic auth` : service);
}
