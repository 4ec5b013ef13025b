import type { ProblemReport } from '../../api/index.js';
import { Code, LinkedController, SwarmError, WakeUp } from '../../base/index.js';
import type { Presence } from './presence.js';

/** Purpose of a stream. A session has at most one of each kind. */
export type StreamKind = 'session' | 'assignments' | 'tasks';

/** One open stream of a session. It ends with its call, with the session, or when a newer stream of its kind opens. */
export class SessionStream implements Disposable {
  /** Notified when there may be something to send. */
  readonly wakeUp = new WakeUp();
  readonly #controller: LinkedController;
  readonly #closed: () => void;

  constructor(callSignal: AbortSignal, closed: () => void) {
    this.#controller = new LinkedController(callSignal);
    this.#closed = closed;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  end(reason: SwarmError): void {
    this.#controller.abort(reason);
  }

  [Symbol.dispose](): void {
    this.#controller[Symbol.dispose]();
    this.#closed();
  }
}

/** A node's registration with this leader, and the streams that belong to it. */
export class NodeSession {
  /** The node's newest report of its network problems. */
  problemReport: (ProblemReport & { readonly sequence: bigint }) | undefined;
  /** The machine that has last called for this session. */
  presence: Presence | undefined;
  readonly #streams = new Map<StreamKind, SessionStream>();
  #ended: SwarmError | undefined;

  constructor(
    readonly nodeId: string,
    readonly sessionId: string,
  ) {}

  /** Opens a stream. An earlier one of the same kind ends, because its reader no longer uses it. */
  open(kind: StreamKind, callSignal: AbortSignal): SessionStream {
    if (this.#ended !== undefined) throw this.#ended;
    this.#streams.get(kind)?.end(new SwarmError(Code.ABORTED, `a newer ${kind} stream was opened`));
    const stream = new SessionStream(callSignal, () => {
      if (this.#streams.get(kind) === stream) this.#streams.delete(kind);
    });
    this.#streams.set(kind, stream);
    return stream;
  }

  /** Makes a stream check again whether there is something to send. */
  notify(kind: StreamKind): void {
    this.#streams.get(kind)?.wakeUp.notify();
  }

  /** Ends the session and its streams. Their readers get the reason. */
  end(reason: SwarmError): void {
    this.#ended ??= reason;
    for (const stream of this.#streams.values()) stream.end(reason);
  }
}
