import { networkName, stackOf, type Network, type NetworkAttachmentConfig, type Task } from '../../api/index.js';
import { SetMap } from '../../base/index.js';
import {
  addressesSparedByPreviews,
  previewAddressesMax,
  previewOfTask,
  previewWords,
} from '../../specs/preview-tasks.js';
import type { ReadTransaction } from '../../store/index.js';
import type { ClusterNetworks } from './cnm/cluster-networks.js';
import { networkOfAddress, PREVIEW_SHARE, waiting, type Waiting } from './outcome.js';

/**
 * Keeps the tasks of previews within their share of the proxy's network. Admission refuses too many replicas, but it
 * does not see the additional tasks of an update or of a new node, nor what an earlier release has accepted.
 */
export class PreviewAddresses {
  /** The ids of tasks, by the id of the network in which they have an address. */
  readonly #holders = new SetMap<string, string>();
  /** The name of the preview, by the id of its task. */
  readonly #previews = new Map<string, string>();

  constructor(private readonly networks: Pick<ClusterNetworks, 'usageOf'>) {}

  /** Notes the addresses of a task, if it is a preview's. */
  hold(task: Task): void {
    const preview = previewOfTask(task);
    if (preview === undefined) return;
    for (const { network } of task.networks) {
      if (network === undefined || !isShared(network)) continue;
      this.#holders.add(network.id, task.id);
      this.#previews.set(task.id, preview);
    }
  }

  /** Returns whether the task had a part of the share. */
  release(taskId: string): boolean {
    if (!this.#previews.delete(taskId)) return false;
    for (const networkId of this.#holders.keys()) this.#holders.delete(networkId, taskId);
    return true;
  }

  /** Why a task of a preview with these networks gets no addresses now; undefined if it may have them. */
  obstacle(tx: ReadTransaction, configs: readonly NetworkAttachmentConfig[]): Waiting | undefined {
    const network = configs.flatMap(({ target }) => tx.get('network', target) ?? []).findLast(isShared);
    const usage = network && this.networks.usageOf(network.id);
    if (network === undefined || usage === undefined) return undefined;
    const free = usage.reduce((sum, { available }) => sum + Number(available), 0);
    const subnetSize = usage.reduce((sum, { inUse }) => sum + Number(inUse), free);
    const name = networkName(network);
    if (this.#holders.get(network.id).size >= previewAddressesMax(subnetSize))
      return waiting(`previews have used up their share of the addresses in network ${name}`, PREVIEW_SHARE);
    if (free <= addressesSparedByPreviews(subnetSize))
      return waiting(`the last addresses in network ${name} are not for previews`, PREVIEW_SHARE);
    return undefined;
  }

  /** The reason why a task waits, with the previews that hold what it waits for. */
  explain({ reason, cause }: Waiting): string {
    const holders = [...this.#holders.get(networkOfAddress(cause) ?? '')];
    const names = [...new Set(holders.flatMap((id) => this.#previews.get(id) ?? []))];
    return names.length === 0 ? reason : `${reason}; some are held by ${previewWords(names)}`;
  }
}

/** A preview can join only its own networks, which carry its name as their stack, and the proxy's. */
function isShared(network: Network): boolean {
  return stackOf(network.spec) === undefined;
}
