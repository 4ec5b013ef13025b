import {
  create,
  imageOfSpec,
  ImagePartSchema,
  NodeRole,
  NodeStatus_State,
  type ImagePart,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError, SwarmError } from '../../../base/index.js';
import {
  callingNode,
  isNodeFailure,
  openTunnel,
  outputData,
  type CallContext,
  type Tunnel,
  type TunnelOpener,
} from '../../../rpc/index.js';
import { by, type MemoryStore } from '../../../store/index.js';
import type { Offer } from './offer.js';

export interface FetchDeps {
  readonly store: Pick<MemoryStore, 'view'>;
  readonly tunnels: TunnelOpener;
  /** A second container that the node starts for a task, such as the server that loads a dump. */
  readonly companionOf?: (spec: TaskSpec | undefined) => TaskSpec | undefined;
}

/** The archive of an image, for a node that has a task with it. */
export async function* fetchImage(
  name: string,
  context: CallContext,
  deps: FetchDeps,
): AsyncGenerator<ImagePart, void, undefined> {
  const tasks = deps.store.view((tx) => tx.find('task', by.node(callingNode(context))));
  const usesImage = ({ spec }: Task): boolean =>
    [spec, deps.companionOf?.(spec)].some((one) => one !== undefined && imageOfSpec(one) === name);
  if (!tasks.some(usesImage)) {
    throw new SwarmError(Code.PERMISSION_DENIED, 'name: must be the image of a task on this node');
  }
  using tunnel = await openImage(name, deps, context.signal);
  for await (const data of outputData(tunnel)) yield create(ImagePartSchema, { data });
}

/** The archive of an offered image from a manager's engine, without the layers that all its receivers have. */
export async function archiveFrom(
  nodeId: string,
  { message: { name, layers }, layersPresent }: Offer,
  { store, tunnels }: FetchDeps,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  if (store.view((tx) => tx.get('node', nodeId))?.role !== NodeRole.MANAGER) {
    throw new SwarmError(Code.INVALID_ARGUMENT, 'source_node_id: must be a manager');
  }
  async function* read(): AsyncGenerator<Uint8Array, void, undefined> {
    using tunnel = await openTunnel(tunnels, { nodeId, kind: { case: 'image', value: name } }, signal);
    yield* outputData(tunnel);
  }
  if (layersPresent === 0) return read();
  return (await import('../model/archive.js')).withoutLowestLayers(read, layers, layersPresent);
}

/**
 * Reads an image from the first manager that has it. Workers are not asked: they must not decide what other nodes run.
 * @throws SwarmError NotFound if each manager lacks it or is down, and Unavailable if one of them has not answered.
 */
export async function openImage(name: string, { store, tunnels }: FetchDeps, signal: AbortSignal): Promise<Tunnel> {
  const managers = store.view((tx) => tx.find('node', by.all())).filter(({ role }) => role === NodeRole.MANAGER);
  const refusals: string[] = [];
  let isCertain = true;
  for (const { id, description, status } of managers) {
    try {
      return await openTunnel(tunnels, { nodeId: id, kind: { case: 'image', value: name } }, signal);
    } catch (error) {
      signal.throwIfAborted();
      refusals.push(`${description?.hostname ?? id}: ${errorText(error)}`);
      isCertain &&= status?.state === NodeStatus_State.DOWN || saysNoImage(error);
    }
  }
  const reasons = refusals.sort().join('; ');
  if (isCertain) throw new SwarmError(Code.NOT_FOUND, `no manager has it (${reasons})`);
  throw new SwarmError(Code.UNAVAILABLE, `not every manager has said whether it has ${name} (${reasons})`);
}

/** Whether a manager's error is an answer: it lacks the image, or supplies none, as with stock Docker or no engine. */
function saysNoImage(error: unknown): boolean {
  return isSwarmError(error, Code.NOT_FOUND) || isNodeFailure(error, 'unsupported');
}
