import { readFile, stat } from 'node:fs/promises';
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import type { ComposeProjects, ContainerAside, PlainContainerState } from '../../../agent/exec/index.js';
import {
  ContainerDetailsSchema,
  create,
  NAMESPACE_LABEL,
  ProjectEnvFileSchema,
  SavedProjectSchema,
  type AdoptedFolder,
  type CompareProjectRequest,
  type ComposeContainer,
  type ContainerDetails,
  type ContainerDifference,
  type ListBuildFilesRequest,
  type ProjectEnvFile,
  type SavedProject,
} from '../../../api/index.js';
import { argv, commandLine, cutAt, refusal } from '../../../base/index.js';
import { troubleOf } from '../../../features/adoption/model/container-trouble.js';
import { digestOfFiles, digestOfValue, hashesOfFiles } from '../../../features/adoption/model/digests.js';
import { ADOPTED_DIRECTORY, DIRECTORY_LABEL } from '../../../features/data/model/index.js';
import {
  composeContainerOf,
  isContainerRunning,
  isTaskContainer,
  type ContainerEntry,
  type VolumeEntry,
} from '../../../features/inventory/model/index.js';
import { DOT_ENV, VARIABLES_BYTES_MAX } from '../../../features/variables/model/variables.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { treeAt } from '../../../platform/local-files/tree.js';
import { mountsBelow } from '../../../platform/system/mount-points.js';
import { buildFilesIn } from './build-files.js';
import { compareContainers } from './compose-comparison.js';
import { containerPath, networkPath, type Engine } from '../engine/engine.js';
import { describeOwnFiles, setAside, type AsideVolumes } from './own-files.js';
import { replacedPathsOf } from './replaced-paths.js';
import { restoreFolder, trackFolder, untrackFolder } from './tracked-folders.js';

const PROJECT_LABEL = 'com.docker.compose.project';

/** The root directory and the kernel's file systems. They belong to no project, and reading them may block. */
const KERNEL_PATH = /^\/($|(proc|sys|dev)(\/|$))/;

type Settings = Readonly<Partial<Record<'Env' | 'Entrypoint' | 'Cmd', string[] | null>>>;

type Inspected = ContainerInspect & {
  readonly Config: Settings & { readonly Image: string };
  readonly HostConfig?: {
    readonly RestartPolicy?: { readonly MaximumRetryCount?: number };
    readonly Tmpfs?: object | null;
  };
};

interface InspectedImage {
  readonly Id: string;
  readonly RepoDigests?: string[] | null;
  readonly Config?: Settings | null;
}

export class EngineProjects implements ComposeProjects {
  constructor(
    private readonly engine: Engine,
    private readonly volumes: AsideVolumes,
  ) {}

