import type { ContainerAttachments, PreparedAttachment } from '../../agent/index.js';
import { attachmentLabel, NETWORK_COPY_LABEL, NETWORK_NAME_LABEL } from '../../api/index.js';
import { Code, errorText, isSwarmError, within } from '../../base/index.js';
import { REQUEST_TIMEOUT_MS } from '../cluster/index.js';
import {
  ApiError,
  jsonResponse,
  passOn,
  readJsonBody,
  type HttpAnswer,
  type HttpRequest,
  type Route,
} from '../http/index.js';
import type { RouteContext } from './context.js';
import type { NetworkedContainer } from './copied-networks.js';
import type { MachineEngine } from './machine-engine.js';
import { OWN_NAMES } from './network-filter.js';
import type { MachineNetwork } from './network-lookup.js';
import { withoutInheritedFiles, type MountSettings } from './task-files.js';

/** The network settings in a request to create or connect a container. */
interface Endpoint {
  readonly IPAMConfig?: Readonly<Record<string, unknown>> | null;
  readonly DriverOpts?: object | null;
}
interface CreateBody {
  readonly Labels?: object | null;
  readonly HostConfig?: (MountSettings & { readonly NetworkMode?: string }) | null;
  readonly NetworkingConfig?: { readonly EndpointsConfig?: Readonly<Record<string, Endpoint | null>> | null } | null;
}
interface ConnectBody {
  readonly Container?: string;
  readonly EndpointConfig?: Endpoint | null;
}

interface InspectedContainer extends NetworkedContainer {
  readonly Id: string;
  readonly Name?: string;
  readonly State?: { readonly Running?: boolean };
}

/** A container that should join a network, with the user's settings. */
interface AttachmentRequest {
  readonly network: string;
  readonly endpoint: Endpoint | null | undefined;
  /** Empty if the container does not exist yet. */
  readonly containerId: string;
}

interface Joined {
  readonly taskId: string;
  readonly attachment: PreparedAttachment;
}

/**
 * Routes for containers of this machine that join and leave swarm networks. An attachment lasts from the creation of
 * the container to its removal, so the container keeps its address across restarts.
 */
export function containerNetworkRoutes(context: RouteContext): readonly Route[] {
  const { machine } = context;
  if (machine === undefined) {
    return [
      { method: 'POST', path: '/networks/:id/connect', handler: refuseContainer },
      { method: 'POST', path: '/networks/:id/disconnect', handler: refuseContainer },
    ];
  }
  return [
    { method: 'POST', path: '/containers/create', handler: (request) => createContainer(context, machine, request) },
    { method: 'POST', path: '/networks/:id/connect', handler: (request) => connect(context, machine, request) },
    { method: 'POST', path: '/networks/:id/disconnect', handler: (request) => disconnect(machine, request) },
  ];
}

/** Without an engine, this node has no containers except the cluster's. */
async function refuseContainer(request: HttpRequest): Promise<never> {
  const container = (await readJsonBody(request)).string('Container');
  throw new ApiError('not-found', `No such container: ${container}`);
}

async function createContainer(
  context: RouteContext,
  machine: MachineEngine,
  request: HttpRequest,
): Promise<HttpAnswer> {
  const given = await parsed<CreateBody>(request);
  if (given === undefined) return passOn(request);
  const HostConfig = given.HostConfig && (await withoutInheritedFiles(given.HostConfig, machine, request.signal));
  const body = HostConfig && HostConfig !== given.HostConfig ? { ...given, HostConfig } : given;
  const created = await createInSwarmNetworks(context, machine, request, body);
  return created ?? passOn(request, body === given ? {} : { body: Buffer.from(JSON.stringify(body)) });
}

