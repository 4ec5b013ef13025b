import {
  isOverlayNetwork,
  TaskState,
  taskState,
  type AssignmentChange,
  type NetworkAttachment,
} from '../../api/index.js';
import { sleep, type Clock } from '../../base/index.js';
import type { Store } from '../../store/index.js';

/** A stock manager collects assignments for this long, which gives the node's addresses the same lead. */
const LEAD_MS = 100;

/**
 * Lets assignments wait for the node's own addresses, which travel on the session stream. A stock engine
 * waits for them before it starts a task of a service. But if it lacks one, it fails to attach a container to that
 * network.
 */
export class AddressWait {
  /** The node's addresses at the start of the last wait. */
  #waitedFor: readonly NetworkAttachment[] = [];

  constructor(
    private readonly nodeId: string,
    private readonly deps: { readonly store: Store; readonly clock: Clock },
    private readonly signal: AbortSignal,
  ) {}

  /** Resolves with the changes when they may be sent. */
  async before(changes: AssignmentChange[]): Promise<AssignmentChange[]> {
    if (this.#isNeeded(changes)) await sleep(this.deps.clock, LEAD_MS, this.signal);
    return changes;
  }

  #isNeeded(changes: readonly AssignmentChange[]): boolean {
    const networkIds = changes.flatMap(networksToJoin);
    if (networkIds.length === 0) return false;
    const present = this.deps.store.view((tx) => tx.get('node', this.nodeId))?.attachments ?? [];
    // By identity: a node that left a network and joins it again may get the same address.
    const arrived = present.filter((attachment) => this.#waitedFor.includes(attachment));
    if (networkIds.every((id) => arrived.some(({ network }) => network?.id === id))) return false;
    this.#waitedFor = present;
    return true;
  }
}

/** The overlay networks of a new attachment; none for any other change. */
function networksToJoin({ assignment }: AssignmentChange): readonly string[] {
  const task = assignment?.item.case === 'task' ? assignment.item.value : undefined;
  if (task?.spec?.runtime.case !== 'attachment' || taskState(task) !== TaskState.ASSIGNED) return [];
  return task.networks.flatMap(({ network }) => (network && isOverlayNetwork(network) ? [network.id] : []));
}
