import {
  AssignmentChangeSchema,
  AssignmentsMessage_Type,
  AssignmentsMessageSchema,
  create,
  Dispatcher,
  type AssignmentsMessage,
  type NodeDescription,
  type SessionMessage,
  type TasksMessage,
} from '../api/index.js';
import {
  Code,
  isSwarmError,
  runTogether,
  SwarmError,
  untilAborted,
  type Clock,
  type Items,
  type Logger,
} from '../base/index.js';
import { createClient, type RpcChannel, type RpcClient } from '../rpc/index.js';
import { RPC_TIMEOUT_MS, callWithin } from './deadline.js';
import { sendHeartbeats } from './heartbeats.js';

/** Gaps in the assignments, in a row, that are fixed by reopening the stream. After that the session starts again. */
const REOPENS_MAX = 3;

/** A connection to one manager, for one session. The agent closes its channel at the end. */
export interface ManagerConnection {
  readonly channel: RpcChannel;
  /** Opens a second connection to the manager, so that no heartbeat waits behind the data of tunnels. */
  readonly dialAgain?: () => RpcChannel;
  /** The manager's address, for the log. */
  readonly addr: string;
  /** Records a success (positive) or failure (negative) of the manager, see {@link Remotes}. */
  observe(weight: number): void;
}

export interface SessionHandlers {
  /** Called after the first message, when the manager has registered this node. */
  readonly onRegistered: (sessionId: string) => void;
  readonly onMessage: (message: SessionMessage) => void;
  /** Resolves when the assignments are applied. Only then is the next message read. */
  readonly onAssignments: (message: AssignmentsMessage, signal: AbortSignal) => Promise<void>;
  /** Functions that run as long as the session and call its manager. */
  readonly beside: readonly ((sessionId: string, signal: AbortSignal) => Promise<void>)[];
}

export interface SessionDeps {
  readonly clock: Clock;
  readonly log: Logger;
}

/** One registration with one manager. It ends when the first of its streams fails. */
export class DispatcherSession {
  readonly #client: RpcClient<typeof Dispatcher>;
  readonly #channel: RpcChannel;
  readonly #handlers: SessionHandlers;
  readonly #clock: Clock;
  readonly #log: Logger;
  #sessionId = '';

  constructor(channel: RpcChannel, handlers: SessionHandlers, deps: SessionDeps) {
    this.#channel = channel;
    this.#client = createClient(Dispatcher, channel);
    this.#handlers = handlers;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /** Registers and runs. Always ends by throwing the reason. With `previousId` the manager recognizes this node. */
  async run(description: NodeDescription, previousId: string, signal: AbortSignal): Promise<never> {
    const stream = this.#client.session({ description, sessionId: previousId }, { signal });
    const messages = untilAborted(stream, signal);
    const first = await this.#first(messages, signal);
    this.#sessionId = first.sessionId;
    this.#handlers.onMessage(first);
    this.#handlers.onRegistered(first.sessionId);
    await runTogether(signal, [
      (inner) => this.#listen(messages, inner),
      (inner) => sendHeartbeats(this.#channel, this.#sessionId, this.#clock, inner),
      (inner) => this.#assignments(inner),
      ...this.#handlers.beside.map((run) => (inner: AbortSignal) => run(this.#sessionId, inner)),
    ]);
    throw new SwarmError(Code.UNAVAILABLE, 'the session was ended by the manager');
  }

  async #first(messages: Items<SessionMessage>, signal: AbortSignal): Promise<SessionMessage> {
    const item = await callWithin(this.#clock, RPC_TIMEOUT_MS, signal, () => messages.next());
    if (item.done === true) throw new SwarmError(Code.UNAVAILABLE, 'the session ended before it began');
    return item.value;
  }

  async #listen(messages: Items<SessionMessage>, signal: AbortSignal): Promise<void> {
    for await (const message of untilAborted(messages, signal)) this.#handlers.onMessage(message);
  }

  async #assignments(signal: AbortSignal): Promise<void> {
    let gaps = 0;
    try {
      while (gaps < REOPENS_MAX) {
        const applied = await this.#readAssignments(signal);
        gaps = applied > 1 ? 1 : gaps + 1;
        this.#log.warn(
          { 'session.id': this.#sessionId },
          'assignments arrived out of sequence, asking for all of them',
        );
      }
    } catch (error) {
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
      this.#log.info({ 'session.id': this.#sessionId }, 'the manager does not support assignments, asking for tasks');
      return this.#tasks(signal);
    }
    throw new SwarmError(Code.ABORTED, 'the manager keeps sending assignments out of sequence');
  }

  /** Reads until a message does not apply to the one before it. Returns the number of applied messages. */
  async #readAssignments(signal: AbortSignal): Promise<number> {
    let applied = 0;
    let reference = '';
    const stream = this.#client.assignments({ sessionId: this.#sessionId }, { signal });
    for await (const message of untilAborted(stream, signal)) {
      if (message.type !== AssignmentsMessage_Type.COMPLETE && message.appliesTo !== reference) return applied;
      reference = message.resultsIn;
      applied += 1;
      await this.#handlers.onAssignments(message, signal);
    }
    throw new SwarmError(Code.UNAVAILABLE, 'the manager ended the assignments');
  }

  /** For managers without assignments: every message is the complete list of tasks. */
  async #tasks(signal: AbortSignal): Promise<void> {
    for await (const message of untilAborted(this.#client.tasks({ sessionId: this.#sessionId }, { signal }), signal)) {
      await this.#handlers.onAssignments(completeSet(message), signal);
    }
    throw new SwarmError(Code.UNAVAILABLE, 'the manager ended the task list');
  }
}

function completeSet({ tasks }: TasksMessage): AssignmentsMessage {
  return create(AssignmentsMessageSchema, {
    type: AssignmentsMessage_Type.COMPLETE,
    changes: tasks.map((task) =>
      create(AssignmentChangeSchema, { assignment: { item: { case: 'task', value: task } } }),
    ),
  });
}
