import {
  TASK_ID_LABEL,
  type Controller,
  type Dependencies,
  type DiskSpace,
  type Executor,
  type JoinedNetwork,
  type NetworkProblems,
  type PreparedAttachment,
  type UsageSample,
} from '../../agent/exec/index.js';
import {
  create,
  pluginSpecOf,
  TaskSchema,
  type EncryptionKey,
  type InventoryQuery,
  type NetworkNews,
  type Node,
  type NodeDescription,
  type NodeInventory,
  type Task,
} from '../../api/index.js';
import { errorText, NEVER } from '../../base/index.js';
import { DockerClient } from '../../platform/docker-client/index.js';
import { forAll } from '../for-all.js';
import { memoryDirectory } from '../memory-directory.js';
import type { GivenAddresses, OverlayNetworks } from '../../overlay/index.js';
import { measureDisk } from '../../platform/system/machine-usage.js';
import { ACCEPT_MARK_REMEDY } from '../../platform/network/rules.js';
import { PreparedAttachments } from './networks/prepared-attachments.js';
import { AttachmentController } from './networks/attachment-controller.js';
import { EngineProjects } from './takeovers/compose-projects.js';
import { EngineContainerFiles, removeTaskContainer } from './volumes/container-files.js';
import { ContainerPauses } from './volumes/container-pauses.js';
import { DockerController } from './containers/controller.js';
import { describeEngine } from './engine/describe.js';
import { Engine } from './engine/engine.js';
import { EngineFacts } from './engine/engine-facts.js';
import { EngineVolumes } from './volumes/local-volumes.js';
import type { DockerExecutorDeps, DockerExecutorOptions } from './options.js';
import { Grants } from './containers/grants.js';
import { ImageDisk } from './images/image-disk.js';
import { EngineImages } from './images/images.js';
import { engineInventory } from './inventory.js';
import { NodeNetworks } from './networks/node-networks.js';
import { PluginOwners } from './plugins/plugin-owners.js';
import { PluginController } from './plugins/plugin-controller.js';
import { removeBoundFiles } from './containers/bound-files.js';
import { DockerStorage } from './storage.js';
import { EngineUsage } from './containers/usage.js';
import { TaskAsides } from './volumes/task-asides.js';
import { EngineStandbys } from './volumes/standby-files.js';
import { WriterPauses } from './volumes/writer-pauses.js';
import { EngineVolumeChanges } from './volumes/volume-changes.js';

/** Directory for secrets on machines without an in-memory file system, where secrets are refused. */
const RUNTIME_DIR = '/run/swarmkit-ts';

interface ListedContainer {
  readonly Id: string;
  /** Each with a slash before it. */
  readonly Names: readonly string[];
  readonly Image: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/** Runs tasks as containers of a Docker Engine that is not in swarm mode itself. */
export class DockerExecutor implements Executor {
  readonly #engine: Engine;
  readonly #options: DockerExecutorOptions;
  readonly #pluginOwners: PluginOwners;
  readonly #overlay: OverlayNetworks | undefined;
  readonly #networks: NodeNetworks;
  readonly #attachments = new PreparedAttachments();
  readonly #grants: Grants;
  readonly #imageDisk: ImageDisk;
  readonly #facts: EngineFacts;
  readonly #usage: EngineUsage;
  readonly #pauses: ContainerPauses;
  #firewall: string | undefined;
  readonly composeProjects: EngineProjects;
  readonly images: EngineImages;
  readonly localVolumes: EngineVolumes;
  readonly containerFiles: EngineContainerFiles;
  readonly volumeChanges: EngineVolumeChanges | undefined;
  readonly storage: DockerStorage;
  readonly space: Executor['space'];
  readonly imageSpace = (): Promise<DiskSpace | undefined> => this.#imageDisk.measure();
  readonly networkProblems: NetworkProblems | undefined;
  readonly paths: Executor['paths'];

