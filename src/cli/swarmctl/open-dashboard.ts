import { canceled, SILENT_LOGGER, type Clock, type Random } from '../../base/index.js';
import { Dashboard, type Manager } from '../../dashboard/index.js';
import { CONTEXT_MARK } from '../../dashboard/model/text.js';
import { askLink } from '../../platform/http/http-request.js';
import { HttpServer } from '../../platform/http/http-server.js';
import { openPage } from '../page-file.js';
import type { OpenDashboard } from './program.js';

/** Serves the dashboard on loopback. It needs no TLS, because nothing leaves the machine. */
export async function openDashboard(
  port: number,
  manager: Manager,
  socket: string | undefined,
  deps: { readonly clock: Clock; readonly random: Random; readonly version: string },
): Promise<OpenDashboard> {
  const dashboard = new Dashboard(
    {
      hosts: [],
      origins: [],
      version: deps.version,
      linkHint: 'press Enter where swarmctl dashboard runs, or start it again',
      ...(socket === undefined ? {} : { socket }),
    },
    {
      ...deps,
      ...(socket?.startsWith(CONTEXT_MARK) !== true && { askLink }),
      manager: () => manager,
      pageFile: openPage(),
      log: SILENT_LOGGER,
    },
  );
  const server = await HttpServer.listen({ kind: 'tcp', host: '127.0.0.1', port }, dashboard);
  const stop = new AbortController();
  const running = dashboard.run(stop.signal);
  return {
    port: server.port,
    newLink: (grant) => dashboard.newLink(grant),
    [Symbol.asyncDispose]: async () => {
      stop.abort(canceled('the dashboard'));
      await Promise.all([running, server.close()]);
    },
  };
}
