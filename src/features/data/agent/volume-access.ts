import type { MessageInitShape } from '@bufbuild/protobuf';

import type { Executor, FetchWatcher, LocalVolumes, Measurement, PassProgress } from '../../../agent/exec/index.js';
import {
  CopyCause,
  pullFailure,
  type HandbackOrder,
  type StampOrder,
  type StandbyOrder,
  type VolumeAccess,
  type VolumeReportSchema,
} from '../../../api/index.js';
import { canceled, Code, Handoff, invalid, refusal, SwarmError } from '../../../base/index.js';
import { inputData, type SentPart, type TunnelPart } from '../../../rpc/index.js';
import type { TunnelHandler } from '../../tunnels/agent/tunnels.js';
import { isVolumeName, stampedDeparture, standbyName } from '../model/index.js';
import { fingerprintAtRest, otherWritesTo } from './other-writes.js';
import { serveStandbyOrder, turnsOfOrder } from './standby-orders.js';
import { checkAlone, IncomingVolume, openSource, readVolume, type Progress } from './volume-copy.js';
import type { VolumeInspector } from './volume-inspector.js';
import { removeLabel } from './volume-labels.js';
import { discardScratch, removeUnused, swapFiles } from './volume-swap.js';

/**
 * How many bytes are copied between two progress reports. The number is small, because the leader aborts a move that
 * reports no progress for long, and even this much can be 2,048 small files.
 */
const REPORT_BYTES = 2 ** 20;

type Report = MessageInitShape<typeof VolumeReportSchema>;

