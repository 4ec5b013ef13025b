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
import { withOnlyTag } from '../../images/manager/image-archive.js';
import { RemoteVolume, type Tell } from './remote-volume.js';
import { servicesTiedTo, tasksTiedTo } from './users.js';

export type SupplyDeps = Pick<DataDeps, 'store' | 'tunnels' | 'loginFor'>;

type Deps = SupplyDeps & { readonly tell: Tell };

/** The two nodes of a volume, and whether the target knows how to pull. */
interface Ends {
  readonly from: RemoteVolume;
  readonly to: RemoteVolume;
  readonly target: { readonly canCheck: boolean };
}

interface Need {
  readonly image: string;
  /** The login that came with the spec. */
  readonly registryAuth: string;
  /** Whether a task has the image now. Otherwise the move makes nothing worse if the target lacks it. */
  readonly isInUse: boolean;
}

/** Why the target still lacks an image, and what to do about it. */
interface Lack {
  readonly reason: string;
  readonly remedy: string;
  /** Whether the target may yet pull it for its task. */
  readonly isUntried?: boolean;
}

/**
 * Gives the target the images of the volumes' tasks, and refuses the move if a task that works now could not start
 * there. Returns whether the target lacked any.
 */
export async function bringImages(ways: readonly Ends[], deps: Deps, signal: AbortSignal): Promise<boolean> {
  const missed = new Set<string>();
  const seen = new Set<string>();
  let hasLacked = false;
  for (const way of ways) {
    for (const need of deps.store.view((tx) => needsOf(tx, way.from.volume))) {
      // All volumes of a group have the same needs.
      const key = `${need.isInUse} ${need.image}`;
      if (seen.has(key)) continue;
      seen.add(key);
      if ((missed.has(need.image) && !need.isInUse) || (await has(way.to, need.image))) continue;
      hasLacked = true;
      const lack = await new Supply(need, way, deps, signal).run();
      if (lack === undefined) continue;
      const text = `${way.to.nodeName} lacks image ${need.image}, and ${lack.reason}`;
      if (need.isInUse && lack.isUntried !== true) throw refusal(`${text}: ${lack.remedy}`);
      missed.add(need.image);
      deps.tell(`warning: ${text}`);
    }
  }
  return hasLacked;
}

/** Gives a node an image, from its registry or else from the source node. Refuses if neither works. */
export async function supplyImage(
  { nodeId, name: image, registryAuth }: Readonly<Record<'nodeId' | 'name' | 'registryAuth', string>>,
  sourceId: string,
  deps: SupplyDeps,
  signal: AbortSignal,
): Promise<void> {
  // Requests about images need the name of a volume, which they do not touch.
  const [from, to] = [
    new RemoteVolume('images', sourceId, deps, signal),
    new RemoteVolume('images', nodeId, deps, signal),
  ];
  const needsNothing = await has(to, image).catch((error: unknown) => {
    // A stock node pulls when it gets its task.
    if (isNodeFailure(error, 'unsupported')) return true;
    throw error;
  });
  if (needsNothing) return;
  const way = { from, to, target: { canCheck: true } };
  const lack = await new Supply({ image, registryAuth, isInUse: true }, way, { ...deps, tell: () => {} }, signal).run();
  if (lack !== undefined) throw refusal(`${to.nodeName} lacks image ${image}, and ${lack.reason}: ${lack.remedy}`);
}

/** The ways of one image to the target, the most trusted first. What the target has is never replaced. */
class Supply {
  constructor(
    private readonly need: Need,
    private readonly way: Ends,
    private readonly deps: Deps,
    private readonly signal: AbortSignal,
  ) {}

  async run(): Promise<Lack | undefined> {
    const { image, registryAuth } = this.need;
    const { to, target } = this.way;
    if (isSwarmImage(image)) return this.#fromManagers();
    if (!target.canCheck) return this.#fromSource('runs an earlier swarmd, which cannot pull it beforehand');
    this.deps.tell(`pulling image ${image} on ${to.nodeName}`);
    const value = (await this.deps.loginFor(image, this.signal)) ?? registryAuth;
    const { exists, pullError } = await to.ask({ case: 'pullImage', value }, image);
    return exists ? undefined : this.#fromSource(pullError ? `cannot pull it (${pullError})` : 'cannot pull it');
  }

