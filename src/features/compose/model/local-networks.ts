import type { ComposeContainer, LocalNetwork, NodeInventory } from '../../../api/index.js';
import { argv, commandLine, listOf, type Argv } from '../../../base/index.js';
import { explicitFileFlags } from '../../adoption/model/file-flags.js';
import { describeProject, projectsOn, type FoundProject } from './found-projects.js';
import type { DeployTarget } from './placement.js';
import { namedServicesOf, type Project } from './project.js';
import type { Remarks } from './remarks.js';

const OUTAGE =
  'Until the last step, the containers lack that network, and their published ports may be closed. That step recreates them, which discards their files outside volumes';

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
        ...(isInSwarm
          ? []
          : [`on a manager: ${script([argv`docker network create --driver overlay --attachable ${name}`])}`]),
        ...recreationSteps(bridge, node),
      ];
      const sentences = [
        `${name} is a bridge network, and tasks need an overlay network, which containers can join too`,
        ...adviceOnOwner(bridge, node, deployTarget),
        ...(bridge.containers.length > 0 ? [OUTAGE] : []),
        `First, ${steps.join('; then ')}`,
      ];
      remarks.refuse(`networks.${key}.external`, sentences.join('. '));
    }
  }
}

/**
 * What to do if another Compose project has created the bridge. While that project's files declare the network as its
 * own, neither Compose nor a takeover accepts an overlay network that was created by hand.
 */
function adviceOnOwner(bridge: LocalNetwork, node: NodeInventory, { takeoverContainers = [] }: DeployTarget): string[] {
  const owner = projectsOn([node]).find(({ name }) => name === bridge.project);
  if (owner === undefined || takeoverContainers.some(({ project }) => project === owner.name)) return [];
  return [
    `It belongs to ${describeProject(owner)}: adopt that project first, under the same name, which replaces the network`,
    `Only if that project stays under Compose, give the network "name: ${bridge.name}" and "external: true" in its files, and take these steps`,
  ];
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
    const steps = [
      `on ${node.hostname}, run: ${script(disconnectCommands(left))}`,
      'adopt the project',
      ...(next === network.name ? [] : [`replace ${network.name} by ${next} in the files of those containers`]),
      ...recreationSteps({ ...left, name: next }, node),
    ];
    const cause = `an overlay network replaces it, and would cut off ${listOf(outsiders)}`;
    remarks.refuse(`network ${network.name}`, `${cause}. ${OUTAGE}. First, ${steps.join('; then ')}`);
  }
}

function disconnectCommands({ name, containers }: LocalNetwork): readonly Argv[] {
  return containers.map((container) => argv`docker network disconnect ${name} ${container}`);
}

/**
 * The steps that bring the containers into the overlay network. They are recreated, because `docker network connect`
 * fails for a container whose network mode names a bridge that is gone, and only a new container gets another mode.
 */
function recreationSteps({ name, containers }: LocalNetwork, node: NodeInventory): readonly string[] {
  const attached = node.containers.filter((one) => containers.includes(one.name) && !one.isOneOff);
  const others = containers.filter((container) => attached.every((one) => one.name !== container));
  const commands = [...Map.groupBy(attached, ({ project }) => project)].flatMap(([project, own]) => {
    // A container without networks may use those of another, with `network_mode: service:NAME`, and would lose them.
    const sidecars = node.containers.filter(
      (one) => one.project === project && one.isRunning && !one.isOneOff && one.networks.length === 0,
    );
    return recreateCommands([...own, ...sidecars]);
  });
  return [
    ...(others.length > 0 ? [`create ${listOf(others)} again, with --network ${name}`] : []),
    ...(commands.length > 0
      ? [`on ${node.hostname}, with any other options and variables that you usually give Compose: ${script(commands)}`]
      : []),
  ];
}

/** The commands with which Compose recreates these containers of one project. Stopped services stay stopped. */
function recreateCommands(containers: readonly ComposeContainer[]): readonly Argv[] {
  const running = containers.filter(({ isRunning }) => isRunning);
  const stopped = containers.filter(({ service }) => running.every((one) => one.service !== service));
  return [running, stopped].flatMap((alike) => {
    const [first] = alike;
    if (first === undefined) return [];
    const compose = ['docker', 'compose', '-p', first.project, ...explicitFileFlags(first)];
    const up = ['up', first.isRunning ? '-d' : '--no-start', '--force-recreate', '--no-deps'];
    const services = new Set(alike.map(({ service }) => service));
    return [argv`cd ${first.directory}`, [...compose, ...up, ...services]];
  });
}

function script(commands: readonly Argv[]): string {
  return commands.map((command) => commandLine(command)).join(' && ');
}
