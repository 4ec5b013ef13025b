import { gossip as wire } from '../api/index.js';
import { orAborted, sleep, WakeUp, within, type Clock } from '../base/index.js';
import type { Background } from './background.js';
import type { Budget } from './budget.js';
import { hasAdditions, type GossipMember, type Members } from './members.js';
import type { Rest } from './rest.js';
import type { Silence } from './silence.js';
import type { Syncer } from './syncer.js';
import { enveloped, PAYLOAD_BYTES_MAX } from './table-messages.js';
import type { Tables } from './tables.js';
import type { Teller } from './teller.js';

/**
 * Wait before a participant that has not confirmed is asked again. It grows by a share of the time waited so far,
 * and for each further one that has not confirmed: many are late, but few lose a datagram.
 */
const REPEAT_MS = 100;
const REPEAT_GROWTH = 0.25;
const REPEAT_EACH_MS = 25;
/** When the callers have given up, a calm node keeps asking, but with this as its least wait. Others rely on that. */
const UNAWAITED_MS = 3_000;
/** After this time, a few that have not confirmed are checked. Their watchers may reach them, and this node not. */
const CHECK_MS = 300;
const CHECKED_MAX = 3;
/** Pause after requests, in which further calls gather. */
const GATHER_MS = 10;
/** Maximum wait for this node to act on entries. A repeated request starts a new wait. */
const APPLY_TIMEOUT_MS = 5_000;

interface Call {
  /** Lamport time of the call. A confirmation of that time or a later one answers it. */
  readonly time: bigint;
  readonly resolve: (isConfirmed: boolean) => void;
}

/** The open calls about one network. */
interface Round {
  readonly calls: Set<Call>;
  /** Time of the latest call, and of the latest request. */
  time: bigint;
  askedTime: bigint;
  /** Requests carry the changes after this time. */
  sinceTime: bigint;
  /** When the latest call was first and last sent. */
  firstMs: number;
  lastMs: number;
  readonly confirmed: Map<string, bigint>;
  /** Whether some participants may lack the entries. */
  isOpen: boolean;
}

export interface ConfirmerDeps {
  readonly clock: Clock;
  readonly budget: Budget;
  readonly rest: Rest;
  readonly members: Members;
  readonly tables: Tables;
  readonly teller: Teller;
  readonly silence: Silence;
  readonly syncer: Syncer;
  readonly background: Background;
  readonly applied: (networkId: string, signal: AbortSignal) => Promise<void>;
}

/**
 * Asks the participants of a network to confirm this node's entries, and answers such requests. A request carries the
 * latest changes and a digest of all entries, by which a receiver notices that it lacks earlier ones.
 */
export class Confirmer {
  readonly #rounds = new Map<string, Round>();
  /** The latest request that was accepted, by node and then by network. */
  readonly #accepted = new Map<string, Map<string, { readonly time: bigint; isApplied: boolean }>>();
  readonly #wakeUp = new WakeUp();
  #hasEnded = false;

  constructor(private readonly deps: ConfirmerDeps) {}

