import type { Cluster, ClusterSpec } from '../../api/index.js';
import { Code, isSwarmError, sleep, SwarmError } from '../../base/index.js';
import { HOLD_LABEL } from '../../features/automation/model/labels.js';
import { formatUnlockKey, wantedRoot } from '../../ca/index.js';
import { TEXTS } from '../cluster/index.js';
import { clusterSpecFromJson, swarmToJson } from '../convert/index.js';
import {
  ApiError,
  jsonResponse,
  JsonObject,
  looseBoolean,
  readJsonBody,
  strictBoolean,
  versionParameter,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';

/** Number of attempts to find the cluster object of a new swarm, and the wait between them. */
const CLUSTER_POLLS_MAX = 10;
const CLUSTER_POLL_MS = 200;

/** Deadline for applying the spec of an init. */
const INIT_SPEC_TIMEOUT_MS = 5_000;

export function swarmRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'POST', path: '/swarm/init', handler: (request) => initSwarm(context, request) },
    { method: 'POST', path: '/swarm/join', handler: (request) => joinSwarm(context, request) },
    { method: 'POST', path: '/swarm/leave', handler: (request) => leaveSwarm(context, request) },
    { method: 'GET', path: '/swarm', handler: (request) => inspectSwarm(context, request) },
    { method: 'POST', path: '/swarm/update', handler: (request) => updateSwarm(context, request) },
    { method: 'GET', path: '/swarm/unlockkey', handler: (request) => getUnlockKey(context, request) },
    { method: 'POST', path: '/swarm/unlock', handler: (request) => unlockSwarm(context, request) },
  ];
}

async function initSwarm(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const body = await readJsonBody(request);
  const spec = body.object('Spec') ?? new JsonObject({}, 'Spec');
  // Refuse an invalid spec before anything starts.
  clusterSpecFromJson(spec);
  const forceNewCluster = body.boolean('ForceNewCluster');
  const poolsKnown = !request.version.lessThan('1.39');
  const nodeId = await context.node.init({
    name: spec.string('Name'),
    listenAddr: body.string('ListenAddr'),
    advertiseAddr: body.string('AdvertiseAddr'),
    dataPathAddr: body.string('DataPathAddr'),
    dataPathPort: request.version.lessThan('1.40') ? 0 : body.unsigned32('DataPathPort'),
    forceNewCluster,
    autoLockManagers: body.boolean('AutoLockManagers'),
    ...(body.has('Encrypt') && { encrypt: body.boolean('Encrypt') }),
    availability: body.string('Availability'),
    defaultAddressPool: poolsKnown && body.has('DefaultAddrPool') ? body.strings('DefaultAddrPool') : undefined,
    subnetSize: poolsKnown ? body.unsigned32('SubnetSize') : 0,
  });
  await applyInitSpec(context, request, (present) => initSpec(spec, present, forceNewCluster));
  return jsonResponse(200, nodeId);
}

/** Merges the spec of an init into the cluster's. A forced new cluster keeps its managers locked. */
function initSpec(json: JsonObject, present: ClusterSpec, isForced: boolean): ClusterSpec {
  const next = clusterSpecFromJson(json, present);
  const { encryptionConfig } = present;
  return isForced && encryptionConfig?.autoLockManagers === true ? { ...next, encryptionConfig } : next;
}

/** Applies the spec once the swarm runs. If the spec is refused, the new swarm stays. */
async function applyInitSpec(
  context: RouteContext,
  request: HttpRequest,
  merged: (present: ClusterSpec) => ClusterSpec,
): Promise<void> {
  const { control } = managerCall(context, request);
  const options = { signal: request.signal, timeoutMs: INIT_SPEC_TIMEOUT_MS };
  for (let poll = 0; poll < CLUSTER_POLLS_MAX; poll++) {
    const [cluster] = (await control.listClusters({}, options)).clusters;
    if (cluster === undefined) {
      await sleep(context.clock, CLUSTER_POLL_MS, request.signal);
      continue;
    }
    try {
      await control.updateCluster(
        {
          clusterId: cluster.id,
          clusterVersion: { index: cluster.meta?.version?.index ?? 0n },
          ...(cluster.spec === undefined ? {} : { spec: merged(cluster.spec) }),
        },
        options,
      );
      return;
    } catch (error) {
      // Other components also write the new cluster object: retry with its latest version.
      if (isSwarmError(error, Code.UNKNOWN) && poll < CLUSTER_POLLS_MAX - 1) continue;
      const text = error instanceof SwarmError ? error.rpcText : String(error);
      throw new ApiError('system', `error updating cluster settings: ${text}`, error);
    }
  }
  throw new ApiError('system', 'error updating cluster settings: the cluster object did not appear');
}

