import { isDown, nodeName, type DataRecord, type Node } from '../../../api/index.js';
import { HERE, settingText } from './folder-settings.js';
import { homeOf, nodePathOf, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/** A service that needs something of a node that is down. */
interface LostHome {
  readonly member: NamedService;
  readonly node: Node;
  /** A path, an address, or a key of the service. */
  readonly cause: string;
}

/** @param nodesOf the nodes that the constraints of a service allow. */
export function lostHomeOf(
  members: readonly NamedService[],
  nodesOf: (member: NamedService) => readonly Node[],
  site: DeployTarget,
): LostHome | undefined {
  for (const member of members) {
    const [node, other] = nodesOf(member);
    if (node === undefined || other !== undefined || !isDown(node)) continue;
    const cause = homeOf(member, site)?.cause ?? nodePathOf(member);
    if (cause !== undefined) return { member, node, cause };
  }
  return undefined;
}

/**
 * Names the ways to another node. The service can wait for its own, unless its volumes were restored elsewhere.
 * @param records those of the volumes of its group.
 */
export function reportLostHome(
  { member, node, cause }: LostHome,
  records: readonly DataRecord[],
  { adopted, hostnames }: DeployTarget,
  remarks: Remarks,
): void {
  const key = `services.${member.name}`;
  const restored = records.find(({ nodeId }) => nodeId !== node.id);
  const target = hostnames.get(restored?.nodeId ?? '') ?? 'NODE';
  const sources = (member.service.volumes ?? []).map(({ source }) => source);
  const kept = (adopted?.binds ?? []).flatMap(({ written, source }) => (sources.includes(source) ? written : []));
  const ways = [
    `provide that on ${target}, and write the constraint node.hostname==${target}`,
    ...(kept.length === 0
      ? []
      : [`to use this checkout's files, write ${settingText([...new Set(kept)], 'from', HERE)}`]),
  ];
  const text = `it uses ${cause} of ${nodeName(node)}, which is down`;
  const remedy = ways.join('; or, ');
  if (restored === undefined) remarks.note('lost-home', key, text, { remedy });
  else remarks.refuse(key, `${text}, and volume ${restored.volume} is on ${target}: ${remedy}`);
}
