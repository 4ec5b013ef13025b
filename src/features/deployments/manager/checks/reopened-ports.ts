import {
  containerOfSpec,
  DataLoss_Kind,
  PortConfig_PublishMode,
  type PortConfig,
  type Service,
} from '../../../../api/index.js';
import { isLoopbackHost } from '../../../../base/index.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { isDatabasePort } from '../../../data/model/programs.js';
import { privatePortsOf } from '../../../ports/model/index.js';
import { isRollback, problemWith, writtenServices, type Change, type Problem } from './change.js';

/** How widely a port is open to other machines. */
const REACH = { oneAddress: 1, ownNode: 2, everyNode: 3 } as const;

interface OpenPort extends Pick<PortConfig, 'protocol' | 'publishedPort' | 'targetPort'> {
  readonly reach: number;
  /** Only with the reach of one address. */
  readonly address?: string;
}

/**
 * Finds the ports of databases that a user's rollback would open more widely than they are. In a deployment, the user
 * has written the port. An automatic rollback undoes a change that has failed, so nobody relies on that change yet.
 */
export function reopenedPorts(change: Change): readonly Problem[] {
  if (!isRollback(change.kind) || change.isAutomatic === true) return [];
  return writtenServices(change).flatMap(({ name, old, next }) => {
    const container = containerOfSpec(next.spec?.task);
    if (old === undefined || container === undefined) return [];
    const present = openPortsOf(old);
    return openPortsOf(next)
      .filter((port) => isDatabasePort(container, port.targetPort) && !present.some((one) => covers(one, port)))
      .map((port) => {
        const number = port.publishedPort || port.targetPort;
        const text = `this rollback opens port ${number} of the database ${name} on ${placeOf(port)}`;
        const remedy = 'to keep it as it is, deploy the earlier version with the present ports';
        return problemWith(name, lossOfKind(DataLoss_Kind.SETTING, `${name}.ports`, text, remedy));
      });
  });
}

function openPortsOf({ spec }: Service): readonly OpenPort[] {
  const published = (spec?.endpoint?.ports ?? []).map((port) => ({
    ...port,
    reach: port.publishMode === PortConfig_PublishMode.INGRESS ? REACH.everyNode : REACH.ownNode,
  }));
  const onOneAddress = privatePortsOf(spec?.task).filter(({ address }) => !isLoopbackHost(address));
  return [...published, ...onOneAddress.map((port) => ({ ...port, reach: REACH.oneAddress }))];
}

/** Whether everybody who reaches `other` already reaches the same server through `one`. */
function covers(one: OpenPort, other: OpenPort): boolean {
  if (one.targetPort !== other.targetPort || one.protocol !== other.protocol) return false;
  return one.reach === other.reach ? one.address === other.address : one.reach > other.reach;
}

function placeOf({ reach, address }: OpenPort): string {
  return address ?? (reach === REACH.everyNode ? 'every node' : 'all addresses of its node');
}
