import {
  imageOfSpec,
  isRunnable,
  isSwarmImage,
  NodeRole,
  taskState,
  TaskState,
  type Task,
} from '../../../api/index.js';
import { argv, Code, commandLine, refusal, SwarmError } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { DataDeps } from './deps.js';
import { isNodeLost } from '../model/index.js';
import { withOnlyTag } from '../../images/manager/image-archive.js';
import { RemoteVolume, type ReportProgress } from './remote-volume.js';
import { servicesTiedTo, tasksTiedTo } from './users.js';

/** What {@link supplyImage} needs from the manager. */
export type SupplyDeps = Pick<DataDeps, 'store' | 'tunnels' | 'loginFor'>;

interface Reports {
  readonly reportProgress: ReportProgress;
  readonly reportWarning: (text: string) => void;
}

type Deps = SupplyDeps & Pick<Reports, 'reportProgress'>;

/** The source and the target of a volume's move. */
interface ImagePair {
  readonly from: RemoteVolume;
  readonly to: RemoteVolume;
}

/** An image that the target of a move needs. */
interface RequiredImage {
  readonly image: string;
  /** The registry login from the spec, as an `X-Registry-Auth` header. */
  readonly registryAuth: string;
  /** Whether a task uses the image now. If none does, the move goes on even if the target cannot get the image. */
  readonly isInUse: boolean;
}

/** Why the target still lacks an image, and what to do about it. */
interface SupplyFailure {
  readonly reason: string;
  readonly remedy: string;
}

/** A node from which the target may copy an image. */
interface ImageSource {
  readonly from: RemoteVolume;
  readonly filter?: (archive: Archive) => Archive;
}

/**
 * Gives the target the images of the tasks that move with the volumes. It refuses the move if a task that runs now
 * could not start there. Returns whether the target lacked any of the images.
 */
export async function bringImages(
  pairs: readonly ImagePair[],
  { reportProgress = () => {}, reportWarning, ...supply }: SupplyDeps & Partial<Reports>,
  signal: AbortSignal,
): Promise<boolean> {
  const deps = { ...supply, reportProgress };
  const missed = new Set<string>();
  const seen = new Set<string>();
  let hasLacked = false;
  for (const pair of pairs) {
    for (const required of deps.store.view((tx) => requiredImages(tx, pair.from.volume))) {
      // Volumes that move together are tied to the same tasks, so each image is handled only once.
      const key = `${required.isInUse} ${required.image}`;
      if (seen.has(key)) continue;
      seen.add(key);
      if ((missed.has(required.image) && !required.isInUse) || (await hasImage(pair.to, required.image))) continue;
      hasLacked = true;
      const failure = await new ImageSupplier(required, pair, deps, signal).run();
      if (failure === undefined) continue;
      if (required.isInUse) throw lackOf(required.image, pair.to, failure);
      missed.add(required.image);
      reportWarning?.(`${pair.to.nodeName} lacks image ${required.image}, and ${failure.reason}`);
    }
  }
  return hasLacked;
}

/**
 * Refuses a target that could not get the image of a task that runs now. It copies nothing. If only a pull could bring
 * the image, the target pulls it, because nothing else tells whether it can.
 */
export async function checkImages(pairs: readonly ImagePair[], deps: SupplyDeps, signal: AbortSignal): Promise<void> {
  const seen = new Set<string>();
  for (const pair of pairs) {
    for (const required of deps.store.view((tx) => requiredImages(tx, pair.from.volume))) {
      if (!required.isInUse || seen.has(required.image)) continue;
      seen.add(required.image);
      if (await hasImage(pair.to, required.image)) continue;
      const failure = await new ImageSupplier(required, pair, { ...deps, reportProgress: () => {} }, signal).check();
      if (failure !== undefined) throw lackOf(required.image, pair.to, failure);
    }
  }
}

function lackOf(image: string, { nodeName }: RemoteVolume, { reason, remedy }: SupplyFailure): SwarmError {
  return refusal(`${nodeName} lacks image ${image}, and ${reason}: ${remedy}`);
}

/** Gives a node an image, from its registry or else from the source node. Refuses if neither works. */
export async function supplyImage(
  { nodeId, name: image, registryAuth }: Readonly<Record<'nodeId' | 'name' | 'registryAuth', string>>,
  sourceId: string,
  deps: SupplyDeps,
  signal: AbortSignal,
): Promise<void> {
  // A tunnel request must name a volume. Requests about images ignore that name, so any name will do.
  const from = new RemoteVolume('images', sourceId, deps, signal);
  const to = new RemoteVolume('images', nodeId, deps, signal);
  const needsNothing = await hasImage(to, image).catch((error: unknown) => {
    // A node with stock Docker cannot be asked. It pulls the image when it gets its task.
    if (isNodeFailure(error, 'unsupported')) return true;
    throw error;
  });
  if (needsNothing) return;
  const failure = await new ImageSupplier(
    { image, registryAuth, isInUse: true },
    { from, to },
    { ...deps, reportProgress: () => {} },
    signal,
  ).run();
  if (failure !== undefined) throw lackOf(image, to, failure);
}

/**
 * Gets one image to the target. An image that the swarm has built comes from a manager. Any other is pulled from its
 * registry, or else copied from the source node or a manager. An image that the target has is never replaced.
 */
class ImageSupplier {
  constructor(
    private readonly required: RequiredImage,
    private readonly pair: ImagePair,
    private readonly deps: Deps,
    private readonly signal: AbortSignal,
  ) {}

  async run(): Promise<SupplyFailure | undefined> {
    const source = await this.#pullOrFindSource();
    return source !== undefined && 'from' in source ? this.#copy(source) : source;
  }

