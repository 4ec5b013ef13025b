import { isDeepStrictEqual } from 'node:util';

import {
  create,
  DEFAULT_VXLAN_PORT,
  EncryptionKeySchema,
  isIngressNetwork,
  type EncryptionKey,
  type Network,
  type NetworkAttachment,
  type NetworkNews,
  type Node,
} from '../api/index.js';
import { formatIp, parseIp, splitHostPort } from '../base/index.js';
import { toBase64, type PlainKey } from '../gossip/index.js';
import type { LeaderNews, LocalTask, NodeSpec } from './node-spec.js';
import { planOf, version4Of, type OverlayPlan } from './plan.js';

/** The addresses that the user has given for this node, without ports. Empty if not given. */
export interface GivenAddresses {
  readonly advertised: string;
  readonly dataPath: string;
}

/** The spec with the node's object from the managers. Throws if its ingress network is not allocated. */
export function nodeChange(node: Node, given: GivenAddresses): (spec: NodeSpec) => NodeSpec {
  const gossipHost = addressOf(given.advertised) ?? seenHost(node);
  if (gossipHost === undefined) return (spec) => spec;
  const balancers = attachmentsOf(node).flatMap(({ network, addresses }) => {
    const address = version4Of(addresses);
    return network === undefined || address === undefined ? [] : [[network.id, address] as const];
  });
  const own = {
    id: node.id,
    gossipHost,
    dataHost: addressOf(given.dataPath) ?? gossipHost,
    vxlanPort: node.VXLANUDPPort === 0 ? DEFAULT_VXLAN_PORT : node.VXLANUDPPort,
    balancers: Object.fromEntries(balancers),
  };
  const plans = ingressOf(node).map(planOf);
  return (spec) => withNetworks({ ...spec, node: own }, plans);
}

/** The ingress network, if the node is attached to one. */
export function ingressOf(node: Node): readonly Network[] {
  return attachmentsOf(node).flatMap(({ network }) => (network && isIngressNetwork(network) ? [network] : []));
}

export function withTask(spec: NodeSpec, id: string, task: LocalTask, plans: readonly OverlayPlan[] = []): NodeSpec {
  return withNetworks({ ...spec, tasks: { ...spec.tasks, [id]: task } }, plans);
}

export function withOnlyTasks(spec: NodeSpec, isKept: (taskId: string) => boolean): NodeSpec {
  const tasks = Object.fromEntries(Object.entries(spec.tasks).filter(([id]) => isKept(id)));
  return withNetworks({ ...spec, tasks }, []);
}

export function withKeys(spec: NodeSpec, keys: readonly PlainKey[]): NodeSpec {
  return {
    ...spec,
    keys: keys.map(({ subsystem, key, lamportTime }) => ({
      subsystem,
      key: toBase64(key),
      time: `${lamportTime}`,
    })),
  };
}

export function leaderNewsOf(news: NetworkNews): LeaderNews {
  const { endedTaskIds, fallbackTaskIds, removedNodes, nodeKey, sealedKeys } = news;
  return {
    endedTasks: Object.fromEntries([
      ...fallbackTaskIds.map((id) => [id, 'fallback'] as const),
      ...endedTaskIds.map((id) => [id, 'out'] as const),
    ]),
    removedNodes: removedNodes.map(({ nodeId: id, name, addr }) => ({ id, name, host: addressOf(addr) ?? '' })),
    nodeKey: toBase64(nodeKey),
    sealedKeys: Object.fromEntries(sealedKeys.map(({ nodeId, sealed }) => [nodeId, toBase64(sealed)])),
  };
}

export function encryptionKeysOf({ keys }: NodeSpec): readonly EncryptionKey[] {
  return keys.map(({ subsystem, key, time }) =>
    create(EncryptionKeySchema, { subsystem, key: Buffer.from(key, 'base64'), lamportTime: BigInt(time) }),
  );
}

/** The new spec, with the old one's objects for the tasks and networks that are the same. Comparing those is then quick. */
export function sharingWith(old: NodeSpec, spec: NodeSpec): NodeSpec {
  return { ...spec, tasks: sharingValues(old.tasks, spec.tasks), networks: sharingValues(old.networks, spec.networks) };
}

function sharingValues<T>(old: Readonly<Record<string, T>>, values: Readonly<Record<string, T>>): Record<string, T> {
  const entries = Object.entries(values).map(([id, value]): [string, T] => {
    const known = old[id];
    return [id, known !== undefined && isDeepStrictEqual(known, value) ? known : value];
  });
  return Object.fromEntries(entries);
}

/** The spec with exactly the networks that it needs. */
function withNetworks(spec: NodeSpec, added: readonly OverlayPlan[]): NodeSpec {
  const { balancers = {} } = spec.node ?? {};
  const used = new Set(Object.values(spec.tasks).flatMap((task) => task.attachments.map((one) => one.networkId)));
  const networks = [...Object.values(spec.networks).map(({ plan }) => plan), ...added]
    .filter(({ id, isIngress }) => used.has(id) || (isIngress && id in balancers))
    // The managers take the address back while the last task is still stopping.
    .map(
      (plan) => [plan.id, { plan, balancer: balancers[plan.id] ?? spec.networks[plan.id]?.balancer ?? '' }] as const,
    );
  return { ...spec, networks: Object.fromEntries(networks) };
}

function attachmentsOf({ attachment, attachments }: Node): readonly NetworkAttachment[] {
  return attachment === undefined ? attachments : [attachment, ...attachments];
}

/** The node's address as the managers see it. Prefers any other to loopback, which a manager may report for itself. */
function seenHost({ status, managerStatus }: Node): string | undefined {
  const seen = [status?.addr ?? '', managerStatus === undefined ? '' : splitHostPort(managerStatus.addr).host];
  const addresses = seen.flatMap((text) => addressOf(text) ?? []);
  return addresses.find((address) => !/^(127\.|::1$)/.test(address)) ?? addresses[0];
}

function addressOf(text: string): string | undefined {
  const address = parseIp(text);
  return address === undefined || address.value === 0n ? undefined : formatIp(address);
}
