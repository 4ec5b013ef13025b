import { create } from '@bufbuild/protobuf';

import {
  AssignmentChange_AssignmentAction as Action,
  Dispatcher as DispatcherService,
  imageOfSpec,
  NodeDescriptionSchema,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  type AssignmentsMessage,
  type Task,
} from '../../src/api/index.js';
import { sleep, type Clock } from '../../src/base/index.js';
import { createClient, LocalChannel, type BoundService, type RpcClient } from '../../src/rpc/index.js';

const CONTAINER_ID_LENGTH = 64;

/** An agent that stores no tasks. It immediately reports each task as running or stopped, or as failed if its image is `crash`. */
export class LightAgent {
  readonly #client: RpcClient<typeof DispatcherService>;
  readonly #clock: Clock;

  constructor(
    readonly nodeId: string,
    deps: { readonly service: BoundService; readonly clock: Clock },
  ) {
    this.#clock = deps.clock;
    const self = { nodeId, role: 'swarm-worker', clusterId: 'cluster' } as const;
    this.#client = createClient(DispatcherService, new LocalChannel([deps.service], () => self));
  }

  /**
   * Registers, then processes assignments until the manager ends.
   * @param signal each agent needs its own: adding or removing a listener searches through all others.
   */
  async run(onReady: () => void, signal = new AbortController().signal): Promise<void> {
    const engine = { plugins: [{ type: 'Network', name: 'overlay' }] };
    const description = create(NodeDescriptionSchema, { hostname: this.nodeId, engine, platform: { os: 'linux' } });
    let beating: Promise<void> | undefined;
    for await (const { sessionId } of this.#client.session({ description }, { signal })) {
      if (beating !== undefined) continue;
      beating = Promise.all([this.#beat(sessionId, signal), this.#follow(sessionId, signal)]).then(() => undefined);
      beating.catch(() => undefined);
      onReady();
    }
  }

  async #beat(sessionId: string, signal: AbortSignal): Promise<void> {
    for (;;) {
      const { period } = await this.#client.heartbeat({ sessionId }, { signal });
      await sleep(this.#clock, Number(period?.seconds ?? 5n) * 1_000, signal);
    }
  }

  async #follow(sessionId: string, signal: AbortSignal): Promise<void> {
    for await (const message of this.#client.assignments({ sessionId }, { signal })) {
      const updates = this.#answer(message);
      if (updates.length > 0) await this.#client.updateTaskStatus({ sessionId, updates }, { signal });
    }
  }

  #answer({ changes }: AssignmentsMessage) {
    const updates = [];
    for (const { assignment, action } of changes) {
      if (assignment?.item.case !== 'task' || action !== Action.UPDATE) continue;
      const task = assignment.item.value;
      const state = stateOf(task);
      if ((task.status?.state ?? TaskState.NEW) < state)
        updates.push({ taskId: task.id, status: this.#status(task, state) });
    }
    return updates;
  }

  #status({ id }: Task, state: TaskState) {
    const message = state === TaskState.RUNNING ? 'started' : 'shutdown';
    return create(TaskStatusSchema, {
      state,
      timestamp: timestampFromMs(this.#clock.nowMs()),
      message,
      runtimeStatus: {
        case: 'container',
        value: { containerId: id.padEnd(CONTAINER_ID_LENGTH, '0'), pid: 1234 },
      },
    });
  }
}

function stateOf({ desiredState, spec }: Task): TaskState {
  if (desiredState > TaskState.COMPLETE) return TaskState.SHUTDOWN;
  if (desiredState === TaskState.READY) return TaskState.READY;
  if (imageOfSpec(spec).startsWith('crash')) return TaskState.FAILED;
  return desiredState === TaskState.COMPLETE ? TaskState.COMPLETE : TaskState.RUNNING;
}
