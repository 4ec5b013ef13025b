import { Raft, RaftStream, type LogReport, type RaftBatch, type StreamRaftMessageRequest } from '../../api/index.js';
import { Code, LinkedController, SwarmError, canceled, isSwarmError, sleep, type Clock } from '../../base/index.js';
import type { Message, RaftId } from '../../raft/index.js';
import { createClient, type CallOptions, type RpcChannel } from '../../rpc/index.js';
import type { LogReports, MemberProgram } from '../group/index.js';
import type { ByteBudget } from './byte-budget.js';
import { checkRaftHealth } from './health-check.js';
import { toWireMessage } from './message-codec.js';
import type { SendQueue } from './send-queue.js';
import { snapshotChunks } from './snapshot-chunks.js';
import type { TransportDeps, TransportOptions } from './transport-options.js';
import { Watchdog } from './watchdog.js';

/** Version of the RaftStream protocol. */
const PROTOCOL = 1;

/** The program of a member that has answered. */
export type KnownProgram = Exclude<MemberProgram, 'unknown'>;

interface LinkDeps extends TransportDeps {
  readonly reports: LogReports | undefined;
}

/** One connection to a member, until it is lost. Throws every failure; the peer decides what it means. */
export class PeerLink {
  readonly #id: RaftId;
  readonly #options: Required<TransportOptions>;
  readonly #deps: LinkDeps;
  readonly #clock: Clock;
  readonly #channel: RpcChannel;
  /** False for very old members, which accept only single messages. */
  #takesStreams = true;
  #isNew = true;

  constructor(id: RaftId, addr: string, options: Required<TransportOptions>, deps: LinkDeps) {
    this.#id = id;
    this.#options = options;
    this.#deps = deps;
    this.#clock = deps.clock;
    this.#channel = deps.network.dial(addr, { kind: 'mutual', identity: deps.identity });
  }

  /** Connects and detects the member's program. */
  async hello(signal: AbortSignal): Promise<KnownProgram> {
    const log = this.#deps.reports?.report();
    const request = {
      raftId: this.#deps.memberId(),
      protocol: PROTOCOL,
      addr: this.#deps.addr?.() ?? '',
      ...(log && { log }),
    };
    try {
      const reply = await createClient(RaftStream, this.#channel).hello(request, this.#inTime(signal));
      if (reply.raftId !== 0n && reply.raftId !== this.#id) {
        // It may be the expected manager with an earlier disk, on which it has another id.
        this.#deps.reports?.answered(reply.raftId, reply.log, false);
        const text = `the manager at this address is member ${reply.raftId}, not ${this.#id}`;
        throw new SwarmError(Code.FAILED_PRECONDITION, text);
      }
      if (reply.raftId !== 0n) this.#answered(reply.log);
      return reply.protocol >= PROTOCOL ? 'ours' : 'stock';
    } catch (error) {
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
      this.#answered(undefined);
      return 'stock';
    }
  }

  #answered(report: LogReport | undefined): void {
    this.#deps.reports?.answered(this.#id, report, this.#isNew);
    this.#isNew = false;
  }

  /** Checks periodically that the same program still answers. Throws if it does not. */
  async watch(program: KnownProgram, signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleep(this.#clock, this.#options.probePeriodMs, signal);
      if ((await this.hello(signal)) !== program) {
        throw new SwarmError(Code.UNAVAILABLE, 'another program answers at this address now');
      }
    }
  }

  /** Sends the messages of the queue, until it ends. */
  async sendAll(queue: SendQueue, program: KnownProgram, signal: AbortSignal): Promise<void> {
    if (program === 'ours') {
      await this.#stream(queue, signal);
      return;
    }
    while (await queue.wait(signal)) {
      for (const message of queue.take(1)) await this.#sendOne(message, signal);
    }
  }

