import {
  NodeSpec_Availability,
  type Cluster,
  type Control,
  type KeyRotation,
  type Node,
  type NodeRole,
  type NodeSpec,
} from '../../../src/api/index.js';
import { Code, isSwarmError, toSwarmError, type SwarmError, NEVER } from '../../../src/base/index.js';
import type { RpcClient } from '../../../src/rpc/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { isRefusal } from '../harness/operator.js';

/** Timeout of a call. */
const CALL_MS = 30_000;

/** Maximum number of attempts, and the wait between them. */
const TRIES_MAX = 60;
const PAUSE_MS = 2_000;

/** Manages the nodes and keys of a cluster, through any available manager. */
export class QuorumOperator {
  readonly #cluster: SimCluster;
  readonly #manager: () => SimMachine | undefined;
  readonly #isExpected: (error: unknown) => boolean;
  /** The first unexpected error. */
  failure: SwarmError | undefined;

  constructor(
    cluster: SimCluster,
    manager: () => SimMachine | undefined,
    isExpected: (error: unknown) => boolean = isRefusal,
  ) {
    this.#cluster = cluster;
    this.#manager = manager;
    this.#isExpected = isExpected;
  }

  /** Makes a call. Resolves with true if it succeeds, with false if it is refused. */
  async try(what: string, call: (control: RpcClient<typeof Control>) => Promise<unknown>): Promise<boolean> {
    const manager = this.#manager();
    if (manager?.life?.node.control() === undefined) return false;
    this.#cluster.trace.note(`${what} through ${manager.name}`);
    try {
      await call(this.#cluster.control(manager));
      this.#cluster.trace.note(`granted: ${what}`);
      return true;
    } catch (error) {
      const refusal = toSwarmError(error);
      if (!this.#isExpected(error)) this.failure ??= refusal;
      this.#cluster.trace.note(`refused: ${what}: ${refusal.rpcText}`);
      return false;
    }
  }

  /** Repeats a call until it succeeds. */
  async insist(what: string, call: (control: RpcClient<typeof Control>) => Promise<unknown>): Promise<void> {
    for (let tries = 1; tries <= TRIES_MAX; tries++) {
      if (await this.try(what, call)) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#cluster.clock.setTimer(PAUSE_MS, resolve);
      await promise;
    }
    throw new Error(`${what} is refused again and again`);
  }
}

const CALL = { signal: NEVER, timeoutMs: CALL_MS };

/** Changes a node's spec. Does nothing if the node no longer exists, or if `change` returns the same spec. */
export function changeNode(nodeId: string, change: (spec: NodeSpec, node: Node) => NodeSpec) {
  return async (control: RpcClient<typeof Control>): Promise<void> => {
    const node = await nodeOf(control, nodeId);
    if (node?.spec === undefined || node.meta?.version === undefined) return;
    const spec = change(node.spec, node);
    if (spec !== node.spec) await control.updateNode({ nodeId, nodeVersion: node.meta.version, spec }, CALL);
  };
}

export function setRole(nodeId: string, desiredRole: NodeRole): ReturnType<typeof changeNode> {
  return changeNode(nodeId, (spec) => (spec.desiredRole === desiredRole ? spec : { ...spec, desiredRole }));
}

/** Makes a node available for tasks. */
export function activate(nodeId: string): ReturnType<typeof changeNode> {
  const availability = NodeSpec_Availability.ACTIVE;
  return changeNode(nodeId, (spec) => (spec.availability === availability ? spec : { ...spec, availability }));
}

/** Removes a node, running or not. Managers must be demoted first. */
export function removeNode(nodeId: string) {
  return async (control: RpcClient<typeof Control>): Promise<void> => {
    if ((await nodeOf(control, nodeId)) !== undefined) await control.removeNode({ nodeId, force: true }, CALL);
  };
}

/** Changes the cluster's spec, and rotates its keys and tokens. */
export function changeCluster(
  change: (spec: NonNullable<Cluster['spec']>) => NonNullable<Cluster['spec']>,
  rotation: Partial<Pick<KeyRotation, 'workerJoinToken' | 'managerJoinToken' | 'managerUnlockKey'>> = {},
) {
  return async (control: RpcClient<typeof Control>): Promise<void> => {
    const { clusters } = await control.listClusters({}, CALL);
    const [cluster] = clusters;
    if (cluster?.spec === undefined || cluster.meta?.version === undefined) return;
    const request = { clusterId: cluster.id, clusterVersion: cluster.meta.version, spec: change(cluster.spec) };
    await control.updateCluster({ ...request, rotation }, CALL);
  };
}

async function nodeOf(control: RpcClient<typeof Control>, nodeId: string): Promise<Node | undefined> {
  try {
    return (await control.getNode({ nodeId }, CALL)).node;
  } catch (error) {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    throw error;
  }
}
