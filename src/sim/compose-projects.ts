import { posix } from 'node:path';

import type { ComposeProjects, ContainerAside, PlainContainerState } from '../agent/exec/index.js';
import {
  ContainerDetailsSchema,
  create,
  SavedProjectSchema,
  type AdoptedFolder,
  type ContainerDetails,
  type ProjectEnvFile,
  type SavedProject,
} from '../api/index.js';
import { NEVER, refusal, sleep, type Clock } from '../base/index.js';
import { troubleOf } from '../features/adoption/model/container-trouble.js';
import { likeliestDataFirst } from '../features/adoption/model/data-files.js';
import { digestOfValue } from '../features/adoption/model/digests.js';
import { isDiscarded, pathsToDiscard } from '../features/adoption/model/discarded-files.js';
import { writtenDirectories } from '../features/adoption/model/written-directories.js';
import { ADOPTED_DIRECTORY } from '../features/data/model/index.js';
import { composeContainerOf } from '../features/inventory/model/index.js';
import { entryOf, isUp, type ComposeContainer, type SimCompose } from './compose.js';
import { FILE_BYTES } from './local-volumes.js';

/** Time of a call to the engine. */
const CALL_MS = 10;

/** Size of a container's file whose name ends in `.large`. */
const LARGE_FILE_BYTES = 2 ** 31;

interface SimProjectDeps {
  readonly clock: Clock;
  /** False once the process has ended. The engine completes a call that it has got, but nobody takes the answer. */
  readonly isAlive: () => boolean;
  readonly runsTasksOf: (stack: string) => boolean;
}

/** What one process of a node does with the simulated containers of Compose. */
export class SimProjects implements ComposeProjects {
  constructor(
    private readonly compose: SimCompose,
    private readonly deps: SimProjectDeps,
  ) {}

  inspect(project: string): Promise<ContainerDetails[]> {
    const { compose, deps } = this;
    return this.#call(() =>
      compose.containersOf(project).map((one) => detailsOf(one, compose.hasRegistry, deps.clock.nowMs())),
    );
  }

  /** Simulated projects have no files of variables. */
  envFiles(): Promise<ProjectEnvFile[]> {
    return this.#call(() => []);
  }

  innerMounts(directories: readonly string[]): Promise<string[]> {
    const isInner = (path: string): boolean => directories.some((directory) => path.startsWith(`${directory}/`));
    return this.#call(() => this.compose.mountPoints.filter(isInner));
  }

  save(project: string): Promise<SavedProject> {
    return this.#call(() => {
      const containers = this.compose.containersOf(project).map((container) => {
        const { id, name, service, restartPolicy, config } = container;
        const conditions = Object.entries(config.depends_on ?? {}).map(([other, { condition }]) => [other, condition]);
        const dependsOn = Object.fromEntries(conditions) as Record<string, string>;
        const state = stateOf(container);
        const trouble = troubleOf(state, this.deps.clock.nowMs());
        return { id, name, service, restartPolicy, dependsOn, startedAt: state.startedAt, trouble };
      });
      return create(SavedProjectSchema, { containers });
    });
  }

  bind({ volume, directory }: AdoptedFolder): Promise<void> {
    return this.#call(() => {
      if (this.compose.volumes.bind(volume, directory, ADOPTED_DIRECTORY)) return;
      const remedy = `save what you need of it, and run docker volume rm ${volume} there and swarmctl data forget ${volume}`;
      throw refusal(`the volume ${volume} exists already, with other files than ${directory}: ${remedy}`);
    });
  }

  trackFolder(name: string): Promise<void> {
    return this.#call(() => {
      const volume = this.compose.volumes.volumes.get(name);
      if (volume !== undefined) volume.additions = [];
    });
  }

  /** Simulated files have no content, so no service changes one. */
  restoreFolder(name: string): Promise<string[]> {
    return this.#call(() => {
      const volume = this.compose.volumes.volumes.get(name);
      if (volume === undefined) return [];
      const { files, additions = [] } = volume;
      files.splice(0, Infinity, ...files.filter((path) => !additions.includes(path)));
      volume.additions = undefined;
      return [];
    });
  }

  untrackFolder(name: string): Promise<void> {
    return this.#call(() => {
      const volume = this.compose.volumes.volumes.get(name);
      if (volume !== undefined) volume.additions = undefined;
    });
  }

  stateOf(id: string): Promise<PlainContainerState | undefined> {
    return this.#call(() => {
      const container = this.compose.containers.get(id);
      return container && stateOf(container);
    });
  }

  setRestartPolicy(id: string, policy: string): Promise<void> {
    return this.#call(() => {
      const container = this.compose.containers.get(id);
      if (container !== undefined) container.restartPolicy = policy;
    });
  }

  stop(id: string): Promise<void> {
    return this.#call(() => this.compose.stop(id));
  }

  start(id: string): Promise<void> {
    return this.#call(() => this.compose.start(id, 'swarm'));
  }

  /** The volume gets `files/PATH` for each file, and `container.log:LINE` for each line of the log. */
  setAside({ id, volume, labels, discardsFiles }: ContainerAside): Promise<boolean> {
    return this.#call(() => {
      const { volumes, containers } = this.compose;
      const container = containers.get(id);
      if (container === undefined) return volumes.volumes.has(volume);
      const discarded = new Set(discardsFiles ? discardablePaths(container) : []);
      const files = container.files.flatMap((path) => (isDiscarded(path, discarded) ? [] : posix.join('files', path)));
      const kept = [...files, ...container.log.map((line) => `container.log:${line}`)];
      if (kept.length === 0) return false;
      if (volumes.disk === 'full') throw refusal('cannot set its files and log aside: no space left on device');
      volumes.ensure(volume, labels).files.splice(0, Infinity, ...kept);
      return true;
    });
  }

  remove(id: string): Promise<void> {
    return this.#call(() => this.compose.remove(id));
  }

  /** Simulated projects have no networks. */
  removeNetwork(): Promise<void> {
    return this.#call(() => undefined);
  }

  runsTasksOf(stack: string): Promise<boolean> {
    return this.#call(() => this.deps.runsTasksOf(stack));
  }

  async #call<T>(work: () => Promise<T> | T): Promise<T> {
    await sleep(this.deps.clock, CALL_MS, NEVER);
    await this.#hangIfEnded();
    const result = await work();
    await this.#hangIfEnded();
    return result;
  }

  async #hangIfEnded(): Promise<void> {
    if (!this.deps.isAlive()) await new Promise<never>(() => undefined);
  }
}

