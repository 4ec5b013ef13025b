import {
  create,
  TaskState,
  TaskStatusSchema,
  timestampFromMs,
  type NetworkAttachment,
  type NetworkAttachmentConfig,
  type Service,
  type Task,
  type TaskStatus,
} from '../../api/index.js';

/** Status message of an allocated task. Source: SwarmKit. */
const ALLOCATED_MESSAGE = 'pending task scheduling';

/** The networks a service asks for: those of its tasks, or the service's own list when that is empty. */
export function serviceNetworks(service: Service): readonly NetworkAttachmentConfig[] {
  const ofTasks = service.spec?.task?.networks ?? [];
  return ofTasks.length > 0 ? ofTasks : (service.spec?.networks ?? []);
}

/** The networks a task asks for: its own, or the service's list when that is empty. */
export function taskNetworks(task: Task, service: Service | undefined): readonly NetworkAttachmentConfig[] {
  const ofTask = task.spec?.networks ?? [];
  return ofTask.length > 0 ? ofTask : (service?.spec?.networks ?? []);
}

/**
 * Builds the task statuses of one pass. Tasks that were created together share one status object, and still share one
 * afterwards.
 */
export class StatusWave {
  readonly #pending = new Map<TaskStatus | undefined, TaskStatus>();
  readonly #waiting = new Map<TaskStatus | undefined, Map<string, TaskStatus>>();

  constructor(private readonly nowMs: number) {}

  /** The task with its resources, ready for the scheduler. */
  allocated(task: Task, service: Service | undefined, networks: NetworkAttachment[]): Task {
    const status = this.#pending.get(task.status) ?? {
      ...(task.status ?? create(TaskStatusSchema)),
      state: TaskState.PENDING,
      message: ALLOCATED_MESSAGE,
      err: '',
      timestamp: timestampFromMs(this.nowMs),
    };
    this.#pending.set(task.status, status);
    return {
      ...task,
      status,
      networks,
      endpoint: service?.endpoint ?? task.endpoint,
    };
  }

  /** The task with the reason why it waits; undefined when its status already says so. */
  waiting(task: Task, reason: string): Task | undefined {
    if (task.status?.err === reason) return undefined;
    const known = this.#waiting.get(task.status) ?? new Map<string, TaskStatus>();
    this.#waiting.set(task.status, known);
    const status = known.get(reason) ?? {
      ...(task.status ?? create(TaskStatusSchema)),
      err: reason,
      timestamp: timestampFromMs(this.nowMs),
    };
    known.set(reason, status);
    return { ...task, status };
  }
}
