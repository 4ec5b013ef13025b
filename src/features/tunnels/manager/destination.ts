import { isDown, taskName, type Node, type Task, type TunnelStart } from '../../../api/index.js';
import { Code, invalid, refusal, shellWord, SwarmError } from '../../../base/index.js';
import { nodeFailure } from '../../../rpc/index.js';
import { isStock } from '../../../specs/node-programs.js';

/** The node at the other end of a tunnel. */
export interface Destination {
  readonly nodeId: string;
  /** For messages. */
  readonly name: string;
  readonly task: Task | undefined;
}

export function destinationOf(
  { nodeId: given, kind }: TunnelStart,
  find: { readonly node: (id: string) => Node | undefined; readonly task: (id: string) => Task | undefined },
): Destination {
  const task = kind.case === 'task' ? find.task(kind.value.taskId) : undefined;
  if (kind.case === 'task' && task === undefined) {
    throw new SwarmError(Code.NOT_FOUND, `task ${kind.value.taskId} not found`);
  }
  if (task?.nodeId === '') {
    const text = `task ${taskName(task)} has no node yet: see swarmctl task why ${task.id}`;
    throw refusal(text);
  }
  const nodeId = task?.nodeId ?? given;
  if (nodeId === '') throw invalid('start: must name a task or a node');
  const hostname = find.node(nodeId)?.description?.hostname ?? '';
  // A node chooses its own host name, and users paste it into their shell.
  return { nodeId, name: /^\w[\w.-]*$/.test(hostname) ? hostname : nodeId, task };
}

/** Why a tunnel to this node cannot continue. */
export function lossOf({ name }: Destination, node: Node | undefined): SwarmError | undefined {
  if (node === undefined) return new SwarmError(Code.ABORTED, `node ${name} is not in the swarm`);
  if (!isDown(node)) return undefined;
  return new SwarmError(Code.ABORTED, `node ${name} is down`);
}

/** The refusal for a node whose agent does not listen for tunnels; undefined if it may still begin to. */
export function withoutAgent({ name, task }: Destination, node: Node | undefined): SwarmError | undefined {
  if (node === undefined || !isStock(node)) return undefined;
  const remedy =
    task === undefined
      ? 'upgrade it'
      : `use ssh -t ${shellWord(name.startsWith('-') ? 'HOST' : name)} docker exec -it ${taskName(task)} sh`;
  const text = `node ${name} runs stock Docker, which managers cannot open a tunnel to: ${remedy}`;
  return nodeFailure('unsupported', text);
}
