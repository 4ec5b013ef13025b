import { NAMESPACE_LABEL, VolumeChecks } from '../../api/index.js';
import { argv, commandLine } from '../../base/index.js';
import { localVolumesOf } from '../../features/data/model/index.js';
import { serviceNeeding } from '../../features/data/model/needed-volumes.js';
import { createClient } from '../../rpc/index.js';
import { isAnonymousName } from '../../specs/kept-mounts.js';
import { ApiError, looseBoolean, passOn, type HttpHandler, type HttpRequest } from '../http/index.js';
import type { RouteContext } from './context.js';
import { askLeader } from './leader-question.js';
import type { MachineEngine } from './machine-engine.js';

/** Some releases of Compose send the user agent of the docker command's library, which has no version there. */
const COMPOSE_AGENT = /compose|^Docker-Client\/unknown-version/i;

/** Compose takes a volume for its own by the name. Whoever names one to `docker volume rm` means it. */
export async function checkVolumeRemoval(context: RouteContext, request: HttpRequest, volume: string): Promise<void> {
  if (!isGuarded(context) || !COMPOSE_AGENT.test(request.headers.get('user-agent') ?? '')) return;
  const reason = await reasonToKeep(context, volume, request.signal);
  if (reason === undefined) return;
  const remedy = `to delete its data anyway: ${commandLine(argv`docker volume rm ${volume}`)}`;
  throw new ApiError('conflict', `remove ${volume}: volume is in use: ${reason}; ${remedy}`);
}

/** Removes a container, but without its anonymous volumes if a service has taken over one of them. */
export function guardedRemoval(context: RouteContext, machine: MachineEngine): HttpHandler {
  return async (request) => {
    const { params, signal } = request;
    if (!isGuarded(context) || !looseBoolean(request.query, 'v')) return passOn(request);
    const { Mounts } = await machine.json<{ readonly Mounts: readonly { readonly Name?: string }[] | null }>(
      { method: 'GET', path: `/containers/${encodeURIComponent(params['id'] ?? '')}/json` },
      signal,
    );
    for (const { Name = '' } of Mounts ?? []) {
      if (!isAnonymousName(Name) || (await reasonToKeep(context, Name, signal)) === undefined) continue;
      return passOn(request, { query: new URLSearchParams([...request.query].filter(([key]) => key !== 'v')) });
    }
    return passOn(request);
  };
}

function isGuarded({ node, volumes }: RouteContext): boolean {
  return volumes !== undefined && node.status().state !== 'inactive';
}

async function reasonToKeep(context: RouteContext, volume: string, signal: AbortSignal): Promise<string | undefined> {
  const { node } = context;
  const service =
    node.store()?.view((tx) => serviceNeeding(tx, volume, node.status().view?.nodeId ?? '')) ??
    (
      await askLeader(context, signal, (channel, options) =>
        createClient(VolumeChecks, channel).findVolumeUser({ volume }, options),
      )
    )?.service ??
    node.agentView?.()?.tasks.find((task) => localVolumesOf(task).includes(volume))?.serviceAnnotations?.name;
  if (service !== undefined) return service === '' ? undefined : `service ${service} mounts it`;
  const wasUsed = await wasUsedBySwarm(context, volume, signal);
  return wasUsed ? 'a service has used it, and no manager can tell whether one still does' : undefined;
}

async function wasUsedBySwarm(
  { volumes, machine }: RouteContext,
  volume: string,
  signal: AbortSignal,
): Promise<boolean> {
  const found = await volumes?.stamps.read(volume, signal);
  if (found?.exists !== true) return false;
  if (found.stamp?.id) return true;
  const path = `/volumes/${encodeURIComponent(volume)}`;
  const inspected = await machine?.json<{ readonly Labels: object | null }>({ method: 'GET', path }, signal);
  return NAMESPACE_LABEL in (inspected?.Labels ?? {});
}