  async inspect(project: string, signal: AbortSignal): Promise<ContainerDetails[]> {
    const containers = await this.#containersOf(project, signal);
    return Promise.all(containers.map(([container, inspected]) => this.#detailsOf(container, inspected, signal)));
  }

  compare(request: CompareProjectRequest, signal: AbortSignal): Promise<ContainerDifference[]> {
    return compareContainers(this.engine, request, signal);
  }

  async envFiles(project: string, wanted: string, signal: AbortSignal): Promise<ProjectEnvFile[]> {
    const containers = (await this.#containersOf(project, signal)).filter(([{ isOneOff }]) => !isOneOff);
    const [container, inspected] = containers.find(([{ isRunning }]) => isRunning) ?? containers[0] ?? [];
    if (!container?.directory) return [];
    const given = inspected?.Config.Labels?.[`${PROJECT_LABEL}.environment_file`] || DOT_ENV;
    const files: ProjectEnvFile[] = [];
    for (const name of wanted === '' ? given.split(',') : [wanted]) {
      const path = posix.resolve(container.directory, name);
      const local = KERNEL_PATH.test(path) ? undefined : await this.engine.localPath(path);
      if (local === undefined) continue;
      const facts = await stat(local);
      if (!facts.isFile()) continue;
      if (facts.size > VARIABLES_BYTES_MAX)
        throw refusal(`${path} has over ${VARIABLES_BYTES_MAX / 1024} KiB: put large values into secrets`);
      files.push(create(ProjectEnvFileSchema, { path, content: await readFile(local) }));
    }
    return files;
  }

  async innerMounts(directories: readonly string[]): Promise<string[]> {
    const found: string[] = [];
    for (const directory of directories) {
      const local = await this.engine.localPath(directory);
      if (local !== undefined) found.push(...(await mountsBelow(local)).map((path) => directory + path));
    }
    return found;
  }

  async hashFiles(path: string): Promise<Record<string, string>> {
    if (await this.engine.lacks(path)) return {};
    const local = KERNEL_PATH.test(path) ? undefined : await this.engine.localPath(path);
    if (local === undefined) throw refusal(`swarmd cannot read ${path}`);
    const listed = hashesOfFiles((isLeftOut) => treeAt(local, isLeftOut)) ?? new Map([['', '']]);
    return Object.fromEntries([...listed].map(([below, hash]) => [posix.join(path, below), hash]));
  }

  async buildFiles(request: ListBuildFilesRequest, signal: AbortSignal): Promise<string[]> {
    const { engine } = this;
    const directory = KERNEL_PATH.test(request.directory) ? undefined : await engine.localPath(request.directory);
    if (directory === undefined || (await engine.lacks(request.dockerfile))) return [];
    const inspected = await engine.find<ContainerInspect>(`${containerPath(request.containerId)}/json`, signal);
    return buildFilesIn({ ...request, directory }, Date.parse(inspected?.Created ?? ''));
  }

  async save(project: string, signal: AbortSignal): Promise<SavedProject> {
    const networks = await this.engine.labelled<{ Id: string }>('/networks', `${PROJECT_LABEL}=${project}`, signal);
    const containers = (await this.#containersOf(project, signal)).map(([{ id, name, service }, inspected]) => {
      const { Name = '', MaximumRetryCount = 0 } = inspected.HostConfig?.RestartPolicy ?? {};
      // Such as `db:service_healthy:false,cache:service_started:false`.
      const entries = inspected.Config.Labels?.['com.docker.compose.depends_on']?.split(',').filter(Boolean) ?? [];
      const pairs = entries.map((entry) => entry.split(':'));
      const dependsOn = Object.fromEntries(pairs.map(([other = '', condition = '']) => [other, condition]));
      const restart = { restartPolicy: Name || 'no', restartAttempts: MaximumRetryCount };
      const state = stateIn(inspected);
      const trouble = troubleOf(state, this.engine.clock.nowMs());
      return { id, name, service, dependsOn, startedAt: state.startedAt, trouble, ...restart };
    });
    return create(SavedProjectSchema, { containers, networkIds: networks.map(({ Id }) => Id) });
  }

  async bind({ volume, directory }: AdoptedFolder, signal: AbortSignal): Promise<void> {
    const body = {
      Name: volume,
      Labels: { [DIRECTORY_LABEL]: ADOPTED_DIRECTORY },
      DriverOpts: { type: 'none', o: 'bind', device: directory },
    };
    const { Options } = await this.engine.call<VolumeEntry>({ method: 'POST', path: '/volumes/create', body }, signal);
    if (Options?.['device'] === directory) return;
    const remedy = `save what you need of it, and run ${commandLine(argv`docker volume rm ${volume}`)} there and ${commandLine(argv`swarmctl data forget ${volume}`)}`;
    throw refusal(`the volume ${volume} exists already, with other files than ${directory}: ${remedy}`);
  }

  trackFolder(volume: string, signal: AbortSignal): Promise<void> {
    return trackFolder(this.engine, volume, signal);
  }

  restoreFolder(volume: string, signal: AbortSignal): Promise<string[]> {
    return restoreFolder(this.engine, volume, signal);
  }

  untrackFolder(volume: string, signal: AbortSignal): Promise<void> {
    return untrackFolder(this.engine, volume, signal);
  }

  async stateOf(id: string, signal: AbortSignal): Promise<PlainContainerState | undefined> {
    const inspected = await this.engine.find<ContainerInspect>(`${containerPath(id)}/json`, signal);
    return inspected && stateIn(inspected);
  }

  async setRestartPolicy(id: string, policy: string, attempts: number, signal: AbortSignal): Promise<void> {
    const body = { RestartPolicy: { Name: policy, MaximumRetryCount: attempts } };
    await this.engine.callIfPresent({ method: 'POST', path: `${containerPath(id)}/update`, body }, signal);
  }

  async stop(id: string, signal: AbortSignal): Promise<void> {
    await this.engine.callIfPresent({ method: 'POST', path: `${containerPath(id)}/stop` }, signal);
  }

  /** The engine answers NotFound for a missing network too, so that is an error here. */
  start(id: string, signal: AbortSignal): Promise<void> {
    return this.engine.call({ method: 'POST', path: `${containerPath(id)}/start` }, signal);
  }

  setAside(aside: ContainerAside, signal: AbortSignal): Promise<boolean> {
    return setAside(aside, { engine: this.engine, volumes: this.volumes, signal });
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    await this.engine.callIfPresent({ method: 'DELETE', path: containerPath(id), query: { force: true } }, signal);
  }

  async removeNetwork(id: string, signal: AbortSignal): Promise<void> {
    const network = await this.engine.find<{ readonly Containers?: object | null }>(networkPath(id), signal);
    if (Object.keys(network?.Containers ?? {}).length > 0) return;
    await this.engine.callIfPresent({ method: 'DELETE', path: networkPath(id) }, signal);
  }

  async runsTasksOf(stack: string, signal: AbortSignal): Promise<boolean> {
    const all = await this.engine.labelled<ContainerEntry>('/containers/json', `${NAMESPACE_LABEL}=${stack}`, signal);
    return all.some((entry) => isTaskContainer(entry) && isContainerRunning(entry));
  }

  async #containersOf(project: string, signal: AbortSignal): Promise<(readonly [ComposeContainer, Inspected])[]> {
    const all = await projectContainers(this.engine, project, signal);
    const inspect = async (container: ComposeContainer) => {
      const inspected = await this.engine.find<Inspected>(`${containerPath(container.id)}/json`, signal);
      return inspected === undefined ? [] : [[container, inspected] as const];
    };
    return (await Promise.all(all.map(inspect))).flat();
  }

  async #detailsOf(container: ComposeContainer, inspected: Inspected, signal: AbortSignal): Promise<ContainerDetails> {
    const { Config, HostConfig, Image: imageId = '' } = inspected;
    const find = (name: string) => this.engine.find<InspectedImage>(`/images/${encodeURIComponent(name)}/json`, signal);
    const [image, tagged] = await Promise.all([find(imageId), find(Config.Image)]);
    // The containerd image store may have lost an image whose tag has moved. The image with that tag is the best guess.
    const imageConfig = (image ?? tagged)?.Config;
    const variables = (Config.Env ?? []).filter((entry) => entry.includes('='));
    const trouble = troubleOf(stateIn(inspected), this.engine.clock.nowMs());
    const commandOf = (settings?: Settings | null) => [settings?.Entrypoint ?? [], settings?.Cmd ?? []];
    return create(ContainerDetailsSchema, {
      container,
      trouble,
      replacedPaths: await this.#replacedPaths(container, inspected),
      composeFiles: await this.#composeFiles(container),
      image: Config.Image,
      imageId: image?.Id ?? '',
      imageDigests: image?.RepoDigests ?? [],
      hasTagMoved: tagged?.Id !== imageId,
      variables: Object.fromEntries(
        variables.map((entry) => cutAt(entry, '=')).map(([name, value = '']) => [name, digestOfValue(value)]),
      ),
      imageVariables: variables.flatMap((entry) => (imageConfig?.Env?.includes(entry) ? cutAt(entry, '=')[0] : [])),
      entrypoint: Config.Entrypoint ?? [],
      command: Config.Cmd ?? [],
      hasImageCommand: isDeepStrictEqual(commandOf(Config), commandOf(imageConfig)),
      ports: Object.entries(HostConfig?.PortBindings ?? {}).flatMap(([target, bindings]) =>
        (bindings ?? []).map(({ HostIp, HostPort }) => ({ address: HostIp ?? '', mapping: `${HostPort}:${target}` })),
      ),
      ...(await describeOwnFiles(this.engine, container.id, signal)),
      ...(await this.#boundFiles(container, inspected)),
    });
  }

  async #replacedPaths(container: ComposeContainer, { State, HostConfig }: Inspected) {
    if (!this.engine.sharedFiles) return [];
    const binds = container.mounts.filter(
      ({ type, source, readOnly }) => type === 'bind' && !readOnly && !KERNEL_PATH.test(source),
    );
    // The engine does not list what Compose's key `tmpfs` mounts.
    const targets = [...container.mounts.map(({ target }) => target), ...Object.keys(HostConfig?.Tmpfs ?? {})];
    return replacedPathsOf({ ...container, pid: State.Pid, targets }, binds);
  }

