import { create, InventoryQuerySchema, type Finding, type PortHolder } from '../../../api/index.js';
import { delayOnGrid, sleep, type Clock, type Component } from '../../../base/index.js';
import type { AgentRequests, Listener } from '../../../manager/agent-requests/index.js';
import type { Store } from '../../../store/index.js';
import type { InventoryServer } from './inventory-server.js';
import { heldPortFindings, watchedPorts, type WatchedNode } from './port-findings.js';

const PERIOD_MS = 10_000;
/**
 * How long a node's answer that all ports are free is reused. It reserves the free ports of the mesh, so that seldom
 * changes.
 */
const FREE_MS = 5 * 60_000;

interface PortWatchDeps {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Clock;
  readonly agents: AgentRequests;
  readonly inventory: Pick<InventoryServer, 'ask'>;
}

interface Answer {
  /** The session that gave the answer. A new one may follow a reboot, after which another program may hold the port. */
  readonly listener: Listener | undefined;
  readonly key: string;
  readonly untilMs: number;
  readonly holders: readonly PortHolder[];
}

/** Finds published ports that something else holds, as after a deployment with the docker command. The leader runs it. */
export class PortWatch implements Component {
  findings: readonly Finding[] = [];

  constructor(private readonly deps: PortWatchDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    try {
      for (let answers = new Map<string, Answer>(); ; ) {
        await sleep(clock, delayOnGrid(clock, PERIOD_MS), signal);
        const watched = store.view(watchedPorts);
        const asked = watched.map(
          async (one) => [one.node.id, await this.#renew(one, answers.get(one.node.id), signal)] as const,
        );
        answers = new Map(await Promise.all(asked));
        this.findings = watched.flatMap((one) =>
          heldPortFindings(one, answers.get(one.node.id)?.holders ?? [], clock.nowMs()),
        );
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.findings = [];
    }
  }

  async #renew({ node, uses, key }: WatchedNode, last: Answer | undefined, signal: AbortSignal): Promise<Answer> {
    const { clock, agents, inventory } = this.deps;
    const listener = agents.listener(node.id, 'takesInventory');
    if (last?.key === key && last.listener === listener && clock.monotonicMs() < last.untilMs) return last;
    const unknown = { listener, key, untilMs: 0, holders: last?.holders ?? [] };
    if (listener === undefined) return unknown;
    const query = create(InventoryQuerySchema, { ports: uses.flatMap(({ ports }) => ports) });
    const answer = await inventory.ask(node, query, signal);
    if (answer.unanswered !== '') return unknown;
    // A socket whose process the node cannot see may be the swarm's own reservation.
    const holders = answer.holders.filter(({ container, program }) => container !== '' || program !== '');
    return { listener, key, holders, untilMs: holders.length > 0 ? 0 : clock.monotonicMs() + FREE_MS };
  }
}
