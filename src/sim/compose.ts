import { posix } from 'node:path';

import { NEVER, refusal, sleep, type Clock } from '../base/index.js';
import type { ContainerEntry } from '../features/inventory/model/index.js';
import type { SimVolumes } from './local-volumes.js';

export const COMPOSE_LABEL = 'com.docker.compose';

const START_MS = 200;
const STOP_MS = 1_000;

/** A container that crashes runs this long, and the engine waits as long before it restarts it. */
const CRASH_MS = 500;

export interface SimMount {
  readonly type: 'volume' | 'bind';
  /** The name of a volume, or a directory of the host. */
  readonly source: string;
  readonly target: string;
}

/** A project as `docker compose config` prints it. A mount without a source is an anonymous volume. */
export interface SimProject {
  readonly name: string;
  readonly services: Readonly<Record<string, SimService>>;
  readonly volumes?: Readonly<Record<string, { readonly name: string }>>;
}

export interface SimService {
  readonly image: string;
  readonly restart?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly volumes?: readonly (Omit<SimMount, 'source'> & { readonly source?: string })[];
}

export interface ComposeContainer {
  readonly id: string;
  readonly name: string;
  readonly project: string;
  readonly directory: string;
  readonly service: string;
  readonly config: SimService;
  readonly mounts: readonly SimMount[];
  /** The paths of the files that it has written outside its mounts. They end with the container, as its log does. */
  readonly files: string[];
  readonly log: string[];
  restartPolicy: string;
  state: 'created' | 'running' | 'restarting' | 'exited';
  /** Differs for each start. */
  startedAt: string;
  /** How often the engine has restarted it since somebody has started it. */
  restartCount?: number;
  /** Whether its health check fails. */
  isUnhealthy?: boolean;
  /** The sources of its bind mounts that somebody has replaced since its start. */
  replaced?: readonly { readonly source: string; readonly target: string; readonly isDirectory: boolean }[];
}

/** What the programs in Compose's containers do. */
export interface ComposeScript {
  /** @param by `restart`: the engine has followed the restart policy. */
  onStart?(container: ComposeContainer, by: 'user' | 'swarm' | 'restart'): void;
  /** Called at the end of its grace period. */
  onStop?(container: ComposeContainer): void;
  /** Whether it exits soon after this start. */
  crashes?(container: ComposeContainer): boolean;
}

/** The containers of Compose on one host, and what `docker compose` and the engine do with them. */
export class SimCompose {
  /** By id. */
  readonly containers = new Map<string, ComposeContainer>();
  script: ComposeScript = {};
  /** Whether the images were pulled from a registry. */
  hasRegistry = false;
  /** Where the node has mounted further file systems. */
  mountPoints: readonly string[] = [];
  #count = 0;
  #isOff = false;

  constructor(
    private readonly hostname: string,
    readonly volumes: SimVolumes,
    private readonly clock: Clock,
  ) {}

  containersOf(project: string): readonly ComposeContainer[] {
    return [...this.containers.values()].filter((container) => container.project === project);
  }

  /** As the Engine API lists them. */
  entries(): readonly ContainerEntry[] {
    return [...this.containers.values()].map(entryOf);
  }

  /** `docker compose up -d`. It starts the services in their order, and replaces containers whose service has changed. */
  async up(project: SimProject, directory: string): Promise<void> {
    this.volumes.envFiles.set(`${directory}/compose.yaml`, JSON.stringify(project));
    for (const [service, config] of Object.entries(project.services)) {
      const old = this.containersOf(project.name).find((container) => container.service === service);
      const isCurrent = old !== undefined && JSON.stringify(old.config) === JSON.stringify(config);
      if (old !== undefined && !isCurrent) {
        await this.stop(old.id);
        this.remove(old.id);
      }
      const mounts = isCurrent ? old.mounts : this.#mountsOf(project, config, old);
      const { id } = isCurrent ? old : this.create({ project: project.name, directory, service, config, mounts });
      await this.start(id, 'user');
    }
  }

  /** `docker compose down`, which keeps the volumes. */
  async down(project: string): Promise<void> {
    for (const { id } of this.containersOf(project).toReversed()) {
      await this.stop(id);
      this.remove(id);
    }
  }

  create(wanted: Pick<ComposeContainer, 'project' | 'directory' | 'service' | 'config' | 'mounts'>): ComposeContainer {
    const container: ComposeContainer = {
      ...wanted,
      id: this.#newId(),
      name: `${wanted.project}-${wanted.service}-1`,
      files: [],
      log: [],
      restartPolicy: wanted.config.restart ?? 'no',
      state: 'created',
      startedAt: '',
    };
    this.containers.set(container.id, container);
    const volumes = wanted.mounts.flatMap(({ type, source }) => (type === 'volume' ? source : []));
    // The image is named after its program, by which nodes know a database server.
    const processes = [wanted.config.image.replace(/:.*/, '')];
    this.volumes.addUser(container.name, { volumes, isTask: false, isRunning: () => isUp(container), processes });
    return container;
  }

