import { create, NodeCopySchema, timestampFromMs, type NodeCopy } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import type { Machine, Presence } from './presence.js';

/** An agent has one heartbeat in progress at most, so only the second one is certain to be sent after a rival has asked. */
const PROVING_BEATS = 2;

/** A machine that has not called for this long is gone. Agents call every ten seconds, or more often. */
const GONE_MS = 30_000;

/** Machines that are remembered for one node. Further ones are refused anyway, but never named. */
const RIVALS_MAX = 32;

/** A machine that asks for the place of the one that has the node's session. */
interface Rival extends Machine {
  /** The holder when the machine asked, and the number of its heartbeats then. */
  seen: { readonly holder: Presence; readonly beats: number } | undefined;
  lastMs: number;
  /** By the wall clock. Set once the two have been seen to run at the same time. */
  copySinceMs: number | undefined;
  hasStopped: boolean;
}

export interface Now {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** Why a machine gets no session. */
export interface Denial {
  readonly error: SwarmError;
  /** False while it may be the node itself, whose earlier connection is half open. */
  readonly isCopy: boolean;
}

/**
 * Tells the copy of a machine from a node that has come back at another address. Both present the node's certificate
 * while its session looks alive, but only beside a copy do the heartbeats of that session continue.
 */
export class Copies {
  /** By node id. */
  readonly #rivals = new Map<string, Rival[]>();

  /** Undefined if the machine may have the node's session. */
  judge(nodeId: string, machine: Machine, holder: Presence | undefined, now: Now): Denial | undefined {
    const isContested = holder !== undefined && !isSame(holder.machine, machine);
    const denial = isContested ? deny(this.#rivalOf(nodeId, machine, now), holder, now) : undefined;
    if (denial === undefined) this.#keep(nodeId, (rival) => !isSame(rival, machine));
    return denial;
  }

  /** Notes a copy that knows what it is. It may have learnt that from an earlier leader. */
  report(nodeId: string, machine: Machine, now: Now): void {
    const rival = this.#rivalOf(nodeId, machine, now);
    rival.copySinceMs ??= now.wallMs;
    rival.hasStopped = true;
  }

  /** The copies that still call. */
  list(monotonicMs: number): readonly NodeCopy[] {
    return [...this.#rivals.keys()].flatMap((nodeId) =>
      this.#calling(nodeId, monotonicMs).flatMap(({ addr, hostname, hasStopped, copySinceMs }) =>
        copySinceMs === undefined
          ? []
          : [create(NodeCopySchema, { nodeId, addr, hostname, hasStopped, since: timestampFromMs(copySinceMs) })],
      ),
    );
  }

  #rivalOf(nodeId: string, machine: Machine, { monotonicMs }: Now): Rival {
    const rivals = this.#calling(nodeId, monotonicMs);
    const known = rivals.find((rival) => isSame(rival, machine));
    const rival = known ?? { ...machine, seen: undefined, lastMs: 0, copySinceMs: undefined, hasStopped: false };
    rival.lastMs = monotonicMs;
    if (known === undefined && rivals.length < RIVALS_MAX) this.#rivals.set(nodeId, [...rivals, rival]);
    return rival;
  }

  #calling(nodeId: string, monotonicMs: number): readonly Rival[] {
    return this.#keep(nodeId, ({ lastMs }) => monotonicMs - lastMs < GONE_MS);
  }

  #keep(nodeId: string, isKept: (rival: Rival) => boolean): readonly Rival[] {
    const rivals = this.#rivals.get(nodeId)?.filter(isKept) ?? [];
    if (rivals.length > 0) this.#rivals.set(nodeId, rivals);
    else this.#rivals.delete(nodeId);
    return rivals;
  }
}

function deny(rival: Rival, holder: Presence, now: Now): Denial | undefined {
  const { addr } = holder.machine;
  const isAlive = holder.isAlive(now.monotonicMs);
  if (rival.seen?.holder !== holder) rival.seen = { holder, beats: holder.beats };
  if (isAlive && holder.beats >= rival.seen.beats + PROVING_BEATS) {
    rival.copySinceMs ??= now.wallMs;
    const text = `this node is already running at ${addr}, and this machine has a copy of its state`;
    const remedy = 'To make it a node of its own, run "docker swarm leave" here, and join again';
    return { error: new SwarmError(Code.ALREADY_EXISTS, `${text}. ${remedy}`), isCopy: true };
  }
  // A known copy does not take over while the node merely restarts or reconnects.
  const isCopy = rival.copySinceMs !== undefined;
  if (!isAlive && !isCopy) return undefined;
  const text = `this node has a session from ${addr}: waiting to see whether that machine still runs`;
  return { error: new SwarmError(Code.UNAVAILABLE, text), isCopy };
}

/** A machine that reboots, or gets a new name, is back at once. */
function isSame(a: Machine, b: Machine): boolean {
  return a.addr === b.addr;
}
