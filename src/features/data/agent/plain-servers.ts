import type { ContainerSummary, LocalVolumes, NodeContainer, NodeContainers } from '../../../agent/exec/index.js';
import {
  containerOfSpec,
  create,
  hasEnded,
  isRunnable,
  PlainServerSchema,
  Rivalry,
  NAMESPACE_LABEL,
  type NodeVolume,
  taskName,
  type PlainServer,
  type Task,
} from '../../../api/index.js';
import {
  cleanPath,
  databaseWith,
  programOf,
  serverIn,
  sharesData,
  volumeInSlot,
  withServiceValues,
  writtenMounts,
  type Database,
  type WrittenMount,
} from '../model/index.js';

/** Compose sets it to `False` on the containers of services, and to `True` on those of `docker compose run`. */
const ONE_OFF_LABEL = 'com.docker.compose.oneoff';

type Files = WrittenMount & { readonly path: string };

type OutdatedCopy = Pick<PlainServer, 'source' | 'isVolume' | 'movedTo'>;

/**
 * One search for plain containers, which are those outside the swarm, that run a database server on the files of a task
 * or on an outdated copy of a moved volume. It compares paths on the node, so it does not matter how a container mounts
 * the files. It needs no manager.
 */
export class PlainServerSearch {
  readonly #paths = new Map<string, string>();
  readonly #inspected = new Map<string, NodeContainer | undefined>();
  #outdated: readonly OutdatedCopy[] | undefined;

  /** @param tasks the tasks of this node. */
  constructor(
    private readonly containers: NodeContainers,
    private readonly tasks: readonly Task[],
    private readonly signal: AbortSignal,
  ) {}

  /**
   * Describes the conflict that would arise if this container started: it would be a second database server on the
   * files of a task. Undefined if there would be no conflict. A task that is about to start counts as using its files
   * already.
   */
  async ifStarted(name: string): Promise<PlainServer | undefined> {
    const plain = await this.#inspect(name);
    const wanted = this.tasks.filter((task) => isRunnable(task) && !hasEnded(task)).flatMap(expectedContainer);
    if (plain === undefined || wanted.some((one) => one.name === plain.name)) return undefined;
    return this.#secondServerBeside(plain, [...(await this.containers.writing(this.signal)), ...wanted]);
  }

  /** The running plain containers that are a second database server on the files of a task. */
  async running(): Promise<PlainServer[]> {
    const all = await this.containers.writing(this.signal, { mayLag: true });
    const found: PlainServer[] = [];
    for (const plain of all.filter(({ service }) => service === undefined)) {
      const server = await this.#secondServerBeside(plain, all);
      if (server !== undefined) found.push(server);
    }
    return found;
  }