function stateOf(container: ComposeContainer): PlainContainerState {
  const isRestarting = container.state === 'restarting';
  const { restartCount = 0, isUnhealthy = false } = container;
  const startedAt = isUp(container) ? container.startedAt : '';
  return { startedAt, isStarting: false, isRestarting, restartCount, isUnhealthy: isUnhealthy && isUp(container) };
}

function detailsOf(container: ComposeContainer, isPulled: boolean, nowMs: number): ContainerDetails {
  const { image, environment = {} } = container.config;
  const variables = Object.entries(environment).map(([name, value]) => [name, digestOfValue(value)] as const);
  return create(ContainerDetailsSchema, {
    container: composeContainerOf(entryOf(container)),
    trouble: troubleOf(stateOf(container), nowMs),
    replacedPaths: (container.replaced ?? []).map((one) => ({ ...one, openPath: `/proc/7/root${one.target}` })),
    image,
    imageId: `sha256:${digestOfValue(image)}`,
    imageDigests: isPulled ? [`${image.replace(/:.*/, '')}@sha256:${digestOfValue(image)}`] : [],
    variables: Object.fromEntries(variables),
    hasImageCommand: true,
    writtenDirectories: writtenDirectories(container.files),
    // A simulated program writes nothing while it starts.
    dataFiles: likeliestDataFirst(container.files).slice(0, 1),
    ownFiles: {
      filesBytes: container.files.reduce((sum, path) => sum + bytesOf(path), 0),
      logBytes: container.log.join().length,
      discardablePaths: discardablePaths(container),
    },
  });
}

function discardablePaths({ files }: ComposeContainer): string[] {
  return [...pathsToDiscard(files.map((path) => ({ path, bytes: bytesOf(path) })))];
}

function bytesOf(path: string): number {
  return path.endsWith('.large') ? LARGE_FILE_BYTES : FILE_BYTES;
}