/** Undefined if the container joins no network of the swarm. */
async function createInSwarmNetworks(
  context: RouteContext,
  machine: MachineEngine,
  request: HttpRequest,
  body: CreateBody,
): Promise<HttpAnswer | undefined> {
  const attachments = context.node.attachments();
  const endpoints = body.NetworkingConfig?.EndpointsConfig ?? {};
  const named = new Set([body.HostConfig?.NetworkMode ?? '', ...Object.keys(endpoints)]);
  const wanted = [...named].filter((name) => name !== '' && !OWN_NAMES.has(name) && !name.startsWith('container:'));
  if (wanted.length === 0 || attachments === undefined) return undefined;
  const joined = new Map<string, Joined>();
  try {
    const local = await localNetworks(machine, request);
    for (const name of wanted) {
      if (findLocal(local, name)) continue;
      const found = await join(context, attachments, request, {
        network: name,
        endpoint: endpoints[name],
        containerId: '',
      });
      if (found !== undefined) joined.set(name, found);
    }
    if (joined.size === 0) return undefined;
    const made = await machine.json<{ readonly Id: string }>(
      {
        method: 'POST',
        path: '/containers/create',
        query: request.query,
        body: withAttachments(body, joined),
        version: request.version,
      },
      request.signal,
    );
    return jsonResponse(201, made);
  } catch (error) {
    for (const { taskId } of joined.values()) attachments.detach(taskId);
    throw error;
  }
}

/** The request with the engine's names for the networks, and the addresses that the managers assigned. */
function withAttachments(body: CreateBody, joined: ReadonlyMap<string, Joined>): object {
  const endpoints = Object.fromEntries(
    [...new Set([...Object.keys(body.NetworkingConfig?.EndpointsConfig ?? {}), ...joined.keys()])].map((name) => {
      const given = body.NetworkingConfig?.EndpointsConfig?.[name];
      const attachment = joined.get(name)?.attachment;
      return attachment === undefined ? [name, given] : [attachment.network, endpointOf(given, attachment)];
    }),
  );
  const mode = body.HostConfig?.NetworkMode ?? '';
  const labels = Object.fromEntries([...joined].map(([name, { taskId }]) => [attachmentLabel(taskId), name]));
  return {
    ...body,
    Labels: { ...body.Labels, ...labels },
    HostConfig: {
      ...body.HostConfig,
      ...(joined.has(mode) ? { NetworkMode: joined.get(mode)?.attachment.network } : {}),
    },
    NetworkingConfig: { ...body.NetworkingConfig, EndpointsConfig: endpoints },
  };
}

function endpointOf(given: Endpoint | null | undefined, { endpoint }: PreparedAttachment): object {
  const DriverOpts = { ...given?.DriverOpts, ...(endpoint['DriverOpts'] as Endpoint['DriverOpts']) };
  return { ...endpoint, ...given, IPAMConfig: endpoint['IPAMConfig'], DriverOpts };
}

async function connect(context: RouteContext, machine: MachineEngine, request: HttpRequest): Promise<HttpAnswer> {
  const name = request.params['id'] ?? '';
  const attachments = context.node.attachments();
  if (OWN_NAMES.has(name) || attachments === undefined) return passOn(request);
  const body = await parsed<ConnectBody>(request);
  const networks = await localNetworks(machine, request);
  if (body?.Container === undefined || findLocal(networks, name)) return passOn(request);
  const container = await inspect(machine, request, body.Container);
  const found = findCopy(networks, name);
  const copy = found !== undefined && hasNetwork(container, found) ? found : undefined;
  checkUnconnected(container, copy);
  const { Id: containerId } = container;
  const joined = await join(context, attachments, request, {
    network: name,
    endpoint: body.EndpointConfig,
    containerId,
  });
  if (joined === undefined) return passOn(request);
  const { taskId, attachment } = joined;
  try {
    // The engine ignores new settings for a network that the container has already.
    if (copy !== undefined) await leave(machine, request, copy.Name, containerId);
    const call = {
      method: 'POST',
      path: `/networks/${encodeURIComponent(attachment.network)}/connect`,
      body: { ...body, EndpointConfig: endpointOf(body.EndpointConfig, attachment) },
      version: request.version,
    } as const;
    await machine.json(call, request.signal);
  } catch (error) {
    attachments.detach(taskId);
    throw error;
  }
  return { status: 200 };
}

/**
 * Refuses a network that the running container has already joined. The engine's own error would name its copy of the
 * network.
 */
function checkUnconnected(container: InspectedContainer, copy: MachineNetwork | undefined): void {
  const { Name, State } = container;
  if (copy === undefined || State?.Running !== true) return;
  const network = copy.Labels?.[NETWORK_NAME_LABEL] ?? copy.Name;
  throw new ApiError('conflict', `${Name?.slice(1)} is already attached to network ${network}`);
}

function hasNetwork({ NetworkSettings }: InspectedContainer, { Name }: MachineNetwork): boolean {
  return NetworkSettings?.Networks?.[Name] !== undefined;
}

