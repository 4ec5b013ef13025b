import { readFile } from 'node:fs/promises';
import { dirname, posix } from 'node:path';

import { containerSpec, TemporaryError, type Dependencies } from '../../../agent/exec/index.js';
import { isStandingBy, Mount_Type, stackOf, taskName, type Mount, type Task } from '../../../api/index.js';
import { errorText, refusal } from '../../../base/index.js';
import { ADOPTED_DIRECTORY, COPY_LABEL, DATA_MOVE_LABEL, DIRECTORY_LABEL } from '../../../features/data/model/index.js';
import { folderVolumesOf, partsOf, unpacked, type Sending } from '../../../features/data/model/sent-files.js';
import { NodeDisk } from '../../../platform/storage/disk.js';
import { Additions } from '../../../platform/project-folders/additions.js';
import { giveToUser, type Filling } from '../../../platform/project-folders/folder-owners.js';
import { OpenFolder, unlessMissing, type Owner } from '../../../platform/project-folders/open-folder.js';
import { renewFiles } from '../../../platform/project-folders/renew-files.js';
import { goneDirectoryText } from '../../../specs/lost-paths.js';
import { imageName } from '../containers/container-config.js';
import type { ContainerStep, StepDeps } from '../containers/container-step.js';
import { userOfContainer } from '../containers/container-user.js';
import { rootOfContainers } from '../engine/engine-traits.js';
import type { Engine } from '../engine/engine.js';
import { directoryOf, type EngineVolume } from './local-volumes.js';
import { EngineStamps } from './volume-stamps.js';

/** The file with a volume's `FolderState`. It is beside the volume's `_data`, where no container sees it. */
const STATE_FILE = 'swarmkit-folder.json';

interface FolderState extends Filling {
  readonly filling?: 'begun' | 'done' | undefined;
  /** The services that mounted the volume when it was filled, and have not started since. */
  readonly firstServices?: readonly string[];
  /** The subpaths whose ownership has been given to the user of a service. */
  readonly given?: readonly string[];
}

interface Preparation {
  readonly before: 'create' | 'start';
  readonly task: Task;
  readonly dependencies: Dependencies;
  readonly engine: Engine;
  /** The host's ids of a container's root. */
  readonly base: Owner;
  readonly user: () => Promise<Owner | undefined>;
  readonly signal: AbortSignal;
}

/** A volume that is being prepared. */
interface Folder {
  readonly name: string;
  readonly root: OpenFolder;
  readonly mounts: readonly Mount[];
  /** Whether it is bound to a directory of the node. */
  readonly isBound: boolean;
  readonly isAdopted: boolean;
  readonly isCopy: boolean;
  /** Records the files that are added to the folder. Defined only during the takeover of a Compose project. */
  readonly additions: Additions | undefined;
  state: FolderState;
  readonly saveState: (more: FolderState) => Promise<void>;
}

/** The step that prepares the volumes which replace the folders of a Compose project. */
export function foldersStep({ task, dependencies, engine }: StepDeps): ContainerStep {
  return {
    beforeCreate: (signal) => prepareFolders('create', task(), dependencies, engine, signal),
    beforeStart: (signal) => prepareFolders('start', task(), dependencies, engine, signal),
  };
}

/**
 * Prepares the volumes that replace folders of a project. The task's image must be on the node. A new volume is filled
 * before the container is created. A volume in use changes only right before the start, because until then the old task
 * may still write, and the update may never happen.
 */
export async function prepareFolders(
  before: Preparation['before'],
  task: Task,
  dependencies: Dependencies,
  engine: Engine,
  signal: AbortSignal,
): Promise<void> {
  const container = containerSpec(task);
  const names = folderVolumesOf(container);
  if (names.length === 0) return;
  const base = rootOfContainers(await engine.info(signal));
  const userQuery = { image: imageName(container.image), user: container.user, name: `${taskName(task)}.user` };
  let answer: Promise<Owner | undefined> | undefined;
  const user = () => (answer ??= userOfContainer(engine, userQuery, signal));
  const mounts = container.mounts.filter(({ type, source }) => type === Mount_Type.VOLUME && names.includes(source));
  for (const [name, volumeMounts] of Map.groupBy(mounts, ({ source }) => source)) {
    await engine.folderTurns
      .run(() => prepareFolder(name, volumeMounts, { before, task, dependencies, engine, base, user, signal }))
      .catch((error: unknown) => {
        if (error instanceof TemporaryError || signal.aborted) throw error;
        throw refusal(`cannot prepare volume ${name}: ${errorText(error)}`);
      });
  }
}