  /** Managers pass images of this name on to every node, so a worker is never their source. */
  async #fromManagers(): Promise<Lack | undefined> {
    const { to } = this.way;
    const managers = this.deps.store.view((tx) => tx.find('node', by.all())).filter(isManager);
    for (const id of managers.map((node) => node.id).sort()) {
      const manager = new RemoteVolume(to.volume, id, this.deps, this.signal);
      // Another manager may stand in for one that is down, or has no engine.
      if (await has(manager, this.need.image).catch(() => this.signal.throwIfAborted())) return this.#copy(manager);
    }
    return { reason: 'no manager has it', remedy: 'run swarmctl stack deploy again' };
  }

  async #fromSource(reason: string): Promise<Lack | undefined> {
    const { image } = this.need;
    const { from, to, target } = this.way;
    const [source, goal] = this.deps.store.view((tx) => [from, to].map(({ nodeId }) => tx.get('node', nodeId)));
    const pull = `pull it on ${to.nodeName}, or store a login with swarmctl registry login`;
    const remedy = `${pull}, or send your own with ${commandLine(argv`swarmctl image push ${image}`)}`;
    // An archive loses the digest of its image.
    if (image.includes('@')) return { reason, remedy: pull, isUntried: !target.canCheck };
    const [one, other] = [source, goal].map((node) => node?.description?.platform?.architecture);
    if (one !== other || !(await has(from, image))) return { reason, remedy, isUntried: !target.canCheck };
    if (isManager(source)) return this.#copy(from);
    if (isManager(goal)) return { reason: `${reason}, and a manager takes no image from a worker`, remedy };
    const wrong = (reason: string): SwarmError => {
      const text = `node ${from.nodeName} sent no valid archive of image ${image} (${reason}): use swarmctl image push`;
      return new SwarmError(Code.FAILED_PRECONDITION, text, { details: { node: from.nodeName } });
    };
    return this.#copy(from, (archive) => withOnlyTag(archive, image, { wrong }));
  }

  async #copy(from: RemoteVolume, filter?: (archive: Archive) => Archive): Promise<Lack | undefined> {
    const { image } = this.need;
    const { to } = this.way;
    using source = await from.open({ case: 'sendImage', value: image });
    const step = `copying image ${image} from ${from.nodeName} to ${to.nodeName}`;
    await from.pour(source, { to, action: { case: 'receiveImage', value: true }, image, step, filter }, this.deps.tell);
    if (await has(to, image)) return undefined;
    const reason = `its engine knows the copy from ${from.nodeName} by another id`;
    return { reason, remedy: 'give the image a tag, and name that in the service' };
  }
}

type Archive = AsyncIterable<Uint8Array>;

function needsOf(tx: ReadTransaction, volume: string): readonly Need[] {
  const tasks = tasksTiedTo(tx, [volume]).filter(isRunnable);
  const needOf = (spec: Task['spec'], isInUse: boolean): readonly Need[] => {
    const name = imageOfSpec(spec);
    if (name === '' || spec?.runtime.case !== 'container') return [];
    // Without a tag, the engine would send every tag of the repository.
    const image = /:[^/]*$/.test(name) ? name : `${name}:latest`;
    return [{ image, registryAuth: spec.runtime.value.pullOptions?.registryAuth ?? '', isInUse }];
  };
  return [
    ...tasks.flatMap((task) => needOf(task.spec, taskState(task) >= TaskState.READY)),
    ...servicesTiedTo(tx, [volume]).flatMap(({ spec }) => needOf(spec?.task, false)),
  ];
}

async function has(node: RemoteVolume, image: string): Promise<boolean> {
  return (await node.ask({ case: 'findImage', value: image })).exists;
}

function isManager(node: { readonly role: NodeRole } | undefined): boolean {
  return node?.role === NodeRole.MANAGER;
}