  #composeFiles({ composeFiles }: ComposeContainer) {
    const isMissing = async (path: string): Promise<boolean> =>
      this.engine.sharedFiles && (await this.engine.localPath(path)) === undefined;
    return Promise.all(composeFiles.map(async (path) => ({ path, isMissing: await isMissing(path) })));
  }

  async #boundFiles(
    { mounts }: ComposeContainer,
    { State }: Inspected,
  ): Promise<Pick<ContainerDetails, 'fileDigests' | 'fileTargets' | 'editedTargets'>> {
    const fileDigests: Record<string, string> = {};
    const fileTargets: string[] = [];
    const editedTargets: string[] = [];
    for (const { type, source, target, readOnly } of mounts) {
      const path = type === 'bind' && !KERNEL_PATH.test(source) ? await this.engine.localPath(source) : undefined;
      if (path === undefined) continue;
      const facts = await stat(path);
      if (!facts.isDirectory()) fileTargets.push(target);
      if (readOnly && facts.isFile() && facts.mtimeMs > Date.parse(State.StartedAt ?? '')) editedTargets.push(target);
      const digest = readOnly ? digestOfFiles((isLeftOut) => treeAt(path, isLeftOut)) : undefined;
      if (digest !== undefined) fileDigests[target] = digest;
    }
    return { fileDigests, fileTargets, editedTargets };
  }
}

export async function projectContainers(engine: Engine, project: string, signal: AbortSignal) {
  const all = await engine.labelled<ContainerEntry>('/containers/json', `${PROJECT_LABEL}=${project}`, signal);
  return all.flatMap((entry) => composeContainerOf(entry) ?? []);
}

function stateIn({ State, RestartCount = 0 }: ContainerInspect): PlainContainerState {
  const { Status, StartedAt = '', Health, ExitCode } = State;
  const isRunning = isContainerRunning({ State: Status });
  return {
    startedAt: isRunning ? StartedAt : '',
    isStarting: isRunning && Health?.Status === 'starting',
    isUnhealthy: isRunning && Health?.Status === 'unhealthy',
    isRestarting: Status === 'restarting',
    restartCount: RestartCount,
    exitCode: ExitCode,
  };
}
