import { NodeStatus_State } from '../api/index.js';
import { joinHostPort } from '../base/index.js';
import { by, type ReadTransaction } from '../store/index.js';

/** The port of the gossip. Source: Docker Engine. */
const GOSSIP_PORT = 7946;

/** Where the other nodes that are not down take part in the gossip, `host:port`. */
export function addressesOfOthers(tx: ReadTransaction, nodeId: string): readonly string[] {
  return tx
    .find('node', by.all())
    .flatMap(({ id, status }) =>
      id === nodeId || !status?.addr || status.state === NodeStatus_State.DOWN
        ? []
        : joinHostPort(status.addr, GOSSIP_PORT),
    );
}
