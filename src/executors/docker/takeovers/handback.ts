import { mkdir, readFile, rm, stat } from 'node:fs/promises';
import { posix } from 'node:path';

import type { LocalVolumes } from '../../../agent/exec/index.js';
import type { ComposeContainer, Delivery, HandbackOrder, Placeholder } from '../../../api/index.js';
import { argv, commandLine, errorText, humanSize, refusal, SECOND_MS } from '../../../base/index.js';
import { asideName, oldCopyLabels } from '../../../features/data/model/index.js';
import { VARIABLES_BYTES_MAX } from '../../../features/variables/model/variables.js';
import { SENT_LIST } from '../../../platform/project-folders/sent-list.js';
import { projectContainers } from './compose-projects.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { setAside, type AsideVolumes } from './own-files.js';
import { checkNoInnerMounts, clearFiles, copyFiles, hasFiles, transferFiles } from '../volumes/transfer-files.js';

const COMPOSE = 'com.docker.compose';

/** The kernel's file systems. They belong to no project, and reading them may block. */
const KERNEL_PATH = /^\/(proc|sys|dev)\//;

interface HandbackDeps {
  readonly engine: Engine;
  readonly volumes: LocalVolumes & AsideVolumes;
  readonly directoryOf: (volume: string) => Promise<string>;
  readonly emptyImage: () => Promise<string>;
  readonly signal: AbortSignal;
}

/** Prepares this node for `docker compose up`. Returns the volumes in which it has put files aside. */
export async function handBack(request: HandbackOrder, deps: HandbackDeps): Promise<string[]> {
  const all = await projectContainers(deps.engine, request.project, deps.signal);
  const containers = all.filter(({ isOneOff }) => !isOneOff);
  const placeholders = request.placeholders.filter(
    (wanted) => !containers.some((one) => matchesPlaceholder(one, wanted)),
  );
  const copies = request.deliveries.filter(({ isInPlace }) => !isInPlace);
  const running = containers.find(({ isRunning }) => isRunning);
  if (running !== undefined && placeholders.length + copies.length > 0) {
    const down = commandLine(argv`docker compose -p ${request.project} down`);
    throw refusal(`Compose already runs ${running.name}, without the current data: run ${down} there`);
  }
  for (const delivery of copies) await checkDelivery(delivery, request, deps);
  for (const delivery of request.deliveries.filter(({ isInPlace }) => isInPlace)) await checkInPlace(delivery, deps);
  if (request.dryRun) return [];
  const asides: string[] = [];
  for (const placeholder of placeholders) {
    // A `docker compose up` beside the stack has left these containers. Their anonymous volumes are kept.
    for (const container of containers.filter(({ service }) => service === placeholder.service))
      asides.push(...(await removeContainer(container, request, deps)));
    await createPlaceholder(placeholder, request, deps);
  }
  for (const delivery of request.deliveries) {
    if (!delivery.isInPlace) asides.push(...(await deliver(delivery, request, deps)));
    if (delivery.to.case !== 'directory') continue;
    await removeVolume(delivery.volume, deps);
    await removeSentList(delivery.to.value, deps.engine);
  }
  return asides;
}

/** A container that mounts the directory by its path is not in the way, because the directory keeps its files. */
async function removeVolume(name: string, { volumes, signal }: HandbackDeps): Promise<void> {
  // This also removes a helper container that a move has left.
  if ((await volumes.inspect(name, signal)) === undefined) return;
  const users = await volumes.stamps.usersOf(name, signal);
  const other = users.find(({ isTask, isRunning }) => isRunning || !isTask);
  if (other !== undefined) throw refusal(`container ${other.name} mounts volume ${name}: remove that container`);
  for (const user of users) await volumes.removeContainer(user.name, signal);
  await volumes.turns.run(() => volumes.remove(name, signal));
}

/** Only deployments need the list of sent files. The versions that conflicts have kept aside are the user's, and stay. */
async function removeSentList(directory: string, engine: Engine): Promise<void> {
  const local = await engine.localPath(directory);
  if (local === undefined) return;
  await rm(posix.join(local, SENT_LIST), { force: true }).catch((error: unknown) =>
    engine.log.debug({ directory, error: errorText(error) }, 'cannot remove the list of sent files'),
  );
}

/** Reads a project's env file on this node. The result is empty if there is no such file. */
export async function readEnvFile(path: string, engine: Engine): Promise<Uint8Array> {
  if (!engine.sharedFiles) throw refusal("swarmd does not see the files of its engine's machine");
  const local = KERNEL_PATH.test(path) ? undefined : await engine.localPath(path);
  const stats = local === undefined ? undefined : await stat(local);
  if (local === undefined || stats?.isFile() !== true) return new Uint8Array();
  if (stats.size > VARIABLES_BYTES_MAX) throw refusal(`${path} has over ${VARIABLES_BYTES_MAX / 1024} KiB`);
  return readFile(local);
}

function matchesPlaceholder(container: ComposeContainer, { service, volumes }: Placeholder): boolean {
  const isMounted = ([path, volume]: readonly [string, string]) =>
    container.mounts.some(({ source, target }) => source === volume && target === posix.resolve('/', path));
  return container.service === service && Object.entries(volumes).every(isMounted);
}

/** Removes a container of Compose. Returns the volume in which its files and log were saved, if it had any. */
async function removeContainer({ id, name }: ComposeContainer, request: HandbackOrder, deps: HandbackDeps) {
  const volume = await freeAsideName(name, deps);
  const labels = oldCopyLabels(`the files and the log of the container ${name}`, request.stack);
  const isKept = await setAside({ id, volume, labels, discardsFiles: false, discardsLog: false }, deps);
  await deps.engine.callIfPresent({ method: 'DELETE', path: containerPath(id) }, deps.signal);
  return isKept ? [volume] : [];
}

