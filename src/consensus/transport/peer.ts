import { LinkedController, WakeUp, errorText, sleep, type Logger } from '../../base/index.js';
import { MessageType, type Message, type RaftId } from '../../raft/index.js';
import type { MemberProgram, PeerView, Removed, TransportListener } from '../group/index.js';
import { BackOff } from './back-off.js';
import type { ByteBudget } from './byte-budget.js';
import { PeerLink, linkClosed, type KnownProgram } from './peer-link.js';
import { saysRemoved } from './removed-member.js';
import { SendQueue } from './send-queue.js';
import type { TransportDeps, TransportOptions } from './transport-options.js';

/** Snapshots that may wait for one member, besides the one in progress. */
const WAITING_SNAPSHOTS_MAX = 1;

/** State of the connection. Initially it is unknown whether the member can be reached. */
type State = 'connecting' | 'connected' | 'down';

/** Another member at one address. Keeps a connection to it and sends its messages. */
export class Peer {
  readonly addr: string;
  /** Resolves when all its work has ended. */
  readonly done: Promise<void>;
  readonly #id: RaftId;
  readonly #options: Required<TransportOptions>;
  readonly #deps: TransportDeps;
  readonly #log: Logger;
  readonly #listener: TransportListener;
  readonly #budget: ByteBudget;
  readonly #queue: SendQueue;
  readonly #snapshots = new SendQueue(WAITING_SNAPSHOTS_MAX);
  readonly #backOff: BackOff;
  readonly #life = new LinkedController();
  readonly #retry = new WakeUp();
  #state: State = 'connecting';
  #link: PeerLink | undefined;
  #program: MemberProgram;
  #isEnding = false;
  /** Whether lost messages were reported to the listener since the last attempt to reach the member. */
  #hasToldLoss = false;

  constructor(
    member: { readonly id: RaftId; readonly addr: string; readonly program: MemberProgram },
    options: Required<TransportOptions>,
    deps: TransportDeps & { readonly listener: TransportListener; readonly budget: ByteBudget },
  ) {
    this.#id = member.id;
    this.addr = member.addr;
    this.#program = member.program;
    this.#options = options;
    this.#deps = deps;
    this.#listener = deps.listener;
    this.#budget = deps.budget;
    this.#log = deps.log.child({ 'peer.id': String(member.id), 'peer.addr': member.addr });
    this.#queue = new SendQueue(options.queueMessagesMax);
    this.#backOff = new BackOff(options.backOffMsMin, options.backOffMsMax);
    this.done = this.#run();
  }

