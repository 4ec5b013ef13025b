import { PlainServerSearch } from '../../features/data/agent/plain-servers.js';
import { outdatedCopyRefusal, plainServerRefusal } from '../../features/data/model/index.js';
import { ApiError, passOn, type HttpHandler } from '../http/index.js';
import type { RouteContext } from './context.js';
import type { MachineEngine } from './machine-engine.js';

interface Inspected {
  readonly Id: string;
  readonly State: { readonly Running: boolean };
  readonly HostConfig: { readonly AutoRemove?: boolean };
  readonly Mounts: readonly { readonly RW: boolean }[] | null;
}

/** Starts or restarts a container, unless it would be a second server on a task's database, or serve an outdated one. */
export function guardedStart({ node, volumes }: RouteContext, machine: MachineEngine): HttpHandler {
  return async (request) => {
    const { params, signal } = request;
    if (volumes?.containers === undefined || node.status().state === 'inactive') return passOn(request);
    const path = `/containers/${encodeURIComponent(params['id'] ?? '')}/json`;
    const { Id, State, HostConfig, Mounts } = await machine.json<Inspected>({ method: 'GET', path }, signal);
    const startsNothing = State.Running && request.path.endsWith('/start');
    if (startsNothing || Mounts?.some(({ RW }) => RW) !== true) return passOn(request);
    const tasks = node.agentView?.()?.tasks ?? [];
    const search = new PlainServerSearch(volumes.containers, tasks, signal);
    const server = (await search.ifStarted(Id)) ?? (await search.onOutdatedCopy(Id, volumes));
    if (server === undefined) return passOn(request);
    // After a failed start, `docker run --rm` waits until the container is removed.
    if (HostConfig.AutoRemove === true && !State.Running) {
      await machine.json(
        { method: 'DELETE', path: `/containers/${Id}`, query: new URLSearchParams({ v: '1' }) },
        signal,
      );
    }
    throw new ApiError('conflict', server.movedTo === '' ? plainServerRefusal(server) : outdatedCopyRefusal(server));
  };
}
