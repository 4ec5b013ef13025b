import { execFile } from 'node:child_process';
import { constants, existsSync } from 'node:fs';
import { access, mkdir } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { promisify } from 'node:util';

import type {
  LocalVolume,
  LocalVolumes,
  Measurement,
  OpenVolume,
  StandbyFiles,
  VolumeStamps,
} from '../../../agent/exec/index.js';
import { VolumeContent, type ConflictChoice, type FileConflict, type HandbackOrder } from '../../../api/index.js';
import {
  canceled,
  Code,
  errorText,
  isSwarmError,
  isWithin,
  LinkedController,
  NEVER,
  OneAtATime,
  sleep,
  SwarmError,
  within,
} from '../../../base/index.js';
import { DATA_MOVE_LABEL, DIRECTORY_LABEL, stampFields, volumeStorage } from '../../../features/data/model/index.js';
import { PRUNE_LABEL } from '../../../features/disks/model/index.js';
import { jsonMessages, type ContainerInspect, type EngineEvent } from '../../../platform/docker-client/index.js';
import { loadKoffi } from '../../../platform/system/koffi.js';
import { measureDisk } from '../../../platform/system/machine-usage.js';
import { conflictsIn } from '../../../platform/project-folders/kept-versions.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { CheckedArchives } from './checked-archives.js';
import { removeTaskContainer } from './container-files.js';
import { hasSecurityOption } from '../engine/engine-traits.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { handBack, readEnvFile } from '../takeovers/handback.js';
import { EngineFiles } from './mounted-files.js';
import { EngineContainers } from './node-containers.js';
import { checkNoInnerMounts, clearFiles, innerMountTrouble, transferFiles } from './transfer-files.js';
import { classifyFiles } from './volume-content.js';
import { fingerprintFiles, hasNewerFile, measureFiles } from './volume-files.js';
import { EngineStamps } from './volume-stamps.js';

/**
 * The image of the helper container, through which the engine reaches a volume's files. It never starts, so the image
 * is empty.
 */
const EMPTY_IMAGE = 'swarmkit-data:empty';
const EMPTY_ARCHIVE = new Uint8Array(1024);

/** Archives hold this directory itself, so that the root of the volume keeps its owner and mode. */
const MOUNT_POINT = '/data';

/** Timeout for removing the helper container. If it stays, the next inspection of the volume removes it. */
const CLOSE_MS = 10_000;

/** The engine lists a container as removing, and then as dead, while it removes it. */
const REMOVAL_STATES = ['removing', 'dead'];
const HOLDER_STATES = ['created', ...REMOVAL_STATES];

/** Time for the engine to remove a container with many files. */
const REMOVAL_MS = 60_000;
const REMOVAL_POLL_MS = 100;

export interface EngineVolume {
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly Options: Readonly<Record<string, string>> | null;
  readonly Labels: Readonly<Record<string, string>> | null;
}

interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts?: readonly { readonly Name?: string; readonly Source: string; readonly RW: boolean }[] | null;
}

/** The named volumes of a Docker Engine. */
export class EngineVolumes implements LocalVolumes {
  readonly stamps: VolumeStamps;
  readonly files: EngineFiles;
  readonly containers: EngineContainers;
  /** Set by the executor, because rounds need its pauses. */
  standbys: StandbyFiles | undefined;
  readonly turns = new OneAtATime();