  async confirm(networkId: string, signal: AbortSignal): Promise<boolean> {
    signal.throwIfAborted();
    if (this.#hasEnded || !this.deps.tables.attachments.takesPart(networkId)) return false;
    const round = this.#rounds.get(networkId) ?? newRound();
    this.#rounds.set(networkId, round);
    const time = this.deps.tables.nextTime();
    [round.time, round.isOpen] = [time, true];
    const result = new Promise<boolean>((resolve) => round.calls.add({ time, resolve }));
    this.#wakeUp.notify();
    try {
      return await orAborted(result, signal);
    } finally {
      for (const call of round.calls) if (call.time === time) round.calls.delete(call);
      if (time > round.sinceTime && time <= round.askedTime) round.sinceTime = time;
    }
  }

  onConfirmation({ nodeName, networkId, time }: wire.Confirmation): void {
    const confirmed = this.#rounds.get(networkId)?.confirmed;
    if (time > (confirmed?.get(nodeName) ?? 0n)) confirmed?.set(nodeName, time);
    this.#wakeUp.notify();
  }

  onRequest({ nodeName, networkId, time, digest, events }: wire.ConfirmRequest): void {
    const { clock, members, tables, teller, syncer, background, applied } = this.deps;
    const member = members.other(nodeName);
    if (member === undefined) return;
    // Stock engines get no requests.
    const spread = members.others().every(hasAdditions) ? 'confirmed' : 'known';
    for (const event of events) tables.receive(event, spread);
    const fields = { nodeName: members.me.name, networkId, time };
    const answer = (): void =>
      teller.sendPayload([member], enveloped(wire.MessageType.CONFIRMATION, wire.ConfirmationSchema, fields));
    const accepted = this.#accepted.get(nodeName) ?? new Map<string, { time: bigint; isApplied: boolean }>();
    const latest = accepted.get(networkId);
    if (!tables.attachments.takesPart(networkId)) answer();
    else if (latest !== undefined && latest.time >= time) {
      if (latest.isApplied) answer();
    } else if (tables.digest(networkId, nodeName) !== digest) syncer.repeat(nodeName, networkId);
    else {
      const request = { time, isApplied: false };
      this.#accepted.set(nodeName, accepted.set(networkId, request));
      background.start(async (signal) => {
        try {
          await within(clock, APPLY_TIMEOUT_MS, signal, (inner) => applied(networkId, inner));
          request.isApplied = true;
          answer();
        } finally {
          if (!request.isApplied && accepted.get(networkId) === request) accepted.delete(networkId);
        }
      });
    }
  }

  forgetNetwork(networkId: string): void {
    for (const { resolve } of this.#rounds.get(networkId)?.calls ?? []) resolve(false);
    this.#rounds.delete(networkId);
    for (const accepted of this.#accepted.values()) accepted.delete(networkId);
  }

  forgetNode(node: string): void {
    this.#accepted.delete(node);
    for (const { confirmed } of this.#rounds.values()) confirmed.delete(node);
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock, budget, rest } = this.deps;
    this.#hasEnded = false;
    try {
      for (;;) {
        const open = [...this.#rounds].filter(([, { isOpen }]) => isOpen);
        if (open.length > 0) rest.interrupt();
        const times = open.flatMap(([networkId, round]) => this.#advance(networkId, round) ?? []);
        const wakeAtMs = times.length === 0 ? undefined : Math.min(...times);
        await sleep(clock, budget.slowdown * GATHER_MS, signal);
        await this.#wakeUp.waitUntil(clock, wakeAtMs, signal);
      }
    } finally {
      this.#hasEnded = true;
      for (const networkId of this.#rounds.keys()) this.forgetNetwork(networkId);
    }
  }

  /** Answers the calls that are confirmed, and sends the requests that are due. Returns when to look again. */
  #advance(networkId: string, round: Round): number | undefined {
    const { clock, budget, members, tables, silence, syncer } = this.deps;
    const answering = members
      .ring()
      .filter(({ name }) => tables.attachments.takesPart(networkId, name) && !silence.silent.has(name));
    const able = answering.filter(hasAdditions);
    const behind = (time: bigint): readonly GossipMember[] =>
      able.filter(({ name }) => (round.confirmed.get(name) ?? 0n) < time);
    // Until the network is synced, participants may be unknown.
    if (syncer.synced.has(networkId)) {
      for (const { time, resolve } of round.calls)
        if (behind(time).length === 0) resolve(able.length === answering.length);
    }
    const nowMs = clock.monotonicMs();
    const asked = behind(round.time);
    const isAwaited = round.calls.size > 0;
    round.isOpen = isAwaited || asked.length > 0;
    if (!round.isOpen) return undefined;
    if (!isAwaited && !budget.isCalm) return nowMs + budget.tickMs;
    const waitMs = (): number =>
      (isAwaited ? REPEAT_MS : UNAWAITED_MS) +
      REPEAT_GROWTH * (round.lastMs - round.firstMs) +
      REPEAT_EACH_MS * Math.max(asked.length - 1, 0);
    const dueMs = (): number => round.lastMs + budget.slowdown * waitMs();
    if (round.askedTime !== round.time) round.firstMs = nowMs;
    else if (nowMs < dueMs()) return dueMs();
    this.#ask(networkId, round, asked);
    [round.askedTime, round.lastMs] = [round.time, nowMs];
    const isOverdue = nowMs - round.firstMs >= budget.slowdown * CHECK_MS && asked.length <= CHECKED_MAX;
    if (isAwaited && isOverdue) for (const { name } of asked) silence.check(name);
    return dueMs();
  }

  #ask(networkId: string, { time, askedTime, sinceTime }: Round, asked: readonly GossipMember[]): void {
    const { budget, members, tables, teller, syncer } = this.deps;
    const nodeName = members.me.name;
    const fields = { nodeName, networkId, time, digest: tables.digest(networkId, nodeName) };
    const requestSince = (since: bigint): Uint8Array =>
      enveloped(wire.MessageType.CONFIRM_REQUEST, wire.ConfirmRequestSchema, {
        ...fields,
        events: tables.ownEvents(networkId, since),
      });
    let request = requestSince(sinceTime);
    // Changes that need a connection are sent only once.
    if (request.length > PAYLOAD_BYTES_MAX) request = requestSince(askedTime === time ? tables.nextTime() : askedTime);
    if (request.length <= PAYLOAD_BYTES_MAX) teller.sendPayload(asked, request, () => budget.hasCapacity);
    else for (const member of asked) syncer.deliver(member, request);
  }
}

function newRound(): Round {
  return {
    calls: new Set(),
    time: 0n,
    askedTime: 0n,
    sinceTime: 0n,
    firstMs: 0,
    lastMs: 0,
    confirmed: new Map(),
    isOpen: true,
  };
}