async function prepareFolder(name: string, mounts: readonly Mount[], preparation: Preparation): Promise<void> {
  const { task, engine, signal } = preparation;
  const volume =
    (await engine.find<EngineVolume>(`/volumes/${encodeURIComponent(name)}`, signal)) ??
    (await create(mounts, preparation));
  const directory = await directoryOf(engine, volume);
  const stateDirectory = await engine.localPath(dirname(volume.Mountpoint));
  if (directory === undefined || stateDirectory === undefined) {
    const device = volume.Options?.['device'];
    // The engine would notice only at the start, when the old task has stopped.
    if (device !== undefined && isStandingBy(task) && (await engine.lacks(device)))
      throw refusal(goneDirectoryText(device));
    if (device !== undefined) return;
    throw refusal("swarmd must run as root and see its engine's directory; or mount a named volume instead");
  }
  await using root = await OpenFolder.at(directory);
  const statePath = `${stateDirectory}/${STATE_FILE}`;
  const additions = await Additions.of(root, stateDirectory);
  const folder: Folder = {
    name,
    root,
    mounts,
    isBound: volume.Labels?.[DIRECTORY_LABEL] !== undefined,
    isAdopted: volume.Labels?.[DIRECTORY_LABEL] === ADOPTED_DIRECTORY || additions !== undefined,
    additions,
    isCopy: mounts.some(({ volumeOptions }) => volumeOptions?.labels[COPY_LABEL] !== undefined),
    state: JSON.parse((await readFile(statePath, 'utf8').catch(unlessMissing)) ?? '{}') as FolderState,
    saveState: async (more) => {
      folder.state = { ...folder.state, ...more };
      await new NodeDisk().writeFileAtomic(statePath, Buffer.from(JSON.stringify(folder.state)), 0o600);
    },
  };
  const { filling, filledMs } = folder.state;
  const isDue = filledMs === undefined || partsOf(containerSpec(task), name, 'once').length > 0;
  const mayBeNew =
    filling === undefined && !folder.isAdopted && isDue && volume.Labels?.[DATA_MOVE_LABEL] === undefined;
  if (filling === 'begun' || (mayBeNew && (await root.names()).length === 0)) await fill(folder, preparation);
  if (preparation.before === 'create') return;
  if (volume.Options?.['device'] !== undefined) await adoptDirectory(name, preparation);
  await renew(folder, preparation);
  await prepareMounts(folder, preparation);
}

/** A full disk must not keep a task from starting. */
async function adoptDirectory(volume: string, { engine, signal }: Preparation): Promise<void> {
  await new EngineStamps(engine).adoptDirectory(volume, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    engine.log.warn({ volume, error: errorText(error) }, 'cannot stamp a folder, will retry at its next start');
  });
}

async function fill(folder: Folder, preparation: Preparation): Promise<void> {
  const { name, root, saveState } = folder;
  const { task, dependencies, engine, base, signal } = preparation;
  const { serviceIds = [], hasSeveralUsers = false } = (await dependencies.checkFolder?.(name, '', signal)) ?? {};
  const seed = archiveOf(name, 'once', preparation);
  const files = seed === undefined ? [] : (await unpacked(seed)).files;
  await saveState({ filling: 'begun' });
  for (const file of files) {
    const owner = { uid: base.uid + (file.uid ?? 0), gid: base.gid + (file.gid ?? 0) };
    await root.withParentOf(file.path, (parent, last) => parent.write(last, file, owner));
  }
  await renew(folder, preparation);
  if (seed !== undefined) await root.flush();
  await saveState({
    // Without initial data the state stays unset, so a later deployment can still fill the empty volume.
    filling: seed && 'done',
    filledMs: engine.clock.nowMs(),
    senderUid: (await root.owner()).uid,
    firstServices: [task.serviceId, ...serviceIds],
    hasSeveralUsers,
  });
}

