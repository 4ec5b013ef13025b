import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  AssignmentChange_AssignmentAction,
  AssignmentsMessage_Type,
  AssignmentsMessageSchema,
  Dispatcher,
  durationFromMs,
  Heartbeats,
  LogBroker,
  SessionMessageSchema,
  TaskReports,
  TaskState,
  type Assignment,
  type AssignmentChange,
  type AssignmentsMessage,
  type HeartbeatRequest,
  type LogMessage,
  type NodeDescription,
  type PublishLogsMessage,
  type SessionMessage,
  type SessionRequest,
  type SubscriptionMessage,
  type Task,
  type TasksMessage,
  type TaskStatus,
  type UpdateTaskStatusRequest,
} from '../api/index.js';
import { aborted, AsyncQueue, Code, SwarmError } from '../base/index.js';
import { bindService, LocalChannel } from '../rpc/index.js';
import type { ManagerConnection } from './session.js';

/** The calls that arrived, with their contents. */
interface Seen {
  readonly sessions: { readonly description: NodeDescription | undefined; readonly sessionId: string }[];
  readonly heartbeatsAtMs: number[];
  /** Calls that carried heartbeats. */
  heartbeatCalls: number;
  /** Open calls that can carry many heartbeats. */
  heartbeatStreams: number;
  /** Calls that carried task reports. */
  reportCalls: number;
  /** Open calls that can carry many task reports. */
  reportStreams: number;
  readonly reports: (readonly (readonly [taskId: string, state: string])[])[];
  readonly observed: number[];
  readonly unpublished: string[];
  readonly published: PublishLogsMessage[];
  assignmentStreams: number;
  /** Times at which the agent aborted a pending connection. */
  readonly connectionsGivenUpAtMs: number[];
}

