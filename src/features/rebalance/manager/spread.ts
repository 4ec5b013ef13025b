import type { Node, Service, Task } from '../../../api/index.js';

/** A task that should run on another node. */
export interface SpreadMove {
  readonly task: Task;
  readonly toNodeId: string;
}

/** Nodes that share the values of the service's spread labels up to one level. Each leaf is a single node. */
interface Branch {
  readonly parent: Branch | undefined;
  readonly children: Branch[];
  /** Set only for a single node. */
  readonly nodeId: string | undefined;
  /** Tasks on this node that may be moved. */
  readonly movable: Task[];
  count: number;
  movableCount: number;
}

const PREFIXES = [
  { prefix: 'node.labels.', labels: (node: Node) => node.spec?.annotations?.labels },
  { prefix: 'engine.labels.', labels: (node: Node) => node.description?.engine?.labels },
] as const;

/**
 * Moves that spread the tasks of one service evenly: first over the values of its spread labels, level by level, then
 * over the nodes, as the scheduler would. Ends when no two counts that could be balanced differ by more than one. Pure;
 * each move assumes that the earlier ones were made.
 *
 * @param tasks the service's tasks that have a node and should run, and whether each may be moved
 * @param fits whether a node would accept one more task; called again for each move
 */
export function* planSpread(
  service: Service,
  nodes: readonly Node[],
  tasks: readonly { readonly task: Task; readonly movable: boolean }[],
  fits: (nodeId: string) => boolean,
): Generator<SpreadMove, void, undefined> {
  const { root, leaves } = treeOf(service, nodes);
  for (const { task, movable } of tasks) {
    const leaf = leaves.get(task.nodeId);
    if (leaf === undefined) continue;
    add(leaf, 1, movable ? 1 : 0);
    if (movable) leaf.movable.push(task);
  }
  // Every move brings two counts closer together, so there are never more moves than tasks.
  for (let moves = 0; moves < tasks.length; moves += 1) {
    const found = findMove(root, fits);
    if (found === undefined) return;
    const { from, to } = found;
    const task = from.movable[0] as Task;
    yield { task, toNodeId: to.nodeId ?? '' };
    from.movable.shift();
    add(from, -1, -1);
    add(to, 1, 0);
  }
}

function treeOf(
  service: Service,
  nodes: readonly Node[],
): { readonly root: Branch; readonly leaves: ReadonlyMap<string, Branch> } {
  const root = branch(undefined);
  const known = new Map<string, Branch>();
  const leaves = new Map<string, Branch>();
  for (const node of nodes) {
    let at = root;
    let key = '';
    for (const value of pathOf(service, node)) {
      key += `${JSON.stringify(value)},`;
      let next = known.get(key);
      if (next === undefined) known.set(key, (next = branch(at)));
      at = next;
    }
    leaves.set(node.id, branch(at, node.id));
  }
  return { root, leaves };
}

function branch(parent: Branch | undefined, nodeId?: string): Branch {
  const made: Branch = { parent, children: [], nodeId, movable: [], count: 0, movableCount: 0 };
  parent?.children.push(made);
  return made;
}

function add(leaf: Branch, count: number, movable: number): void {
  for (let at: Branch | undefined = leaf; at !== undefined; at = at.parent) {
    at.count += count;
    at.movableCount += movable;
  }
}

type Fits = (nodeId: string) => boolean;

function findMove(within: Branch, fits: Fits): { readonly from: Branch; readonly to: Branch } | undefined {
  const from = fullest(within);
  const to = emptiest(within, fits);
  if (from !== undefined && to !== undefined && from.count - to.count > 1) {
    return { from: descend(from, fullest), to: descend(to, (at) => emptiest(at, fits)) };
  }
  for (const child of within.children) {
    const found = child.movableCount === 0 || child.nodeId !== undefined ? undefined : findMove(child, fits);
    if (found !== undefined) return found;
  }
  return undefined;
}

function fullest(within: Branch): Branch | undefined {
  let best: Branch | undefined;
  for (const child of within.children) {
    if (child.movableCount > 0 && (best === undefined || child.count > best.count)) best = child;
  }
  return best;
}

function emptiest(within: Branch, fits: Fits): Branch | undefined {
  let best: Branch | undefined;
  for (const child of within.children) {
    if ((best === undefined || child.count < best.count) && hasCapacity(child, fits)) best = child;
  }
  return best;
}

function hasCapacity(at: Branch, fits: Fits): boolean {
  return at.nodeId === undefined ? at.children.some((child) => hasCapacity(child, fits)) : fits(at.nodeId);
}

function descend(from: Branch, choose: (at: Branch) => Branch | undefined): Branch {
  let at = from;
  for (let next: Branch | undefined = at; next !== undefined; next = choose(at)) at = next;
  return at;
}

function pathOf(service: Service, node: Node): readonly string[] {
  return (service.spec?.task?.placement?.preferences ?? []).flatMap(({ Preference }) => {
    const descriptor = Preference.case === 'spread' ? Preference.value.spreadDescriptor : '';
    for (const { prefix, labels } of PREFIXES) {
      if (descriptor.length > prefix.length && descriptor.toLowerCase().startsWith(prefix)) {
        return [labels(node)?.[descriptor.slice(prefix.length)] ?? ''];
      }
    }
    return [];
  });
}
