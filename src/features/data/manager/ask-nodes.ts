import { Code, errorText, isSwarmError, LONG_STEP, Pace, within } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { baseName, isAsideName, type CopySights, type VolumeInstance } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { RemoteVolume } from './remote-volume.js';

const LIST_TIMEOUT_MS = 20_000;
const NODES_AT_ONCE = 32;

interface AskOptions {
  readonly timeoutMs?: number;
  /** Only these volumes are needed. */
  readonly names?: readonly string[] | undefined;
}

/**
 * Asks nodes for their volumes. Returns the volumes by {@link baseName}, and the failures by node id. A node that was
 * removed, or that runs tasks as processes instead of containers, has no volumes.
 */
export async function askNodes(
  nodeIds: readonly string[],
  deps: Pick<DataDeps, 'store' | 'clock' | 'tunnels'>,
  signal: AbortSignal,
  { timeoutMs = LIST_TIMEOUT_MS, names }: AskOptions = {},
) {
  const failures = new Map<string, string>();
  const answeredNodeIds = new Set<string>();
  const ask = async (nodeId: string): Promise<readonly VolumeInstance[]> => {
    const node = deps.store.view((tx) => tx.get('node', nodeId));
    if (node === undefined) return [];
    try {
      const { volumes } = await within(deps.clock, timeoutMs, signal, (limited) =>
        new RemoteVolume('all', nodeId, deps, limited).ask({ case: 'list', value: true }, '', names),
      );
      answeredNodeIds.add(nodeId);
      return volumes.map((volume) => ({ ...volume, nodeId }));
    } catch (error) {
      signal.throwIfAborted();
      const runsProcesses = runsSwarmd(node) && !hasAbility(node, CONTAINERS_ABILITY);
      if (runsProcesses && isNodeFailure(error, 'unsupported')) answeredNodeIds.add(nodeId);
      else failures.set(nodeId, isSwarmError(error, Code.DEADLINE_EXCEEDED) ? 'it has not answered' : errorText(error));
      return [];
    }
  };
  // Each lane asks one node after the other, so that a node which hangs holds up few others.
  const lists = new Map<string, readonly VolumeInstance[]>();
  const waiting = nodeIds.values();
  const pace = new Pace(deps.clock, signal);
  const lane = async (): Promise<void> => {
    for (const nodeId of waiting) {
      lists.set(nodeId, await ask(nodeId));
      // Nodes without a session fail at once.
      if (nodeIds.length > NODES_AT_ONCE && pace.isDue(LONG_STEP)) await pace.rest();
    }
  };
  await Promise.all(nodeIds.slice(0, NODES_AT_ONCE).map(lane));
  const instances = nodeIds.flatMap((nodeId) => lists.get(nodeId) ?? []);
  return { byName: Map.groupBy(instances, baseName), failures, answeredNodeIds };
}

/** What the nodes have said about one volume. One that was set aside is a volume of its own too, if a service mounts it. */
export function sightsOf(
  volume: string,
  { byName, answeredNodeIds }: Awaited<ReturnType<typeof askNodes>>,
): CopySights {
  const own = isAsideName(volume) ? byName.get(baseName({ name: volume }))?.filter(({ name }) => name === volume) : [];
  return { instances: [...(own ?? []), ...(byName.get(volume) ?? [])], answeredNodeIds };
}
