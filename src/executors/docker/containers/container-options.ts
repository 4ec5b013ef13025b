import { containerOfSpec, unlessWrong, type Task } from '../../../api/index.js';
import { isPartTarget } from '../../../features/data/model/sent-files.js';
import { EXPOSE_LABEL, parseExposedPorts } from '../../../features/groups/model/labels.js';
import { hooksOf, isHookVariable } from '../../../features/hooks/model/index.js';
import {
  hostPortAddressOf,
  keepsAddress,
  listensOnHostname,
  privatePortsOf,
} from '../../../features/ports/model/index.js';
import { closedPortText } from '../../../features/proxy/model/port-wait.js';
import { stopDelayMs } from '../../../features/proxy/model/traefik.js';
import { isPatient } from '../../../features/start-order/model/index.js';

/** Extension point: what the labels of features ask of a task's container, in the executor's terms. */
export function containerOptions({ spec, serviceAnnotations }: Task) {
  const container = containerOfSpec(spec);
  const exposed = container?.labels[EXPOSE_LABEL];
  return {
    env: container?.env.filter((entry) => !isHookVariable(entry)) ?? [],
    /** False for a secret that only the node reads. */
    mountsFile: (target: string) => container !== undefined && !isPartTarget(container, target),
    exposedPorts: () => (exposed === undefined ? [] : (unlessWrong(() => parseExposedPorts(exposed)) ?? [])),
    privatePorts: privatePortsOf(spec),
    hostPortAddress: hostPortAddressOf(spec),
    listensOnHostname: listensOnHostname(spec),
    isReachableBeforeHealthy: keepsAddress(spec),
    waitsForFirstHealth: isPatient(spec),
    closedPortText,
    /** Throws for a wrong label. */
    postStartHooks: () => hooksOf(container),
    stopDelayMs: stopDelayMs(serviceAnnotations),
  };
}

export type ContainerOptions = ReturnType<typeof containerOptions>;
