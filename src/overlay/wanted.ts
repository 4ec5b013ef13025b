import { isDeepStrictEqual } from 'node:util';

import { cached } from '../base/index.js';
import { withOthers } from './difference.js';
import { BLOCK, encryptionItems } from './encryption-plan.js';
import type { Facts, LocalEndpoint, NetworkFacts, WantedPlace } from './facts.js';
import { itemsOf, namesOf, type FoundItem, type Item, type PublishedPort } from './items.js';
import { ENCRYPTION, FENCE, HOST, networkPlace, RELAYS } from './machine.js';
import type { Port } from './node-spec.js';
import { versionOf } from './plan.js';
import { encryptionKeysOf } from './spec-changes.js';
import { uplinkAddresses } from './uplinks.js';
import { announcementsOf, type Announcement } from './wanted-announcements.js';
import { keptAtEntrance, ownSubnets } from './wanted-clients.js';
import { wantedContainers, type LocalNames } from './wanted-containers.js';
import { wantedNetwork } from './wanted-network.js';

/** How this machine should be. */
export interface Wanted {
  /** Places that are not listed should be empty. */
  readonly places: readonly WantedPlace[];
  /** What to tell the other nodes, by network id. Undefined: what was told before. */
  readonly announcements: ReadonlyMap<string, readonly Announcement[] | undefined>;
  readonly names: LocalNames;
  /** Endpoints of running containers whose veth pair somebody has removed, or that were replaced elsewhere. */
  readonly disconnected: readonly LocalEndpoint[];
  /** The decision for each network, by its id. */
  readonly networks: ReadonlyMap<string, NetworkDecision>;
}

interface NetworkDecision {
  readonly facts: NetworkFacts;
  readonly wanted: WantedPlace;
  readonly announcements: readonly Announcement[] | undefined;
}

/** @param earlier only saves time: its decisions are kept for the networks whose facts are the same. */
export function wantedState(facts: Facts, earlier?: Wanted): Wanted {
  const uplinks = uplinkAddresses(facts);
  const networks = new Map<string, NetworkDecision>();
  for (const own of factsOfNetworks(facts, uplinks)) {
    const { id } = own.network.plan;
    const known = earlier?.networks.get(id);
    const isUnchanged = known !== undefined && areSameFacts(known.facts, own);
    networks.set(id, isUnchanged ? known : decideNetwork(own));
  }
  const decisions = [...networks.values()];
  const connected = decisions.flatMap((decision) => decision.facts.endpoints);
  const containers = wantedContainers(facts, connected);
  return {
    places: [
      ...decisions.map(({ wanted }) => wanted),
      ...containers.places,
      ...wantedHost(facts, uplinks),
      ...wantedFence(facts),
      ...wantedEncryption(facts),
    ],
    announcements: new Map([...networks].map(([id, { announcements }]) => [id, announcements])),
    names: containers.names,
    disconnected: decisions.flatMap((decision) => decision.facts.lost).filter(({ containerExists }) => containerExists),
    networks,
  };
}

function decideNetwork(facts: NetworkFacts): NetworkDecision {
  const { plan } = facts.network;
  return {
    facts,
    wanted: { place: networkPlace(plan), items: wantedNetwork(facts), isIngress: plan.isIngress },
    announcements: announcementsOf(facts),
  };
}

/** The view and the found items are large. They are replaced when they change, so they are compared by identity. */
function areSameFacts(a: NetworkFacts, b: NetworkFacts): boolean {
  return a.view === b.view && a.found === b.found && isDeepStrictEqual(a, b);
}

function factsOfNetworks(facts: Facts, uplinks: ReadonlyMap<string, string>): readonly NetworkFacts[] {
  const { spec, source, linkMtu } = facts;
  const { isComplete, wayOut: gatewayBridge } = spec;
  const node = spec.node && { dataHost: spec.node.dataHost, vxlanPort: spec.node.vxlanPort };
  const byNetwork = Map.groupBy(facts.endpoints, ({ networkId }) => networkId);
  const replaced = replacedTasks(facts);
  const isClearTextBlocked = itemsOf(facts.found(ENCRYPTION) ?? [], 'policy').some(({ index }) => index === BLOCK);
  return Object.values(spec.networks).map((network) => {
    const { plan } = network;
    const found = facts.found(networkPlace(plan));
    const veths = found && vethsIn(found);
    const { working = [], lost = [] } = Object.groupBy(byNetwork.get(plan.id) ?? [], ({ container, cable, owner }) => {
      const hasVeth = veths === undefined || container === undefined || veths.has(cable);
      return hasVeth && !replaced.has(owner?.taskId ?? '') ? 'working' : 'lost';
    });
    const subnets = (plan.isIngress ? working : []).flatMap(({ id, owner }) =>
      owner?.task.keepsClientIp ? [[id, ownSubnets(spec, owner.task)] as const] : [],
    );
    return {
      network,
      node,
      source,
      linkMtu,
      isComplete,
      gatewayBridge,
      uplink: uplinks.get(plan.id),
      view: facts.views.get(plan.id),
      found,
      maySend: !plan.isEncrypted || isClearTextBlocked,
      endpoints: working,
      lost,
      ownSubnets: new Map(subnets),
    };
  });
}

