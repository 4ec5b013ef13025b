import {
  Cleanup,
  CleanupOrderSchema,
  create,
  hasEnded,
  isDown,
  ListKeptResponseSchema,
  NodeStatus_State,
  PruneResultSchema,
  Prunes,
  type ListKeptRequest,
  type ListKeptResponse,
  type Node,
  type PruneNodeRequest,
  type PruneResult,
  type Service,
} from '../../../api/index.js';
import { Code, newId, SwarmError, type Component, type Random } from '../../../base/index.js';
import { AwaitedReports, type AgentRequests } from '../../../manager/agent-requests/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { isStock } from '../../../specs/node-programs.js';
import { by, runReconciler, type ReadTransaction, type Reconciler, type ReconcilerDeps } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { ImageNames, keepImagesMs } from '../model/index.js';
import { spared } from './spared.js';

/** How long to wait for a node's result of a prune. Removing many large images is slow. */
const PRUNE_MS = 30 * 60_000;

export interface CleanupDeps extends Pick<ReconcilerDeps, 'store' | 'clock' | 'log'> {
  readonly random: Random;
  readonly agents: AgentRequests;
  /** Returns the services in all stored revisions of stacks. Their images are kept for rollbacks. */
  readonly remembered: (tx: ReadTransaction) => readonly Service[];
}

/**
 * The leader's part of image cleanup. It tells agents how long to keep unneeded images, answers which images the swarm
 * still needs, and forwards `swarmctl node prune` to the node. Each agent decides itself what to remove.
 */
export class CleanupServer implements Component {
  readonly #results = new AwaitedReports<PruneResult | undefined>();
  /** The needed images, cached for one version of the store, because many agents ask at about the same time. */
  #needed: { readonly version: bigint; readonly names: ImageNames } | undefined;

  constructor(private readonly deps: CleanupDeps) {}

  services(): readonly BoundService[] {
    const prunes = bindService(Prunes, {
      listSpared: async (request, context) =>
        this.deps.store.view((tx) =>
          spared(tx, request, { nodeId: callingNode(context), needed: this.#neededNow(tx) }),
        ),
    });
    const cleanup = bindService(Cleanup, {
      pruneNode: (request, { signal }) => this.#prune(request, signal),
      listKept: async (request) => this.deps.store.view((tx) => this.#kept(tx, request)),
      reportPruned: async ({ orderId, result }, context) => {
        this.#results.take(callingNode(context), orderId, result);
        return {};
      },
    });
    return [cleanup, prunes];
  }

  /**
   * Announces the retention period of images (`--keep-images`) to the agents whenever it changes. During `swarmctl
   * cluster hold` it announces 0, which turns automatic cleanup off.
   */
  run(signal: AbortSignal): Promise<void> {
    const { store, agents } = this.deps;
    let announcedMs: number | undefined;
    const reconciler: Reconciler = {
      tables: ['cluster'],
      observe: () => undefined,
      act: async () => {
        const [cluster] = store.view((tx) => tx.find('cluster', by.all()));
        const keepMs = isHeld(cluster) ? 0 : keepImagesMs(cluster);
        const value = create(CleanupOrderSchema, { order: { case: 'keepMs', value: BigInt(keepMs) } });
        if (keepMs !== announcedMs) agents.announce('cleansUp', { case: 'cleanupOrder', value });
        announcedMs = keepMs;
        return undefined;
      },
    };
    return runReconciler(() => reconciler, this.deps, signal);
  }

  #kept(tx: ReadTransaction, { images }: ListKeptRequest): ListKeptResponse {
    const names = this.#neededNow(tx);
    const [cluster] = tx.find('cluster', by.all());
    return create(ListKeptResponseSchema, {
      imageIds: images.filter((image) => names.has(image)).map(({ id }) => id),
      keepMs: BigInt(keepImagesMs(cluster)),
      held: isHeld(cluster),
    });
  }

  #neededNow(tx: ReadTransaction): ImageNames {
    const { version } = this.deps.store;
    if (this.#needed?.version !== version) this.#needed = { version, names: this.#neededIn(tx) };
    return this.#needed.names;
  }

  #neededIn(tx: ReadTransaction): ImageNames {
    const services = tx.find('service', by.all());
    // Also keep the images of the live tasks of unfinished updates. After two such updates, a task may run an image
    // that neither the spec nor the previous spec names, and its replacement may need that image on another node.
    const behind = services
      .filter(({ updateStatus }) => updateStatus !== undefined && updateStatus.completedAt === undefined)
      .flatMap(({ id }) => tx.find('task', by.service(id)))
      .filter((task) => !hasEnded(task));
    return new ImageNames([
      ...[...services, ...this.deps.remembered(tx)].flatMap(({ spec, previousSpec }) => [
        spec?.task,
        previousSpec?.task,
      ]),
      ...behind.map(({ spec }) => spec),
    ]);
  }

  async #prune({ nodeId, dryRun, foreign, preview }: PruneNodeRequest, signal: AbortSignal): Promise<PruneResult> {
    const { store, clock, random, agents } = this.deps;
    const node = store.view((tx) => tx.get('node', nodeId));
    if (node === undefined) throw new SwarmError(Code.NOT_FOUND, `node ${nodeId} not found`);
    const listener = agents.listener(nodeId, 'cleansUp');
    if (listener === undefined) return notAsked(node);
    const id = newId(random);
    const value = create(CleanupOrderSchema, { order: { case: 'prune', value: { id, dryRun, foreign, preview } } });
    const canStillCome = (): boolean => this.#isUp(nodeId) && agents.listener(nodeId, 'cleansUp') === listener;
    const question = { id, request: { case: 'cleanupOrder', value }, timeoutMs: PRUNE_MS, canStillCome } as const;
    const result = await this.#results.ask(listener, question, clock, signal);
    return result ?? create(PruneResultSchema, { errors: ['it did not report what it has done: try again'] });
  }

  #isUp(nodeId: string): boolean {
    return this.deps.store.view((tx) => tx.get('node', nodeId))?.status?.state === NodeStatus_State.READY;
  }
}

/** The result for a node to which no prune order can be sent, with the reason. */
function notAsked(node: Node): PruneResult {
  const skip = (skipped: string): PruneResult => create(PruneResultSchema, { skipped });
  if (isDown(node)) return skip('it is down');
  if (isStock(node)) return skip('it runs stock Docker; run docker image prune --all there');
  if (node.description !== undefined && !hasAbility(node, CONTAINERS_ABILITY))
    return skip('it runs processes, and has no images');
  return create(PruneResultSchema, { errors: ['it has no session with the leader at the moment: try again'] });
}