  async start(id: string, by: 'user' | 'swarm'): Promise<void> {
    await sleep(this.clock, START_MS, NEVER);
    const container = this.containers.get(id);
    if (container === undefined) throw refusal(`No such container: ${id}`);
    if (!isUp(container)) this.#run(container, by);
  }

  async stop(id: string): Promise<void> {
    const container = this.containers.get(id);
    if (container?.state === 'restarting') container.state = 'exited';
    if (container?.state !== 'running') return;
    const { startedAt } = container;
    await sleep(this.clock, STOP_MS, NEVER);
    if (container.startedAt !== startedAt) return;
    if (container.state === 'running') this.script.onStop?.(container);
    container.state = 'exited';
  }

  remove(id: string): void {
    const container = this.containers.get(id);
    if (container === undefined) return;
    container.state = 'exited';
    this.containers.delete(id);
    this.volumes.users.delete(container.name);
  }

  losePower(): void {
    this.#isOff = true;
    for (const container of this.containers.values()) if (isUp(container)) container.state = 'exited';
  }

  /** The engine starts every container with `restart: always`, even one that was stopped. */
  boot(): void {
    if (!this.#isOff) return;
    this.#isOff = false;
    for (const container of this.containers.values())
      if (container.restartPolicy === 'always' && container.state === 'exited') this.#run(container, 'restart');
  }

  #run(container: ComposeContainer, by: 'user' | 'swarm' | 'restart'): void {
    if (this.#isOff) return;
    container.state = 'running';
    container.startedAt = new Date(this.clock.nowMs()).toISOString();
    container.restartCount = by === 'restart' ? (container.restartCount ?? 0) + 1 : 0;
    this.script.onStart?.(container, by);
    if (this.script.crashes?.(container) === true) this.#crashSoon(container);
    else this.volumes.startUser(container.name);
  }

  #crashSoon(container: ComposeContainer): void {
    const { startedAt } = container;
    const isStill = (state: ComposeContainer['state']): boolean =>
      container.state === state && container.startedAt === startedAt;
    this.clock.setTimer(CRASH_MS, () => {
      if (isStill('running')) container.state = container.restartPolicy === 'no' ? 'exited' : 'restarting';
    });
    this.clock.setTimer(2 * CRASH_MS, () => {
      if (isStill('restarting')) this.#run(container, 'restart');
    });
  }

  /** Creates what is missing. A new container gets the anonymous volumes of the one that it replaces. */
  #mountsOf(project: SimProject, config: SimService, old: ComposeContainer | undefined): readonly SimMount[] {
    return (config.volumes ?? []).map(({ type, source, target }): SimMount => {
      if (source === undefined) {
        const inherited = old?.mounts.find((mount) => mount.target === target);
        return inherited ?? { type, source: this.#newId(), target };
      }
      if (type === 'bind') {
        this.volumes.filesIn(source);
        return { type, source: posix.normalize(source), target };
      }
      const name = project.volumes?.[source]?.name ?? `${project.name}_${source}`;
      this.volumes.ensure(name, { [`${COMPOSE_LABEL}.project`]: project.name, [`${COMPOSE_LABEL}.volume`]: source });
      return { type, source: name, target };
    });
  }

  /** The ids of containers and the names of anonymous volumes have 64 hexadecimal digits. */
  #newId(): string {
    const prefix = Buffer.from(`${this.hostname}.${++this.#count}.`).toString('hex');
    return prefix.padEnd(64, '0');
  }
}

/** The engine counts a container as running while it waits to restart it. */
export function isUp({ state }: ComposeContainer): boolean {
  return state === 'running' || state === 'restarting';
}

export function entryOf({ id, name, project, directory, service, mounts, state }: ComposeContainer): ContainerEntry {
  return {
    Id: id,
    Names: [`/${name}`],
    State: state,
    Labels: {
      [`${COMPOSE_LABEL}.project`]: project,
      [`${COMPOSE_LABEL}.project.working_dir`]: directory,
      [`${COMPOSE_LABEL}.service`]: service,
      [`${COMPOSE_LABEL}.oneoff`]: 'False',
    },
    Mounts: mounts.map(({ type, source, target }) => ({
      Type: type,
      ...(type === 'volume' ? { Name: source } : { Source: source }),
      Destination: target,
      RW: true,
    })),
  };
}