  /** @param stateDir holds the list of a large volume's files while it is copied. */
  constructor(
    private readonly engine: Engine,
    private readonly stateDir: string,
  ) {
    const stamps = new EngineStamps(engine);
    this.stamps = {
      read: (name, signal) => stamps.read(name, signal),
      write: (name, stamp, signal) => stamps.write(name, stamp, signal),
      usersOf: async (name, signal) => (await this.#containersOf(name, signal)).map(userOf),
    };
    this.containers = new EngineContainers(engine);
    this.files = filesOf(engine);
  }

  async list(signal: AbortSignal, names?: readonly string[]): ReturnType<LocalVolumes['list']> {
    const listed = [];
    for (const { Name, Labels, Driver, Options } of await this.#named(names, signal)) {
      const { stamp } = await this.stamps.read(Name, signal);
      if (isAnonymousName(Name) && !stamp?.id) continue;
      listed.push({
        name: Name,
        labels: { ...Labels },
        hasDriver: Driver !== 'local' || Object.keys(Options ?? {}).length > 0,
        isShared: volumeStorage(Driver, Options ?? {}) === 'shared',
        directory: folderOf({ Labels, Options }),
        ...stampFields(stamp),
      });
    }
    return listed;
  }

  async inspect(name: string, signal: AbortSignal): Promise<LocalVolume | undefined> {
    const volume = await this.engine.find<EngineVolume>(volumePath(name), signal);
    if (volume === undefined) return undefined;
    const containers = await this.#containersOf(name, signal);
    for (const { Id } of containers.filter(isOwn)) await this.removeContainer(Id, signal);
    return stateOf(volume, [...containers, ...(await this.#folderWriters(name, volume, signal))]);
  }

  async measure(name: string, signal: AbortSignal): Promise<Measurement> {
    const found = await this.engine.find<EngineVolume>(volumePath(name), signal);
    const volume =
      found &&
      stateOf(found, [
        ...(await this.#containersOf(name, signal)),
        ...(await this.#folderWriters(name, found, signal)),
      ]);
    const root = found && (await directoryOf(this.engine, found));
    const files = root === undefined ? {} : await measureVolume(root, signal);
    const canCopyLive = (found === undefined || root !== undefined) && (await this.#canCopyLive(signal));
    return {
      volume,
      canCopyLive,
      ...files,
      ...(await this.#freeSpace()),
      remapsUsers: await this.#remapsUsers(signal),
    };
  }

  /** Whether the files on the disk are as containers see them, and this process may copy them. */
  async hasDirectAccess(signal: AbortSignal): Promise<boolean> {
    return (await this.#canCopyLive(signal)) && !(await this.#remapsUsers(signal));
  }

  async classify(name: string, signal: AbortSignal): Promise<VolumeContent> {
    const volume = await this.engine.find<EngineVolume>(volumePath(name), signal);
    const root = volume && (await directoryOf(this.engine, volume));
    return root === undefined ? VolumeContent.OTHER : classifyFiles({ name, root }, dirname(this.stateDir), signal);
  }

  async fingerprint(name: string, signal: AbortSignal): Promise<string | undefined> {
    const volume = await this.engine.find<EngineVolume>(volumePath(name), signal);
    const root = volume && (await directoryOf(this.engine, volume));
    return root === undefined ? undefined : fingerprintFiles(root, signal);
  }

  async hasChangedSince(name: string, sinceMs: number, signal: AbortSignal): Promise<boolean | undefined> {
    const volume = await this.engine.find<EngineVolume>(volumePath(name), signal);
    const root = volume && (await directoryOf(this.engine, volume));
    return root === undefined ? undefined : hasNewerFile(root, sinceMs, signal);
  }

  // `create` and `remove` cannot be aborted, because the engine might still carry out the request after the clean-up.
  async create(name: string, labels: LocalVolume['labels'], signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const body = { Name: name, Driver: 'local', Labels: labels };
    await this.engine.call({ method: 'POST', path: '/volumes/create', body }, NEVER);
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.#afterRemovals(
      () => this.engine.callIfPresent({ method: 'DELETE', path: volumePath(name) }, NEVER),
      // The engine releases the volumes of a container a moment after it has stopped listing it.
      async () => (await this.#containersOf(name, signal)).every(({ State }) => REMOVAL_STATES.includes(State)),
      signal,
    );
  }

  async removeContainer(name: string, signal: AbortSignal): Promise<void> {
    const path = containerPath(name);
    await this.#afterRemovals(
      () => removeTaskContainer(this.engine, { name }, signal),
      async () => {
        const found = await this.engine.find<ContainerInspect>(`${path}/json`, signal);
        return found === undefined || REMOVAL_STATES.includes(found.State.Status);
      },
      signal,
    );
  }

  async transfer(from: string, to: string, signal: AbortSignal): Promise<boolean> {
    return transferFiles(await this.#directory(from, signal), await this.#directory(to, signal), signal);
  }

  async clear(name: string, signal: AbortSignal): Promise<void> {
    await clearFiles(await this.#directory(name, signal));
  }

  async conflicts(name: string, choice: ConflictChoice, signal: AbortSignal): Promise<FileConflict[]> {
    const volume = await this.engine.find<EngineVolume>(volumePath(name), signal);
    const directory = volume && (await directoryOf(this.engine, volume));
    if (directory === undefined) return [];
    return this.engine.folderTurns.run(() => conflictsIn(directory, choice, this.engine.clock.nowMs()));
  }

  handBack(request: HandbackOrder, signal: AbortSignal): Promise<string[]> {
    return handBack(request, {
      engine: this.engine,
      volumes: this,
      directoryOf: (name) => this.#directory(name, signal),
      emptyImage: () => this.#emptyImage(signal),
      signal,
    });
  }

  /** Has the engine unpack a tar archive in a directory of the volume, and puts the files on the disk. */
  async unpack(name: string, directory: string, body: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const id = await this.#createContainer(name, signal);
    try {
      const query = { path: `${MOUNT_POINT}/${directory}` };
      await this.engine.call({ method: 'PUT', path: `${containerPath(id)}/archive`, query, body }, signal);
      await this.#flush(signal);
    } finally {
      await within(this.engine.clock, CLOSE_MS, NEVER, (limited) => this.removeContainer(id, limited));
    }
  }

  readEnvFile(path: string): Promise<Uint8Array> {
    return readEnvFile(path, this.engine);
  }

  async open(name: string, outer: AbortSignal): Promise<OpenVolume> {
    const { client, clock, log } = this.engine;
    if (await this.#remapsUsers(outer)) {
      const text = 'the engine runs with userns-remap, and a copy would have the wrong owners: copy the files yourself';
      throw new SwarmError(Code.FAILED_PRECONDITION, text);
    }
    const volume = await this.engine.find<EngineVolume>(volumePath(name), outer);
    const root = volume && (await directoryOf(this.engine, volume));
    if (root !== undefined) await checkNoInnerMounts(root);
    const id = await this.#createContainer(name, outer);
    const archives = new CheckedArchives({ name, root, listPath: `${this.stateDir}/move-${id}` });
    const life = new LinkedController(outer);
    const { signal } = life;
    const close = async (): Promise<void> => {
      life.abort(canceled('the volume'));
      life[Symbol.dispose]();
      await archives.close();
      await within(clock, CLOSE_MS, NEVER, (limited) => this.removeContainer(id, limited)).catch((error: unknown) =>
        log.warn({ volume: name, error: errorText(error) }, 'cannot remove the container of a move'),
      );
    };
    const path = `${containerPath(id)}/archive`;
    try {
      return {
        ...(await this.#watch(name, id, signal)),
        read: () => archives.read(client.stream({ method: 'GET', path, query: { path: MOUNT_POINT } }, signal), signal),
        write: async (archive) => {
          await archives.write(archive, (body) =>
            client.json({ method: 'PUT', path, query: { path: '/' }, body }, signal),
          );
          await this.#flush(signal);
        },
        [Symbol.asyncDispose]: close,
      };
    } catch (error) {
      await close();
      throw error;
    }
  }

  async #named(names: readonly string[] | undefined, signal: AbortSignal) {
    type Named = EngineVolume & { readonly Name: string };
    if (names !== undefined) {
      const found = await Promise.all(names.map((name) => this.engine.find<Named>(volumePath(name), signal)));
      return found.filter((volume) => volume !== undefined);
    }
    const request = { method: 'GET', path: '/volumes' } as const;
    return (await this.engine.call<{ readonly Volumes: readonly Named[] | null }>(request, signal)).Volumes ?? [];
  }

  /** The agent removes the containers of a removed service at the same time, which the engine reports as a conflict. */
  async #afterRemovals(
    remove: () => Promise<unknown>,
    isPassing: () => Promise<boolean>,
    signal: AbortSignal,
  ): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += REMOVAL_POLL_MS) {
      try {
        await remove();
        return;
      } catch (error) {
        if (!isSwarmError(error, Code.ALREADY_EXISTS) || waitedMs >= REMOVAL_MS || !(await isPassing())) throw error;
      }
      await sleep(this.engine.clock, REMOVAL_POLL_MS, signal);
    }
  }

  /** Makes the folder that a volume is bound to again, if somebody has removed it. */
  async #directory(name: string, signal: AbortSignal): Promise<string> {
    const volume = await this.engine.call<EngineVolume>({ method: 'GET', path: volumePath(name) }, signal);
    const folder = isPlain(volume) ? volume.Options?.['device'] : undefined;
    const parent = folder && (await this.engine.localPath(dirname(folder)));
    if (folder && parent) await mkdir(`${parent}/${basename(folder)}`, { recursive: true });
    const directory = await directoryOf(this.engine, volume);
    if (directory !== undefined) return directory;
    throw unreachable(name);
  }

  /** The files of a rootless engine have other owners on the disk than in its containers. */
  async #canCopyLive(signal: AbortSignal): Promise<boolean> {
    if (this.standbys === undefined || process.getuid?.() !== 0 || loadKoffi() === undefined) return false;
    if (hasSecurityOption(await this.engine.info(signal), 'rootless')) return false;
    const directory = await this.engine.localPath(`${this.engine.dataDir}/volumes`);
    return (
      directory !== undefined &&
      access(directory, constants.W_OK).then(
        () => true,
        () => false,
      )
    );
  }

  /** Such an engine reads archives with the ids of the host, and writes them with those of a container. */
  async #remapsUsers(signal: AbortSignal): Promise<boolean> {
    return hasSecurityOption(await this.engine.info(signal), 'userns');
  }

  async #freeSpace(): Promise<Pick<Measurement, 'freeBytes' | 'freeInodes'>> {
    const directory = await this.engine.localPath(`${this.engine.dataDir}/volumes`);
    const disk = directory === undefined ? undefined : await measureDisk(directory).catch(() => undefined);
    if (disk === undefined) return {};
    // File systems that make inodes as they need them report none.
    return { freeBytes: disk.freeBytes, ...(disk.totalInodes > 0 && { freeInodes: disk.freeInodes }) };
  }

  async #emptyImage(signal: AbortSignal): Promise<string> {
    if ((await this.engine.find(`/images/${EMPTY_IMAGE}/json`, signal)) === undefined) {
      const query = { fromSrc: '-', repo: EMPTY_IMAGE };
      await this.engine.progress({ method: 'POST', path: '/images/create', query, body: EMPTY_ARCHIVE }, signal);
    }
    return EMPTY_IMAGE;
  }

  async #createContainer(volume: string, signal: AbortSignal): Promise<string> {
    const mount = { Type: 'volume', Source: volume, Target: MOUNT_POINT, VolumeOptions: { NoCopy: true } };
    const body = {
      Image: await this.#emptyImage(signal),
      Cmd: ['none'],
      Labels: { [DATA_MOVE_LABEL]: '' },
      HostConfig: { NetworkMode: 'none', Mounts: [mount] },
    };
    const request = { method: 'POST', path: '/containers/create', body } as const;
    return (await this.engine.call<{ readonly Id: string }>(request, NEVER)).Id;
  }

  /** Follows the events, because a container may start, write and be removed between two checks. */
  async #watch(
    name: string,
    ownId: string,
    signal: AbortSignal,
  ): Promise<Pick<OpenVolume, 'otherUser' | 'forgetUsers'>> {
    const query = { filters: JSON.stringify({ type: ['volume'], event: ['mount'] }) };
    const events = await this.engine.client.open({ method: 'GET', path: '/events', query }, signal);
    const running = async (): Promise<string | undefined> =>
      (await this.#containersOf(name, signal)).map(userOf).find(({ isRunning }) => isRunning)?.name;
    let seen = await running();
    let isFollowing = true;
    const follow = async (): Promise<void> => {
      for await (const { Actor } of jsonMessages<EngineEvent>(events)) {
        const container = Actor.Attributes['container'] ?? '';
        if (Actor.ID === name && container !== ownId) seen ??= container.slice(0, 12);
      }
    };
    void Promise.allSettled([follow()]).then(() => (isFollowing = false));
    return {
      forgetUsers: async () => {
        seen = undefined;
        const user = await running();
        if (user !== undefined) seen = user;
      },
      otherUser: async () => {
        const user = (await running()) ?? seen;
        if (!isFollowing) throw new SwarmError(Code.ABORTED, 'the engine was restarted during the move');
        return user;
      },
    };
  }

  /** The engine does not sync what it unpacks, so a power cut would leave damaged files. */
  async #flush(signal: AbortSignal): Promise<void> {
    if (!this.engine.sharedFiles) return;
    const directory = `${this.engine.dataDir}/volumes`;
    await promisify(execFile)('sync', existsSync(directory) ? ['-f', directory] : [], { signal });
  }