async function leave(machine: MachineEngine, request: HttpRequest, copy: string, containerId: string): Promise<void> {
  const path = `/networks/${encodeURIComponent(copy)}/disconnect`;
  await machine.json({ method: 'POST', path, body: { Container: containerId } }, request.signal);
}

/** The attachment ends when the container has left the engine's copy of the network. */
async function disconnect(machine: MachineEngine, request: HttpRequest): Promise<HttpAnswer> {
  const given = request.params['id'] ?? '';
  const networks = await localNetworks(machine, request);
  const copy = findLocal(networks, given) ? undefined : findCopy(networks, given);
  if (copy === undefined) return passOn(request);
  return passOn(request, { path: `/networks/${encodeURIComponent(copy.Name)}/disconnect` });
}

/** Attaches a container to a swarm network; undefined if the swarm has no network of that name. */
async function join(
  context: RouteContext,
  attachments: ContainerAttachments,
  request: HttpRequest,
  { network, endpoint, containerId }: AttachmentRequest,
): Promise<Joined | undefined> {
  const addresses = [endpoint?.IPAMConfig?.['IPv4Address'], endpoint?.IPAMConfig?.['IPv6Address']].filter(
    (address) => typeof address === 'string' && address !== '',
  ) as string[];
  let taskId: string;
  try {
    taskId = await attachments.attach({ network, containerId, addresses }, request.signal);
  } catch (error) {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    if (isSwarmError(error, Code.INVALID_ARGUMENT)) {
      const text = `invalid config for network ${network}: invalid endpoint settings:\n${errorText(error)}`;
      throw new ApiError('invalid-parameter', text, error);
    }
    const kind = isSwarmError(error, Code.PERMISSION_DENIED) ? 'forbidden' : 'system';
    throw new ApiError(kind, `Could not attach to network ${network}: ${errorText(error)}`, error);
  }
  try {
    const attachment = await within(context.clock, REQUEST_TIMEOUT_MS, request.signal, async (signal) =>
      context.takeAttachment(taskId, signal),
    );
    if (attachment !== undefined) return { taskId, attachment };
    throw new ApiError('not-implemented', 'this node takes no part in overlay networks');
  } catch (error) {
    attachments.detach(taskId);
    const why = isSwarmError(error, Code.DEADLINE_EXCEEDED) ? TOO_LATE : errorText(error);
    throw new ApiError('system', `Could not attach to network ${network}: ${why}`, error);
  }
}

const TOO_LATE =
  'attaching to network failed, make sure your network options are correct and check manager logs: context deadline exceeded';

/** Length of an id in lists. A shorter text may be the name of a swarm network. */
const SHORT_ID_LETTERS = 12;

/** Whether the text means one of the machine's own networks. Copies of swarm networks do not count. */
function findLocal(networks: readonly MachineNetwork[], given: string): boolean {
  const isMeant = ({ Id, Name }: MachineNetwork): boolean =>
    Name === given || (given.length >= SHORT_ID_LETTERS && Id.startsWith(given));
  return networks.some((network) => isMeant(network) && network.Labels?.[NETWORK_COPY_LABEL] === undefined);
}

/** The engine's copy of the swarm network with this name, or else with this start of its id. */
function findCopy(networks: readonly MachineNetwork[], given: string): MachineNetwork | undefined {
  return (
    networks.find(({ Labels }) => Labels?.[NETWORK_NAME_LABEL] === given) ??
    networks.find(({ Labels }) => Labels?.[NETWORK_COPY_LABEL]?.startsWith(given))
  );
}

function inspect(machine: MachineEngine, { signal }: HttpRequest, name: string): Promise<InspectedContainer> {
  return machine.json({ method: 'GET', path: `/containers/${encodeURIComponent(name)}/json` }, signal);
}

function localNetworks(machine: MachineEngine, { signal }: HttpRequest): Promise<readonly MachineNetwork[]> {
  return machine.json<readonly MachineNetwork[]>({ method: 'GET', path: '/networks' }, signal);
}

/** The parsed body; undefined if it is invalid: then the engine reports the error. */
async function parsed<T extends object>(request: HttpRequest): Promise<T | undefined> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(await request.body()));
    return typeof value === 'object' && value !== null ? (value as T) : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
