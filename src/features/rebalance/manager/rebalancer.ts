import { acceptsTasks, type Service, type Task } from '../../../api/index.js';
import {
  instantOf,
  WakeUp,
  type Clock,
  type Component,
  type Instant,
  type Isolation,
  type Logger,
  type Pace,
  type Random,
} from '../../../base/index.js';
import { GROUP_LABEL, movedFrom } from '../../../specs/labels.js';
import { isLive } from '../../../specs/replicas.js';
import {
  by,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
} from '../../../store/index.js';
import { immovableReason, isReplacement, moveLimit, movesOnJoin } from './move-rules.js';
import { Moves } from './moves.js';
import { planSpread, type SpreadMove } from './spread.js';
import { Strays } from './strays.js';

/** How long a node must be ready before tasks move to it, so that nodes that come and go get none. */
const JOIN_SETTLE_MS = 30_000;

/** What the rebalancer needs from the scheduler: whether a node would accept one more such task. */
export interface Placement {
  fitOf(task: Task): (nodeId: string) => boolean;
}

/** The scheduler avoids nodes on which a service fails, so the tasks of a crashing one may never get even. */
const MOVES_PER_REPLICA_MAX = 2;

/** A plan reads all tasks of the service. So it is made for this share of the replicas, and not for each move. */
const PLANNED_SHARE = 1 / 20;

interface Request extends RebalanceOptions {
  /** The moves that it has begun. */
  begun: number;
  /** The rest of its last plan, with the next move last. */
  planned: SpreadMove[];
}

export interface RebalancerDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly placement: Placement;
}

export interface RebalanceOptions {
  /** Maximum number of moves at the same time; 0: as the service's update config says. */
  readonly budget: number;
}

/**
 * Moves tasks safely between nodes: away from nodes to drain, to their group, and to spread a service better. It
 * creates the new task first, and stops the old one when the new one runs or is ready to. The store holds the whole
 * state of the moves, so a new leader continues them. Only requests to spread a service are lost.
 */
export class Rebalancer implements Component {
  readonly #deps: RebalancerDeps;
  readonly #wakeUp = new WakeUp();
  readonly #requests = new Map<string, Request>();
  readonly #readyNodes = new Set<string>();
  #spreadAtMs: number | undefined;
  #moves: Moves;

