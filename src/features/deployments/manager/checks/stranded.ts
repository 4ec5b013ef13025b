import { isDeepStrictEqual } from 'node:util';

import { containerOfSpec, NodeStatus_State, taskState, TaskState, type Service } from '../../../../api/index.js';
import type { Change, Problem } from './change.js';
import { changesCopies } from './spread-copies.js';

/**
 * Finds services whose running tasks would be stopped although no node can take their replacements. It compares only
 * numbers, stopped tasks against placed ones: tasks that are pending already do not count, nor does it matter which
 * slots get a node.
 */
export function strandedTasks({ facts: { tasks, nodes }, forecasts }: Change): readonly Problem[] {
  const ready = new Set(nodes.flatMap(({ id, status }) => (status?.state === NodeStatus_State.READY ? id : [])));
  const running = new Set(
    tasks.flatMap((task) => (taskState(task) === TaskState.RUNNING && ready.has(task.nodeId) ? task.id : [])),
  );
  return [...forecasts].flatMap(([service, { slots, placedLate }]) => {
    const starting = slots.filter(({ start }) => start !== undefined);
    // With `start-first`, the old task keeps running until the new one runs, so it cannot be stranded.
    const stopped = starting.filter(
      ({ start, stops }) => !start?.first && stops.some(({ taskId }) => running.has(taskId)),
    );
    const placed = starting.filter(({ start }) => start?.nodeId !== '');
    const stranded = stopped.length - placed.length - placedLate;
    if (stranded <= 0) return [];
    const text = `no node can take the replacements of the running tasks of ${service}, so they would wait: check its constraints, reservations, ports and volumes`;
    return { service, text, isCertain: true, stranded };
  });
}

/**
 * Whether a change alters what the service needs of a node: placement, reservations, ports or mounts; or whether it may
 * take replicas away from their copies of a volume. Only then is the scheduler asked where the new tasks would run, because that prediction is expensive.
 */
export function needsForecast(old: Service | undefined, next: Service): boolean {
  const needsOf = ({ spec }: Service): unknown => [
    spec?.task?.placement,
    spec?.task?.resources?.reservations,
    spec?.endpoint?.ports,
    containerOfSpec(spec?.task)?.mounts,
  ];
  return old !== undefined && (changesCopies(old, next) || !isDeepStrictEqual(needsOf(old), needsOf(next)));
}
