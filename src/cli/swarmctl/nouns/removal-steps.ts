import { NodeRole, type Node } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { withContextFlag, type ManagerAddress } from '../../../features/manager-address.js';

/** @param name the node's name or id, as the user gave it. */
export function removalSteps(node: Node, name: string, nodes: readonly Node[], manager: ManagerAddress): string {
  const steps = [
    'Update the DNS records and load balancers that point to it.',
    ...(isManager(node) ? demotionSteps(name, nodes, manager) : []),
    'On that machine, run: docker swarm leave',
    `Wait until it is listed as down, and run: ${commandLine(argv`swarmctl node rm ${name}`)}`,
  ];
  const lines = [
    `Node ${name} is drained, and can be removed:`,
    ...steps.map((step, at) => `  ${at + 1}. ${step}`),
    'Before you delete its disk, save what was not moved: bind mounts, and volumes that swarmctl data ls does not list.',
    `To keep the node instead, as after an update or a reboot: ${commandLine(argv`swarmctl node activate ${name}`)}`,
  ];
  return withContextFlag(lines.join('\n'), manager);
}

function demotionSteps(name: string, nodes: readonly Node[], { context }: ManagerAddress): readonly string[] {
  const promotion = 'It is the only manager, so promote another node: swarmctl node promote NODE';
  return [
    ...(nodes.filter(isManager).length > 1 ? [] : [promotion]),
    context === undefined
      ? 'Run the following swarmctl commands on a manager that stays.'
      : `If your context points to it, choose another manager: ${commandLine(argv`docker context update ${context} --docker host=ssh://USER@HOST`)}`,
    `Demote it: ${commandLine(argv`swarmctl node demote ${name}`)}`,
    'Wait until it has no manager status in: swarmctl node ls',
  ];
}

function isManager(node: Node): boolean {
  return node.spec?.desiredRole === NodeRole.MANAGER;
}
