import { isDown, nodeName, type DataRecord, type Node } from '../../../api/index.js';
import { HERE, settingText } from './folder-settings.js';
import { nodePathOf, pinnedNodeOf, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/** A service that is pinned to a node that is down. */
interface DownNodePin {
  readonly namedService: NamedService;
  readonly node: Node;
  /** What pins the service to the node, for a message: a mounted path, or the address of a published port. */
  readonly cause: string;
}

/**
 * Finds the first of these services that is pinned to a node that is down.
 * @param nodesOf returns the nodes that the constraints of a service allow.
 */
export function pinToDownNode(
  namedServices: readonly NamedService[],
  nodesOf: (namedService: NamedService) => readonly Node[],
  deployTarget: DeployTarget,
): DownNodePin | undefined {
  for (const namedService of namedServices) {
    const [node, other] = nodesOf(namedService);
    if (node === undefined || other !== undefined || !isDown(node)) continue;
    const cause = pinnedNodeOf(namedService, deployTarget)?.cause ?? nodePathOf(namedService);
    if (cause !== undefined) return { namedService, node, cause };
  }
  return undefined;
}

/**
 * Reports a service that is pinned to a node that is down, and says how to move it. That is only a note, unless one of
 * the volumes is now on another node, as after a restore. Then the deployment is refused, because waiting for the old
 * node no longer helps.
 * @param records the swarm's records of the volumes that the service uses, or that the services use which must share
 * its node.
 */
export function reportDownNodePin(
  { namedService, node, cause }: DownNodePin,
  records: readonly DataRecord[],
  { adopted, hostnames }: DeployTarget,
  remarks: Remarks,
): void {
  const key = `services.${namedService.name}`;
  const restored = records.find(({ nodeId }) => nodeId !== node.id);
  const target = hostnames.get(restored?.nodeId ?? '') ?? 'NODE';
  const sources = (namedService.service.volumes ?? []).map(({ source }) => source);
  const kept = (adopted?.binds ?? []).flatMap(({ written, source }) => (sources.includes(source) ? written : []));
  const remedies = [
    `provide that on ${target}, and write the constraint node.hostname==${target}`,
    ...(kept.length === 0
      ? []
      : [`to use this checkout's files, write ${settingText([...new Set(kept)], 'from', HERE)}`]),
  ];
  const text = `it uses ${cause} of ${nodeName(node)}, which is down`;
  const remedy = remedies.join('; or, ');
  if (restored === undefined) remarks.note('lost-home', key, text, { remedy });
  else remarks.refuse(key, `${text}, and volume ${restored.volume} is on ${target}: ${remedy}`);
}
