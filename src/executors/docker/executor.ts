import type {
  Controller,
  Dependencies,
  Executor,
  JoinedNetwork,
  PreparedAttachment,
  UsageSample,
} from '../../agent/exec/index.js';
import {
  create,
  isIngressNetwork,
  NETWORK_COPY_LABEL,
  pluginSpecOf,
  TaskSchema,
  type EncryptionKey,
  type Node,
  type NodeDescription,
  type Task,
} from '../../api/index.js';
import { DockerClient, type EngineInfo, type EnginePlugin } from '../../platform/docker-client/index.js';
import { forAll } from '../for-all.js';
import { memoryDirectory } from '../memory-directory.js';
import { OverlayNetworks } from '../../overlay/index.js';
import { AddressPlugin } from './address-plugin.js';
import { AttachmentClaims } from './attachment-claims.js';
import { AttachmentController } from './attachment-controller.js';
import { DockerController, TASK_ID_LABEL } from './controller.js';
import { describeEngine } from './describe.js';
import { Engine, containerPath } from './engine.js';
import { EngineNetworks } from './engine-networks.js';
import type { DockerExecutorDeps, DockerExecutorOptions } from './options.js';
import { EngineImages } from './images.js';
import { IngressUpkeep } from './ingress-upkeep.js';
import { PluginClaims } from './plugin-claims.js';
import { PluginController } from './plugin-controller.js';
import { removeBoundFiles } from './bound-files.js';
import { measureEngine } from './usage.js';
import { wayOut } from './way-out.js';

/** Directory for secrets on machines without an in-memory file system, where secrets are refused. */
const RUNTIME_DIR = '/run/swarmkit-ts/docker';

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
  readonly #pluginClaims: PluginClaims;
  readonly #overlay: OverlayNetworks | undefined;
  readonly #addresses: AddressPlugin;
  readonly #networks: EngineNetworks;
  readonly #ingress: IngressUpkeep;
  readonly #attachments = new AttachmentClaims();
  readonly images: EngineImages;

  constructor(options: DockerExecutorOptions, deps: DockerExecutorDeps) {
    this.#options = options;
    this.#pluginClaims = new PluginClaims(`${options.stateDir}/plugins`);
    const client = new DockerClient(options.engineAddr, options.engineTls);
    const runtimeDir = options.runtimeDir ?? memoryDirectory('swarmkit-ts/docker') ?? RUNTIME_DIR;
    this.#engine = new Engine(client, runtimeDir, options.runtimeDir !== undefined, deps.clock, deps.log);
    this.images = new EngineImages(this.#engine);
    const out = (signal: AbortSignal) => wayOut(this.#engine, signal);
    this.#overlay = options.spansNodes === true ? new OverlayNetworks({ ...deps, wayOut: out }) : undefined;
    this.#addresses = new AddressPlugin(options.stateDir);
    this.#networks = new EngineNetworks(this.#engine, this.#overlay, this.#addresses);
    this.#ingress = new IngressUpkeep(this.#networks, deps.clock, deps.log);
  }

  async describe(signal: AbortSignal): Promise<NodeDescription> {
    const info = await this.#engine.call<EngineInfo>({ method: 'GET', path: '/info' }, signal);
    this.#engine.dataDir = info.DockerRootDir ?? this.#engine.dataDir;
    return describeEngine(info, await this.#plugins(signal), this.#options);
  }

  async configure(node: Node): Promise<void> {
    this.#overlay?.configure(node);
    const all = node.attachment === undefined ? node.attachments : [node.attachment, ...node.attachments];
    const ingress = all.find(({ network }) => network !== undefined && isIngressNetwork(network))?.network;
    if (this.#overlay !== undefined) this.#ingress.want(ingress);
  }

  setManagers(addrs: readonly string[]): void {
    this.#overlay?.setManagers(addrs);
  }

  controller(task: Task, dependencies: Dependencies): Controller {
    const plugin = pluginSpecOf(task.spec);
    if (plugin !== undefined) return new PluginController(task, plugin, this.#engine, this.#pluginClaims);
    const runtime = task.spec?.runtime;
    if (runtime?.case !== 'attachment') return new DockerController(task, dependencies, this.#engine, this.#networks);
    const { containerId } = runtime.value;
    try {
      return new AttachmentController(task, containerId, this.#engine, this.#networks, this.#attachments);
    } catch (error) {
      // Pass the reason to the request that waits for the attachment.
      this.#attachments.reject(task.id, error);
      throw error;
    }
  }

  attachment(taskId: string, signal: AbortSignal): Promise<PreparedAttachment> {
    return this.#attachments.claim(taskId, signal);
  }

  joinedNetworks(): readonly JoinedNetwork[] {
    return this.#overlay?.joined() ?? [];
  }

  async setNetworkBootstrapKeys(keys: readonly EncryptionKey[]): Promise<void> {
    this.#overlay?.setKeys(keys);
  }

  usage(signal: AbortSignal): Promise<UsageSample> {
    return measureEngine(this.#engine, this.#engine.dataDir, signal);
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
    if (this.#overlay !== undefined) await this.#ingress.free(signal);
    const containers = await this.#containersOf(nodeId, signal);
    const networks = await this.#engine.labelled<{ readonly Id: string }>('/networks', NETWORK_COPY_LABEL, signal);
    const removals = [
      ...containers.map((container) => () => this.#removeContainer(container, signal)),
      ...networks.map(
        ({ Id }) =>
          () =>
            this.#removeNetwork(Id, signal),
      ),
    ];
    await forAll(removals, (remove) => remove(), signal);
    await this.#overlay?.clear();
  }

  #containersOf(nodeId: string, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    return this.#engine.labelled('/containers/json', `com.docker.swarm.node.id=${nodeId}`, signal);
  }

  /** Removes a network. Containers without a service stay, disconnected. */
  async #removeNetwork(id: string, signal: AbortSignal): Promise<void> {
    const path = `/networks/${id}`;
    const network = await this.#engine.find<{ readonly Containers: object | null }>(path, signal);
    for (const container of Object.keys(network?.Containers ?? {}))
      await this.#engine.disconnect(id, container, signal);
    await this.#engine.callIfPresent({ method: 'DELETE', path }, signal);
  }

  async #removeContainer({ Id, Labels }: ListedContainer, signal: AbortSignal): Promise<void> {
    const query = { v: true, force: true };
    await this.#engine.callIfPresent({ method: 'DELETE', path: containerPath(Id), query }, signal);
    const taskId = Labels[TASK_ID_LABEL] ?? '';
    if (/^\w+$/.test(taskId)) await removeBoundFiles(taskId, this.#engine);
  }

  async close(): Promise<void> {
    await this.#ingress.close();
    await this.#overlay?.close();
    await this.#addresses.close();
    this.#engine.close();
  }

  /** The managed plugins, or none if the engine cannot list them. */
  async #plugins(signal: AbortSignal): Promise<readonly EnginePlugin[]> {
    try {
      return (
        (await this.#engine.call<readonly EnginePlugin[] | null>({ method: 'GET', path: '/plugins' }, signal)) ?? []
      );
    } catch {
      signal.throwIfAborted();
      return [];
    }
  }
}
