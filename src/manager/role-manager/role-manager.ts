import { NodeRole, type Node } from '../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  orAborted,
  runTogether,
  WakeUp,
  within,
  type Clock,
  type Component,
  type Logger,
} from '../../base/index.js';
import type { GroupMember, RaftGroup } from '../../consensus/group/index.js';
import { by, type ObjectEvent, type Store, type Subscription } from '../../store/index.js';
import { leavingMembers, nextMembershipStep, reconciledNode, type MembershipStep } from './decide.js';

/** Wait before a failed or postponed change is retried, in ms. Source: SwarmKit. */
const RETRY_MS = 5_000;

/** Timeout for a removal, in ms. Source: SwarmKit. */
const REMOVAL_TIMEOUT_MS = 5_000;

/** Timeout for a transfer of leadership, in ms. A stock member may need its whole election timeout for it. */
const TRANSFER_TIMEOUT_MS = 15_000;

/** Nodes written in one transaction: half of what one may contain. */
const NODES_PER_TRANSACTION_MAX = 100;

export interface RoleManagerDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  readonly group: RaftGroup;
}

/**
 * Gives nodes the role that their spec asks for. A promoted node gets its role at once, and joins the Raft group by
 * itself. A demoted one leaves the group before it becomes a worker. A member whose node object is gone leaves, too.
 * Also keeps the status of every manager in its node object.
 */
export class RoleManager implements Component {
  readonly #deps: RoleManagerDeps;
  readonly #changed = new WakeUp();
  /** Nodes to check besides the managers. */
  #noted = new Set<string>();
  /** The change of the membership in progress; only one at a time. */
  #step: Promise<void> | undefined;
  /** The last attempt. While the situation is the same, the next one must wait until this time. */
  #attempt: { readonly signature: string; readonly againAtMs: number } | undefined;