async function joinSwarm(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const body = await readJsonBody(request);
  await context.node.join(
    {
      listenAddr: body.string('ListenAddr'),
      advertiseAddr: body.string('AdvertiseAddr'),
      dataPathAddr: body.string('DataPathAddr'),
      remoteAddrs: body.strings('RemoteAddrs'),
      joinToken: body.string('JoinToken'),
      availability: body.string('Availability'),
    },
    request.signal,
  );
  return { status: 200 };
}

async function leaveSwarm(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  await context.node.leave(looseBoolean(request.query, 'force'));
  return { status: 200 };
}

export async function findCluster(context: RouteContext, request: HttpRequest): Promise<Cluster> {
  const { control, options } = managerCall(context, request);
  const [cluster] = (await control.listClusters({}, options)).clusters;
  if (cluster === undefined) throw new ApiError('not-found', 'Cluster not found');
  return cluster;
}

async function inspectSwarm(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const cluster = await findCluster(context, request);
  return jsonResponse(200, swarmToJson(cluster, context.rootIssuer(wantedRoot(cluster.rootCa))));
}

async function updateSwarm(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const body = await readJsonBody(request);
  const index = versionParameter(request.query, (text) => `invalid swarm version '${text}'`);
  const [worker, manager, unlockKey] = (
    ['rotateWorkerToken', 'rotateManagerToken', 'rotateManagerUnlockKey'] as const
  ).map((name) => rotationFlag(request, name));
  const cluster = await findCluster(context, request);
  const given = clusterSpecFromJson(body);
  const name = given.annotations?.name ?? '';
  if (name !== '' && name !== 'default') throw wrongName();
  // SDKs send only what their caller has set. Unless that includes the labels, the hold stays.
  const hold = body.has('Labels') ? undefined : cluster.spec?.annotations?.labels[HOLD_LABEL];
  const labels = { ...given.annotations?.labels, ...(hold !== undefined && { [HOLD_LABEL]: hold }) };
  const annotations = given.annotations === undefined ? undefined : { ...given.annotations, name: 'default', labels };
  const { control, options } = managerCall(context, request);
  await control.updateCluster(
    {
      clusterId: cluster.id,
      clusterVersion: { index },
      spec: { ...given, ...(annotations === undefined ? {} : { annotations }) },
      rotation: {
        workerJoinToken: worker ?? false,
        managerJoinToken: manager ?? false,
        managerUnlockKey: unlockKey ?? false,
      },
    },
    options,
  );
  return { status: 200 };
}

function wrongName(): ApiError {
  return new ApiError('invalid-parameter', TEXTS.wrongName);
}

function rotationFlag(request: HttpRequest, name: string): boolean {
  try {
    return strictBoolean(request.query, name);
  } catch (error) {
    throw new ApiError('invalid-parameter', `invalid value for ${name}: ${request.query.get(name) ?? ''}`, error);
  }
}

async function getUnlockKey(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const { manager, options } = managerCall(context, request);
  const { unlockKey } = await manager.ca.getUnlockKey({}, options);
  return jsonResponse(200, { UnlockKey: unlockKey.length === 0 ? '' : formatUnlockKey(unlockKey) });
}

async function unlockSwarm(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const body = await readJsonBody(request);
  await context.node.unlock(body.string('UnlockKey'));
  return { status: 200 };
}