const vethsIn = cached((found: readonly FoundItem[]): ReadonlySet<string> => new Set(namesOf(found, 'veth')));

/** Tasks whose address a younger one has on another node, because this node counted as lost. They are cut off. */
function replacedTasks({ endpoints, views }: Facts): ReadonlySet<string> {
  return new Set(
    endpoints.flatMap(({ networkId, address, owner }) => {
      const takenOverMs = views.get(networkId)?.takeovers.get(address) ?? 0;
      return owner !== undefined && takenOverMs > (owner.task.heirSinceMs ?? Infinity) ? owner.taskId : [];
    }),
  );
}

function wantedHost({ spec, views, found }: Facts, uplinks: ReadonlyMap<string, string>): readonly WantedPlace[] {
  const ingress = Object.values(spec.networks).findLast(({ plan }) => plan.isIngress);
  if (ingress === undefined) return [];
  const view = views.get(ingress.plan.id);
  const address = uplinks.get(ingress.plan.id);
  if (view?.isSynced !== true || address === undefined || spec.wayOut === undefined) {
    return [HOST, ...(found(RELAYS) === undefined ? [] : [RELAYS])].map((place) => ({ place, items: undefined }));
  }
  const ports = view.ports
    .map(({ protocol, port }) => ({ protocol, port }))
    .sort((a, b) => a.port - b.port || (a.protocol < b.protocol ? -1 : 1));
  // During an update that makes a port private, new tasks must bind it while old ones are still in the mesh.
  const bound = Object.values(spec.tasks).flatMap(({ privatePorts = [] }) => privatePorts);
  const isFree = (one: Port): boolean =>
    !bound.some(({ protocol, port }) => protocol === one.protocol && port === one.port);
  const relays = view.ports.filter(isFree).flatMap((port) => relayOf(port, address));
  const hasRelays = relays.length > 0;
  const kept = keptAtEntrance(ingress.plan, spec.wayOut, view.ports);
  const items: Item[] = [
    { kind: 'pass', name: '' },
    {
      kind: 'entrance',
      name: '',
      bridge: spec.wayOut.bridge,
      address,
      ports,
      ...kept,
      ...(hasRelays && { hasRelays }),
    },
    { kind: 'reservation', name: '', ports: ports.filter(isFree) },
  ];
  return [{ place: HOST, items }, ...(hasRelays ? [{ place: RELAYS, items: relays }] : [])];
}

/** Any task may get the client, so all must agree. One that awaits a header in vain would take the client's for it. */
function relayOf({ protocol, port, targets }: PublishedPort, address: string): readonly Item[] {
  const way = targets[0]?.ipv6;
  if (way === undefined || protocol === 'sctp' || targets.some(({ ipv6 }) => ipv6 !== way)) return [];
  return [{ kind: 'relay', name: `${port}/${protocol}`, protocol, port, address, way }];
}

function wantedFence({ spec: { tasks, wayOut: gatewayBridge } }: Facts): readonly WantedPlace[] {
  const containers = Object.values(tasks).flatMap(({ privatePorts, localAddresses: addresses = [] }) =>
    privatePorts === undefined
      ? []
      : [{ addresses, ports: privatePorts.map(({ protocol, targetPort: port }) => ({ protocol, port })) }],
  );
  if (containers.length === 0) return [];
  return [{ place: FENCE, items: [{ kind: 'fence', name: '', bridge: gatewayBridge?.bridge ?? '', containers }] }];
}

function wantedEncryption({ spec, views, source, found }: Facts): readonly WantedPlace[] {
  const { node } = spec;
  const plans = Object.values(spec.networks).flatMap(({ plan }) => (plan.isEncrypted ? [plan] : []));
  const existing = found(ENCRYPTION) ?? [];
  // The tunnel of a network that was left may still exist, so clear text stays blocked while the node is in the swarm.
  if (plans.length === 0 && (node === undefined || itemsOf(existing, 'policy').length === 0)) return [];
  if (node === undefined || source === undefined || spec.keys.length === 0) {
    return [{ place: ENCRYPTION, items: undefined }];
  }
  const { dataHost: advertised, vxlanPort: port } = node;
  const hosts = [...new Set(plans.flatMap(({ id }) => views.get(id)?.hosts ?? []))];
  const vnis = plans.flatMap(({ subnets }) => subnets.map(({ vni }) => vni));
  const items: Item[] = [
    { kind: 'guard', name: '', version: versionOf(advertised), port, vnis },
    ...encryptionItems({ source, advertised, hosts, port, keys: encryptionKeysOf(spec) }),
  ];
  const isKnown = spec.isComplete && plans.every(({ id }) => views.get(id)?.isSynced);
  return [{ place: ENCRYPTION, items: isKnown ? items : withOthers(items, existing) }];
}
