import {
  create,
  nodeMatches,
  nodeName,
  parseConstraints,
  TaskSpecSchema,
  unlessWrong,
  type DataRecord,
  type Node,
} from '../../../api/index.js';
import { commandLine, compareTexts, listOf } from '../../../base/index.js';
import { GROUP_LABEL } from '../../../specs/labels.js';
import { meetsNeeds, rightsNeeds } from '../../../specs/needs.js';
import { moveCommand, replaceableOn } from '../../data/model/move-command.js';
import { hasComposeDefaults } from './defaults.js';
import { pinToDownNode, reportDownNodePin } from './down-node.js';
import { hostAddressIn, hostDependencyConstraints, hostPortConstraints } from './host-dependencies.js';
import { networkModeSettings, ownerOf } from './network-mode.js';
import { isConstrained, isSpread, pinningVolumesOf, staysWithData, type DeployTarget } from './placement.js';
import { mapValues, namedServicesOf, type NamedService, type Project } from './project.js';
import { Proxies } from './proxies.js';
import type { Remarks } from './remarks.js';
import type { StackFile, StackService } from './stack-file.js';

const LOOPBACK = /^(127\.|::1$)/;

/** Services that belong on one node. */
interface Affinity {
  readonly namedServices: readonly NamedService[];
  /** What the services share, such as `volume shop_db`. It completes the message "…, because they share". */
  readonly cause: string;
  /**
   * Set if the services may also work apart. A service that cannot run on the group's nodes then stays out of the
   * group.
   */
  readonly isPreferred?: boolean;
}

/** Services that must run on the same node, with the reasons for that. */
interface Group {
  readonly namedServices: NamedService[];
  readonly causes: Set<string>;
  /** The nodes that the constraints and volumes of all services allow. */
  nodes: readonly Node[];
}

/**
 * Finds the groups of services that must share a node, as all services do under Compose, and gives each group a label.
 * It also adds the constraints and labels for network modes, for proxies, and for services that depend on one machine.
 */
export function withGroups(file: StackFile, project: Project, deployTarget: DeployTarget, remarks: Remarks): StackFile {
  const namedServices = namedServicesOf(project);
  const proxies = new Proxies(project, deployTarget);
  const added = new Map(
    namedServices.map((namedService) => {
      const mode = networkModeSettings(namedService, remarks);
      const ofProxy = proxies.constraintsFor(namedService, remarks);
      const constraints = [
        ...new Set([...constraintsIn(file.services[namedService.name]), ...ofProxy, ...mode.constraints]),
      ];
      const labels = { ...proxies.labelsFor(namedService), ...mode.labels };
      return [namedService.name, { labels, constraints, needsProxy: ofProxy.length > 0 }];
    }),
  );
  const nodesOf = ({ name }: NamedService): readonly Node[] =>
    nodesMeeting(added.get(name)?.constraints ?? [], file.services[name]?.labels ?? {}, deployTarget);
  const affinities = [
    ...labelAffinities(namedServices),
    ...volumeAffinities(namedServices, deployTarget),
    ...sidecarAffinities(namedServices),
    ...socketAffinities(namedServices, deployTarget, { proxies, remarks }),
    ...loopbackAffinities(namedServices, deployTarget),
    ...databaseAffinities(namedServices, deployTarget),
  ];
  const names = new Map<string, string | undefined>();
  for (const group of mergeIntoGroups(namedServices, affinities, (namedService) =>
    withItsData(nodesOf(namedService), namedService, deployTarget),
  )) {
    const [first, second] = group.namedServices;
    const name = group.namedServices.map(writtenGroupOf).find(Boolean) ?? (second && first?.name);
    for (const namedService of group.namedServices) names.set(namedService.name, name);
    const downNodePin = pinToDownNode(group.namedServices, nodesOf, deployTarget);
    if (downNodePin !== undefined)
      reportDownNodePin(downNodePin, recordsOf(group.namedServices, deployTarget), deployTarget, remarks);
    else if (second !== undefined || added.get(first?.name ?? '')?.needsProxy === true)
      checkOneNode(group, nodesOf, deployTarget, remarks);
    for (const namedService of group.namedServices) {
      const ofHost = new Set([
        ...hostPortConstraints(namedService, group, deployTarget, remarks),
        ...hostDependencyConstraints(namedService, group, deployTarget, remarks),
      ]);
      added.get(namedService.name)?.constraints.unshift(...ofHost);
    }
  }
  const services = mapValues(file.services, ({ labels, deploy, ...rest }, name) => ({
    ...rest,
    labels: { ...labels, ...added.get(name)?.labels },
    deploy: {
      ...deploy,
      labels: { ...deploy.labels, [GROUP_LABEL]: names.get(name) },
      placement: { ...(deploy['placement'] as object), constraints: added.get(name)?.constraints },
    },
  }));
  return { ...file, services };
}

