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
import { argv, commandLine, compareTexts, listOf } from '../../../base/index.js';
import { GROUP_LABEL } from '../../../specs/labels.js';
import { meetsNeeds, rightsNeeds } from '../../../specs/needs.js';
import { hasComposeDefaults } from './defaults.js';
import { hostDependencyConstraints } from './host-dependencies.js';
import { hostPortConstraints } from './host-ports.js';
import { lostHomeOf, reportLostHome } from './lost-home.js';
import { networkModeSettings, ownerOf } from './network-mode.js';
import { isConstrained, isSpread, staysWithData, tyingVolumesOf, type DeployTarget } from './placement.js';
import { mapValues, membersOf, type NamedService, type Project } from './project.js';
import { Proxies } from './proxies.js';
import type { Remarks } from './remarks.js';
import type { StackFile, StackService } from './stack-file.js';

const LOOPBACK = /^(127\.|::1$)/;

/** Services that belong on one node. */
interface Tie {
  readonly members: readonly NamedService[];
  /** Follows "they share". */
  readonly cause: string;
  /** Set if they only may need each other. A service that is bound to another node then stays out. */
  readonly isGuess?: boolean;
}

interface Group {
  readonly members: NamedService[];
  readonly causes: Set<string>;
  /** The nodes that the constraints and volumes of all members allow. */
  nodes: readonly Node[];
}