  /** Sends a snapshot in a call of its own, so that it delays no other message. */
  async sendSnapshot(message: Message, budget: ByteBudget, signal: AbortSignal): Promise<void> {
    using call = new LinkedController(signal);
    using watchdog = new Watchdog(this.#clock, (late) => call.abort(late));
    watchdog.expect(this.#options.sendTimeoutMs);
    try {
      await createClient(Raft, this.#channel).streamRaftMessage(this.#chunks(message, budget, watchdog, call.signal), {
        signal: call.signal,
      });
    } catch (error) {
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
      watchdog.expect(this.#options.snapshotReplyTimeoutMs);
      const request = { message: toWireMessage(message) };
      await createClient(Raft, this.#channel).processRaftMessage(request, { signal: call.signal });
    }
  }

  /** Checks whether the member's Raft service answers. */
  async checkHealth(timeoutMs: number, signal: AbortSignal): Promise<void> {
    await checkRaftHealth(this.#channel, timeoutMs, signal);
  }

  /** The address of another member, as this one knows it. Throws NotFound. */
  async resolveAddress(raftId: RaftId, timeoutMs: number, signal: AbortSignal): Promise<string> {
    return (await createClient(Raft, this.#channel).resolveAddress({ raftId }, { signal, timeoutMs })).addr;
  }

  close(): void {
    this.#channel.close();
  }

  async #stream(queue: SendQueue, signal: AbortSignal): Promise<void> {
    using call = new LinkedController(signal);
    using watchdog = new Watchdog(this.#clock, (late) => call.abort(late));
    watchdog.expect(this.#options.sendTimeoutMs);
    const end = { isOurs: false };
    const batches = this.#batches(queue, watchdog, end, call.signal);
    try {
      await createClient(RaftStream, this.#channel).messages(batches, { signal: call.signal });
    } finally {
      // The generator of batches still waits for the queue, and would take messages meant for the next stream.
      call.abort(linkClosed());
    }
    if (!end.isOurs) throw new SwarmError(Code.UNAVAILABLE, 'the member ended the stream');
  }

  async *#batches(
    queue: SendQueue,
    watchdog: Watchdog,
    end: { isOurs: boolean },
    signal: AbortSignal,
  ): AsyncGenerator<Pick<RaftBatch, 'messages'>> {
    const { batchBytesMax, sendTimeoutMs } = this.#options;
    watchdog.rest();
    while (await queue.wait(signal)) {
      watchdog.expect(sendTimeoutMs);
      yield { messages: queue.take(batchBytesMax).map(toWireMessage) };
      watchdog.rest();
    }
    end.isOurs = true;
    watchdog.expect(sendTimeoutMs);
  }

  /** Makes one call per message, each after the previous answer, as SwarmKit does. */
  async #sendOne(message: Message, signal: AbortSignal): Promise<void> {
    const request = { message: toWireMessage(message) };
    const client = createClient(Raft, this.#channel);
    if (this.#takesStreams) {
      try {
        await client.streamRaftMessage(once(request), this.#inTime(signal));
        return;
      } catch (error) {
        if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
        this.#takesStreams = false;
      }
    }
    await client.processRaftMessage(request, this.#inTime(signal));
  }

  async *#chunks(
    message: Message,
    budget: ByteBudget,
    watchdog: Watchdog,
    signal: AbortSignal,
  ): AsyncGenerator<Pick<StreamRaftMessageRequest, 'message'>> {
    const { snapshotChunkBytes, sendTimeoutMs, snapshotReplyTimeoutMs } = this.#options;
    for (const chunk of snapshotChunks(message, snapshotChunkBytes)) {
      const bytes = chunk.snapshot?.data.length ?? 0;
      watchdog.rest();
      await budget.acquire(bytes, signal);
      try {
        watchdog.expect(sendTimeoutMs);
        yield { message: toWireMessage(chunk) };
      } finally {
        budget.release(bytes);
      }
    }
    watchdog.expect(snapshotReplyTimeoutMs);
  }

  #inTime(signal: AbortSignal): CallOptions {
    return { signal, timeoutMs: this.#options.sendTimeoutMs };
  }
}

/** The reason for closing a connection in the ordinary way. */
export function linkClosed(): SwarmError {
  return canceled('the connection to the member');
}

async function* once<T>(value: T): AsyncGenerator<T> {
  yield await Promise.resolve(value);
}
