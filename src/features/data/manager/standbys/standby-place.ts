import { nodeName, type Node, type StandbyReport } from '../../../../api/index.js';
import { errorText, isBug, isSwarmError, MINUTE_MS, refusal } from '../../../../base/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import {
  dataRecord,
  dataRecords,
  DISK_SHARES,
  mayKeepStandby,
  nodeTrouble,
  standbyCandidates,
  standbyOf,
  usableStandby,
} from '../../model/index.js';
import type { DataDeps } from '../deps.js';
import { obstaclesOn } from '../rules.js';
import { RemoteStandby } from './remote-standby.js';
import type { UnitVolume } from './units.js';

/** How long a filled standby waits for its node, as during a reboot, before another node gets a full copy. */
const AWAY_MS_MAX = 15 * MINUTE_MS;

/** Chooses the node for the standby of one unit. */
export class StandbyPlace {
  #awaySinceMs: number | undefined;

  constructor(
    private readonly homeId: string,
    private readonly deps: DataDeps,
  ) {}

  /** The node of the standby: the one that has it, or else the best that has the space. */
  async choose(volumes: readonly UnitVolume[], neededBytes: number, signal: AbortSignal): Promise<Node> {
    const { store, clock } = this.deps;
    const present = store.view((tx) => this.#presentNode(tx, volumes));
    const isAway = present !== undefined && nodeTrouble(present) !== undefined;
    this.#awaySinceMs = isAway ? (this.#awaySinceMs ?? clock.monotonicMs()) : undefined;
    const hasFiles = store.view((tx) => volumes.some(({ name }) => usableStandby(dataRecord(tx, name)) !== undefined));
    const waitMsMax = hasFiles || nodeTrouble(present) !== 'down' ? AWAY_MS_MAX : 0;
    if (present !== undefined && clock.monotonicMs() - (this.#awaySinceMs ?? Infinity) < waitMsMax) return present;
    const refusals: string[] = [];
    for (const node of store.view((tx) => this.#candidates(tx, volumes))) {
      try {
        checkSpace(await new RemoteStandby(node.id, this.deps, signal).look([]), neededBytes, node);
        return node;
      } catch (error) {
        if (signal.aborted || !isSwarmError(error) || isBug(error)) throw error;
        refusals.push(errorText(error));
      }
    }
    if (present !== undefined) return present;
    throw refusal(refusals[0] ?? 'no other node that suits its services is ready');
  }

  /** Undefined if the node that has most of the unit's standbys no longer suits any of them. */
  #presentNode(tx: ReadTransaction, volumes: readonly UnitVolume[]): Node | undefined {
    const nodeIds = volumes.flatMap(({ name, services }) => {
      const node = tx.get('node', standbyOf(dataRecord(tx, name))?.nodeId ?? '');
      return node !== undefined && node.id !== this.homeId && mayKeepStandby(node, services) ? node.id : [];
    });
    const [most] = [...Map.groupBy(nodeIds, (id) => id).values()].sort((a, b) => b.length - a.length);
    return tx.get('node', most?.[0] ?? '');
  }

  /** Nodes on which the tasks could start now come first. */
  #candidates(tx: ReadTransaction, volumes: readonly UnitVolume[]): readonly Node[] {
    const names = volumes.map(({ name }) => name);
    const services = volumes.map((volume) => volume.services);
    const ranked = standbyCandidates(tx, this.homeId, services, dataRecords(tx));
    const first = ranked.find(({ id }) => obstaclesOn(tx, id, names, this.deps).length === 0);
    return [...new Set([...(first === undefined ? [] : [first]), ...ranked])];
  }
}

function checkSpace({ freeBytes, totalBytes }: StandbyReport, neededBytes: number, node: Node): void {
  if (freeBytes - neededBytes >= DISK_SHARES.afterFirstCopy * totalBytes) return;
  throw refusal(`it would leave ${nodeName(node)} less than ${100 * DISK_SHARES.afterFirstCopy} % of its disk free`);
}
