import type {
  LocalVolume,
  LocalVolumes,
  Measurement,
  MountedFiles,
  OpenVolume,
  Stamp,
  VolumeStamps,
} from '../agent/exec/index.js';
import { VolumeContent } from '../api/index.js';
import { Code, OneAtATime, sleep, SwarmError, type Clock } from '../base/index.js';
import { DIRECTORY_LABEL, stampFields } from '../features/data/model/index.js';
import type { VolumeEntry } from '../features/inventory/model/index.js';
import { isAnonymousName } from '../specs/kept-mounts.js';
import { SimStandbys } from './standby-files.js';

/** Time of a call to the engine, and to read one file. */
const CALL_MS = 10;
const FILE_MS = 100;
const SLOW_FILE_MS = 60_000;

export const DISK_STATES = ['well', 'full', 'faulty', 'stuck', 'slow'] as const;

/** Every file has this size. */
export const FILE_BYTES = 100_000_000;

interface SimVolume {
  readonly labels: LocalVolume['labels'];
  readonly files: string[];
  /** The containers that have started with it, in order. */
  readonly mounts: string[];
  /** The directory of the host to which it is bound. Both have the same list of files. */
  readonly device?: string;
  /** It is on a network file system. */
  readonly isShared?: boolean;
  stamp?: Stamp;
  /** When a container last started with it, and added its file. */
  startedMs?: number;
  /** During a takeover: the files that deployments have added. */
  additions?: string[] | undefined;
}

interface SimUser {
  readonly volumes: readonly string[];
  readonly isTask: boolean;
  readonly isRunning: () => boolean;
  processes?: readonly string[];
}

/** The local volumes of a simulated engine. A container that starts adds a file with its name to each of its volumes. */
export class SimVolumes implements LocalVolumes {
  readonly volumes = new Map<string, SimVolume>();
  /** The files in directories of the host, by path. */
  readonly directories = new Map<string, string[]>();
  /** The texts of env files on the host, by path. */
  readonly envFiles = new Map<string, string>();
  /** Set on a host that has Compose. */
  handBack?: NonNullable<LocalVolumes['handBack']>;
  readonly standbys: SimStandbys;
  readonly turns = new OneAtATime();
  /** By the name of the container. */
  readonly users = new Map<string, SimUser>();
  /**
   * `full`: unpacking fails after the first file. `faulty`: it silently loses that file. `stuck`: it hangs there.
   * `slow`: reading takes a minute for each file.
   */
  disk: (typeof DISK_STATES)[number] = 'well';
  remapsUsers = false;
  canCopyLive = true;
  /** Size of the disk. */
  capacityBytes = 10_000 * FILE_BYTES;

  readonly stamps: VolumeStamps = {
    read: async (name) => {
      const volume = this.volumes.get(name);
      const stamp = volume && (volume.stamp ?? { id: '', movedTo: '' });
      const directory = volume?.device;
      const isDirectoryGone = directory !== undefined && !this.directories.has(directory);
      return { exists: volume !== undefined, stamp, directory, isDirectoryGone };
    },
    write: async (name, stamp) => {
      const volume = this.volumes.get(name);
      if (volume !== undefined) volume.stamp = stamp;
    },
    usersOf: async (name) => this.#usersOf(name),
  };

  /** Only tasks tell what they run, and all containers may write. */
  readonly files: MountedFiles = {
    namesIn: async (name) => [this.volumes.get(name)?.files ?? []],
    commandLineOf: async () => '',
    writersOf: async (name, signal) => {
      const running = this.#usersOf(name).filter(({ isRunning }) => isRunning);
      // The answer is old when it arrives.
      await sleep(this.clock, CALL_MS, signal);
      return running.map((user) => ({
        ...user,
        commandLine: '',
        processes: this.users.get(user.name)?.processes ?? [],
      }));
    },
  };

  constructor(private readonly clock: Clock) {
    this.standbys = new SimStandbys(this, clock);
  }