/** A manager whose behaviour the test controls. */
export class FakeDispatcher {
  readonly seen: Seen = {
    sessions: [],
    heartbeatsAtMs: [],
    heartbeatCalls: 0,
    heartbeatStreams: 0,
    reportCalls: 0,
    reportStreams: 0,
    reports: [],
    observed: [],
    unpublished: [],
    published: [],
    assignmentStreams: 0,
    connectionsGivenUpAtMs: [],
  };
  /** The newest status of each task. */
  readonly statuses = new Map<string, TaskStatus>();
  /** Every reported state, by task. */
  readonly history = new Map<string, TaskState[]>();
  heartbeatMs = 5000;
  /** Whether one call can carry many heartbeats or task reports. Stock managers cannot do this. */
  hasOpenCalls = true;
  /** The named call throws this error while it is set. */
  fail: Partial<
    Record<'connect' | 'session' | 'heartbeat' | 'assignments' | 'report' | 'subscriptions' | 'publish', SwarmError>
  > = {};
  /** The named calls never answer. */
  hang: Partial<Record<'connect' | 'session' | 'heartbeat' | 'report', boolean>> = {};
  /** Tasks of other nodes. */
  readonly foreign = new Set<string>();
  /** Added to the first message of every session. */
  first: MessageInitShape<typeof SessionMessageSchema> = {};
  /** The assignments at the start of every new stream. */
  complete: Assignment['item'][] = [];
  sessionMessages = new AsyncQueue<SessionMessage>(1000);
  assignments = new AsyncQueue<AssignmentsMessage>(1000);
  taskLists = new AsyncQueue<TasksMessage>(1000);
  subscriptions = new AsyncQueue<SubscriptionMessage>(1000);
  #sequence = 0;
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The `connect` of an agent. */
  readonly connect = (signal: AbortSignal): ManagerConnection | Promise<ManagerConnection> => {
    if (this.fail.connect !== undefined) throw this.fail.connect;
    if (this.hang.connect === true) {
      return aborted(signal).then(() => {
        this.seen.connectionsGivenUpAtMs.push(this.#nowMs());
        throw signal.reason;
      });
    }
    return this.open();
  };

  /** Opens a connection, regardless of `fail` and `hang`. */
  open(): ManagerConnection {
    const peer = { nodeId: 'node-1', role: 'swarm-worker', clusterId: 'c' } as const;
    return {
      channel: new LocalChannel([this.#dispatcher(), this.#logBroker(), ...this.#openCalls()], () => peer),
      addr: 'fake',
      observe: (weight) => this.seen.observed.push(weight),
    };
  }

  /** Sends changes that apply to the last message. */
  send(...changes: AssignmentChange[]): void {
    const appliesTo = String(this.#sequence);
    this.#sequence += 1;
    const type = AssignmentsMessage_Type.INCREMENTAL;
    this.assignments.push(
      create(AssignmentsMessageSchema, { type, appliesTo, resultsIn: String(this.#sequence), changes }),
    );
  }

  /** Sends a complete set. */
  sendComplete(...items: Assignment['item'][]): void {
    this.#sequence += 1;
    this.assignments.push(this.#completeMessage(items));
  }

  /** Creates a gap before the next change. */
  skip(): void {
    this.#sequence += 1;
  }

  state(taskId: string): string {
    const status = this.statuses.get(taskId);
    return status === undefined ? 'none' : TaskState[status.state];
  }

  /** Ends the current session as if the manager had gone. */
  dropSession(): void {
    const old = this.sessionMessages;
    this.sessionMessages = new AsyncQueue<SessionMessage>(1000);
    old.close(new SwarmError(Code.UNAVAILABLE, 'the manager went away'));
  }

  #completeMessage(items: readonly Assignment['item'][]): AssignmentsMessage {
    const type = AssignmentsMessage_Type.COMPLETE;
    return create(AssignmentsMessageSchema, {
      type,
      appliesTo: '',
      resultsIn: String(this.#sequence),
      changes: items.map((item) => ({ assignment: { item } })),
    });
  }

  #dispatcher() {
    return bindService(Dispatcher, {
      session: (request, { signal }) => this.#session(request, signal),
      heartbeat: () => {
        this.seen.heartbeatCalls += 1;
        return this.#heartbeat();
      },
      updateTaskStatus: (request) => {
        this.seen.reportCalls += 1;
        return this.#updateTaskStatus(request);
      },
      updateVolumeStatus: ({ updates }) => {
        this.seen.unpublished.push(...updates.map(({ id }) => id));
        return Promise.resolve({});
      },
      assignments: (_request, { signal }) => this.#assignments(signal),
      tasks: (_request, { signal }) => this.taskLists.iterate(signal),
    });
  }

  #openCalls() {
    if (!this.hasOpenCalls) return [];
    return [
      bindService(Heartbeats, { beat: this.#beat.bind(this) }),
      bindService(TaskReports, { report: this.#report.bind(this), reportClose: async () => ({}) }),
    ];
  }

  #logBroker() {
    return bindService(LogBroker, {
      listenSubscriptions: (_request, { signal }) => this.#listenSubscriptions(signal),
      publishLogs: async (messages) => {
        if (this.fail.publish !== undefined) throw this.fail.publish;
        for await (const message of messages) this.seen.published.push(message);
        return {};
      },
    });
  }

  async *#session({ description, sessionId }: SessionRequest, signal: AbortSignal): AsyncGenerator<SessionMessage> {
    this.seen.sessions.push({ description, sessionId });
    if (this.hang.session === true) await new Promise(() => undefined);
    if (this.fail.session !== undefined) throw this.fail.session;
    const first = { sessionId: `session-${this.seen.sessions.length}`, ...this.first };
    yield create(SessionMessageSchema, first as MessageInitShape<typeof SessionMessageSchema>);
    yield* this.sessionMessages.iterate(signal);
  }

  async *#beat(requests: AsyncIterable<HeartbeatRequest>) {
    this.seen.heartbeatCalls += 1;
    this.seen.heartbeatStreams += 1;
    try {
      for await (const { sessionId } of requests) {
        if (sessionId === '') throw new SwarmError(Code.INVALID_ARGUMENT, 'session invalid');
        yield await this.#heartbeat();
      }
    } finally {
      this.seen.heartbeatStreams -= 1;
    }
  }

  async *#report(requests: AsyncIterable<UpdateTaskStatusRequest>) {
    this.seen.reportCalls += 1;
    this.seen.reportStreams += 1;
    try {
      for await (const request of requests) yield await this.#updateTaskStatus(request);
    } finally {
      this.seen.reportStreams -= 1;
    }
  }

  async #heartbeat() {
    this.seen.heartbeatsAtMs.push(this.#nowMs());
    if (this.hang.heartbeat === true) await new Promise(() => undefined);
    if (this.fail.heartbeat !== undefined) throw this.fail.heartbeat;
    return { period: durationFromMs(this.heartbeatMs) };
  }

  async #updateTaskStatus({ updates }: UpdateTaskStatusRequest) {
    if (this.hang.report === true) await new Promise(() => undefined);
    if (this.fail.report !== undefined) throw this.fail.report;
    if (updates.some(({ taskId }) => this.foreign.has(taskId))) {
      throw new SwarmError(Code.PERMISSION_DENIED, 'not your task');
    }
    this.seen.reports.push(updates.map(({ taskId, status }) => [taskId, TaskState[status?.state ?? 0] ?? '']));
    for (const { taskId, status } of updates) {
      if (status === undefined) continue;
      this.statuses.set(taskId, status);
      this.history.set(taskId, [...(this.history.get(taskId) ?? []), status.state]);
    }
    return {};
  }

  async *#assignments(signal: AbortSignal): AsyncGenerator<AssignmentsMessage> {
    this.seen.assignmentStreams += 1;
    if (this.fail.assignments !== undefined) throw this.fail.assignments;
    this.#sequence += 1;
    yield this.#completeMessage(this.complete);
    yield* this.assignments.iterate(signal);
  }

  async *#listenSubscriptions(signal: AbortSignal): AsyncGenerator<SubscriptionMessage> {
    if (this.fail.subscriptions !== undefined) throw this.fail.subscriptions;
    yield* this.subscriptions.iterate(signal);
  }
}

export function change(item: Assignment['item'], remove = false): AssignmentChange {
  return {
    $typeName: 'docker.swarmkit.v1.AssignmentChange',
    assignment: { $typeName: 'docker.swarmkit.v1.Assignment', item },
    action: remove ? AssignmentChange_AssignmentAction.REMOVE : AssignmentChange_AssignmentAction.UPDATE,
  };
}

export function taskItem(value: Task): Assignment['item'] {
  return { case: 'task', value };
}

/** The lines of log messages, each with its task. */
export function linesOf(messages: readonly LogMessage[]): string[] {
  return messages.map(({ context, data }) => `${context?.taskId}: ${new TextDecoder().decode(data).trimEnd()}`);
}