function labelAffinities(namedServices: readonly NamedService[]): readonly Affinity[] {
  return [...Map.groupBy(namedServices, writtenGroupOf)].flatMap(([name, alike]) =>
    name === undefined ? [] : { namedServices: alike, cause: `the label ${GROUP_LABEL}` },
  );
}

function writtenGroupOf({ service }: NamedService): string | undefined {
  return service.deploy?.labels?.[GROUP_LABEL];
}

/**
 * Returns an affinity for the services that share a local volume. A service is left out if the name of one of its
 * volumes has a template, because its replicas are then meant for several nodes.
 */
function volumeAffinities(namedServices: readonly NamedService[], deployTarget: DeployTarget): readonly Affinity[] {
  const uses = namedServices
    .filter(
      (namedService) =>
        staysWithData(namedService, deployTarget) &&
        !volumesOf(namedService, deployTarget).some((name) => name.includes('{{')),
    )
    .flatMap((namedService) => volumesOf(namedService, deployTarget).map((volume) => ({ volume, namedService })));
  return [...Map.groupBy(uses, ({ volume }) => volume)]
    .map(([volume, users]) => ({
      namedServices: users.map(({ namedService }) => namedService),
      cause: `volume ${volume}`,
    }))
    .filter((affinity) =>
      affinity.namedServices.some((namedService) => hasComposeDefaults(namedService, deployTarget)),
    );
}

/**
 * Returns an affinity for each sidecar and the service whose network it uses. There is none if either is spread over
 * several nodes: a global service, for example, is on the sidecar's node anyway.
 */
function sidecarAffinities(namedServices: readonly NamedService[]): readonly Affinity[] {
  return namedServices.flatMap((namedService) => {
    const owner = ownerOf(namedService);
    if (owner === undefined || isSpread(owner) || isSpread(namedService)) return [];
    return { namedServices: [owner, namedService], cause: `the network of ${owner.name}` };
  });
}

/**
 * Returns an affinity for each service with `network_mode: host` and the services that it may reach at localhost. The
 * host's network does not resolve service names, so localhost is the usual way to reach the others.
 */
function loopbackAffinities(namedServices: readonly NamedService[], deployTarget: DeployTarget): readonly Affinity[] {
  const free = namedServices.filter((namedService) => isFree(namedService, deployTarget));
  const onHost = free.filter(({ service }) => service.network_mode === 'host');
  const listening = free.filter(({ service }) => service.ports?.some(({ host_ip = '' }) => LOOPBACK.test(host_ip)));
  return onHost.map((namedService) => {
    const needed = onHost.filter(({ name }) => namedService.service.depends_on?.[name] !== undefined);
    return {
      namedServices: [namedService, ...listening, ...needed],
      cause: "the machine's loopback address",
      isPreferred: true,
    };
  });
}

/**
 * Returns an affinity for the databases with published ports and each service that may reach them through its own
 * machine, as by `network_mode: host` or `host-gateway`. Such a port is open only on the database's node.
 */
function databaseAffinities(namedServices: readonly NamedService[], deployTarget: DeployTarget): readonly Affinity[] {
  const single = namedServices.filter((one) => !isSpread(one) && hasComposeDefaults(one, deployTarget));
  const databases = single.filter(({ service }) => service.ports?.some(({ isOfDatabase }) => isOfDatabase));
  return single
    .filter(({ service }) => service.network_mode === 'host' || hostAddressIn(service) !== undefined)
    .map((client) => ({ namedServices: [client, ...databases], cause: "a database's port", isPreferred: true }));
}

