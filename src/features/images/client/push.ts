import {
  create,
  explainStockLeader,
  OfferedNode_Answer,
  PushImageRequestSchema,
  type Node,
  type OfferedNode,
  type OfferImageRequest,
  type OfferImageResponse,
  type PushImageRequest,
} from '../../../api/index.js';
import { Code, ignoreMissing, SwarmError } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';
import { reportingBytes, type TransferEvent } from '../../transfer.js';
import {
  brokenImage,
  imageArchitectures,
  imageFingerprint,
  imageInspection,
  isWholeImage,
  type ImageInspect,
} from '../model/image-fingerprint.js';
import type { ImageSource } from './image-source.js';
import { receiversOf, type MismatchEvent } from './receivers.js';

/** Chunk size of the upload. */
const PART_BYTES = 256 * 1024;

/** Timeout for asking the nodes which layers they already have. */
const OFFER_TIMEOUT_MS = 30_000;

export type PushEvent =
  | MismatchEvent
  | TransferEvent
  | { readonly kind: 'offered'; readonly nodes: readonly OfferedNode[] }
  | { readonly kind: 'sent'; readonly nodes: readonly { readonly nodeId: string; readonly error: string }[] };

export interface PushResult {
  /** A name that refers to this image only. */
  readonly exact: string;
  /** The ids of the nodes that were offered the image, or skipped. */
  readonly asked: readonly string[];
  /** The ids of those that have answered with an error. */
  readonly refusers: readonly string[];
  readonly hasFailed: boolean;
}

interface Push {
  readonly name: string;
  /** The nodes to send it to. If empty, all that can receive images. */
  readonly nodes: readonly Node[];
  /** The manager that the source belongs to. The leader then reads the archive there, and it does not pass this machine. */
  readonly sourceNodeId?: string | undefined;
}

/** Copies an image to the nodes that lack it. */
export async function pushImage(
  connection: Connection,
  { name, nodes, sourceNodeId }: Push,
  source: ImageSource,
  report: Report<PushEvent>,
): Promise<PushResult> {
  const image = await localImage(source, name, connection.signal);
  const layers = [...(image.RootFS?.Layers ?? [])];
  const architectures = imageArchitectures(image);
  const { nodeIds, skipped } = await receiversOf(connection, nodes, architectures, report);
  const exact = exactName(name, image);
  if (skipped.length > 0 && nodeIds.length === 0) return { exact, asked: skipped, hasFailed: true, refusers: [] };
  const identity = { name: exact, imageId: image.Id, fingerprint: imageFingerprint(image), layers };
  const classicArchitecture = architectures.length > 1 ? (architectures[0] ?? '') : '';
  const offer = await offered(connection, { ...identity, classicArchitecture, nodeIds: [...nodeIds] });
  await report({ kind: 'offered', nodes: offer.nodes });
  const answering = (answer: OfferedNode_Answer): OfferedNode[] => offer.nodes.filter((node) => node.answer === answer);
  const ready = answering(OfferedNode_Answer.READY);
  const refusers = answering(OfferedNode_Answer.REFUSED).map(({ nodeId }) => nodeId);
  if (ready.length > 0) {
    if (!isWholeImage(image)) throw brokenImage(name);
    const sharedLayers = Math.min(...ready.map(({ layersPresent }) => layersPresent));
    const { offerId } = offer;
    const parts =
      sourceNodeId === undefined
        ? partsOf(
            offerId,
            reportingBytes(await archiveOf(source, exact, layers, sharedLayers, connection.signal), report),
          )
        : ReadableStream.from([{ offerId, sourceNodeId }]);
    const sent = await connection.images.pushImage(parts, connection.stream);
    await report({ kind: 'sent', nodes: sent.nodes });
    refusers.push(...sent.nodes.flatMap(({ nodeId, error }) => (error === '' ? [] : nodeId)));
  }
  const isSilent = answering(OfferedNode_Answer.NONE).length > 0;
  const hasFailed = offer.nodes.length === 0 || isSilent || refusers.length > 0;
  return { exact, asked: [...offer.nodes.map(({ nodeId }) => nodeId), ...skipped], hasFailed, refusers };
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
  { images, signal }: Connection,
  request: Omit<OfferImageRequest, '$typeName' | '$unknown'>,
): Promise<OfferImageResponse> {
  return await images
    .offerImage(request, { signal, timeoutMs: OFFER_TIMEOUT_MS })
    .catch(explainStockLeader('pass images on'));
}

/** The image archive without its lowest layers, which all nodes already have. */
async function archiveOf(
  source: ImageSource,
  name: string,
  layers: readonly string[],
  sharedLayers: number,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const read = (): AsyncIterable<Uint8Array> =>
    source.stream({ method: 'GET', path: `/images/${encodeURIComponent(name)}/get` }, signal);
  if (sharedLayers === 0) return read();
  const { withoutLowestLayers } = await import('../model/archive.js');
  return withoutLowestLayers(read, layers, sharedLayers);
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
    waiting = [];
    length = 0;
  }
  if (length > 0) yield create(PushImageRequestSchema, { data: Buffer.concat(waiting) });
}

/** A name that refers to this image only. For a name without a tag, engines inspect `latest`, but export all tags. */
function exactName(name: string, { Id, RepoTags }: ImageInspect): string {
  if (/:[\w][\w.-]*$|@/.test(name)) return name;
  const latest = `${name}:latest`;
  return Id.startsWith(`sha256:${name}`) && RepoTags?.includes(latest) !== true ? Id : latest;
}
