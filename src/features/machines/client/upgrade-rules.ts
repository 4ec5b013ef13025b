import { argv, commandLine } from '../../../base/index.js';
import { isInSwarm, nodeIdOf } from './checks.js';
import { objectionTo } from '../../../specs/member-rule.js';
import { isEarlierRelease, OLDEST_RELEASE, tooOldRefusal } from '../../../specs/oldest-release.js';
import type { Build, Facts, MemberSummary, NodeSummary } from './machine.js';
import { INSTALLED } from './survey.js';

/** Whether the machine runs swarmd or stock Docker, or why it cannot be upgraded. */
export function kindOf(facts: Facts): 'ours' | 'stock' | { readonly problem: string } {
  if (isEarlierRelease(facts.docker?.swarmdVersion, OLDEST_RELEASE)) return { problem: tooOldRefusal('it').message };
  if (facts.unitProgram !== undefined) {
    if (facts.hasSocketUnit) return 'ours';
    return { problem: 'it runs tasks without Docker: install the package there, and run "swarmd setup --upgrade"' };
  }
  return isInSwarm(facts) ? 'stock' : { problem: 'systemd runs no swarmd there: "swarmctl node add" sets it up' };
}

/** Whether the build is installed on the machine, and is the one that runs. */
export function runs(facts: Facts, { build }: Build): boolean {
  return facts.installed?.build === build && facts.runsInstalled;
}

/**
 * Why the build must not replace what the machine has. A machine goes back only if its upgrade has failed. The running
 * version counts before the installed one, because only that has written the machine's state.
 */
export function downgradeProblem(
  facts: Facts,
  { version }: Build,
  nodes: readonly NodeSummary[] | undefined,
): string | undefined {
  const own = facts.docker?.swarmdVersion ?? facts.installed?.version;
  const remedy = 'run "npm run package" in a newer checkout, or name a newer package with --package';
  if (isEarlierRelease(version, OLDEST_RELEASE))
    return `the package is release ${version}, and none before ${OLDEST_RELEASE} can be installed: ${remedy}`;
  const hasFailed = facts.installed !== undefined && whyNotBack(facts, facts.installed, nodes) !== undefined;
  if (hasFailed || !isEarlierRelease(version, own)) return undefined;
  return `the package is release ${version}, and ${own} works there; only a failed upgrade can be taken back: ${remedy}`;
}

/**
 * The position of a machine in the upgrade, lowest first: unreachable managers, followers, the leader, workers. The
 * quorum needs the unreachable ones back before others restart, and the leadership moves only once.
 */
export function rankOf(facts: Facts, nodes: readonly NodeSummary[] | undefined): number {
  if (nodes === undefined) return facts.isSavedManager ? Number(isActiveManager(facts)) : 3;
  const manager = nodes.find(({ id }) => id === nodeIdOf(facts))?.manager;
  if (manager === undefined) return 3;
  if (!manager.isReachable) return 0;
  return manager.isLeader ? 2 : 1;
}

/**
 * Why a restart of this machine would lose the quorum. With one or two managers it always does, and the user is asked
 * instead: see {@link managersIfPaused}.
 */
export function quorumObstacle(facts: Facts, nodes: readonly NodeSummary[] | undefined): string | undefined {
  if (nodes === undefined) {
    return isActiveManager(facts) ? 'no leader answers, so the quorum is not known' : undefined;
  }
  const id = nodeIdOf(facts);
  const managers = nodes.filter(({ manager }) => manager !== undefined);
  const away = managers.filter(({ manager }) => manager?.isReachable !== true);
  const isReachableManager = managers.some((one) => one.id === id && !away.includes(one));
  if (away.length === 0 || !isReachableManager) return undefined;
  const remaining = managers.length - away.length - 1;
  if (remaining > managers.length / 2) return undefined;
  return `the swarm would lose its quorum, because it does not reach ${away.map(({ name }) => name).join(', ')}`;
}

/** Why a replicated group cannot do without its member on this machine. */
export function memberObstacle(facts: Facts, members: readonly MemberSummary[]): string | undefined {
  // A swarmd that does not answer serves no member, and the upgrade may be its repair.
  if (facts.docker?.state !== 'active') return undefined;
  const states = members.map(({ group, name, nodeId }) => ({
    group,
    name,
    nodeId: nodeId ?? '',
    kind: nodeId === undefined ? ('unhealthy' as const) : ('healthy' as const),
  }));
  for (const group of Map.groupBy(states, (member) => member.group).values()) {
    const objection = objectionTo({ stops: group.filter(({ nodeId }) => nodeId === facts.docker?.nodeId) }, group);
    // Waiting gives no majority to a group whose members share this machine, so it would never be upgraded.
    if (objection?.kind === 'missing member')
      return `it runs ${objection.member.name}, whose group lacks ${objection.other.name}`;
  }
  return undefined;
}

/** The number of managers, if they are so few that the restart of this machine pauses the swarm. */
export function managersIfPaused(facts: Facts, nodes: readonly NodeSummary[] | undefined): number | undefined {
  const managers = nodes?.filter(({ manager }) => manager !== undefined) ?? [];
  if (managers.length > 2 || !managers.some(({ id }) => id === nodeIdOf(facts))) return undefined;
  return managers.length;
}

/** Why the machine is not back in service with the new build yet. Undefined once it is. */
export function whyNotBack(facts: Facts, build: Build, nodes: readonly NodeSummary[] | undefined): string | undefined {
  if (!runs(facts, build) || facts.docker?.swarmdVersion === undefined) return 'the new swarmd does not answer';
  if (!isInSwarm(facts) && facts.savedNodeId === undefined) return undefined;
  if (facts.docker.state === 'locked') return 'it is locked, and needs "docker swarm unlock"';
  if (facts.docker.state !== 'active') return `its node is ${facts.docker.state}`;
  // A worker is active once a manager has accepted it.
  if (nodes === undefined) return facts.isSavedManager ? 'no leader answers' : undefined;
  const node = nodes.find(({ id }) => id === nodeIdOf(facts));
  if (node?.isReady !== true) return 'the leader does not see it as ready';
  if (node.manager === undefined) return undefined;
  return node.manager.isReachable && facts.docker.isManager ? undefined : 'the leader does not reach it as a manager';
}

function isActiveManager({ isSavedManager, docker }: Facts): boolean {
  return isSavedManager && docker?.state === 'active';
}

/** The command that rolls the machine back to its earlier version, given its facts from before the upgrade. */
export function rollbackCommand(host: string, { unitProgram = INSTALLED }: Facts): string {
  return unitProgram.startsWith(INSTALLED)
    ? commandLine(argv`swarmctl node upgrade ${host} --package EARLIER_PACKAGE`)
    : `${commandLine(argv`sudo ${unitProgram} setup --upgrade`)}, on that machine`;
}