  /**
   * Describes the conflict if this container serves an outdated copy, or would if it started. A database server does so,
   * and any service of Compose that writes to the copy. Other containers may have come to fetch its files.
   */
  async onOutdatedCopy(name: string, volumes: Pick<LocalVolumes, 'list'>): Promise<PlainServer | undefined> {
    const plain = await this.#inspect(name);
    if (plain === undefined || plain.service !== undefined || sharesData(plain.spec)) return undefined;
    const database = servedBy(plain) ?? likelyServedBy(plain);
    const served = database === undefined ? [] : await this.#filesOf(plain, database);
    const written = plain.spec.labels[ONE_OFF_LABEL] === 'False' ? writtenMounts(plain.spec) : [];
    if (served.length + written.length === 0) return undefined;
    const writtenPaths = await Promise.all(written.map(({ source }) => this.#pathOf(source)));
    this.#outdated ??= (await volumes.list(this.signal)).flatMap(outdatedCopiesIn);
    for (const copy of this.#outdated) {
      const root = await this.#pathOf(copy.source);
      const isServed = database !== undefined && served.some(({ path }) => areNested(path, root));
      if (isServed || writtenPaths.some((path) => isIn(path, root)))
        return create(PlainServerSchema, { ...copy, container: plain.name, database: isServed ? database.name : '' });
    }
    return undefined;
  }

  /** The running plain containers that serve an outdated copy. */
  async runningOnOutdatedCopies(volumes: Pick<LocalVolumes, 'list'>): Promise<PlainServer[]> {
    const found: PlainServer[] = [];
    for (const { name, service } of await this.containers.writing(this.signal, { mayLag: true })) {
      const server = service === undefined ? await this.onOutdatedCopy(name, volumes) : undefined;
      if (server !== undefined) found.push(server);
    }
    return found;
  }

  /**
   * Describes the conflict if the plain container is a second database server beside a task's container in `others`.
   */
  async #secondServerBeside(summary: ContainerSummary, others: readonly (ContainerSummary | NodeContainer)[]) {
    for (const other of others) {
      if (other.service === undefined || other.name === summary.name || !(await this.#sharePaths(summary, other)))
        continue;
      if (sharesData(this.tasks.find((task) => taskName(task) === other.name)?.serviceAnnotations)) continue;
      const plain = await this.#inspect(summary.name);
      if (plain === undefined || sharesData(plain.spec)) return undefined;
      const holder = (await this.#inspect(other.name)) ?? ('spec' in other ? other : undefined);
      const server = holder && (await this.#compare(plain, holder));
      if (server !== undefined) return server;
    }
    return undefined;
  }

  async #compare(plain: NodeContainer, holder: NodeContainer): Promise<PlainServer | undefined> {
    const database = servedBy(holder) ?? likelyServedBy(holder);
    const rivalry = database === undefined ? Rivalry.NONE : rivalryWith(plain, holder, database);
    if (database === undefined || rivalry === Rivalry.NONE) return undefined;
    const wanted = await this.#filesOf(plain, database);
    const files = (await this.#filesOf(holder, database)).find(({ path }) =>
      wanted.some((one) => areNested(one.path, path)),
    );
    if (files === undefined) return undefined;
    return create(PlainServerSchema, {
      container: plain.name,
      service: holder.service ?? '',
      stack: holder.spec.labels[NAMESPACE_LABEL] ?? '',
      source: files.source,
      isVolume: files.isVolume,
      database: database.name,
      rivalry,
    });
  }

  /**
   * The mounts in which the container keeps the files of this database. Other mounts are left out, because two servers
   * may share them without harm, such as a directory for dumps.
   */
  async #filesOf(container: NodeContainer, serves: Database): Promise<readonly Files[]> {
    const servers = container.processes.filter((line) => serverIn(line) === serves);
    const commandLine = [...servers, container.commandLine].join('\n');
    const mounts = writtenMounts(container.spec, { repository: '', commandLine, serves });
    const [chosen] = mounts.filter(({ isChosen }) => isChosen).sort((a, b) => b.target.length - a.target.length);
    const files: Files[] = [];
    for (const mount of chosen === undefined ? mounts : [chosen]) {
      const path = cleanPath((await this.#pathOf(mount.source)) + mount.directory);
      if ((mount.database ?? databaseWith(await this.containers.namesIn(path))) === serves)
        files.push({ ...mount, path });
    }
    return files;
  }

  /** Whether the two containers write to the same path of the node, or to nested ones. */
  async #sharePaths(one: ContainerSummary, other: ContainerSummary): Promise<boolean> {
    for (const first of one.sources) {
      for (const second of other.sources)
        if (areNested(await this.#pathOf(first), await this.#pathOf(second))) return true;
    }
    return false;
  }

  async #pathOf(source: string): Promise<string> {
    const path = this.#paths.get(source) ?? cleanPath(await this.containers.pathOf(source, this.signal));
    this.#paths.set(source, path);
    return path;
  }

  async #inspect(name: string): Promise<NodeContainer | undefined> {
    if (!this.#inspected.has(name)) this.#inspected.set(name, await this.containers.inspect(name, this.signal));
    return this.#inspected.get(name);
  }
}

/** The volume if it is outdated, and the host's folder to which it was bound before its data moved away and back. */
function outdatedCopiesIn(volume: Pick<NodeVolume, 'name' | 'movedTo' | 'directory' | 'hasDriver'>): OutdatedCopy[] {
  const { name, movedTo, directory, hasDriver } = volume;
  return [
    ...(movedTo === '' ? [] : [{ source: name, isVolume: true, movedTo }]),
    ...(directory === '' || hasDriver
      ? []
      : [{ source: directory, isVolume: false, movedTo: movedTo || `volume ${name}` }]),
  ];
}

/** The container that a task has or will get, as far as its spec tells. */
function expectedContainer(task: Task): readonly NodeContainer[] {
  const declared = containerOfSpec(task.spec);
  if (declared === undefined) return [];
  const mounts = declared.mounts.map((mount) => ({
    ...mount,
    source: volumeInSlot(withServiceValues(mount.source, task.serviceId, task.serviceAnnotations), task.slot),
  }));
  const spec = { ...declared, mounts };
  const sources = writtenMounts(spec).map(({ source }) => source);
  const service = task.serviceAnnotations?.name;
  const { commandLine } = programOf(spec);
  return [{ name: taskName(task), service, sources, isRunning: false, spec, commandLine, processes: [] }];
}

function servedBy({ spec, commandLine, processes }: NodeContainer): Database | undefined {
  return programOf(spec, commandLine).serves ?? serverIn(processes.join('\n'));
}

/**
 * Guesses from the paths of its mounts which database a container serves. The guess is only for a container that runs
 * the default command of its image and has no processes yet. Later, the processes show what it runs.
 */
function likelyServedBy({ spec, processes }: NodeContainer): Database | undefined {
  if (processes.length > 0 || programOf(spec).commandLine !== '') return undefined;
  return writtenMounts(spec).find(({ database }) => database !== undefined)?.database;
}

/**
 * The conflict between a plain container and the container of a task. The images are not compared, because Compose and
 * the swarm give different names to an image that they build from the same files.
 */
function rivalryWith(plain: NodeContainer, holder: NodeContainer, database: Database): Rivalry {
  if (servedBy(plain) === database) return Rivalry.SERVERS;
  return plain.processes.length === 0 && plain.commandLine === holder.commandLine ? Rivalry.SAME_PROGRAM : Rivalry.NONE;
}

function areNested(one: string, other: string): boolean {
  return isIn(one, other) || isIn(other, one);
}

function isIn(inner: string, outer: string): boolean {
  return outer === '/' || `${inner}/`.startsWith(`${outer}/`);
}
