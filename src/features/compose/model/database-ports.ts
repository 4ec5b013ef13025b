import { ContainerSpecSchema, create } from '../../../api/index.js';
import { DATABASES } from '../../data/model/databases.js';
import { programOf } from '../../data/model/programs.js';
import { hasOneTask } from './addresses.js';
import { isInMesh } from './closed-ports.js';
import type { DeployTarget } from './placement.js';
import { hasAddress } from './ports.js';
import { mapValues, type NamedService, type Port, type Project, type ProjectService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Publishes the ports of databases only on the node of their task. Compose opens such a port on one machine, whose
 * firewall its user knows, and the routing mesh would open it on all of them.
 *
 * A database that asks for a load balancer, by several replicas or `endpoint_mode: vip`, uses the mesh. If a port is in
 * the mesh already, its clients may connect to any node, so the user must choose.
 */
export function withDatabasePorts(project: Project, deployTarget: DeployTarget, remarks: Remarks): Project {
  const services = mapValues(project.services, (service, name) => {
    const ports = portsOf({ name, service, project }, deployTarget, remarks);
    return ports === undefined ? service : { ...service, ports };
  });
  return { ...project, services };
}

function portsOf(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks): Port[] | undefined {
  const { name, service } = namedService;
  if (!hasOneTask(namedService) || service.deploy?.endpoint_mode === 'vip') return undefined;
  return service.ports?.map((port) => {
    if (hasAddress(port) || port.mode === 'host' || !isDatabasePort(service, port)) return port;
    const mayLoseClients = deployTarget.nodes.length > 1 && isInMesh(port, namedService, deployTarget);
    if (mayLoseClients && deployTarget.wantsNewDefaults !== true) {
      remarks.refuse(
        `services.${name}.ports`,
        `port ${port.published ?? port.target} of this database is open on every node: point its clients at its own ` +
          'node, and deploy once with --new-defaults. To keep it open, write deploy.endpoint_mode: vip',
      );
    }
    return { ...port, mode: 'host', isOfDatabase: true };
  });
}

/**
 * Whether the service runs a database server. The name of a built image does not tell, so a database's usual port counts
 * too if the service has files of its own. A proxy in front of a database has none.
 */
function isDatabasePort({ image = '', entrypoint, command, volumes = [] }: ProjectService, { target }: Port): boolean {
  const container = create(ContainerSpecSchema, {
    image,
    command: [...(entrypoint ?? [])],
    args: [...(command ?? [])],
  });
  const hasFiles = volumes.some(({ type, read_only }) => type !== 'tmpfs' && read_only !== true);
  return programOf(container).serves !== undefined || (hasFiles && DATABASES.some(({ port }) => port === target));
}