  constructor(options: DockerExecutorOptions, deps: DockerExecutorDeps) {
    this.#options = options;
    this.#pluginOwners = new PluginOwners(`${options.stateDir}/plugins`);
    const client = new DockerClient(options.engineAddr, options.engineTls);
    const runtimeDir = options.runtimeDir ?? `${memoryDirectory() ?? RUNTIME_DIR}/docker`;
    this.#engine = new Engine(client, runtimeDir, options.runtimeDir !== undefined, deps.clock, deps.log);
    this.#grants = new Grants(options.allowed, deps);
    this.images = new EngineImages(this.#engine);
    this.localVolumes = new EngineVolumes(this.#engine, options.stateDir);
    this.composeProjects = new EngineProjects(this.#engine, this.localVolumes);
    const asides = new TaskAsides(this.#engine, this.localVolumes, options.stateDir);
    this.containerFiles = new EngineContainerFiles(this.#engine, asides);
    this.#pauses = new ContainerPauses(this.#engine, options.stateDir);
    if (options.copyProgram !== undefined) {
      const pauses = new WriterPauses(this.#engine, this.localVolumes.files, this.#pauses);
      this.volumeChanges = new EngineVolumeChanges(this.#engine, pauses, options.copyProgram);
      this.localVolumes.standbys = new EngineStandbys(this.#engine, this.localVolumes, pauses, options.copyProgram);
    }
    this.storage = new DockerStorage(this.#engine);
    this.space = this.#engine.sharedFiles ? () => measureDisk(this.#engine.dataDir) : undefined;
    this.#imageDisk = new ImageDisk(this.#engine);
    this.#facts = new EngineFacts(this.#engine);
    this.#usage = new EngineUsage(this.#engine, this.#imageDisk);
    this.#networks = new NodeNetworks(this.#engine, deps);
    this.#overlay = this.#networks.overlay;
    this.networkProblems = this.#overlay?.problems ?? lastingProblem(options.networkObstacle, deps.clock.nowMs());
    this.paths = this.#overlay;
  }

  async describe(signal: AbortSignal): Promise<NodeDescription> {
    const { info, plugins } = await this.#facts.read(signal);
    void this.#pauses.resumeLeftovers(NEVER).catch((error: unknown) => {
      this.#engine.log.warn({ error: errorText(error) }, 'cannot resume a container after a backup, will retry');
    });
    await this.#imageDisk.follow(info, signal);
    this.#noteFirewall(info.FirewallBackend?.Driver);
    return describeEngine(info, plugins, this.#options, await this.#grants.detect(signal));
  }

  async configure(node: Node): Promise<void> {
    this.#networks.configure(node);
  }

  /** Call it before the node starts. */
  setAddresses(given: GivenAddresses): void {
    this.#overlay?.setAddresses(given);
  }

  setManagers(addrs: readonly string[]): void {
    this.#overlay?.setManagers(addrs);
  }

  controller(task: Task, dependencies: Dependencies): Controller {
    const plugin = pluginSpecOf(task.spec);
    if (plugin !== undefined) return new PluginController(task, plugin, this.#engine, this.#pluginOwners);
    const runtime = task.spec?.runtime;
    if (runtime?.case !== 'attachment')
      return new DockerController(task, dependencies, this.#engine, this.#networks.copies, this.#grants);
    const { containerId } = runtime.value;
    try {
      return new AttachmentController(task, containerId, this.#engine, this.#networks.copies, this.#attachments);
    } catch (error) {
      // Pass the reason to the request that waits for the attachment.
      this.#attachments.reject(task.id, error);
      throw error;
    }
  }

  attachment(taskId: string, signal: AbortSignal): Promise<PreparedAttachment> {
    return this.#attachments.take(taskId, signal);
  }

  joinedNetworks(): readonly JoinedNetwork[] {
    return this.#overlay?.joined() ?? [];
  }

  async setNetworkBootstrapKeys(keys: readonly EncryptionKey[]): Promise<void> {
    this.#overlay?.setKeys(keys);
  }

  setNetworkNews(news: NetworkNews | undefined): void {
    this.#overlay?.setNews(news);
  }

  leaveNetworks(signal: AbortSignal): Promise<void> {
    return this.#networks.remove(signal);
  }

  inventory(query: InventoryQuery, signal: AbortSignal): Promise<NodeInventory> {
    return engineInventory(this.#engine, query, signal);
  }

  usage(signal: AbortSignal): Promise<UsageSample> {
    return this.#usage.measure(signal);
  }

  /** A user's container may have a task's labels too, from a committed image, but not its name. */
  async listTasks(nodeId: string, signal: AbortSignal): Promise<readonly Task[]> {
    const containers = await this.#containersOf(nodeId, signal);
    return containers.flatMap(({ Names, Image, Labels }) => {
      const name = Labels['com.docker.swarm.task.name'] ?? '';
      if (!Names.includes(`/${name}`)) return [];
      const spec = { runtime: { case: 'container', value: { image: Image } } } as const;
      return create(TaskSchema, { id: Labels[TASK_ID_LABEL] ?? '', nodeId, annotations: { name }, spec });
    });
  }

  /** Removes all task containers of this node with their secrets, then the networks. */
  async removeAll(nodeId: string, signal: AbortSignal): Promise<void> {
    try {
      await forAll(await this.#containersOf(nodeId, signal), (one) => this.#removeContainer(one, signal), signal);
    } finally {
      await this.#networks.remove(signal);
    }
  }

  /** Removes the networks alone. Changes nothing if the engine does not answer, or another swarmd uses them. */
  async removeNetworks(signal: AbortSignal): Promise<void> {
    await this.describe(signal);
    await this.#overlay?.untilServed(signal);
    await this.#networks.remove(signal);
  }

  #containersOf(nodeId: string, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    return this.#engine.labelled('/containers/json', `com.docker.swarm.node.id=${nodeId}`, signal);
  }

  /**
   * Warns once about the nftables backend. The engine does not tell whether it has the flag that would make it work.
   */
  #noteFirewall(backend: string | undefined): void {
    if (this.#overlay !== undefined && backend !== this.#firewall && backend?.startsWith('nftables') === true) {
      this.#engine.log.warn(
        { remedy: ACCEPT_MARK_REMEDY },
        'an engine with the firewall backend nftables drops connections to published ports',
      );
    }
    this.#firewall = backend;
  }

  async #removeContainer({ Id, Labels }: ListedContainer, signal: AbortSignal): Promise<void> {
    await removeTaskContainer(this.#engine, { name: Id, force: true }, signal);
    const taskId = Labels[TASK_ID_LABEL] ?? '';
    if (/^\w+$/.test(taskId)) await removeBoundFiles(taskId, this.#engine);
  }

  async close(): Promise<void> {
    await this.#networks.close();
    this.#engine.close();
  }
}

function lastingProblem(obstacle: string | undefined, sinceMs: number): NetworkProblems | undefined {
  if (obstacle === undefined) return undefined;
  const reason = `it has no overlay networks and no published ports: ${obstacle}`;
  const remedy = 'correct that on the node and restart swarmd, or start it with --no-overlay-networks';
  return {
    current: [{ id: 'machine', networkId: '', taskIds: [], reason, remedy, sinceMs }],
    watch: () => new DisposableStack(),
  };
}