/**
 * Returns affinities for the services that read the engine's socket, such as proxies, and the services that they must
 * find through it. An engine lists only the containers of its own node. A proxy's backend joins the group whatever its
 * constraints are, because the proxy would not find it on another node.
 */
function socketAffinities(
  namedServices: readonly NamedService[],
  deployTarget: DeployTarget,
  { proxies, remarks }: { readonly proxies: Proxies; readonly remarks: Remarks },
): readonly Affinity[] {
  const readers = proxies.readers.filter((reader) => !isSpread(reader));
  if (readers.length === 0) return [];
  const joins = (namedService: NamedService): boolean =>
    isFree(namedService, deployTarget) ||
    (proxies.isBackend(namedService) && !isSpread(namedService) && hasComposeDefaults(namedService, deployTarget));
  const others = namedServices.filter(({ name }) => !proxies.readers.some((reader) => reader.name === name));
  proxies.noteMissed(
    others.filter((namedService) => !joins(namedService)),
    remarks,
  );
  const all = [...readers, ...others.filter(joins)];
  if (!all.some((namedService) => hasComposeDefaults(namedService, deployTarget))) return [];
  const cause = `the engine whose socket ${readers[0]?.name} reads`;
  const backends = all.filter((namedService) => proxies.isBackend(namedService));
  // If several services read the socket, such as a proxy and a log collector, the Compose file does not tell which one
  // is the proxy. Then only the backends must share a node, and the readers join them if they can.
  const certain = readers.length === 1 ? [...readers, ...backends] : backends;
  return [
    { namedServices: certain, cause },
    { namedServices: all, cause, isPreferred: true },
  ];
}

/** Whether the service has the Compose defaults, and the Compose file leaves the choice of its node open. */
function isFree(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const hasOwnVolumes = volumesOf(namedService, deployTarget).some((name) => name.includes('{{'));
  return (
    !isSpread(namedService) &&
    !isConstrained(namedService) &&
    !hasOwnVolumes &&
    hasComposeDefaults(namedService, deployTarget)
  );
}

/**
 * Merges services with affinities into groups. Every service is in exactly one group, perhaps alone. The services of a
 * group are sorted by name.
 */
function mergeIntoGroups(
  namedServices: readonly NamedService[],
  affinities: readonly Affinity[],
  nodesOf: (namedService: NamedService) => readonly Node[],
): readonly Group[] {
  const groups = new Map<string, Group>(
    namedServices.map((namedService) => [
      namedService.name,
      { namedServices: [namedService], causes: new Set(), nodes: nodesOf(namedService) },
    ]),
  );
  for (const { namedServices: tied, cause, isPreferred } of affinities) {
    const group = groups.get(tied[0]?.name ?? '');
    for (const { name } of tied) {
      const other = groups.get(name);
      if (group === undefined || other === undefined || other === group) continue;
      const allowed = new Set(other.nodes);
      const nodes = group.nodes.filter((node) => allowed.has(node));
      if (isPreferred === true && nodes.length === 0) continue;
      group.nodes = nodes;
      group.namedServices.push(...other.namedServices);
      for (const one of [...other.causes, cause]) group.causes.add(one);
      for (const namedService of other.namedServices) groups.set(namedService.name, group);
    }
  }
  const all = [...new Set(groups.values())];
  for (const group of all) group.namedServices.sort((a, b) => compareTexts(a.name, b.name));
  return all;
}

/**
 * The nodes that meet the constraints, and have what the container's labels ask for, such as a device. If no node does,
 * it returns all nodes, so that nothing is refused here. The plan then says that the service waits for a suitable node.
 */
