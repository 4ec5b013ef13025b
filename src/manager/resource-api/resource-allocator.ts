import {
  create,
  ResourceAllocator,
  TaskSchema,
  TaskState,
  timestampFromMs,
  type AttachNetworkRequest,
  type Network,
  type Task,
} from '../../api/index.js';
import {
  Code,
  invalid,
  newId,
  parseIp,
  parseSubnet,
  subnetContains,
  SwarmError,
  withoutPrefixLength,
  type Clock,
  type Random,
} from '../../base/index.js';
import { bindService, type BoundService, type CallContext } from '../../rpc/index.js';
import { by, type ReadTransaction, type Store } from '../../store/index.js';

/** More containers than any machine has. Protects the managers' memory from the requests of a faulty node. */
const ATTACHMENTS_PER_NODE_MAX = 10_000;

/** Maximum total length of a container's id and addresses, in characters. An engine sends a few hundred. */
const TEXT_MAX = 1_024;

export interface ResourceAllocatorDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * The ResourceAllocator service: it lets containers without a service join networks of the swarm. Each attachment is a
 * task without a container, bound to the calling node. The network allocator gives it its addresses.
 */
export function resourceAllocatorService(deps: ResourceAllocatorDeps): BoundService {
  const { store } = deps;
  return bindService(ResourceAllocator, {
    attachNetwork: async (request, context) => {
      const nodeId = caller(context);
      checkLength(request);
      // Check inside the transaction, so that nobody can remove the network in the meantime.
      const attachmentId = await store.update((tx) => {
        const network = attachable(tx, request);
        checkAddresses(request, network);
        checkCount(tx, nodeId);
        const task = attachment(request, network, nodeId, deps);
        tx.create('task', task);
        return task.id;
      });
      return { attachmentId };
    },
    detachNetwork: async ({ attachmentId }, context) => {
      if (attachmentId === '') throw invalid('invalid argument: attachment_id must be given');
      const nodeId = caller(context);
      await store.update((tx) => {
        const task = tx.get('task', attachmentId);
        if (task === undefined) throw new SwarmError(Code.NOT_FOUND, `attachment ${attachmentId} not found`);
        // A node may remove only attachments, not tasks of services.
        if (task.nodeId !== nodeId || task.spec?.runtime.case !== 'attachment') {
          const text = `attachment ${attachmentId} doesn't belong to this node`;
          throw new SwarmError(Code.PERMISSION_DENIED, text);
        }
        tx.remove('task', attachmentId);
      });
      return {};
    },
  });
}

function caller({ peer }: CallContext): string {
  if (peer === undefined) throw new SwarmError(Code.PERMISSION_DENIED, 'Permission denied: unauthorized peer role');
  return peer.nodeId;
}

function checkLength({ config, containerId }: AttachNetworkRequest): void {
  const length = (config?.addresses ?? []).reduce((sum, address) => sum + address.length, containerId.length);
  if (length <= TEXT_MAX) return;
  const text = `container_id and config.addresses: at most ${TEXT_MAX} characters are allowed`;
  throw invalid(text);
}

function checkCount(tx: ReadTransaction, nodeId: string): void {
  const present = tx.find('task', by.node(nodeId)).filter(({ spec }) => spec?.runtime.case === 'attachment').length;
  if (present < ATTACHMENTS_PER_NODE_MAX) return;
  const text = `this node has ${present} attachments already, which is the maximum`;
  throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
}

/** Finds the network by id or name. @throws SwarmError NotFound, or PermissionDenied when it is for services only. */
function attachable(tx: ReadTransaction, { config }: AttachNetworkRequest): Network {
  const target = config?.target ?? '';
  if (target === '') throw invalid('config: must name a network in target');
  const network = tx.get('network', target) ?? tx.find('network', by.name(target))[0];
  if (network === undefined) throw new SwarmError(Code.NOT_FOUND, `network ${target} not found`);
  if (network.spec?.attachable !== true) {
    throw new SwarmError(Code.PERMISSION_DENIED, `network ${target} not manually attachable`);
  }
  return network;
}

/**
 * Refuses an address outside of all subnets: the attachment would wait for it forever. The texts are Docker Engine's.
 */
function checkAddresses({ config }: AttachNetworkRequest, { ipam }: Network): void {
  const subnets = (ipam?.configs ?? []).map(({ subnet }) => parseSubnet(subnet)).filter((one) => one !== undefined);
  for (const given of config?.addresses ?? []) {
    const address = parseIp(withoutPrefixLength(given));
    if (address === undefined) throw invalid(`invalid IP address: ${given}`);
    if (subnets.length === 0 || subnets.some((subnet) => subnetContains(subnet, address))) continue;
    const text = `no configured subnet or ip-range contain the IP address ${given}`;
    throw invalid(text);
  }
}

function attachment(
  { config, containerId }: AttachNetworkRequest,
  network: Network,
  nodeId: string,
  { clock, random }: ResourceAllocatorDeps,
): Task {
  return create(TaskSchema, {
    id: newId(random),
    nodeId,
    spec: {
      runtime: { case: 'attachment', value: { containerId } },
      networks: [{ target: network.id, addresses: config?.addresses ?? [] }],
    },
    status: { state: TaskState.NEW, timestamp: timestampFromMs(clock.nowMs()), message: 'created' },
    desiredState: TaskState.RUNNING,
  });
}
