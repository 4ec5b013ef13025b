import { PortConfig_PublishMode, type Node, type ServiceSpec } from './messages.js';
import { isInMesh } from './network-kind.js';
import { portRanges } from './port-ranges.js';

/**
 * A warning about ports published in ingress mode if there is no routing mesh, because all nodes run tasks as processes.
 * @param hostMode the flag that gives each task a port of its own.
 */
export function withoutMesh(
  spec: ServiceSpec | undefined,
  nodes: readonly Node[],
  hostMode: string,
): string | undefined {
  const ports = (spec?.endpoint?.ports ?? []).filter(
    ({ publishMode }) => publishMode === PortConfig_PublishMode.INGRESS,
  );
  if (ports.length === 0 || nodes.length === 0 || nodes.some(isInMesh)) return undefined;
  const named = portRanges(ports)
    .map(({ published, target }) => `${published}:${target}`)
    .join(', ');
  return (
    `published ports ${named} are served only by nodes that run a task, as all nodes of this swarm run tasks as ` +
    `processes (--executor process). For several tasks on one node use ${hostMode} and have them listen on $PORT; ` +
    'for the routing mesh start swarmd with --executor docker'
  );
}
