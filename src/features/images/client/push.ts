import {
  create,
  explainOlderLeader,
  OfferedNode_Answer,
  PushImageRequestSchema,
  nodeName,
  type OfferedNode,
  type OfferImageRequest,
  type OfferImageResponse,
  type PushImageRequest,
} from '../../../api/index.js';
import { Code, ignoreMissing, SwarmError } from '../../../base/index.js';
import {
  brokenImage,
  imageArchitectures,
  imageFingerprint,
  imageInspection,
  isWholeImage,
  type ImageInspect,
} from '../../../platform/docker-client/index.js';
import { withProgress } from '../../../cli/swarmctl/byte-progress.js';
import { nodeNames, type Names } from '../../../cli/swarmctl/names.js';
import { ReportedFailure, type ImageSource } from '../../../cli/swarmctl/program.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { receiversOf } from './receivers.js';

/** Chunk size of the upload. */
const PART_BYTES = 256 * 1024;

/** Time-out for asking the nodes which layers they already have. */
const OFFER_TIMEOUT_MS = 30_000;

/** Copies an image to the nodes that lack it, and prints the result for each node. */
export async function pushImage(
  session: Session,
  name: string,
  nodes: readonly string[],
  source: ImageSource,
): Promise<void> {
  const say = (line: string): Promise<void> => session.print(line);
  const { exact, asked, hasFailed } = await sendImage(session, { name, nodes, say }, source);
  if (nodes.length === 0) await noteLeftOut(session, exact, asked);
  if (hasFailed) throw new ReportedFailure();
}

interface Sending {
  readonly exact: string;
  readonly asked: readonly string[];
  readonly hasFailed: boolean;
  /** The names of the nodes that have answered with an error, by id. */
  readonly refusers: Names;
}

/** `nodes` empty: all that can receive images. `say` gets a line for each. */
export async function sendImage(
  session: Session,
  { name, nodes, say }: { readonly name: string; readonly nodes: readonly string[]; readonly say: Session['print'] },
  source: ImageSource,
): Promise<Sending> {
  const image = await localImage(source, name, session.signal);
  const layers = [...(image.RootFS?.Layers ?? [])];
  const architectures = imageArchitectures(image);
  const { nodeIds, skipped } = await receiversOf(session, nodes, architectures, say);
  const exact = exactName(name, image);
  const refusers = new Map<string, string>();
  if (skipped.length > 0 && nodeIds.length === 0) return { exact, asked: skipped, hasFailed: true, refusers };
  const identity = { name: exact, imageId: image.Id, fingerprint: imageFingerprint(image), layers };
  const classicArchitecture = architectures.length > 1 ? (architectures[0] ?? '') : '';
  const offer = await offered(session, { ...identity, classicArchitecture, nodeIds: [...nodeIds] });
  const names = await nodeNames(
    session,
    offer.nodes.map(({ nodeId }) => nodeId),
  );
  const ready = offer.nodes.filter(({ answer }) => answer === OfferedNode_Answer.READY);
  if (offer.nodes.length === 0) await session.note('no node can receive images: that needs swarmd --executor docker');
  for (const node of offer.nodes) {
    const text = answerText(node);
    if (text !== undefined) await say(`${nameOf(node, names)}: ${text}`);
    if (node.answer === OfferedNode_Answer.REFUSED) refusers.set(node.nodeId, nameOf(node, names));
  }
  if (ready.length > 0) {
    if (!isWholeImage(image)) throw brokenImage(name);
    const present = Math.min(...ready.map(({ layersPresent }) => layersPresent));
    const archive = await archiveOf(source, exact, layers, present, session.signal);
    const parts = partsOf(offer.offerId, withProgress(session, archive, `${name} to ${ready.length} nodes`));
    for (const { nodeId, error } of (await session.images.pushImage(parts, session.stream)).nodes) {
      await say(`${nameOf({ nodeId }, names)}: ${error === '' ? 'received' : error}`);
      if (error !== '') refusers.set(nodeId, nameOf({ nodeId }, names));
    }
  }
  const isSilent = offer.nodes.some(({ answer }) => answer === OfferedNode_Answer.NONE);
  const hasFailed = offer.nodes.length === 0 || isSilent || refusers.size > 0;
  return { exact, asked: [...offer.nodes.map(({ nodeId }) => nodeId), ...skipped], hasFailed, refusers };
}

async function noteLeftOut(session: Session, image: string, asked: readonly string[]): Promise<void> {
  const ids = new Set(asked);
  const { nodes } = await session.control.listNodes({}, session.call);
  const names = nodes.filter(({ id }) => !ids.has(id)).map(nodeName);
  if (names.length === 0) return;
  const remedy = `for a stock node: docker save ${image} | ssh NODE docker load`;
  await session.note(oneLine(`not sent to ${names.sort().join(', ')}: stock, down or without Docker; ${remedy}`));
}

export async function localImage(source: ImageSource, name: string, signal: AbortSignal): Promise<ImageInspect> {
  const image = await findImage(source, name, signal);
  if (image !== undefined) return image;
  const text = `image ${name} is not on this machine's engine: docker images lists what is there`;
  throw new SwarmError(Code.NOT_FOUND, text);
}

export function findImage(source: ImageSource, name: string, signal: AbortSignal): Promise<ImageInspect | undefined> {
  return source.json<ImageInspect>(imageInspection(name), signal).catch(ignoreMissing);
}

async function offered(
  { images, signal }: Session,
  request: Omit<OfferImageRequest, '$typeName' | '$unknown'>,
): Promise<OfferImageResponse> {
  return await images
    .offerImage(request, { signal, timeoutMs: OFFER_TIMEOUT_MS })
    .catch(explainOlderLeader('pass images on'));
}

/** The image archive without its lowest layers, which all nodes already have. */
async function archiveOf(
  source: ImageSource,
  name: string,
  layers: readonly string[],
  present: number,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const read = (): AsyncIterable<Uint8Array> =>
    source.stream({ method: 'GET', path: `/images/${encodeURIComponent(name)}/get` }, signal);
  if (present === 0) return read();
  const { withoutLowestLayers } = await import('./archive.js');
  return withoutLowestLayers(read, layers, present);
}

async function* partsOf(
  offerId: string,
  archive: AsyncIterable<Uint8Array>,
): AsyncGenerator<PushImageRequest, void, undefined> {
  yield create(PushImageRequestSchema, { offerId });
  let waiting: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of archive) {
    waiting.push(chunk);
    length += chunk.length;
    if (length < PART_BYTES) continue;
    yield create(PushImageRequestSchema, { data: Buffer.concat(waiting) });
    [waiting, length] = [[], 0];
  }
  if (length > 0) yield create(PushImageRequestSchema, { data: Buffer.concat(waiting) });
}

function answerText({ answer, error }: OfferedNode): string | undefined {
  switch (answer) {
    case OfferedNode_Answer.HAS_IMAGE:
      return 'has it already';
    case OfferedNode_Answer.REFUSED:
      return error;
    case OfferedNode_Answer.READY:
      return undefined;
    default:
      return 'did not answer in time';
  }
}

function nameOf({ nodeId }: Pick<OfferedNode, 'nodeId'>, names: Names): string {
  return names.get(nodeId) ?? nodeId;
}

/** A name for this image alone. For a name without a tag, engines inspect `latest`, but export all tags. */
function exactName(name: string, { Id, RepoTags }: ImageInspect): string {
  if (/:[\w][\w.-]*$|@/.test(name)) return name;
  const latest = `${name}:latest`;
  return Id.startsWith(`sha256:${name}`) && RepoTags?.includes(latest) !== true ? Id : latest;
}
