import type { MessageInitShape } from '@bufbuild/protobuf';

import type { TunnelMessage, TunnelMessageSchema } from '../../../api/index.js';
import { errorText, relay, within, type Clock, type Logger } from '../../../base/index.js';
import { openTask, tunnelEnd, type TunnelOpener } from '../../../rpc/index.js';

/**
 * The most commands that are remembered for one user. A detached one never reports its end, so the oldest are dropped.
 */
const COMMANDS_MAX = 1_024;

/** The timeout for killing a command. It exceeds the ten seconds that a node has to join a tunnel. */
const KILL_TIMEOUT_MS = 15_000;

type Sent = MessageInitShape<typeof TunnelMessageSchema>;

/** The commands that a user has started in tasks, and whose end was not seen. Engines let them outlive their clients. */
export class StartedCommands {
  /** The ids of their tasks, by exec id. */
  readonly #open = new Map<string, string>();

  /** Passes a tunnel on unchanged, and notes the command that it starts. */
  watch<T extends Sent>(
    requests: AsyncIterable<T>,
    open: (requests: AsyncIterable<T>) => AsyncIterable<TunnelMessage>,
  ): AsyncIterable<TunnelMessage> {
    let taskId = '';
    let execId = '';
    const noteStart = (request: T): T => {
      const kind = request.part?.case === 'start' ? request.part.value.kind : undefined;
      if (kind?.case === 'task') taskId ||= kind.value.taskId ?? '';
      return request;
    };
    return relay({
      open: () => open(relay({ open: () => requests, pass: noteStart })),
      pass: (reply) => {
        if (reply.part.case === 'ready') this.#add((execId = reply.part.value.execId), taskId);
        else if (reply.part.case === 'exitCode') this.#open.delete(execId);
        return reply;
      },
    });
  }

  /** Kills them, the newest first. Rejects only if the signal aborts. */
  async kill(
    { tunnels, clock, log }: { readonly tunnels: TunnelOpener; readonly clock: Clock; readonly log: Logger },
    signal: AbortSignal,
  ): Promise<void> {
    for (const [execId, taskId] of [...this.#open].reverse()) {
      try {
        await within(clock, KILL_TIMEOUT_MS, signal, async (limited) =>
          tunnelEnd(await openTask(tunnels, taskId, { case: 'killExec', value: execId }, limited)),
        );
      } catch (error) {
        signal.throwIfAborted();
        const fields = { 'task.id': taskId, error: errorText(error) };
        log.warn(fields, 'cannot kill a command of a user who has lost permission: if the task still runs, restart it');
      }
    }
  }

  #add(execId: string, taskId: string): void {
    if (execId === '') return;
    this.#open.set(execId, taskId);
    const [oldest = ''] = this.#open.keys();
    if (this.#open.size > COMMANDS_MAX) this.#open.delete(oldest);
  }
}