/** Gives the services what lets them share a machine as under Compose: groups, network modes and labels for proxies. */
export function withGroups(file: StackFile, project: Project, site: DeployTarget, remarks: Remarks): StackFile {
  const members = membersOf(project);
  const proxies = new Proxies(project, site);
  const added = new Map(
    members.map((member) => {
      const mode = networkModeSettings(member, remarks);
      const ofProxy = proxies.constraintsFor(member, remarks);
      const constraints = [...new Set([...constraintsIn(file.services[member.name]), ...ofProxy, ...mode.constraints])];
      const labels = { ...proxies.labelsFor(member), ...mode.labels };
      return [member.name, { labels, constraints, needsProxy: ofProxy.length > 0 }];
    }),
  );
  const nodesOf = ({ name }: NamedService): readonly Node[] =>
    nodesMeeting(added.get(name)?.constraints ?? [], file.services[name]?.labels ?? {}, site);
  const ties = [
    ...writtenTies(members),
    ...volumeTies(members, site),
    ...sidecarTies(members),
    ...socketTies(members, site, { proxies, remarks }),
    ...loopbackTies(members, site),
  ];
  const names = new Map<string, string | undefined>();
  for (const group of joined(members, ties, (member) => withItsData(nodesOf(member), member, site))) {
    const [first, second] = group.members;
    const name = group.members.map(writtenGroupOf).find(Boolean) ?? (second && first?.name);
    for (const member of group.members) names.set(member.name, name);
    const lostHome = lostHomeOf(group.members, nodesOf, site);
    if (lostHome !== undefined) reportLostHome(lostHome, recordsOf(group.members, site), site, remarks);
    else if (second !== undefined || added.get(first?.name ?? '')?.needsProxy === true)
      checkOneNode(group, nodesOf, site, remarks);
    for (const member of group.members) {
      const ofHost = new Set([
        ...hostPortConstraints(member, group, site, remarks),
        ...hostDependencyConstraints(member, group, site, remarks),
      ]);
      added.get(member.name)?.constraints.unshift(...ofHost);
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

function writtenTies(members: readonly NamedService[]): readonly Tie[] {
  return [...Map.groupBy(members, writtenGroupOf)].flatMap(([name, alike]) =>
    name === undefined ? [] : { members: alike, cause: `the label ${GROUP_LABEL}` },
  );
}

function writtenGroupOf({ service }: NamedService): string | undefined {
  return service.deploy?.labels?.[GROUP_LABEL];
}

/** Each slot's own volume joins nothing: such replicas are meant for several nodes. */
function volumeTies(members: readonly NamedService[], site: DeployTarget): readonly Tie[] {
  const uses = members
    .filter((member) => staysWithData(member, site) && !volumesOf(member, site).some((name) => name.includes('{{')))
    .flatMap((member) => volumesOf(member, site).map((volume) => ({ volume, member })));
  return [...Map.groupBy(uses, ({ volume }) => volume)]
    .map(([volume, users]) => ({ members: users.map(({ member }) => member), cause: `volume ${volume}` }))
    .filter((tie) => tie.members.some((member) => hasComposeDefaults(member, site)));
}

/** A global owner is on every node. */
function sidecarTies(members: readonly NamedService[]): readonly Tie[] {
  return members.flatMap((member) => {
    const owner = ownerOf(member);
    if (owner === undefined || isSpread(owner) || isSpread(member)) return [];
    return { members: [owner, member], cause: `the network of ${owner.name}` };
  });
}

/** In the network of the machine no service has a name, so these find each other at localhost. */
function loopbackTies(members: readonly NamedService[], site: DeployTarget): readonly Tie[] {
  const free = members.filter((member) => isFree(member, site));
  const onHost = free.filter(({ service }) => service.network_mode === 'host');
  const listening = free.filter(({ service }) => service.ports?.some(({ host_ip = '' }) => LOOPBACK.test(host_ip)));
  return onHost.map((member) => {
    const needed = onHost.filter(({ name }) => member.service.depends_on?.[name] !== undefined);
    return { members: [member, ...listening, ...needed], cause: "the machine's loopback address", isGuess: true };
  });
}

/** An engine lists only its own containers. A backend that no proxy finds is of no use, whatever its constraints. */
function socketTies(
  members: readonly NamedService[],
  site: DeployTarget,
  { proxies, remarks }: { readonly proxies: Proxies; readonly remarks: Remarks },
): readonly Tie[] {
  const readers = proxies.readers.filter((reader) => !isSpread(reader));
  if (readers.length === 0) return [];
  const joins = (member: NamedService): boolean =>
    isFree(member, site) || (proxies.isBackend(member) && !isSpread(member) && hasComposeDefaults(member, site));
  const others = members.filter(({ name }) => !proxies.readers.some((reader) => reader.name === name));
  proxies.noteMissed(
    others.filter((member) => !joins(member)),
    remarks,
  );
  const all = [...readers, ...others.filter(joins)];
  if (!all.some((member) => hasComposeDefaults(member, site))) return [];
  const cause = `the engine whose socket ${readers[0]?.name} reads`;
  const backends = all.filter((member) => proxies.isBackend(member));
  // Of several readers, such as a proxy and a collector of logs, the file does not tell which one routes.
  const certain = readers.length === 1 ? [...readers, ...backends] : backends;
  return [
    { members: certain, cause },
    { members: all, cause, isGuess: true },
  ];
}

/** Whether the file leaves the choice of the node to us, and the service may get today's defaults. */
function isFree(member: NamedService, site: DeployTarget): boolean {
  const hasOwnVolumes = volumesOf(member, site).some((name) => name.includes('{{'));
  return !isSpread(member) && !isConstrained(member) && !hasOwnVolumes && hasComposeDefaults(member, site);
}

/** Every service is in one of the groups, perhaps alone. Members are sorted by name. */
function joined(
  members: readonly NamedService[],
  ties: readonly Tie[],
  nodesOf: (member: NamedService) => readonly Node[],
): readonly Group[] {
  const groups = new Map<string, Group>(
    members.map((member) => [member.name, { members: [member], causes: new Set(), nodes: nodesOf(member) }]),
  );
  for (const { members: tied, cause, isGuess } of ties) {
    const group = groups.get(tied[0]?.name ?? '');
    for (const { name } of tied) {
      const other = groups.get(name);
      if (group === undefined || other === undefined || other === group) continue;
      const allowed = new Set(other.nodes);
      const nodes = group.nodes.filter((node) => allowed.has(node));
      if (isGuess === true && nodes.length === 0) continue;
      group.nodes = nodes;
      group.members.push(...other.members);
      for (const one of [...other.causes, cause]) group.causes.add(one);
      for (const member of other.members) groups.set(member.name, group);
    }
  }
  const all = [...new Set(groups.values())];
  for (const group of all) group.members.sort((a, b) => compareTexts(a.name, b.name));
  return all;
}

/**
 * The nodes that meet the constraints, and have what the labels need, such as a device. All if there is none: the plan
 * then says that the service waits for one, which may still join.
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

function withItsData(nodes: readonly Node[], member: NamedService, site: DeployTarget): readonly Node[] {
  const records = recordsOf([member], site);
  return nodes.filter(({ id }) => records.every(({ nodeId }) => nodeId === id));
}

/** Those on nodes that have left the swarm have their own finding. */
function recordsOf(members: readonly NamedService[], site: DeployTarget): readonly DataRecord[] {
  const volumes = new Set(members.flatMap((member) => volumesOf(member, site)));
  return site.records.filter(({ volume, nodeId }) => volumes.has(volume) && site.hostnames.has(nodeId));
}

/** Refuses a group whose members, or whose volumes, are bound to different nodes. */
function checkOneNode(
  group: Group,
  nodesOf: (member: NamedService) => readonly Node[],
  site: DeployTarget,
  remarks: Remarks,
): void {
  if (group.nodes.length > 0 || site.nodes.length === 0) return;
  const names = listOf(group.members.map(({ name }) => name));
  const must =
    group.members.length === 1
      ? 'it must run beside its proxy'
      : `${names} need one node, because they share ${listOf([...group.causes])}`;
  let allowed = site.nodes;
  let narrower: string | undefined;
  for (const member of group.members) {
    const [{ name }, own] = [member, nodesOf(member)];
    const common = allowed.filter((node) => own.includes(node));
    if (common.length === 0) {
      const text = `${must}, but ${name} may run only on ${nodeNames(own)}, and ${narrower} only on ${nodeNames(allowed)}`;
      return remarks.refuse(
        `services.${name}.deploy.placement`,
        `${text}: change their constraints, or allow their devices on one node`,
      );
    }
    if (common.length < allowed.length) narrower = name;
    allowed = common;
  }
  const records = recordsOf(group.members, site);
  const target = allowed.find(({ id }) => records.some(({ nodeId }) => nodeId === id)) ?? allowed[0];
  const apart = records.filter(({ nodeId }) => nodeId !== target?.id);
  if (target === undefined || apart[0] === undefined) return;
  const held = records.find(({ nodeId }) => nodeId === target.id);
  const reason =
    held === undefined
      ? `${narrower} may run only on ${nodeNames(allowed)}`
      : `${held.volume} is on ${nodeName(target)}`;
  const move = commandLine(argv`swarmctl data move ${apart.map(({ volume }) => volume)} --to ${nodeName(target)}`);
  const text = `${must}, but volume ${apart[0].volume} is on ${site.hostnames.get(apart[0].nodeId)}, and ${reason}`;
  remarks.refuse(`services.${narrower ?? group.members[0]?.name}`, `${text}: first run ${move}`);
}

function volumesOf(member: NamedService, site: DeployTarget): readonly string[] {
  return [...new Set(tyingVolumesOf(member, site).map(({ name }) => name))];
}

function constraintsIn(service: StackService | undefined): readonly string[] {
  return (service?.deploy['placement'] as { readonly constraints?: readonly string[] } | undefined)?.constraints ?? [];
}

function nodeNames(nodes: readonly Node[]): string {
  return listOf(nodes.map(nodeName).sort());
}