  /**
   * The running plain containers that can write to the volume's folder by a bind mount or through another volume, which
   * the engine does not count as a use. A mount of the whole disk does not count, because monitoring programs have one.
   */
  async #folderWriters(name: string, volume: EngineVolume, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    const folder = isPlain(volume) ? volume.Options?.['device'] : undefined;
    if (folder === undefined) return [];
    const running = await this.engine.call<ListedContainer[]>({ method: 'GET', path: '/containers/json' }, signal);
    const realFolder = await this.containers.pathOf(folder, signal);
    const overlaps = (path: string): boolean =>
      path !== '/' && (isWithin(path, realFolder) || isWithin(realFolder, path));
    const writers: ListedContainer[] = [];
    for (const container of running.filter((one) => !userOf(one).isTask)) {
      const sources = (container.Mounts ?? []).flatMap(({ Name, Source, RW }) => (RW && (Name || Source)) || []);
      if (sources.includes(name)) continue;
      const paths = await Promise.all(sources.map((source) => this.containers.pathOf(source, signal)));
      if (paths.some(overlaps)) writers.push(container);
    }
    return writers;
  }

  /**
   * The containers that mount the volume, except those that protect it during a prune. They never start and are soon
   * gone.
   */
  async #containersOf(volume: string, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    const query = { all: true, filters: JSON.stringify({ volume: [volume] }) };
    const listed = await this.engine.call<ListedContainer[]>(
      { method: 'GET', path: '/containers/json', query },
      signal,
    );
    return listed.filter(({ Labels, State }) => Labels[PRUNE_LABEL] === undefined || !HOLDER_STATES.includes(State));
  }
}