  constructor(deps: RebalancerDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'rebalancer' }) };
    this.#moves = new Moves(this.#deps);
  }

  /** Starts to spread the service's tasks evenly. Returns at once. */
  request(serviceId: string, desired: RebalanceOptions): void {
    this.#requests.set(serviceId, { ...desired, begun: 0, planned: [] });
    this.#wakeUp.notify();
  }

  /** Why the service's tasks cannot be moved now; undefined when they can. */
  obstacle(service: Service): string | undefined {
    const group = service.spec?.annotations?.labels[GROUP_LABEL];
    return (
      immovableReason(service) ?? (group === undefined ? undefined : `it runs on one node with its group ${group}`)
    );
  }

  /** The moves that would spread the service evenly. Calls `fits` again for each move. */
  plan(
    tx: ReadTransaction,
    service: Service,
    fits: (nodeId: string) => boolean,
  ): Generator<SpreadMove, void, undefined> {
    const tasks = tx.find('task', by.service(service.id)).filter((task) => isLive(task) && task.nodeId !== '');
    const leaving = new Set(tasks.filter(isReplacement).map(movedFrom));
    const counted = tasks
      .filter((task) => !leaving.has(task.id))
      .map((task) => ({ task, movable: this.#moves.isMovable(tx, task, service) }));
    return planSpread(service, tx.find('node', by.all()), counted, fits);
  }

  run(signal: AbortSignal): Promise<void> {
    this.#requests.clear();
    this.#spreadAtMs = undefined;
    return runReconciler((tx) => this.#begin(tx), { ...this.#deps, wakeUp: this.#wakeUp }, signal);
  }

  #begin(tx: ReadTransaction): Reconciler {
    this.#moves = new Moves(this.#deps);
    this.#readyNodes.clear();
    for (const node of tx.find('node', by.all())) {
      this.#moves.observeNode(node);
      if (acceptsTasks(node)) this.#readyNodes.add(node.id);
    }
    const now = instantOf(this.#deps.clock);
    for (const task of tx.find('task', by.all())) this.#moves.observeTask(task, now);
    const strays = new Strays(tx);
    return {
      tables: ['task', 'node', 'service', 'cluster'],
      filter: (event) => this.#concerns(event) || strays.concerns(event),
      observe: (event) => {
        strays.observe(event);
        this.#observe(event);
      },
      act: (pace, isolation) => this.#act(strays, pace, isolation),
    };
  }

  #concerns(event: ObjectEvent): boolean {
    switch (event.table) {
      case 'node':
        return true;
      case 'task':
        return this.#moves.concerns(event.object);
      case 'service':
      case 'cluster':
        return this.#moves.isBusy || this.#requests.size > 0;
      default:
        return false;
    }
  }

  #observe(event: ObjectEvent): void {
    if (event.table === 'task') this.#moves.observeTask(event.object, instantOf(this.#deps.clock));
    else for (const request of this.#requests.values()) request.planned = [];
    if (event.table !== 'node') return;
    const node = event.object;
    if (event.kind === 'remove') {
      this.#moves.forgetNode(node.id);
      this.#readyNodes.delete(node.id);
      return;
    }
    this.#moves.observeNode(node);
    if (!acceptsTasks(node)) this.#readyNodes.delete(node.id);
    else if (!this.#readyNodes.has(node.id)) {
      this.#readyNodes.add(node.id);
      this.#spreadAtMs = this.#deps.clock.monotonicMs() + JOIN_SETTLE_MS;
    }
  }

  /** Takes all steps that are possible now. Returns when to check again even if nothing changes. */
  async #act(strays: Strays, pace: Pace, isolation: Isolation): Promise<number | undefined> {
    const { store, clock } = this.#deps;
    const now = instantOf(clock);
    this.#requestAfterJoin(now.monotonicMs);
    const apart = store.view((tx) => strays.find(tx));
    if (this.#moves.isBusy || this.#requests.size + apart.length > 0) {
      await store.batch(async (batch) => {
        await this.#moves.advance(batch, now, pace);
        for (const { task, service } of apart)
          isolation.run(task.id, () => batch.update((tx) => this.#gather(tx, task.id, service.id, now)));
        for (const [serviceId, request] of this.#requests) {
          const hasMore = isolation.run(serviceId, () =>
            batch.update((tx) => this.#spread(tx, serviceId, request, now)),
          );
          if (hasMore === false) this.#requests.delete(serviceId);
          if (pace.isDue()) await pace.rest();
        }
      });
    }
    const times = [this.#spreadAtMs, this.#moves.wakeAtMs(now)].filter((time) => time !== undefined);
    return times.length === 0 ? undefined : Math.min(...times);
  }

  #requestAfterJoin(monotonicMs: number): void {
    if (this.#spreadAtMs === undefined || this.#spreadAtMs > monotonicMs) return;
    this.#spreadAtMs = undefined;
    this.#deps.store.view((tx) => {
      const [cluster] = tx.find('cluster', by.all());
      for (const service of tx.find('service', by.all())) {
        if (movesOnJoin(service, cluster) && !this.#requests.has(service.id))
          this.#requests.set(service.id, { budget: 0, begun: 0, planned: [] });
      }
    });
  }

  #gather(tx: Parameters<Moves['begin']>[0], taskId: string, serviceId: string, now: Instant): void {
    const task = tx.get('task', taskId);
    const service = tx.get('service', serviceId);
    if (task !== undefined && service !== undefined)
      this.#moves.begin(tx, task, service, { reason: 'rebalance', budget: 0, now });
  }

  /** Starts as many moves of the service as are allowed. Returns whether more may follow. */
  #spread(tx: Parameters<Moves['begin']>[0], serviceId: string, request: Request, now: Instant): boolean {
    const service = tx.get('service', serviceId);
    if (service === undefined || service.spec?.mode.case !== 'replicated') return false;
    if (immovableReason(service) !== undefined) return service.updateStatus !== undefined;
    const replicas = Number(service.spec.mode.value.replicas);
    if (request.begun >= MOVES_PER_REPLICA_MAX * replicas) return false;
    const underWay = this.#moves.ofService(serviceId);
    const freeCount = moveLimit(service, request.budget) - underWay.length;
    // While new tasks have no node, it is unknown how the tasks will be spread after their moves.
    if (freeCount <= 0 || underWay.some((replacement) => replacement.nodeId === '')) return true;
    const next = (): Task | undefined => this.#nextToMove(tx, service, request.planned);
    if (next() === undefined)
      request.planned = this.#firstMoves(tx, service, Math.max(freeCount, replicas * PLANNED_SHARE)).toReversed();
    let begun = 0;
    for (let task = next(); task !== undefined; task = next()) {
      if (!this.#moves.begin(tx, task, service, { reason: 'rebalance', budget: request.budget, now })) break;
      begun += 1;
    }
    request.begun += begun;
    return begun + underWay.length > 0;
  }

  #firstMoves(tx: ReadTransaction, service: Service, count: number): readonly SpreadMove[] {
    const [sample] = tx.find('task', by.service(service.id));
    if (sample === undefined) return [];
    const moves: SpreadMove[] = [];
    for (const move of this.plan(tx, service, this.#deps.placement.fitOf(sample))) if (moves.push(move) >= count) break;
    return moves;
  }

  /** The task of the next planned move. Drops the moves that have begun, or are no longer possible. */
  #nextToMove(tx: ReadTransaction, service: Service, planned: SpreadMove[]): Task | undefined {
    for (let move = planned.at(-1); move !== undefined; move = planned.at(-1)) {
      const task = tx.get('task', move.task.id);
      if (task && this.#moves.isMovable(tx, task, service) && this.#deps.placement.fitOf(task)(move.toNodeId))
        return task;
      planned.pop();
    }
    return undefined;
  }
}
