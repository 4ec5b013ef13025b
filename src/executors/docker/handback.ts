import { mkdir, readFile, stat } from 'node:fs/promises';
import { posix } from 'node:path';

import type { LocalVolumes } from '../../agent/exec/index.js';
import type { ComposeContainer, Delivery, HandbackOrder, Placeholder } from '../../api/index.js';
import { argv, commandLine, humanSize, refusal } from '../../base/index.js';
import { removeUnused } from '../../features/data/agent/volume-swap.js';
import { asideName, oldCopyLabels } from '../../features/data/model/index.js';
import { VARIABLES_BYTES_MAX } from '../../features/variables/model/variables.js';
import { projectContainers } from './compose-projects.js';
import { containerPath, type Engine } from './engine.js';
import { setAside, type AsideVolumes } from './own-files.js';
import { clearFiles, copyFiles, hasFiles, transferFiles } from './transfer-files.js';

const COMPOSE = 'com.docker.compose';

/** These are no part of any project, and reading them may block. */
const KERNEL_PATH = /^\/(proc|sys|dev)\//;

interface HandbackDeps {
  readonly engine: Engine;
  readonly volumes: LocalVolumes & AsideVolumes;
  readonly directoryOf: (volume: string) => Promise<string>;
  readonly emptyImage: () => Promise<string>;
  readonly signal: AbortSignal;
}

/** Prepares this node for `docker compose up`. Returns the volumes in which it has put files aside. */
export async function handBack(order: HandbackOrder, deps: HandbackDeps): Promise<string[]> {
  const all = await projectContainers(deps.engine, order.project, deps.signal);
  const containers = all.filter(({ isOneOff }) => !isOneOff);
  const placeholders = order.placeholders.filter((wanted) => !containers.some((one) => standsFor(one, wanted)));
  const copies = order.deliveries.filter(({ isInPlace }) => !isInPlace);
  const running = containers.find(({ isRunning }) => isRunning);
  if (running !== undefined && placeholders.length + copies.length > 0) {
    const down = commandLine(argv`docker compose -p ${order.project} down`);
    throw refusal(`Compose already runs ${running.name}, without the current data: run ${down} there`);
  }
  for (const delivery of copies) await check(delivery, order, deps);
  if (order.dryRun) return [];
  const asides: string[] = [];
  for (const placeholder of placeholders) {
    // A `docker compose up` beside the stack has left these, with other anonymous volumes, which stay.
    for (const container of containers.filter(({ service }) => service === placeholder.service))
      asides.push(...(await removeContainer(container, order, deps)));
    await createPlaceholder(placeholder, order, deps);
  }
  for (const delivery of order.deliveries) {
    if (!delivery.isInPlace) asides.push(...(await deliver(delivery, order, deps)));
    if (delivery.to.case === 'directory') await removeUnused(delivery.volume, deps.volumes, deps.signal);
  }
  return asides;
}

/** Empty if there is no such file. */
export async function readEnvFile(path: string, engine: Engine): Promise<Uint8Array> {
  if (!engine.sharedFiles) throw refusal("swarmd does not see the files of its engine's machine");
  const local = KERNEL_PATH.test(path) ? undefined : await engine.localPath(path);
  const facts = local === undefined ? undefined : await stat(local);
  if (local === undefined || facts?.isFile() !== true) return new Uint8Array();
  if (facts.size > VARIABLES_BYTES_MAX) throw refusal(`${path} has over ${VARIABLES_BYTES_MAX / 1024} KiB`);
  return readFile(local);
}

function standsFor(container: ComposeContainer, { service, volumes }: Placeholder): boolean {
  const isMounted = ([path, volume]: readonly [string, string]) =>
    container.mounts.some(({ source, target }) => source === volume && target === posix.resolve('/', path));
  return container.service === service && Object.entries(volumes).every(isMounted);
}

/** Returns the old copy with its files and its log, if it has any. */
async function removeContainer({ id, name }: ComposeContainer, order: HandbackOrder, deps: HandbackDeps) {
  const volume = await freeAsideName(name, deps);
  const labels = oldCopyLabels(`the files and the log of the container ${name}`, order.stack);
  const isKept = await setAside({ id, volume, labels, discardsFiles: false, discardsLog: false }, deps);
  await deps.engine.callIfPresent({ method: 'DELETE', path: containerPath(id) }, deps.signal);
  return isKept ? [volume] : [];
}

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

async function check({ volume, to }: Delivery, order: HandbackOrder, deps: HandbackDeps): Promise<void> {
  const { engine, volumes, signal } = deps;
  if (process.getuid?.() !== 0 || (await engine.localPath(`${engine.dataDir}/volumes`)) === undefined)
    throw refusal(`to copy the files of volume ${volume}, swarmd must run as root and see its engine's directory`);
  for (const name of to.case === 'otherVolume' ? [volume, to.value] : [volume]) {
    const users = await volumes.stamps.usersOf(name, signal);
    const user = users.find(({ isTask, isRunning }) =>
      isTask ? isRunning && !order.dryRun : isRunning || to.case === 'directory',
    );
    if (user !== undefined) throw refusal(`container ${user.name} mounts volume ${name}: remove that container`);
  }
  if (to.case === 'directory') return void (await localDirectory(to.value, order, deps));
  const { sizes, freeBytes = Infinity } = await volumes.measure(volume, signal);
  if (sizes !== undefined && sizes.usedBytes > freeBytes)
    throw refusal(`a copy of volume ${volume} needs ${humanSize(BigInt(sizes.usedBytes))}: free up disk space`);
}

/** The source stays whole, and what the target has is put aside, so an interrupt at any point loses nothing. */
async function deliver({ volume, to }: Delivery, order: HandbackOrder, deps: HandbackDeps): Promise<string[]> {
  const { engine, volumes, directoryOf, signal } = deps;
  const created = async (name: string, labels = {}): Promise<string> => {
    await volumes.turns.run(() => volumes.create(name, labels, signal));
    return directoryOf(name);
  };
  if (to.case === undefined) throw refusal('its swarmd is too old for this: upgrade it');
  const isFolder = to.case === 'directory';
  const source = await directoryOf(volume);
  const labels = {
    [`${COMPOSE}.project`]: order.project,
    [`${COMPOSE}.volume`]: to.value.slice(order.project.length + 1),
  };
  const target = await (isFolder ? localDirectory(to.value, order, deps) : created(to.value, labels));
  if (source === target) return [];
  await mkdir(target, { recursive: true });
  const aside = (await hasFiles(target)) ? await freeAsideName(isFolder ? volume : to.value, deps) : undefined;
  if (aside !== undefined) {
    const kept = await created(
      aside,
      oldCopyLabels(`the files of ${to.value} before the way back to Compose`, order.stack),
    );
    await transferFiles(target, kept, signal);
    await clearFiles(target);
    engine.log.info({ place: to.value, volume: aside }, 'put outdated files aside');
  }
  await copyFiles(source, target, { mayLink: isFolder }, signal);
  return aside === undefined ? [] : [aside];
}

async function freeAsideName(volume: string, { engine, volumes, signal }: HandbackDeps): Promise<string> {
  for (let atMs = engine.clock.nowMs(); ; atMs += 1_000) {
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