function nodesMeeting(
  constraints: readonly string[],
  written: StackService['labels'],
  { nodes }: DeployTarget,
): readonly Node[] {
  const parsed = unlessWrong(() => parseConstraints(constraints)) ?? [];
  const labels = Object.fromEntries(Object.entries(written).flatMap(([key, value]) => (value ? [[key, value]] : [])));
  const needs = rightsNeeds(create(TaskSpecSchema, { runtime: { case: 'container', value: { labels } } }));
  const meeting = nodes.filter((node) => nodeMatches(parsed, node) && meetsNeeds(needs, node));
  return meeting.length === 0 ? nodes : meeting;
}

/** Narrows the nodes to the node that has the service's volumes. Without recorded volumes, all nodes remain. */
function withItsData(nodes: readonly Node[], namedService: NamedService, deployTarget: DeployTarget): readonly Node[] {
  const records = recordsOf([namedService], deployTarget);
  return nodes.filter(({ id }) => records.every(({ nodeId }) => nodeId === id));
}

/**
 * The swarm's records of the services' volumes, which name the node of each. Volumes on nodes that have left the swarm
 * are skipped, because `swarmctl cluster doctor` reports them.
 */
function recordsOf(namedServices: readonly NamedService[], deployTarget: DeployTarget): readonly DataRecord[] {
  const volumes = new Set(namedServices.flatMap((namedService) => volumesOf(namedService, deployTarget)));
  return deployTarget.records.filter(({ volume, nodeId }) => volumes.has(volume) && deployTarget.hostnames.has(nodeId));
}

/** Refuses a group whose services, or whose volumes, are bound to different nodes. */
function checkOneNode(
  group: Group,
  nodesOf: (namedService: NamedService) => readonly Node[],
  deployTarget: DeployTarget,
  remarks: Remarks,
): void {
  if (group.nodes.length > 0 || deployTarget.nodes.length === 0) return;
  const names = listOf(group.namedServices.map(({ name }) => name));
  const requirement =
    group.namedServices.length === 1
      ? 'it must run beside its proxy'
      : `${names} need one node, because they share ${listOf([...group.causes])}`;
  let allowed = deployTarget.nodes;
  let narrowestService: string | undefined;
  for (const namedService of group.namedServices) {
    const { name } = namedService;
    const own = nodesOf(namedService);
    const common = allowed.filter((node) => own.includes(node));
    if (common.length === 0) {
      const text = `${requirement}, but ${name} may run only on ${nodeNames(own)}, and ${narrowestService} only on ${nodeNames(allowed)}`;
      return remarks.refuse(
        `services.${name}.deploy.placement`,
        `${text}: change their constraints, or allow their devices on one node`,
      );
    }
    if (common.length < allowed.length) narrowestService = name;
    allowed = common;
  }
  const records = recordsOf(group.namedServices, deployTarget);
  const target = allowed.find(({ id }) => records.some(({ nodeId }) => nodeId === id)) ?? allowed[0];
  const elsewhere = records.filter(({ nodeId }) => nodeId !== target?.id);
  if (target === undefined || elsewhere[0] === undefined) return;
  const held = records.find(({ nodeId }) => nodeId === target.id);
  const reason =
    held === undefined
      ? `${narrowestService} may run only on ${nodeNames(allowed)}`
      : `${held.volume} is on ${nodeName(target)}`;
  const volumes = elsewhere.map(({ volume }) => volume);
  const move = commandLine(moveCommand(volumes, nodeName(target), replaceableOn(target, elsewhere)));
  const text = `${requirement}, but volume ${elsewhere[0].volume} is on ${deployTarget.hostnames.get(elsewhere[0].nodeId)}, and ${reason}`;
  remarks.refuse(`services.${narrowestService ?? group.namedServices[0]?.name}`, `${text}: first run ${move}`);
}

function volumesOf(namedService: NamedService, deployTarget: DeployTarget): readonly string[] {
  return [...new Set(pinningVolumesOf(namedService, deployTarget).map(({ name }) => name))];
}

function constraintsIn(service: StackService | undefined): readonly string[] {
  return (service?.deploy['placement'] as { readonly constraints?: readonly string[] } | undefined)?.constraints ?? [];
}

function nodeNames(nodes: readonly Node[]): string {
  return listOf(nodes.map(nodeName).sort());
}