  get view(): PeerView {
    return { program: this.#program, reachable: this.#state === 'connected' };
  }

  /** Whether the last attempt to reach the member failed. */
  get isDown(): boolean {
    return this.#state === 'down';
  }

  /** Whether the first attempt to reach the member is still under way. */
  get isConnecting(): boolean {
    return this.#state === 'connecting' && !this.#isEnding;
  }

  /** Queues a message, or drops it and reports the loss. */
  send(message: Message): void {
    if (message.type === MessageType.MsgSnap) {
      if (this.#state === 'down' || !this.#snapshots.push(message)) this.#report('failure');
    } else if (this.#state === 'down') {
      this.#queue.pushNewest(message);
      if (message.type === MessageType.MsgApp) this.#tellLoss();
    } else if (!this.#queue.push(message) && !this.#isEnding) {
      this.#later(() => this.#listener.unreachable(this.#id));
    }
  }

  /** Records that the member was heard from. If it is disconnected, the next attempt comes sooner. */
  heard(): void {
    if (this.#state === 'down') {
      this.#backOff.reset();
      this.#retry.notify();
    }
  }

  /** Checks whether the member's Raft service answers. Throws the failure. */
  async checkHealth(signal: AbortSignal): Promise<void> {
    const { sendTimeoutMs } = this.#options;
    if (this.#link !== undefined && this.#state === 'connected') {
      await this.#link.checkHealth(sendTimeoutMs, signal);
      return;
    }
    const link = this.#newLink();
    try {
      await link.checkHealth(sendTimeoutMs, signal);
    } finally {
      link.close();
    }
  }

  /** The address of another member, as this one knows it. @throws SwarmError NotFound, or why it cannot be asked. */
  async resolveAddress(id: RaftId, timeoutMs: number, signal: AbortSignal): Promise<string> {
    if (this.#link === undefined || this.#state !== 'connected') throw linkClosed();
    return await this.#link.resolveAddress(id, timeoutMs, signal);
  }

  /** Sends queued messages for up to `drainMs`, if the member can be reached, then ends. */
  async end(drainMs: number): Promise<void> {
    this.#isEnding = true;
    this.#queue.end();
    this.#snapshots.end();
    if (this.#state === 'down') this.#life.abort(linkClosed());
    const timer = this.#deps.clock.setTimer(drainMs, () => this.#life.abort(linkClosed()));
    await this.done;
    timer.cancel();
  }

  async #run(): Promise<void> {
    for (;;) {
      const connectedMs = await this.#attempt();
      if (this.#isEnding) break;
      await this.#pause(this.#backOff.pauseMs(connectedMs));
      if (this.#life.signal.aborted) break;
    }
    this.#failSnapshots();
  }

  /** Runs one connection from start to end. Returns how long it lasted. */
  async #attempt(): Promise<number> {
    const { clock } = this.#deps;
    const link = this.#newLink();
    this.#link = link;
    using conversation = new LinkedController(this.#life.signal);
    let sinceMs: number | undefined;
    try {
      const program = await link.hello(conversation.signal);
      sinceMs = clock.monotonicMs();
      this.#become('connected', program);
      await this.#converse(link, program, conversation);
    } catch (error) {
      if (!this.#life.signal.aborted) this.#lose(error);
    } finally {
      link.close();
    }
    return sinceMs === undefined ? 0 : clock.monotonicMs() - sinceMs;
  }

  #newLink(): PeerLink {
    return new PeerLink(this.#id, this.addr, this.#options, { ...this.#deps, reports: this.#listener.histories });
  }

  /** Sends messages, snapshots and probes in parallel. The first failure ends all of them. */
  async #converse(link: PeerLink, program: KnownProgram, conversation: LinkedController): Promise<void> {
    const { signal } = conversation;
    const failures: unknown[] = [];
    const guard = async (part: Promise<void>): Promise<void> => {
      try {
        await part;
      } catch (error) {
        if (!signal.aborted) failures.push(error);
        conversation.abort(linkClosed());
      }
    };
    const watching = guard(link.watch(program, signal));
    await Promise.all([guard(link.sendAll(this.#queue, program, signal)), guard(this.#sendSnapshots(link, signal))]);
    conversation.abort(linkClosed());
    await watching;
    if (failures.length > 0) throw failures[0];
  }

  async #sendSnapshots(link: PeerLink, signal: AbortSignal): Promise<void> {
    while (await this.#snapshots.wait(signal)) {
      for (const message of this.#snapshots.take(1)) {
        try {
          await link.sendSnapshot(message, this.#budget, signal);
          this.#report('finish');
        } catch (error) {
          this.#report('failure');
          if (signal.aborted || this.#removal(error) !== undefined) throw error;
          this.#log.warn({ error: errorText(error) }, 'cannot send a snapshot to another manager');
        }
      }
    }
  }

  #lose(error: unknown): void {
    const wasConnected = this.#state === 'connected';
    this.#log.debug({ error: errorText(error) }, 'a member cannot be reached');
    this.#hasToldLoss = false;
    this.#become('down', this.#program);
    if (this.#queue.keepNewest() > 0 || wasConnected) this.#tellLoss();
    this.#failSnapshots();
    const removed = this.#removal(error);
    if (removed !== undefined) this.#later(() => this.#listener.removed(removed));
  }

  #removal(error: unknown): Removed | undefined {
    return saysRemoved(error, this.#deps.identity.current().peer.nodeId);
  }

  #become(state: State, program: MemberProgram): void {
    const hasChanged = this.#state !== state || this.#program !== program;
    this.#state = state;
    this.#program = program;
    if (hasChanged) this.#later(() => this.#listener.peerChanged(this.#id));
  }

  #tellLoss(): void {
    if (this.#hasToldLoss) return;
    this.#hasToldLoss = true;
    this.#later(() => this.#listener.unreachable(this.#id));
  }

  #failSnapshots(): void {
    while (this.#snapshots.length > 0) {
      this.#snapshots.take(1);
      this.#report('failure');
    }
  }

  #report(outcome: 'finish' | 'failure'): void {
    this.#later(() => this.#listener.snapshotSent(this.#id, outcome));
  }

  /** Calls the listener later, because it may be in the middle of something, such as sending messages. */
  #later(tell: () => void): void {
    queueMicrotask(tell);
  }

  /**
   * Waits before the next attempt. A message from the member ends the wait, but not before the shortest pause is over.
   */
  async #pause(pauseMs: number): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this.#life;
    const firmMs = Math.min(pauseMs, this.#options.backOffMsMin);
    const timer = clock.setTimer(pauseMs, () => this.#retry.notify());
    try {
      await sleep(clock, firmMs, signal);
      await this.#retry.wait(signal);
    } catch {
      // The peer is ending. Its loop notices that.
    } finally {
      timer.cancel();
    }
  }
}
