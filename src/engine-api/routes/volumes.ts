import { create, VolumeSpecSchema } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { volumeAvailabilityFromJson, volumeSpecFromJson, volumeToJson } from '../convert/index.js';
import {
  ApiError,
  Filters,
  jsonResponse,
  looseBoolean,
  passOn,
  readJsonBody,
  renderError,
  versionParameter,
  type HttpAnswer,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';
import { checkVolumeRemoval } from './guarded-removals.js';
import { resolve } from './resolve.js';

/** First API version with cluster volumes. */
const CLUSTER_VOLUMES = '1.42';

/** Routes under `/volumes`, for volumes of the cluster and, with an engine, of this machine. */
export function volumeRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'GET', path: '/volumes', handler: (request) => listVolumes(context, request) },
    { method: 'GET', path: '/volumes/:name', handler: (request) => inspectVolume(context, request) },
    { method: 'POST', path: '/volumes/create', handler: (request) => createVolume(context, request) },
    { method: 'POST', path: '/volumes/prune', handler: (request) => pruneVolumes(context, request) },
    { method: 'PUT', path: '/volumes/:name', handler: (request) => updateVolume(context, request) },
    { method: 'DELETE', path: '/volumes/:name', handler: (request) => removeVolume(context, request) },
  ];
}

/** If the cluster or the engine does not answer, the list has a warning instead of its volumes. */
async function listVolumes(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  Filters.parse(request.query);
  const [own, cluster] = await Promise.allSettled([machineVolumes(context, request), clusterVolumes(context, request)]);
  const volumes = [own, cluster].flatMap((listed) =>
    listed.status === 'fulfilled' ? (listed.value.Volumes ?? []) : [],
  );
  const warnings = [own, cluster].flatMap((listed) =>
    listed.status === 'fulfilled' ? (listed.value.Warnings ?? []) : [renderError(listed.reason).message],
  );
  return jsonResponse(200, { Volumes: volumes, Warnings: warnings.length === 0 ? null : warnings });
}

interface VolumeList {
  readonly Volumes: readonly unknown[] | null;
  readonly Warnings: readonly string[] | null;
}

const NO_VOLUMES: VolumeList = { Volumes: null, Warnings: null };

async function machineVolumes({ machine }: RouteContext, { query, version, signal }: HttpRequest): Promise<VolumeList> {
  if (machine === undefined) return NO_VOLUMES;
  return machine.json<VolumeList>({ method: 'GET', path: '/volumes', query, version, isMerged: true }, signal);
}

async function clusterVolumes(context: RouteContext, request: HttpRequest): Promise<VolumeList> {
  if (!seesClusterVolumes(context, request)) return NO_VOLUMES;
  const { control, options } = managerCall(context, request);
  const { volumes } = await control.listVolumes({}, options);
  return { Volumes: volumes.map(volumeToJson), Warnings: null };
}

function inspectVolume(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  return machineFirst(
    context,
    request,
    async () => jsonResponse(200, await machineVolume(context, request, 'GET')),
    async () => {
      const { control, options } = managerCall(context, request);
      return jsonResponse(200, volumeToJson(await resolve(control, 'volume', nameOf(request), options)));
    },
  );
}

async function createVolume(context: RouteContext, request: HttpRequest): Promise<HttpAnswer> {
  const spec = volumeSpecFromJson(await readJsonBody(request));
  if (spec === undefined || request.version.lessThan(CLUSTER_VOLUMES)) {
    if (context.machine !== undefined) return passOn(request);
    throw noOwnVolumes();
  }
  const { control, options } = managerCall(context, request);
  const { volume } = await control.createVolume({ spec }, options);
  if (volume === undefined) throw new ApiError('system', 'unable to retrieve created volume');
  return jsonResponse(201, volumeToJson(await resolve(control, 'volume', volume.id, options)));
}

/** Prunes only volumes of this machine, never cluster volumes. */
async function pruneVolumes({ machine, prunes }: RouteContext, request: HttpRequest): Promise<HttpAnswer> {
  if (machine === undefined) throw noOwnVolumes();
  return prunes?.volumes(request) ?? passOn(request);
}

/** Only the availability can change. */
async function updateVolume(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  if (!context.node.status().isManager) {
    throw new ApiError('unavailable', 'volume update only valid for cluster volumes, but swarm is unavailable');
  }
  const index = versionParameter(request.query, (text) => `invalid swarm object version '${text}'`);
  const availability = volumeAvailabilityFromJson(await readJsonBody(request));
  const { control, options } = managerCall(context, request);
  const { id: volumeId, spec = create(VolumeSpecSchema) } = await resolve(control, 'volume', nameOf(request), options);
  const changed = availability === undefined ? spec : { ...spec, availability };
  await control.updateVolume({ volumeId, volumeVersion: { index }, spec: changed }, options);
  return { status: 200 };
}

/** With force, a missing volume counts as removed. */
async function removeVolume(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const force = looseBoolean(request.query, 'force');
  await checkVolumeRemoval(context, request, nameOf(request));
  try {
    await machineFirst(
      context,
      request,
      async () => {
        await machineVolume(context, request, 'DELETE');
        // With force, the engine reports success even for a volume that it never had.
        if (force) throw noSuchVolume(nameOf(request));
      },
      async () => {
        const { control, options } = managerCall(context, request);
        const { id } = await resolve(control, 'volume', nameOf(request), options);
        await control.removeVolume({ volumeId: id, force }, options);
      },
    );
  } catch (error) {
    if (!force || !(isMissing(error) || isSwarmError(error, Code.NOT_FOUND))) throw error;
  }
  return { status: 204 };
}

/**
 * Tries a volume of this machine first, then one of the cluster. If the engine is down, its error appears only if the
 * cluster has no such volume.
 */
async function machineFirst<T>(
  context: RouteContext,
  request: HttpRequest,
  ofMachine: () => Promise<T>,
  ofCluster: () => Promise<T>,
): Promise<T> {
  try {
    return await ofMachine();
  } catch (refusal) {
    const isAway = refusal instanceof ApiError && refusal.kind === 'unavailable';
    if (!seesClusterVolumes(context, request) || !(isMissing(refusal) || isAway)) throw refusal;
    try {
      return await ofCluster();
    } catch (error) {
      throw isAway && isMissing(error) ? refusal : error;
    }
  }
}

async function machineVolume(
  { machine }: RouteContext,
  request: HttpRequest,
  method: 'GET' | 'DELETE',
): Promise<unknown> {
  const name = nameOf(request);
  if (machine === undefined) throw noSuchVolume(name);
  const { query, version, signal } = request;
  return machine.json({ method, path: `/volumes/${encodeURIComponent(name)}`, query, version, isMerged: true }, signal);
}

function isMissing(error: unknown): boolean {
  return error instanceof ApiError && error.kind === 'not-found';
}

function seesClusterVolumes(context: RouteContext, request: HttpRequest): boolean {
  return !request.version.lessThan(CLUSTER_VOLUMES) && context.node.status().isManager;
}

function noOwnVolumes(): ApiError {
  return new ApiError(
    'not-implemented',
    'this engine keeps no volumes of its own, only cluster volumes (docker volume create --type mount|block …)',
  );
}

/** The error for a missing volume, worded as by Docker's volume store. */
function noSuchVolume(name: string): ApiError {
  return new ApiError('not-found', `get ${name}: no such volume`);
}

function nameOf(request: HttpRequest): string {
  return request.params['name'] ?? '';
}