  constructor(deps: RoleManagerDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'role-manager' }) };
  }

  /** Runs until the signal aborts. Only the leader runs it. */
  async run(signal: AbortSignal): Promise<void> {
    using _group = this.#deps.group.subscribe(() => this.#changed.notify());
    try {
      for (;;) await this.#follow(signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.#step;
    }
  }

  /** Returns when events were missed, so that the caller starts again. */
  async #follow(signal: AbortSignal): Promise<void> {
    const [noted, subscription] = this.#deps.store.viewAndWatch(
      (tx) =>
        tx
          .find('node', by.all())
          .filter(needsCheck)
          .map(({ id }) => id),
      { tables: ['node'], commits: false, filter: concernsRole },
    );
    using events = subscription;
    for (const id of noted) this.#noted.add(id);
    try {
      await runTogether(signal, [(inner) => this.#watch(events, inner), (inner) => this.#reconcileAll(inner)]);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
    }
  }

  async #watch(events: Subscription, signal: AbortSignal): Promise<void> {
    for (;;) {
      for (const event of await events.next(signal)) {
        if (event.kind !== 'commit') this.#noted.add(event.object.id);
      }
      this.#changed.notify();
    }
  }

  async #reconcileAll(signal: AbortSignal): Promise<void> {
    const { clock, group } = this.#deps;
    for (;;) {
      const writeAgainAtMs = group.status().isLeading ? await this.#writeNodes(signal) : undefined;
      const stepAgainAtMs = group.status().isLeading ? this.#changeMembership(signal) : undefined;
      await this.#changed.waitUntil(clock, earliest(writeAgainAtMs, stepAgainAtMs), signal);
    }
  }

  /** Writes roles and manager status. Returns when to try again after a failure. */
  async #writeNodes(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock, log } = this.#deps;
    const noted = this.#noted;
    this.#noted = new Set();
    const ids = this.#nodesToWrite(noted);
    try {
      for (let at = 0; at < ids.length; at += NODES_PER_TRANSACTION_MAX) {
        const some = ids.slice(at, at + NODES_PER_TRANSACTION_MAX);
        await orAborted(this.#write(some), signal);
      }
      return undefined;
    } catch (error) {
      for (const id of noted) this.#noted.add(id);
      signal.throwIfAborted();
      log.warn(
        { error: errorText(error), store_version: store.version.toString() },
        'cannot store changed roles, will retry',
      );
      return clock.monotonicMs() + RETRY_MS;
    }
  }

  #nodesToWrite(noted: ReadonlySet<string>): readonly string[] {
    const reconcile = this.#reconciler();
    return this.#deps.store.view((tx) => {
      const ids = new Set(noted);
      for (const { id } of tx.find('node', by.role(NodeRole.MANAGER))) ids.add(id);
      for (const { nodeId } of this.#deps.group.status().members) ids.add(nodeId);
      const nodes = [...ids].sort().flatMap((id) => tx.get('node', id) ?? []);
      return nodes.filter((node) => reconcile(node) !== node).map(({ id }) => id);
    });
  }

  async #write(ids: readonly string[]): Promise<void> {
    const changed = await this.#deps.store.update((tx) => {
      const reconcile = this.#reconciler();
      return ids.flatMap((id) => {
        const old = tx.get('node', id);
        const node = old === undefined ? undefined : reconcile(old);
        if (node === undefined || node === old) return [];
        tx.update('node', node);
        return old?.role === node.role ? [] : [node];
      });
    });
    for (const { id, role } of changed) {
      this.#deps.log.info({ 'node.id': id }, role === NodeRole.MANAGER ? 'node is promoted' : 'node is demoted');
    }
  }

  #reconciler(): (node: Node) => Node {
    const status = this.#deps.group.status();
    const members = new Map(status.members.map((member) => [member.nodeId, member]));
    return (node) => reconciledNode(node, members.get(node.id), status);
  }

  /** Starts the next change of the membership, if one is due. Returns when to check again. */
  #changeMembership(signal: AbortSignal): number | undefined {
    const { clock, group, store, log } = this.#deps;
    if (this.#step !== undefined) return undefined;
    const status = group.status();
    const nodes = store.view(
      (tx) =>
        new Map(status.members.flatMap(({ nodeId }) => tx.get('node', nodeId) ?? []).map((node) => [node.id, node])),
    );
    const view = {
      status,
      node: (nodeId: string) => nodes.get(nodeId),
      canRemoveMember: (raftId: bigint) => group.canRemoveMember(raftId),
    };
    const step = nextMembershipStep(view);
    if (step.kind === 'none') return undefined;
    const nowMs = clock.monotonicMs();
    if (step.kind === 'postponed') {
      log.debug({}, 'a member cannot be removed now: the quorum would be lost');
      return nowMs + RETRY_MS;
    }
    const signature = signatureOf(status.members, leavingMembers(view));
    if (this.#attempt?.signature === signature && nowMs < this.#attempt.againAtMs) return this.#attempt.againAtMs;
    this.#attempt = { signature, againAtMs: nowMs + RETRY_MS };
    this.#step = this.#perform(step, signal).finally(() => {
      this.#step = undefined;
      this.#changed.notify();
    });
    return undefined;
  }

  /** Never rejects: failed changes are tried again. */
  async #perform(
    step: Extract<MembershipStep, { readonly kind: 'remove' | 'transfer' }>,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, group, log } = this.#deps;
    try {
      if (step.kind === 'transfer') {
        log.info({}, 'this manager is demoted: transferring its leadership');
        await within(clock, TRANSFER_TIMEOUT_MS, signal, (inner) => group.transferLeadership(inner, step.to));
        return;
      }
      const { raftId, nodeId } = step.member;
      await within(clock, REMOVAL_TIMEOUT_MS, signal, (inner) => group.removeMember(raftId, inner));
      log.info({ 'node.id': nodeId, 'raft.id': raftId.toString(16) }, 'removed a member from the Raft group');
    } catch (error) {
      if (!signal.aborted) log.warn({ error: errorText(error) }, 'cannot change the Raft membership, will retry');
    }
  }
}

/** Whether to check a node even if it is neither a manager nor a member. */
function needsCheck(node: Node): boolean {
  return node.role !== (node.spec?.desiredRole ?? NodeRole.WORKER) || node.managerStatus !== undefined;
}

function concernsRole(event: ObjectEvent): boolean {
  if (event.table !== 'node' || event.kind !== 'update') return true;
  const { object, oldObject } = event;
  return (
    object.role !== oldObject.role ||
    object.spec?.desiredRole !== oldObject.spec?.desiredRole ||
    object.managerStatus !== oldObject.managerStatus
  );
}

/** Describes the situation of an attempt. While it stays the same, an immediate retry is useless. */
function signatureOf(members: readonly GroupMember[], leaving: readonly GroupMember[]): string {
  const all = members.map(({ raftId, reachable }) => `${raftId.toString(16)}${reachable ? '+' : '-'}`);
  return [...all, '|', ...leaving.map(({ raftId }) => raftId.toString(16))].join(' ');
}

function earliest(a: number | undefined, b: number | undefined): number | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return Math.min(a, b);
}