async function renew(folder: Folder, preparation: Preparation): Promise<void> {
  const { name, root, mounts, isBound, isAdopted, additions, isCopy, state } = folder;
  const { dependencies, engine, base, signal } = preparation;
  const settings = archiveOf(name, 'always', preparation);
  if (settings === undefined) return;
  await renewFiles(settings, {
    root,
    base,
    isBound,
    isAdopted,
    additions,
    isUnwritten: isCopy || state.filling === 'begun',
    mounted: isCopy ? [] : mounts.map(subpathOf),
    seed: () => archiveOf(name, 'once', preparation),
    isNewer: async (archiveId) => (await dependencies.checkFolder?.(name, archiveId, signal))?.isNewer ?? true,
    nowMs: engine.clock.nowMs(),
  });
}

/** Creates the mounted subpaths, and lets the task's user write to them. */
async function prepareMounts(folder: Folder, preparation: Preparation): Promise<void> {
  const { root, isBound, isCopy, saveState } = folder;
  const { firstServices = [] } = folder.state;
  const isFirst = firstServices.includes(preparation.task.serviceId);
  await folder.additions?.noteFolders(folder.mounts.map(subpathOf));
  for (const mount of folder.mounts) {
    const path = subpathOf(mount);
    const { given = [] } = folder.state;
    await root.withParentOf(path, async (parent, name) => {
      const isMissing = (await parent.stat(name)) === undefined;
      if (isMissing) await parent.makeFolder(name, 0o755, await parent.owner());
      // Existing files in a directory of the node keep their owners.
      if ((isBound && !isFirst && !isMissing) || (mount.readonly && !isCopy) || given.includes(path)) return;
      const start = { ...folder.state, ...preparation, isCopy, isFirst: isFirst || isMissing };
      if (await giveToUser(parent, name, start)) await saveState({ given: [...given, path] });
    });
  }
  if (isFirst) await saveState({ firstServices: firstServices.filter((id) => id !== preparation.task.serviceId) });
}

function subpathOf({ volumeOptions }: Mount): string {
  return posix.resolve('/', volumeOptions?.subpath ?? '').slice(1);
}

/**
 * Creates the volume. Refuses if a container of `docker compose up` shows that this machine has the folder, because the
 * task would start without those files.
 */
async function create(mounts: readonly Mount[], { task, engine, signal }: Preparation): Promise<EngineVolume> {
  const stack = stackOf({ annotations: task.serviceAnnotations }) ?? '';
  const service = task.serviceAnnotations?.name.slice(stack.length + 1);
  // Tasks inherit the first two labels from an image that Compose has built.
  const label = [`project=${stack}`, `service=${service}`, 'oneoff=False'].map((one) => `com.docker.compose.${one}`);
  const composeContainers = await engine.call<readonly { Mounts: readonly Record<string, unknown>[] | null }[]>(
    { method: 'GET', path: '/containers/json', query: { all: true, filters: JSON.stringify({ label }) } },
    signal,
  );
  const targets = mounts.flatMap(({ readonly, target }): unknown => (readonly ? [] : target));
  const bind = composeContainers
    .flatMap(({ Mounts }) => Mounts ?? [])
    .find(({ Type, Destination }) => Type === 'bind' && targets.includes(Destination));
  if (bind !== undefined) {
    const remedy = 'an admin can deploy the project on this node; to begin without them, run docker compose down here';
    throw refusal(`docker compose keeps its files in ${String(bind['Source'])}: ${remedy}`);
  }
  const body = { Name: mounts[0]?.source, Labels: mounts[0]?.volumeOptions?.labels };
  return engine.call<EngineVolume>({ method: 'POST', path: '/volumes/create', body }, signal);
}

function archiveOf(volume: string, sending: Sending, { task, dependencies }: Preparation): Uint8Array | undefined {
  const parts = partsOf(containerSpec(task), volume, sending);
  if (parts.length === 0) return undefined;
  return Buffer.concat(parts.flatMap(({ secretId }) => dependencies.secret(secretId)?.spec?.data ?? []));
}