  /** Why {@link run} would fail. It pulls only if no node could send the image. */
  async check(): Promise<SupplyFailure | undefined> {
    if (!isSwarmImage(this.required.image) && 'from' in (await this.#fromSource(''))) return undefined;
    const source = await this.#pullOrFindSource();
    return source !== undefined && 'from' in source ? undefined : source;
  }

  /** Undefined if the target has pulled the image. */
  async #pullOrFindSource(): Promise<ImageSource | SupplyFailure | undefined> {
    const { image, registryAuth } = this.required;
    const { to } = this.pair;
    if (isSwarmImage(image)) return this.#fromManagers();
    this.deps.reportProgress(`pulling image ${image} on ${to.nodeName}`);
    const value = (await this.deps.loginFor(image, this.signal)) ?? registryAuth;
    const { exists, pullError } = await to.ask({ case: 'pullImage', value }, image);
    return exists ? undefined : this.#fromSource(pullError ? `cannot pull it (${pullError})` : 'cannot pull it');
  }

  /**
   * Finds a manager that has an image which the swarm has built. Managers pass such images on to every node, so
   * they are never taken from a worker, which is less trusted.
   */
  async #fromManagers(): Promise<ImageSource | SupplyFailure> {
    return (
      (await this.#managerWithImage()) ?? { reason: 'no manager has it', remedy: 'run swarmctl stack deploy again' }
    );
  }

  async #managerWithImage(): Promise<ImageSource | undefined> {
    const { to } = this.pair;
    const managers = this.deps.store.view((tx) =>
      tx.find('node', by.all()).filter((node) => isManager(node) && !isNodeLost(tx, node.id)),
    );
    for (const id of managers.map((node) => node.id).sort()) {
      const manager = new RemoteVolume(to.volume, id, this.deps, this.signal);
      // Another manager may stand in for one that does not answer, or has no engine.
      if (await this.#canSend(manager).catch(() => this.signal.throwIfAborted())) return { from: manager };
    }
    return undefined;
  }

  async #canSend(from: RemoteVolume): Promise<boolean> {
    const { image } = this.required;
    const fits = this.deps.store.view((tx) => {
      const [own, wanted] = [from, this.pair.to].map(
        ({ nodeId }) => tx.get('node', nodeId)?.description?.platform?.architecture,
      );
      return !isNodeLost(tx, from.nodeId) && (own === wanted || isSwarmImage(image));
    });
    return fits && (await hasImage(from, image));
  }

  /**
   * The source node of the move, if the image can be copied from there, or else a manager.
   * @param reason why the target could not pull it, for the message if the copy is impossible too.
   */
  async #fromSource(reason: string): Promise<ImageSource | SupplyFailure> {
    const { image } = this.required;
    const { from, to } = this.pair;
    const [source, targetNode] = this.deps.store.view((tx) => [from, to].map(({ nodeId }) => tx.get('node', nodeId)));
    const pull = `pull it on ${to.nodeName}, or store a login with swarmctl registry login`;
    const remedy = `${pull}, or send your own with ${commandLine(argv`swarmctl image push ${image}`)}`;
    // An image that is named by its digest cannot be copied, because `docker save` loses that digest.
    if (image.includes('@')) return { reason, remedy: pull };
    if (!(await this.#canSend(from))) return (await this.#managerWithImage()) ?? { reason, remedy };
    if (isManager(source)) return { from };
    if (isManager(targetNode)) return { reason: `${reason}, and a manager takes no image from a worker`, remedy };
    const wrong = (reason: string): SwarmError => {
      const text = `node ${from.nodeName} sent no valid archive of image ${image} (${reason}): use swarmctl image push`;
      return new SwarmError(Code.FAILED_PRECONDITION, text, { details: { node: from.nodeName } });
    };
    return { from, filter: (archive) => withOnlyTag(archive, image, { wrong }) };
  }

  async #copy({ from, filter }: ImageSource): Promise<SupplyFailure | undefined> {
    const { image } = this.required;
    const { to } = this.pair;
    using source = await from.open({ case: 'sendImage', value: image });
    const step = `copying image ${image} from ${from.nodeName} to ${to.nodeName}`;
    await from.streamTo(
      source,
      { to, action: { case: 'receiveImage', value: true }, image, step, filter },
      this.deps.reportProgress,
    );
    if (await hasImage(to, image)) return undefined;
    const reason = `its engine knows the copy from ${from.nodeName} by another id`;
    return { reason, remedy: 'give the image a tag, and name that in the service' };
  }
}

type Archive = AsyncIterable<Uint8Array>;

function requiredImages(tx: ReadTransaction, volume: string): readonly RequiredImage[] {
  const tasks = tasksTiedTo(tx, [volume]).filter(isRunnable);
  const requiredBy = (spec: Task['spec'], isInUse: boolean): readonly RequiredImage[] => {
    const name = imageOfSpec(spec);
    if (name === '' || spec?.runtime.case !== 'container') return [];
    // Without a tag, the engine would send every tag of the repository.
    const image = /:[^/]*$/.test(name) ? name : `${name}:latest`;
    return [{ image, registryAuth: spec.runtime.value.pullOptions?.registryAuth ?? '', isInUse }];
  };
  return [
    ...tasks.flatMap((task) => requiredBy(task.spec, taskState(task) >= TaskState.READY)),
    ...servicesTiedTo(tx, [volume]).flatMap(({ spec }) => requiredBy(spec?.task, false)),
  ];
}

async function hasImage(node: RemoteVolume, image: string): Promise<boolean> {
  return (await node.ask({ case: 'findImage', value: image })).exists;
}

function isManager(node: { readonly role: NodeRole } | undefined): boolean {
  return node?.role === NodeRole.MANAGER;
}
