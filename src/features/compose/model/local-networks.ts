import type { LocalNetwork, NodeInventory } from '../../../api/index.js';
import { argv, commandLine, listOf, type Argv } from '../../../base/index.js';
import type { FoundProject } from './found-projects.js';
import type { DeployTarget } from './placement.js';
import { namedServicesOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Refuses an external network that is a bridge network on a node, because tasks cannot join it. The message has the
 * commands that replace it by an overlay network.
 */
export function checkExternalBridges(project: Project, deployTarget: DeployTarget, remarks: Remarks): void {
  const used = new Set(namedServicesOf(project).flatMap(({ service }) => Object.keys(service.networks ?? {})));
  for (const [key, { name, external }] of Object.entries(project.networks ?? {})) {
    if (external !== true || !used.has(key)) continue;
    // The bridge is usually harmless if the swarm has a network of the same name. In a takeover it is refused even
    // then: other containers would stay on the bridge, and no longer reach the project's services.
    const isInSwarm = deployTarget.networkNames?.has(name) === true;
    for (const node of deployTarget.inventory ?? []) {
      const bridge = node.networks.find((one) => one.name === name && one.driver === 'bridge' && name !== 'bridge');
      const isUsedByTakeover = deployTarget.takeoverContainers?.some(({ networks }) => networks.includes(name));
      if (bridge === undefined || (isInSwarm && !isUsedByTakeover)) continue;
      const steps = [
        `on ${node.hostname}, run: ${script([...disconnectCommands(bridge), argv`docker network rm ${name}`])}`,
        !isInSwarm && `on a manager: ${script([argv`docker network create --driver overlay --attachable ${name}`])}`,
        bridge.containers.length > 0 && `on ${node.hostname}: ${script(connectCommands(bridge, node))}`,
      ];
      const cause = `${name} is a bridge network, and tasks need an overlay network, which containers can join too`;
      const effect = 'They keep running, but reach each other through it only after the last step';
      remarks.refuse(
        `networks.${key}.external`,
        `${cause}. ${effect}. First, ${steps.filter(Boolean).join('; then ')}`,
      );
    }
  }
}

/**
 * Refuses a takeover while containers that are not the project's are connected to the project's networks. Overlay
 * networks replace those networks, so the containers would be cut off.
 */
export function checkOutsideContainers(
  project: Project,
  { name, node, containers }: FoundProject,
  remarks: Remarks,
): void {
  for (const network of node.networks.filter((one) => one.project === name)) {
    const outsiders = network.containers.filter((outsider) => containers.every((own) => own.name !== outsider));
    if (outsiders.length === 0) continue;
    const isFixed = Object.values(project.networks ?? {}).some((declared) => declared.name === network.name);
    const next = isFixed ? network.name : project.name + network.name.slice(name.length);
    const left = { ...network, containers: outsiders };
    const remedy = `on ${node.hostname}, run: ${script(disconnectCommands(left))}; after the takeover: ${script(connectCommands({ ...left, name: next }, node))}`;
    remarks.refuse(
      `network ${network.name}`,
      `an overlay network replaces it, and would cut off ${listOf(outsiders)}: ${remedy}`,
    );
  }
}

function disconnectCommands({ name, containers }: LocalNetwork): readonly Argv[] {
  return containers.map((container) => argv`docker network disconnect ${name} ${container}`);
}

function connectCommands({ name, containers }: LocalNetwork, node: NodeInventory): readonly Argv[] {
  return containers.map((container) => {
    const service = node.containers.find((one) => one.name === container)?.service;
    return service === undefined
      ? argv`docker network connect ${name} ${container}`
      : argv`docker network connect --alias ${service} ${name} ${container}`;
  });
}

function script(commands: readonly Argv[]): string {
  return commands.map((command) => commandLine(command)).join(' && ');
}
