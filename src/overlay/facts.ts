import type { FoundItem } from './items.js';
import type { Place } from './machine.js';
import type {
  Endpoint,
  GatewayBridge,
  LocalNetwork,
  LocalTask,
  NodeSpec,
  OwnNode,
  TaskAttachment,
} from './node-spec.js';
import type { NetworkView } from './view.js';

/** All that decides how the machine should be. */
export interface Facts {
  readonly spec: NodeSpec;
  readonly endpoints: readonly LocalEndpoint[];
  /** By network id. Absent for a network whose gossip has not begun. */
  readonly views: ReadonlyMap<string, NetworkView>;
  /** The machine's own address behind the node's `dataHost`; undefined until it is known. */
  readonly source: string | undefined;
  /** The MTU of the device with that address; undefined if it is not known. */
  readonly linkMtu: number | undefined;
  /** What a place held when it was last read or changed; undefined before that. See {@link isFact}. */
  readonly found: (place: Place) => readonly FoundItem[] | undefined;
}

/** All that decides about one network. While it stays the same, the network is not decided again. */
export interface NetworkFacts extends Pick<Facts, 'source' | 'linkMtu'>, Pick<NodeSpec, 'isComplete'> {
  readonly network: LocalNetwork;
  readonly node: OwnAddress | undefined;
  readonly gatewayBridge: GatewayBridge | undefined;
  /** The network's address on that bridge, if it needs one. */
  readonly uplink: string | undefined;
  readonly view: NetworkView | undefined;
  /** What its namespace holds. */
  readonly found: readonly FoundItem[] | undefined;
  /** False for an encrypted network until clear text is blocked. */
  readonly maySend: boolean;
  /** The endpoints here that work or may still do so. */
  readonly endpoints: readonly LocalEndpoint[];
  /** Those whose veth pair somebody has removed, or whose task was replaced elsewhere. */
  readonly lost: readonly LocalEndpoint[];
  /** By endpoint id, for tasks that see their clients' addresses: the subnets whose clients they cannot answer. */
  readonly ownSubnets: ReadonlyMap<string, readonly string[]>;
}

export type OwnAddress = Pick<OwnNode, 'dataHost' | 'vxlanPort'>;

export interface LocalEndpoint extends Endpoint {
  /** Whether its container exists. */
  readonly containerExists: boolean;
  /** Absent while swarmd has not told whose address this is. */
  readonly owner?: { readonly taskId: string; readonly task: LocalTask; readonly attachment: TaskAttachment };
}

export interface WantedPlace {
  readonly place: Place;
  /** Undefined: too little is known, so the place stays as it is. */
  readonly items: readonly FoundItem[] | undefined;
  /** Whether all published ports depend on the place. */
  readonly isIngress?: boolean;
}

/** Whether decisions may depend on what this place holds. */
export function isFact({ kind }: Place): boolean {
  return kind === 'network' || kind === 'encryption';
}