  /** Creates the volume if it is missing. */
  ensure(name: string, labels: LocalVolume['labels'] = {}): SimVolume {
    const volume = this.volumes.get(name) ?? { labels, files: [], mounts: [] };
    this.volumes.set(name, volume);
    return volume;
  }

  /** Creates the directory if it is missing. */
  filesIn(directory: string): string[] {
    const files = this.directories.get(directory) ?? [];
    this.directories.set(directory, files);
    return files;
  }

  /** Creates a volume that is bound to a directory. Returns false if the name belongs to another volume. */
  bind(name: string, device: string, label: string): boolean {
    const labels = { [DIRECTORY_LABEL]: label };
    const volume = this.volumes.get(name) ?? { labels, files: this.filesIn(device), mounts: [], device };
    this.volumes.set(name, volume);
    return volume.device === device;
  }

  /** As the Engine API lists them. */
  entries(): readonly VolumeEntry[] {
    return [...this.volumes].map(([Name, { labels, device }]) => ({
      Name,
      Driver: 'local',
      Labels: labels,
      Options: device === undefined ? null : { device },
    }));
  }

  /** Creates the volumes that are missing, as engines do. */
  addUser(name: string, user: SimUser, labelsOf?: (volume: string) => LocalVolume['labels'] | undefined): void {
    if (user.volumes.length > 0) this.users.set(name, user);
    for (const volume of user.volumes) this.ensure(volume, labelsOf?.(volume));
  }

  startUser(name: string): void {
    for (const volume of this.users.get(name)?.volumes ?? []) {
      const { files, mounts } = this.ensure(volume);
      files.push(name);
      mounts.push(name);
      this.ensure(volume).startedMs = this.clock.nowMs();
    }
  }

  async list(signal: AbortSignal, names?: readonly string[]): ReturnType<LocalVolumes['list']> {
    await sleep(this.clock, CALL_MS, signal);
    const named = [...this.volumes].filter(([name]) => names?.includes(name) ?? true);
    const listed = named.filter(([name, { stamp }]) => !isAnonymousName(name) || stamp?.id);
    return listed.map(([name, volume]) => ({
      name,
      labels: volume.labels,
      hasDriver: volume.device !== undefined || volume.isShared === true,
      isShared: volume.isShared === true,
      directory: directoryOf(volume),
      ...stampFields(volume.stamp ?? { id: '', movedTo: '' }),
    }));
  }

