import {
  containerOfSpec,
  create,
  isRunnable,
  Mount_Type,
  NodeFileHashesSchema,
  nodeName,
  type Node,
  type NodeFileHashes,
  type ReadFileHashesRequest,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, refusal } from '../../../base/index.js';
import { isStock } from '../../../specs/node-programs.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import type { ProjectNodes } from './project-nodes.js';

/** Asks the nodes of a service for the files behind one of its bind mounts. */
export function readFileHashes(
  request: ReadFileHashesRequest,
  { store, projectNodes }: { readonly store: Pick<Store, 'view'>; readonly projectNodes: Pick<ProjectNodes, 'ask'> },
  signal: AbortSignal,
): Promise<NodeFileHashes[]> {
  const { path, nodes } = store.view((tx) => boundPath(tx, request));
  const ask = async (node: Node): Promise<NodeFileHashes> => {
    const hostname = nodeName(node);
    try {
      const { fileHashes } = await projectNodes.ask({ nodeId: node.id }, { case: 'hash', value: path }, signal);
      return create(NodeFileHashesSchema, { hostname, fileHashes });
    } catch (error) {
      if (!isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
      return create(NodeFileHashesSchema, { hostname, problem: errorText(error) });
    }
  };
  return Promise.all(nodes.map(ask));
}

function boundPath(tx: ReadTransaction, { serviceId, target }: ReadFileHashesRequest) {
  const spec = tx.get('service', serviceId)?.spec?.task;
  const mount = containerOfSpec(spec)?.mounts.find((one) => one.type === Mount_Type.BIND && one.target === target);
  if (mount === undefined) throw refusal(`the service has no bind mount at ${target} any more: deploy again`);
  const tasks = tx.find('task', by.service(serviceId)).filter(isRunnable);
  const busyIds = new Set(tasks.map(({ nodeId }) => nodeId));
  const isUsed = ({ id }: Node): boolean =>
    busyIds.has(id) || spec?.placement?.constraints.includes(`node.id==${id}`) === true;
  // A stock node cannot tell what it has.
  return { path: mount.source, nodes: tx.find('node', by.all()).filter((node) => isUsed(node) && !isStock(node)) };
}
