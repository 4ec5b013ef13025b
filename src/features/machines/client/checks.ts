import { parseIp } from '../../../base/index.js';
import type { Facts } from './machine.js';
import { STATE_DIRECTORY } from './survey.js';

/** The oldest engine that the tests use. */
const ENGINE_MAJOR_MIN = 20;

/** The tolerated clock difference. It is coarse because a machine reports its time in whole seconds. */
const CLOCK_DIFFERENCE_MS_MAX = 5_000;

const PACKAGES_OF: Readonly<Record<string, string>> = { ip: 'iproute2', nft: 'nftables', nsenter: 'util-linux' };

/** The problems that prevent a machine from running swarmd, each with its remedy. */
export function machineProblems(facts: Facts): readonly string[] {
  const tools = facts.missingPrograms.filter((name) => name !== 'docker').map((name) => PACKAGES_OF[name] ?? name);
  const command = `${facts.hasDpkg ? 'apt-get' : 'dnf'} install ${tools.join(' ')}`;
  return [
    ...(facts.hasSystemd ? [] : ['it does not run systemd: choose a Linux with systemd, or start swarmd by hand']),
    ...dockerProblems(facts),
    ...(tools.length === 0 ? [] : [`programs for its networks are missing: install them, such as with "${command}"`]),
  ];
}

function dockerProblems({ missingPrograms, docker, hasSocketUnit, savedNodeId }: Facts): readonly string[] {
  if (missingPrograms.includes('docker')) {
    return ['Docker is not installed: install the Docker Engine, such as the package docker.io or docker-ce'];
  }
  if (docker !== undefined) {
    const isOld = Number.parseInt(docker.version, 10) < ENGINE_MAJOR_MIN;
    return isOld ? [`Docker ${docker.version} is too old: upgrade it to 20.10 or later`] : [];
  }
  if (!hasSocketUnit) return ['Docker is not running: start it with "systemctl enable --now docker"'];
  // The socket unit exists but nothing answers. Without a saved node, a setup was interrupted, and the next one
  // completes it. With one, it is a problem: a node must not be restarted without a check of the quorum.
  return savedNodeId === undefined ? [] : ['its swarmd does not answer: see "journalctl --unit swarmd --unit docker"'];
}

export function isInSwarm({ docker }: Facts): boolean {
  return (docker?.state ?? 'inactive') !== 'inactive';
}

/** The id of the machine's node. While the node is starting, only its saved certificate has it. */
export function nodeIdOf({ docker, savedNodeId }: Facts): string | undefined {
  return docker?.nodeId || savedNodeId;
}

/**
 * The problems that come from the machine's membership in a swarm.
 * @param nodeIds the nodes of the swarm that it is to join; undefined if it is to create one.
 */
export function swarmProblems(facts: Facts, nodeIds: readonly string[] | undefined): readonly string[] {
  const { docker, savedNodeId, hasSocketUnit } = facts;
  if (docker === undefined || !isInSwarm(facts)) {
    if (savedNodeId === undefined || hasSocketUnit || nodeIds?.includes(savedNodeId) === true) return [];
    return [
      `${STATE_DIRECTORY} holds a node of an earlier swarm: move that folder away, or run "swarmd setup" there to continue with it`,
    ];
  }
  if (docker.state === 'locked') return ['it is a locked manager: run "docker swarm unlock" there'];
  const isOurs = docker.swarmdVersion !== undefined;
  const isInWantedSwarm = nodeIds === undefined ? isOurs && docker.isManager : nodeIds.includes(nodeIdOf(facts) ?? '');
  if (isInWantedSwarm) return [];
  const leave =
    docker.isManager || facts.isSavedManager
      ? 'first make sure that another manager or a backup has the state of that swarm, because "docker swarm leave --force" erases it there, and ends its tasks'
      : 'run "docker swarm leave" there, which ends its tasks';
  if (docker.state === 'pending') return [`it is still trying to join a swarm: wait a minute, or ${leave}`];
  const which = nodeIds === undefined ? 'a swarm already' : 'another swarm, or was removed from this one';
  return [`${isOurs ? 'it' : 'its Docker Engine'} is in ${which}: to take it out of that swarm, ${leave}`];
}

/** @param reference the readings of another clock just before and after the machine's clock was read. */
export function clockProblems(
  { nowMs }: Facts,
  reference: { readonly name: string; readonly fromMs: number; readonly toMs: number },
): readonly string[] {
  const aheadMs = nowMs - reference.toMs;
  const behindMs = reference.fromMs - nowMs;
  if (Math.max(aheadMs, behindMs) <= CLOCK_DIFFERENCE_MS_MAX) return [];
  const difference = `${Math.round(Math.max(aheadMs, behindMs) / 1_000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  return [`its clock is ${difference} that of ${reference.name}: run "timedatectl set-ntp true" where it is wrong`];
}

export type AddressChoice = { readonly address: string } | { readonly problem: string };

/**
 * Chooses the address that the machine advertises.
 * @param given the value of `--advertise-addr`: a device, or an address, which may be forwarded to the machine.
 */
export function chooseAddress({ addresses }: Facts, given: string | undefined): AddressChoice {
  if (given !== undefined && parseIp(given) !== undefined) return { address: given };
  const possible = addresses.filter(({ device }) => device === (given ?? device));
  const ipv4 = possible.filter(({ address }) => parseIp(address)?.version === 4);
  const [first, second] = ipv4.length > 0 ? ipv4 : possible;
  if (first !== undefined && second === undefined) return { address: first.address };
  const list = addresses.map(({ device, address }) => `${address} on ${device}`).join(', ') || 'none';
  const what = first === undefined ? `no address${given === undefined ? '' : ` on ${given}`}` : 'several addresses';
  return { problem: `it has ${what} (found: ${list}): name the one for the other nodes with --advertise-addr` };
}
