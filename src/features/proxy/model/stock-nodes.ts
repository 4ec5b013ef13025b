import { serviceNameOf, stackOf, type Node, type Task } from '../../../api/index.js';
import { CONTAINERS_ABILITY } from '../../../specs/abilities.js';
import type { Need } from '../../../specs/needs.js';
import { isStock } from '../../../specs/node-programs.js';
import { hasHostLabel } from './labels.js';

export function isRoutedTask({ serviceAnnotations: annotations }: Task): boolean {
  return hasHostLabel({ annotations });
}

interface NodeWithTasks {
  readonly node: Node;
  tasks(): Iterable<Task>;
}

/**
 * The routed tasks on all stock nodes reach each other, so only one stack may have some there. If another has, this
 * returns what the task needs of a node.
 * @param nodes each with its tasks that have not ended.
 */
export function isolationNeed(task: Task, nodes: readonly NodeWithTasks[]): Need | undefined {
  const rival = rivalOf(task, nodes);
  if (rival === undefined) return undefined;
  const lack = `cannot keep it apart from the routed ${ownerOf(rival)}`;
  return { ability: CONTAINERS_ABILITY, lack, remedy: 'start swarmd with --executor docker' };
}

function ownerOf(task: Task): string {
  const stack = stackOf({ annotations: task.serviceAnnotations });
  return stack === undefined ? `service ${serviceNameOf(task)}` : `stack ${stack}`;
}

function rivalOf(task: Task, nodes: readonly NodeWithTasks[]): Task | undefined {
  for (const info of nodes.filter(({ node }) => isStock(node))) {
    for (const other of info.tasks()) if (isRoutedTask(other) && ownerOf(other) !== ownerOf(task)) return other;
  }
  return undefined;
}
