import type { Route } from '../http/index.js';
import type { RouteContext } from './context.js';
import type { EventLog } from './event-log.js';
import { containerNetworkRoutes } from './container-networks.js';
import { controlRoutes } from './control.js';
import { DeployingClients } from './deploying-clients.js';
import { eventRoutes } from './events.js';
import { logRoutes } from './logs.js';
import { machineRoutes } from './machine.js';
import { networkRoutes } from './networks.js';
import { nodeRoutes } from './nodes.js';
import { configRoutes, secretRoutes } from './secrets.js';
import { serviceRoutes } from './services.js';
import { swarmRoutes } from './swarm.js';
import { systemRoutes } from './system.js';
import { taskRoutes } from './tasks.js';
import { volumeRoutes } from './volumes.js';

export type { RouteContext } from './context.js';
export { EventLog } from './event-log.js';
export type { MachineCall, MachineEngine, MachineGreeting } from './machine-engine.js';
export { hasPrunedLabels } from './network-filter.js';
export { offeredVersion } from './offered-version.js';
export { pruneUntilMs } from './prune-until.js';
export type { SystemInfo } from './system-info.js';

/** All routes of the Engine API that swarm mode needs. */
export function engineRoutes(context: RouteContext, events: EventLog): readonly Route[] {
  const deploying = new DeployingClients();
  return [
    ...systemRoutes(context, deploying),
    ...swarmRoutes(context),
    ...controlRoutes(context),
    ...nodeRoutes(context),
    ...serviceRoutes(context, deploying),
    ...taskRoutes(context),
    ...logRoutes(context),
    ...secretRoutes(context),
    ...configRoutes(context),
    ...networkRoutes(context),
    ...volumeRoutes(context),
    ...eventRoutes(context, events),
    ...containerNetworkRoutes(context),
    ...machineRoutes(context),
  ];
}