async function measureVolume(root: string, signal: AbortSignal): ReturnType<typeof measureFiles> {
  const unreadable = await innerMountTrouble(root);
  return unreadable === undefined ? measureFiles(root, signal) : { unreadable };
}

function unreachable(name: string): SwarmError {
  return new SwarmError(Code.FAILED_PRECONDITION, `swarmd cannot reach the files of volume ${name}`);
}

function stateOf(volume: EngineVolume, containers: readonly ListedContainer[]): LocalVolume {
  const users = containers.filter((container) => !isOwn(container)).map(userOf);
  return { labels: volume.Labels ?? {}, isPlain: isPlain(volume), directory: folderOf(volume), users };
}

function folderOf({ Labels, Options }: Pick<EngineVolume, 'Labels' | 'Options'>): string {
  const label = Labels?.[DIRECTORY_LABEL];
  const path = label === undefined ? '' : (Options?.['device'] ?? label);
  return path.startsWith('/') ? path : '';
}

/** The directory of a volume, if this process can read all of it. */
export async function directoryOf(engine: Engine, volume: EngineVolume): Promise<string | undefined> {
  if (!isPlain(volume) || process.getuid?.() !== 0) return undefined;
  return engine.localPath(volume.Options?.['device'] ?? volume.Mountpoint);
}

/** The files in the engine's volumes, as far as this process can read them. */
export function filesOf(engine: Engine): EngineFiles {
  return new EngineFiles(engine, async (name, signal) => {
    const volume = await engine.find<EngineVolume>(volumePath(name), signal);
    return volume && directoryOf(engine, volume);
  });
}

function isPlain({ Driver, Options, Labels }: EngineVolume): boolean {
  return Driver === 'local' && (Object.keys(Options ?? {}).length === 0 || Labels?.[DIRECTORY_LABEL] !== undefined);
}

function isOwn({ Labels, State }: ListedContainer): boolean {
  return Labels[DATA_MOVE_LABEL] !== undefined && State === 'created';
}

/** A user's container may have a task's labels from a committed image, but not its name. */
function userOf({ Id, Names, State, Labels }: ListedContainer): LocalVolume['users'][number] {
  const name = Names[0]?.slice(1) ?? Id;
  const isRunning = ['running', 'paused', 'restarting'].includes(State);
  return { name, isRunning, isTask: Labels['com.docker.swarm.task.name'] === name };
}

function volumePath(name: string): string {
  return `/volumes/${encodeURIComponent(name)}`;
}
