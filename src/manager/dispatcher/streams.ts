import {
  create,
  AssignmentsMessageSchema,
  AssignmentsMessage_Type as MessageType,
  SessionMessageSchema,
  TaskState,
  TasksMessageSchema,
  taskState,
  type AssignmentChange,
  type AssignmentsMessage,
  type Node,
  type SessionMessage,
  type TasksMessage,
} from '../../api/index.js';
import { Code, SwarmError, orAborted, sleep, type Clock } from '../../base/index.js';
import { by, type Store } from '../../store/index.js';
import { AddressWait } from './address-wait.js';
import { askDrivers, type AskDeps } from './ask-drivers.js';
import type { AssignmentSet, MessageLimits } from './assignment-set.js';
import { newsFor } from './network-news.js';
import type { NodeSession, SessionStream } from './node-session.js';
import type { SessionFacts } from './session-facts.js';

/** Ends the sessions of a leader that stops. The agent should look for another manager. */
export class MustDisconnect extends SwarmError {
  constructor() {
    super(Code.ABORTED, 'node must disconnect');
  }
}

/**
 * Messages of a session: one at once, then one after each change of the node object or the facts for all nodes. Changes
 * during a write are combined in the next message. When the leader stops, a last message repeats the managers before
 * the stream ends.
 */
export async function* sessionMessages(
  session: NodeSession,
  stream: SessionStream,
  store: Store,
  facts: () => SessionFacts,
): AsyncGenerator<SessionMessage, void, undefined> {
  let sent: { readonly node: Node; readonly facts: SessionFacts } | undefined;
  while (true) {
    stream.signal.throwIfAborted();
    const node = store.view((tx) => tx.get('node', session.nodeId));
    if (node === undefined) throw new SwarmError(Code.NOT_FOUND, 'node not found');
    const next = { node, facts: facts() };
    if (sent?.node !== next.node || sent.facts !== next.facts) {
      sent = next;
      yield sessionMessage(session.sessionId, node, next.facts);
      continue;
    }
    try {
      await stream.wakeUp.wait(stream.signal);
    } catch (error) {
      if (error instanceof MustDisconnect) yield sessionMessage(session.sessionId, node, next.facts);
      throw error;
    }
  }
}

/**
 * Messages of an assignments stream: first the complete state, then changes, each with the number of the previous
 * message. Collects the changes of one turn of the event loop, because many small messages cost more than the tasks in
 * them.
 */
export async function* assignmentMessages(
  set: AssignmentSet,
  stream: SessionStream,
  deps: AskDeps & { readonly clock: Clock },
  limits: MessageLimits,
): AsyncGenerator<AssignmentsMessage, void, undefined> {
  const { store, clock } = deps;
  const addresses = new AddressWait(set.nodeId, deps, stream.signal);
  let sequence = 1;
  for (;;) {
    await askDrivers(set, stream, deps);
    const awaited = store.view((tx) => set.awaited(tx));
    if (awaited === undefined) break;
    await orAborted(awaited, stream.signal);
  }
  yield assignmentsMessage(
    MessageType.COMPLETE,
    sequence,
    await addresses.before(store.view((tx) => set.complete(tx))),
  );
  while (true) {
    stream.signal.throwIfAborted();
    await askDrivers(set, stream, deps);
    const changes = store.view((tx) => set.incremental(tx, limits));
    if (changes.length > 0)
      yield assignmentsMessage(MessageType.INCREMENTAL, ++sequence, await addresses.before(changes));
    else if (!set.pending) {
      await stream.wakeUp.wait(stream.signal);
      await sleep(clock, 0, stream.signal);
    }
  }
}

/** Messages of the deprecated tasks stream: every task of the node, repeated after each change. */
export async function* taskMessages(
  set: AssignmentSet,
  stream: SessionStream,
  store: Store,
): AsyncGenerator<TasksMessage, void, undefined> {
  store.view((tx) => set.complete(tx));
  let changed = true;
  while (true) {
    stream.signal.throwIfAborted();
    if (changed) yield tasksMessage(set.nodeId, store);
    else await stream.wakeUp.wait(stream.signal);
    const changes = store.view((tx) => set.complete(tx));
    changed = changes.some(({ assignment }) => assignment?.item.case === 'task');
  }
}

function sessionMessage(sessionId: string, node: Node, facts: SessionFacts): SessionMessage {
  const networkNews = newsFor(node, facts.networkNews, facts.managersSecret);
  return create(SessionMessageSchema, {
    sessionId,
    node,
    managers: [...facts.managers],
    networkBootstrapKeys: [...facts.networkBootstrapKeys],
    RootCA: facts.rootCa,
    ...(networkNews && { networkNews }),
  });
}

/** Messages are numbered from 1. The first has no predecessor. Source: SwarmKit. */
function assignmentsMessage(type: MessageType, sequence: number, changes: AssignmentChange[]): AssignmentsMessage {
  return create(AssignmentsMessageSchema, {
    type,
    appliesTo: sequence === 1 ? '' : String(sequence - 1),
    resultsIn: String(sequence),
    changes,
  });
}

function tasksMessage(nodeId: string, store: Store): TasksMessage {
  const tasks = store
    .view((tx) => tx.find('task', by.node(nodeId)))
    .filter((task) => taskState(task) >= TaskState.ASSIGNED);
  return create(TasksMessageSchema, { tasks });
}
