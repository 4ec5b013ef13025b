import { ContainerSpecSchema, create, Mount_Type, type ContainerSpec } from '../../../api/index.js';
import { isDatabasePort } from '../../data/model/programs.js';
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
    if (hasAddress(port) || port.mode === 'host' || !isDatabasePort(containerOf(service), port.target)) return port;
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

/** As much of the service's container as tells a database. */
function containerOf({ image = '', entrypoint, command, volumes = [] }: ProjectService): ContainerSpec {
  const mounts = volumes.map(({ type, read_only }) => ({
    type: type === 'tmpfs' ? Mount_Type.TMPFS : Mount_Type.VOLUME,
    readonly: read_only === true,
  }));
  return create(ContainerSpecSchema, { image, command: [...(entrypoint ?? [])], args: [...(command ?? [])], mounts });
}