  async inspect(name: string, signal: AbortSignal): Promise<LocalVolume | undefined> {
    await sleep(this.clock, CALL_MS, signal);
    const volume = this.volumes.get(name);
    return (
      volume && { labels: volume.labels, isPlain: true, directory: directoryOf(volume), users: this.#usersOf(name) }
    );
  }

  async measure(name: string, signal: AbortSignal): Promise<Measurement> {
    const volume = await this.inspect(name, signal);
    const stored = [...this.volumes.values()].reduce((sum, { files }) => sum + files.length, 0);
    const freeBytes = Math.max(0, this.capacityBytes - stored * FILE_BYTES);
    const { remapsUsers, canCopyLive } = this;
    if (volume === undefined) return { volume, freeBytes, remapsUsers, canCopyLive };
    const inodes = this.volumes.get(name)?.files.length ?? 0;
    const bytes = inodes * FILE_BYTES;
    return {
      volume,
      freeBytes,
      remapsUsers,
      canCopyLive,
      sizes: { sizeBytes: bytes, usedBytes: bytes, copyBytes: bytes, holeBytes: 0, inodes },
    };
  }

  async classify(name: string): Promise<VolumeContent> {
    const files = this.volumes.get(name)?.files ?? [];
    if (files.some((file) => file.endsWith('.sqlite'))) return VolumeContent.SQLITE;
    return files.some((file) => file.startsWith('uploads/')) ? VolumeContent.UPLOADS : VolumeContent.OTHER;
  }

  async fingerprint(name: string): Promise<string | undefined> {
    return this.volumes.get(name)?.files.join('\n');
  }

  async hasChangedSince(name: string, sinceMs: number): Promise<boolean | undefined> {
    const volume = this.volumes.get(name);
    return volume && (volume.startedMs ?? -Infinity) >= sinceMs;
  }

  async create(name: string, labels: LocalVolume['labels'], signal: AbortSignal): Promise<void> {
    await sleep(this.clock, CALL_MS, signal);
    this.ensure(name, labels);
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    await sleep(this.clock, CALL_MS, signal);
    if (this.#usersOf(name).length > 0) throw new SwarmError(Code.ALREADY_EXISTS, `remove ${name}: volume is in use`);
    this.volumes.delete(name);
  }

  async removeContainer(name: string): Promise<void> {
    if (this.users.get(name)?.isRunning() === true) throw new SwarmError(Code.ALREADY_EXISTS, `${name} is running`);
    this.users.delete(name);
  }

  async transfer(from: string, to: string, signal: AbortSignal): Promise<boolean> {
    const source = this.ensure(from).files;
    const target = this.ensure(to).files;
    while (source.length > 0) {
      await sleep(this.clock, FILE_MS, signal);
      if (this.disk === 'full') throw new SwarmError(Code.INTERNAL, 'no space left on device');
      target.push(...source.splice(0, 1));
    }
    return target.length > 0;
  }

  async clear(name: string): Promise<void> {
    this.ensure(name).files.length = 0;
  }

  async readEnvFile(path: string): Promise<Uint8Array> {
    return new TextEncoder().encode(this.envFiles.get(path) ?? '');
  }

  async open(name: string, signal: AbortSignal): Promise<OpenVolume> {
    await sleep(this.clock, CALL_MS, signal);
    const { files, mounts } = this.ensure(name);
    const usersNow = () => [this.#usersOf(name).find(({ isRunning }) => isRunning), mounts.length] as const;
    let [running, mountsBefore] = usersNow();
    let written: readonly string[] = [];
    return {
      read: () => this.#read(name, [...files], written, signal),
      write: async (archive) => void (written = await this.#write(files, archive, signal)),
      forgetUsers: async () => void ([running, mountsBefore] = usersNow()),
      otherUser: async () => running?.name ?? mounts[mountsBefore],
      [Symbol.asyncDispose]: async () => undefined,
    };
  }

  async *#read(
    name: string,
    files: readonly string[],
    written: readonly string[],
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, string, undefined> {
    for (const file of files) {
      await this.readFile(signal);
      yield new TextEncoder().encode(`${file}\n`);
    }
    const missing = written.findIndex((file, at) => file !== files[at]);
    if (missing < 0) return JSON.stringify(files);
    throw new SwarmError(Code.DATA_LOSS, `the copy of ${name} differs from its source: file ${missing + 1} is missing`);
  }

  /** Returns the files of the archive. */
  async #write(files: string[], archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]> {
    for await (const data of archive) {
      // Tunnels join pieces that wait together.
      files.push(...new TextDecoder().decode(data).trimEnd().split('\n'));
      await this.afterWrite(signal);
    }
    const written = [...files];
    if (this.disk === 'faulty') files.shift();
    return written;
  }

  /** Takes the time of reading one file, and returns its size. */
  async readFile(signal: AbortSignal): Promise<number> {
    await sleep(this.clock, this.disk === 'slow' ? SLOW_FILE_MS : FILE_MS, signal);
    return FILE_BYTES;
  }

  async afterWrite(signal: AbortSignal): Promise<void> {
    if (this.disk === 'full') throw new SwarmError(Code.INTERNAL, 'no space left on device');
    while (this.disk === 'stuck') await sleep(this.clock, SLOW_FILE_MS, signal);
  }

  #usersOf(volume: string): LocalVolume['users'] {
    return [...this.users]
      .filter(([, { volumes }]) => volumes.includes(volume))
      .map(([name, { isTask, isRunning }]) => ({ name, isTask, isRunning: isRunning() }));
  }
}

function directoryOf({ device, labels }: SimVolume): string {
  const path = device ?? labels[DIRECTORY_LABEL] ?? '';
  return path.startsWith('/') ? path : '';
}
