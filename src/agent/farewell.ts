import { TaskReports, type TaskStatus } from '../api/index.js';
import { Code, errorText, isSwarmError, NEVER, pollUntil, SECOND_MS, type Clock, type Logger } from '../base/index.js';
import { createClient } from '../rpc/index.js';
import { callWithin } from './deadline.js';
import type { ManagerConnection } from './session.js';

/** How long the node tries. That outlasts a handover of the leadership, and delays a close without a leader little. */
const PATIENCE = { periodMs: 100, timeoutMs: SECOND_MS };
const CALL_TIMEOUT_MS = 2 * SECOND_MS;

export interface FarewellDeps {
  readonly connect: (signal: AbortSignal) => Promise<ManagerConnection> | ManagerConnection;
  /** Undefined while the node has no session. */
  readonly sessionId: () => string | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Tells the leader that this node closes. Otherwise its stopped tasks count as running until its heartbeats are missed. */
export class Farewell {
  /** Whether the last call has settled the matter. The leader ends the session, and a new one would undo its work. */
  isSaid: Promise<boolean> | undefined;

  constructor(private readonly deps: FarewellDeps) {}

  /** Never rejects. */
  async say(statuses: ReadonlyMap<string, TaskStatus>): Promise<void> {
    const attempt = async (): Promise<true | undefined> => {
      const sessionId = this.deps.sessionId();
      if (sessionId === undefined) return undefined;
      this.isSaid = this.#call(sessionId, statuses);
      return (await this.isSaid) || undefined;
    };
    await pollUntil(attempt, { ...PATIENCE, clock: this.deps.clock, signal: NEVER });
  }

  async #call(sessionId: string, statuses: ReadonlyMap<string, TaskStatus>): Promise<boolean> {
    const updates = [...statuses].map(([taskId, status]) => ({ taskId, status }));
    try {
      await callWithin(this.deps.clock, CALL_TIMEOUT_MS, NEVER, async (options) => {
        // The session's own channel closes with the session, before the answer arrives.
        const { channel } = await this.deps.connect(options.signal);
        await createClient(TaskReports, channel)
          .reportClose({ sessionId, updates }, options)
          .finally(() => channel.close());
      });
      return true;
    } catch (error) {
      this.deps.log.debug({ error: errorText(error) }, 'cannot tell the leader that this node closes');
      // A stock leader has no such call.
      return isSwarmError(error, Code.UNIMPLEMENTED);
    }
  }
}