/** Creates a container that never runs. Compose replaces it, and passes its volumes on to the replacement. */
async function createPlaceholder(
  { service, volumes }: Placeholder,
  { project, directory }: HandbackOrder,
  { engine, emptyImage, signal }: HandbackDeps,
): Promise<void> {
  const labels = {
    project,
    service,
    oneoff: 'False',
    'container-number': '1',
    // It differs from that of every service, so Compose replaces the container.
    'config-hash': 'placeholder',
    // Compose 1 crashes on a container without a version.
    version: '2.0.0',
    'project.working_dir': directory,
    'project.config_files': '',
  };
  const Mounts = Object.entries(volumes).map(([Target, Source]) => ({
    Type: 'volume',
    Source,
    Target,
    VolumeOptions: { NoCopy: true },
  }));
  const body = {
    Image: await emptyImage(),
    Cmd: ['none'],
    Labels: Object.fromEntries(Object.entries(labels).map(([key, value]) => [`${COMPOSE}.${key}`, value])),
    HostConfig: { NetworkMode: 'none', Mounts },
  };
  const query = { name: `${project}-${service}-1` };
  await engine.call({ method: 'POST', path: '/containers/create', query, body }, signal);
}

async function checkInPlace({ volume, to }: Delivery, { volumes, signal }: HandbackDeps): Promise<void> {
  const { isDirectoryGone, isDirectoryReplaced } = await volumes.stamps.read(volume, signal);
  if (!isDirectoryGone && !isDirectoryReplaced) return;
  const harm = `${to.value} no longer has the files of volume ${volume}, and Compose would start without them`;
  throw refusal(`${harm}: put that folder back; or, if they may be lost, remove the stack without --to-compose`);
}

async function checkDelivery({ volume, to }: Delivery, request: HandbackOrder, deps: HandbackDeps): Promise<void> {
  const { engine, volumes, signal } = deps;
  if (process.getuid?.() !== 0 || (await engine.localPath(`${engine.dataDir}/volumes`)) === undefined)
    throw refusal(`to copy the files of volume ${volume}, swarmd must run as root and see its engine's directory`);
  for (const name of to.case === 'otherVolume' ? [volume, to.value] : [volume]) {
    const users = await volumes.stamps.usersOf(name, signal);
    const user = users.find(({ isTask, isRunning }) =>
      isTask ? isRunning && !request.dryRun : isRunning || to.case === 'directory',
    );
    if (user !== undefined) throw refusal(`container ${user.name} mounts volume ${name}: remove that container`);
  }
  if (to.case === 'directory') return checkNoInnerMounts(await localDirectory(to.value, request, deps));
  const { sizes, freeBytes = Infinity } = await volumes.measure(volume, signal);
  if (sizes !== undefined && sizes.usedBytes > freeBytes)
    throw refusal(`a copy of volume ${volume} needs ${humanSize(BigInt(sizes.usedBytes))}: free up disk space`);
}

/**
 * Copies a volume's files to where Compose expects them. The source is not changed, and the target's files are put
 * aside first, so an interruption loses nothing. Returns the volume with those files, if there were any.
 */
async function deliver({ volume, to }: Delivery, request: HandbackOrder, deps: HandbackDeps): Promise<string[]> {
  const { engine, volumes, directoryOf, signal } = deps;
  const created = async (name: string, labels = {}): Promise<string> => {
    await volumes.turns.run(() => volumes.create(name, labels, signal));
    return directoryOf(name);
  };
  if (to.case === undefined) throw refusal('its swarmd is too old for this: upgrade it');
  const isFolder = to.case === 'directory';
  const source = await directoryOf(volume);
  const labels = {
    [`${COMPOSE}.project`]: request.project,
    [`${COMPOSE}.volume`]: to.value.slice(request.project.length + 1),
  };
  const target = await (isFolder ? localDirectory(to.value, request, deps) : created(to.value, labels));
  if (source === target) return [];
  await mkdir(target, { recursive: true });
  const aside = (await hasFiles(target)) ? await freeAsideName(isFolder ? volume : to.value, deps) : undefined;
  if (aside !== undefined) {
    const kept = await created(
      aside,
      oldCopyLabels(`the files of ${to.value} before the way back to Compose`, request.stack),
    );
    await transferFiles(target, kept, signal);
    await clearFiles(target);
    engine.log.info({ place: to.value, volume: aside }, 'put outdated files aside');
  }
  await copyFiles(source, target, { mayLink: isFolder }, signal);
  return aside === undefined ? [] : [aside];
}

async function freeAsideName(volume: string, { engine, volumes, signal }: HandbackDeps): Promise<string> {
  for (let atMs = engine.clock.nowMs(); ; atMs += SECOND_MS) {
    if ((await volumes.inspect(asideName(volume, atMs), signal)) === undefined) return asideName(volume, atMs);
  }
}

/** The directory itself may be missing, but not the project's folder: Compose would then run elsewhere. */
async function localDirectory(path: string, { directory }: HandbackOrder, { engine }: HandbackDeps): Promise<string> {
  const base = directory !== '' && path.startsWith(`${directory}/`) ? directory : posix.dirname(path);
  const local = await engine.localPath(base);
  if (local === undefined) throw refusal(`${base} is gone: put the project there again`);
  return posix.join(local, posix.relative(base, path));
}
