import {
  NodeStatus_State,
  taskState,
  TaskState,
  type PlannedStep,
  type StoreSnapshot,
  type Task,
} from '../../../api/index.js';

/**
 * Marks the services with running tasks whose replacements find no node. Tasks that wait already
 * do not count, and it does not matter which slots get the capacity that there is.
 * @param late the replacements that find a node once the whole deployment is made.
 */
export function withStranded(
  steps: readonly PlannedStep[],
  { tasks, nodes }: Pick<StoreSnapshot, 'tasks' | 'nodes'>,
  late: readonly Task[],
): readonly PlannedStep[] {
  const ready = new Set(nodes.flatMap(({ id, status }) => (status?.state === NodeStatus_State.READY ? id : [])));
  const running = new Set(
    tasks.flatMap((task) => (taskState(task) === TaskState.RUNNING && ready.has(task.nodeId) ? task.id : [])),
  );
  return steps.map((step) => {
    const starting = (step.plan?.slots ?? []).filter(({ start }) => start !== undefined);
    // With start-first, the old task runs until the new one does.
    const stopped = starting.filter(
      ({ start, stops }) => !start?.first && stops.some(({ taskId }) => running.has(taskId)),
    );
    const placed = starting.filter(({ start }) => start?.nodeId !== '');
    const placedLate = late.filter(({ serviceAnnotations }) => serviceAnnotations?.name === step.name);
    const stranded = stopped.length - placed.length - placedLate.length;
    return stranded > 0 ? { ...step, stranded } : step;
  });
}
