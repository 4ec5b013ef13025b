import {
  create,
  Inventory,
  InventoryOrderSchema,
  isDown,
  NodeInventorySchema,
  nodeName,
  type InventoryQuery,
  type Node,
  type NodeInventory,
} from '../../../api/index.js';
import { compareTexts, sleep, type Clock } from '../../../base/index.js';
import { AwaitedReports, type AgentRequests } from '../../../manager/agent-requests/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import { isStock } from '../../../specs/node-programs.js';
import { by, type Store } from '../../../store/index.js';

/** The timeout for a node's answer. It is short because a user waits for the slowest node. */
const ANSWER_MS = 5_000;
const REGISTRY_ANSWER_MS = 10_000;
/** How often to check for the session of a node that has none yet, as after an election. */
const SESSION_POLL_MS = 100;

interface InventoryDeps {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Clock;
  readonly agents: AgentRequests;
}

/** Asks the nodes what they have besides tasks. */
export class InventoryServer {
  readonly #reports = new AwaitedReports<NodeInventory | undefined>();
  #orders = 0;

  constructor(private readonly deps: InventoryDeps) {}

  service(): BoundService {
    return bindService(Inventory, {
      listInventory: async (query, { signal }) => ({ nodes: await this.list(query, signal) }),
      reportInventory: async ({ orderId, inventory }, context) => {
        this.#reports.take(callingNode(context), orderId, inventory);
        return {};
      },
    });
  }

  /** Has an entry for every node, in the order of their names. */
  async list(query: InventoryQuery, signal: AbortSignal): Promise<NodeInventory[]> {
    const nodes = this.deps.store
      .view((tx) => tx.find('node', by.all()))
      .filter(({ id }) => query.nodeIds.length === 0 || query.nodeIds.includes(id));
    const entries = nodes.map(async (node) => ({
      ...(await this.ask(node, { ...query, nodeIds: [] }, signal)),
      nodeId: node.id,
      hostname: nodeName(node),
    }));
    return (await Promise.all(entries)).sort((a, b) => compareTexts(a.hostname, b.hostname));
  }

  async ask(node: Node, query: InventoryQuery, signal: AbortSignal): Promise<NodeInventory> {
    const { clock, agents } = this.deps;
    if (isDown(node)) return unanswered('it is down');
    const answerMs = query.image === '' ? ANSWER_MS : REGISTRY_ANSWER_MS;
    const untilMs = clock.monotonicMs() + answerMs;
    while (clock.monotonicMs() < untilMs) {
      const listener = agents.listener(node.id, 'takesInventory');
      if (listener === undefined) {
        if (isStock(node)) return unanswered('it runs stock Docker');
        await sleep(clock, SESSION_POLL_MS, signal);
        continue;
      }
      const value = create(InventoryOrderSchema, { id: `${clock.nowMs()}-${++this.#orders}`, query });
      const question = {
        id: value.id,
        request: { case: 'inventoryOrder', value } as const,
        timeoutMs: untilMs - clock.monotonicMs(),
        canStillCome: () => agents.listener(node.id, 'takesInventory') === listener,
      };
      const report = await this.#reports.ask(listener, question, clock, signal);
      if (report !== undefined) return report;
    }
    return unanswered(`it has not answered within ${answerMs / 1_000} seconds`);
  }
}

function unanswered(reason: string): NodeInventory {
  return create(NodeInventorySchema, { unanswered: reason });
}