/** One request of the leader: its tunnel, and the parts of the node that serve it. */
interface RequestContext {
  readonly volumes: LocalVolumes;
  readonly images: Executor['images'];
  readonly inspector: VolumeInspector;
  readonly fetching: FetchWatcher;
  /** The volumes that this node has completely sent to another node. A name stays here until the volume is stamped. */
  readonly sent: Set<string>;
  readonly input: AsyncIterable<TunnelPart>;
  readonly send: (part: SentPart) => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Serves the leader's requests about this node's volumes, such as the steps of moves and restores. Each request arrives
 * in a tunnel. Requests for the same volume run one after the other, so that a clean-up cannot begin while an aborted
 * copy still writes.
 * @param fetching runs the loading of an image, and notes the image as one that the node may remove again.
 */
export function volumeAccess(
  executor: Executor,
  inspector: VolumeInspector | undefined,
  fetching: FetchWatcher,
): TunnelHandler<VolumeAccess> {
  const turns = new Map<string, Promise<unknown>>();
  const sent = new Set<string>();
  return async function* (start, input, signal) {
    const { volume } = start;
    const { localVolumes: volumes, images } = executor;
    if (volumes === undefined || inspector === undefined)
      throw new SwarmError(Code.UNIMPLEMENTED, 'it runs processes, and has no volumes');
    if (!isVolumeName(volume)) throw invalid('volume: must be a name, not a path');
    yield { case: 'ready', value: {} };
    if (start.action.case === 'measure') {
      yield { case: 'volumeReport', value: reportOf(await volumes.measure(volume, signal)) };
      return;
    }
    if (start.action.case === 'classify') {
      yield { case: 'volumeReport', value: { content: await volumes.classify(volume, signal) } };
      return;
    }
    if (start.action.case === 'list') {
      const names = start.names.length === 0 ? undefined : start.names.filter(isVolumeName);
      yield { case: 'volumeReport', value: { volumes: await volumes.list(signal, names) } };
      return;
    }
    const output = new Handoff<SentPart>();
    const send = async (part: SentPart): Promise<void> => {
      if (!(await output.put(part))) throw canceled('the tunnel');
    };
    const names = turnsOf(start);
    const working = Promise.all(names.flatMap((name) => turns.get(name) ?? [])).then(() =>
      serve(start, { volumes, images, inspector, fetching, sent, input, send, signal }),
    );
    const turn = Promise.allSettled([working]).then(() => output.close());
    for (const name of names) turns.set(name, turn);
    try {
      yield* output;
      await working;
    } finally {
      await turn;
      for (const name of names) if (turns.get(name) === turn) turns.delete(name);
    }
  };
}

/** The volumes on which no other request may work meanwhile. */
function turnsOf({ volume, action }: VolumeAccess): readonly string[] {
  if (action.case === 'standby') return turnsOfOrder(action.value);
  if (['settle', 'reserve', 'takeStandby'].includes(action.case ?? '')) return [volume, standbyName(volume)];
  return action.case === 'swap' ? [volume, action.value.incoming] : [volume];
}

async function serve({ volume, action, image }: VolumeAccess, context: RequestContext): Promise<void> {
  const { volumes, input, signal } = context;
  signal.throwIfAborted();
  const incoming = new IncomingVolume(volume, volumes, progressOf(context), context.inspector.clock, signal);
  switch (action.case) {
    case 'settle':
      await incoming.settle(action.value);
      return reportState(volume, context);
    case 'inspect':
      return reportState(volume, context);
    case 'stamp':
      return stamp(volume, action.value, context);
    case 'findChanges':
      return reportChanges(volume, context);
    case 'changedSinceMs':
      return report(context, { isChanged: await volumes.hasChangedSince(volume, action.value, signal) });
    case 'send':
      return sendVolume(volume, context).then(() => void context.sent.add(volume));
    case 'receive':
      return report(context, { digest: await incoming.receive(action.value, inputData(input)) });
    case 'reserve':
      return incoming.reserve(action.value);
    case 'takeStandby':
      return incoming.takeStandby(action.value);
    case 'swap':
      return report(context, { exists: await swapFiles(volume, action.value, volumes, signal) });
    case 'discard':
      return discardScratch(volume, volumes, signal);
    case 'remove':
      return removeUnused(volume, volumes, signal);
    case 'removeLabel':
      return removeLabel(volume, action.value, volumes, signal);
    case 'readEnvFile':
      return sendEnvFile(action.value, context);
    case 'conflicts':
      return report(context, { conflicts: (await volumes.conflicts?.(volume, action.value, signal)) ?? [] });
    case 'handBack':
      return handBack(action.value, context);
    case 'findImage':
      return report(context, { exists: await hasImage(action.value, context) });
    case 'sendImage':
      for await (const value of context.images?.save(action.value, signal) ?? [])
        await context.send({ case: 'data', value });
      return;
    case 'receiveImage':
      return receiveImage(image, context);
    case 'pullImage':
      return report(context, await pullImage(image, action.value, context));
    case 'standby':
      return serveStandby(action.value, context);
    case 'measure':
    case 'classify':
    case 'list':
      return;
    case undefined:
      throw new SwarmError(Code.UNIMPLEMENTED, 'its swarmd is too old for this: upgrade it');
  }
}

/**
 * Writes the volume's stamp, which is the file that identifies the volume on this node. A fingerprint of the files is
 * added only right after this node has sent the volume away. At that time the files are known to be as the tasks left
 * them, and later anything may have written to them.
 */
async function stamp(name: string, { movedTo, departure }: StampOrder, context: RequestContext): Promise<void> {
  const { volumes, inspector, sent, signal } = context;
  // A move may fail after the volume was sent, and tasks then continue to write. So only the leader knows the cause.
  const hasJustMoved = Boolean(movedTo) && sent.has(name) && (departure?.cause ?? CopyCause.MOVE) === CopyCause.MOVE;
  const fingerprint = hasJustMoved ? await fingerprintAtRest(name, volumes, signal) : undefined;
  const sight = await inspector.take(name, signal, movedTo, fingerprint, departure && stampedDeparture(departure));
  sent.delete(name);
  await report(context, { sight });
}

async function serveStandby(order: StandbyOrder, context: RequestContext): Promise<void> {
  const { volumes, inspector, input, sent, signal } = context;
  if (volumes.standbys === undefined) throw refusal('it lacks the program swarmd-copy');
  // The work that tells these goes on meanwhile, and learns by itself if the tunnel has ended.
  const tell = (value: Report): void => void report(context, value).catch(() => undefined);
  const output = {
    send: (value: Uint8Array) => context.send({ case: 'data', value }),
    onProgress: ({ volume, bytes, totalBytes }: PassProgress) =>
      tell({ step: volume, bytes: BigInt(bytes), totalBytes: BigInt(totalBytes) }),
    onPass: () => tell({}),
  };
  const parts = { volumes, files: volumes.standbys, clock: inspector.clock, input, sent, signal };
  await report(context, { standby: await serveStandbyOrder(order, { ...parts, ...output }) });
}

async function reportChanges(name: string, context: RequestContext): Promise<void> {
  const writes = await otherWritesTo(name, context.volumes, context.signal);
  await report(context, writes === 'unknown' ? {} : { isChanged: writes === 'some' });
}

async function handBack(request: HandbackOrder, context: RequestContext): Promise<void> {
  const asides = await context.volumes.handBack?.(request, context.signal);
  if (asides === undefined) throw new SwarmError(Code.UNIMPLEMENTED, 'it has no engine on which Compose could run');
  await report(context, { volumes: asides.map((name) => ({ name })) });
}

async function sendEnvFile(path: string, context: RequestContext): Promise<void> {
  const envFile = await context.volumes.readEnvFile?.(path);
  if (envFile === undefined) throw new SwarmError(Code.UNIMPLEMENTED, 'it has no files of Compose projects');
  await report(context, { envFile });
}

async function reportState(name: string, context: RequestContext): Promise<void> {
  const volume = await context.volumes.inspect(name, context.signal);
  await report(context, { ...volume, exists: volume !== undefined, canCheck: true });
}

function reportOf({ volume, sizes, unreadable = '', remapsUsers, canCopyLive, ...capacity }: Measurement): Report {
  const numbers = Object.entries({ ...sizes, ...capacity }).map(([key, value]) => [key, BigInt(value)] as const);
  return {
    ...volume,
    exists: volume !== undefined,
    unreadable,
    remapsUsers,
    canCopyLive,
    ...Object.fromEntries(numbers),
  };
}

async function sendVolume(name: string, context: RequestContext): Promise<void> {
  await using volume = await openSource(name, context.volumes, context.signal);
  await checkAlone(volume, name);
  await report(context, { digest: await readVolume(volume, (value) => context.send({ case: 'data', value })) });
  await inputData(context.input).next();
  await checkAlone(volume, name);
}

/** Loads an image from the tunnel. */
async function receiveImage(name: string, { images, fetching, input, signal }: RequestContext): Promise<void> {
  if (images === undefined) return;
  await fetching(name, () => images.load(inputData(input), signal), signal);
}

/** Whether the node has the image. It is always true for an executor that runs tasks without images. */
async function hasImage(name: string, { images, signal }: RequestContext): Promise<boolean> {
  return (await images?.has(name, signal)) ?? true;
}

async function pullImage(name: string, registryAuth: string, context: RequestContext): Promise<Report> {
  const { images, signal } = context;
  try {
    await images?.pull(name, registryAuth, signal);
  } catch (error) {
    signal.throwIfAborted();
    return { pullError: pullFailure(error, registryAuth) };
  }
  return { exists: await hasImage(name, context) };
}

function progressOf(context: RequestContext): Progress {
  let last = { step: '', bytes: 0 };
  return async (step, bytes) => {
    if (step === last.step && bytes < last.bytes + REPORT_BYTES) return;
    last = { step, bytes };
    await report(context, { step, bytes: BigInt(bytes) });
  };
}

function report({ send }: RequestContext, value: Report): Promise<void> {
  return send({ case: 'volumeReport', value });
}
