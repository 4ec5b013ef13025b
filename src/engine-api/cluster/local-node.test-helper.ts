import { Control, RaftMemberStatus_Reachability } from '../../api/index.js';
import { orAborted, SILENT_LOGGER } from '../../base/index.js';
import type { NodeOptions, NodeView, SwarmNode } from '../../node/index.js';
import { bindService, LocalChannel, type RpcChannel } from '../../rpc/index.js';
import { SimClock, SimDisk } from '../../sim/index.js';
import { MemoryStore } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import type { HostInterface } from './addresses.js';
import { LocalNode } from './local-node.js';
import type { InitRequest, JoinRequest } from './start-request.js';

export const STATE_DIR = '/swarm';

/** A host with one network card. */
export const ONE_INTERFACE: readonly HostInterface[] = [
  { name: 'lo', up: true, loopback: true, physical: false, managed: false, addresses: ['127.0.0.1', '::1'] },
  { name: 'eth0', up: true, loopback: false, physical: true, managed: false, addresses: ['192.0.2.10'] },
];

/** How a fake node behaves. */
export interface NodeScript {
  readonly role?: 'swarm-manager' | 'swarm-worker';
  /** The node fails with this error instead of becoming ready. */
  readonly failure?: unknown;
  /** The node does not become ready until the test says so. */
  readonly hangs?: boolean;
  /** Reachability of the cluster's managers, starting with this node. */
  readonly managers?: readonly (keyof typeof RaftMemberStatus_Reachability)[];
  /** Whether the local manager answers. Default: true on managers. */
  readonly control?: boolean;
  /** Control calls never return. */
  readonly silent?: boolean;
  /** The key that locks the node's files when it ends. Default: the key it started with. */
  readonly unlockKey?: Uint8Array;
}

/** A node that behaves as its script says. */
export class FakeNode implements SwarmNode {
  readonly #ready = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<never>();
  readonly #listeners = new Set<() => void>();
  readonly #store: MemoryStore;
  readonly #clock: SimClock;
  stopped = false;
  unpublishVolumes = (): Promise<void> => Promise.resolve();

  constructor(
    readonly options: NodeOptions,
    readonly script: NodeScript,
    clock: SimClock,
  ) {
    this.#clock = clock;
    this.#ready.promise.catch(() => undefined);
    this.#ended.promise.catch(() => undefined);
    this.#store = new MemoryStore({}, { clock, proposer: new FakeLog({ automatic: true }) });
  }

  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  becomeReady(): void {
    this.#ready.resolve();
    for (const listener of this.#listeners) listener();
  }

  /** Ends the node with this error. */
  fail(error: unknown): void {
    this.#ended.reject(error);
  }

  attachments(): undefined {
    return undefined;
  }

  view(): NodeView {
    // A node that fails has not read its certificate yet.
    const role = this.script.failure === undefined ? (this.script.role ?? 'swarm-manager') : undefined;
    return {
      nodeId: role === undefined ? '' : 'n1',
      clusterId: 'c1',
      role,
      managers: [],
      agentReady: true,
      hasManager: role === 'swarm-manager',
      controlReady: role === 'swarm-manager',
      listenAddr: this.options.listenRemoteApi,
      advertiseAddr: this.options.advertiseRemoteApi ?? '',
    };
  }

  subscribe(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  control(): RpcChannel | undefined {
    if (this.script.control === false || this.script.role === 'swarm-worker') return undefined;
    const managers = this.script.managers ?? ['REACHABLE'];
    const service = bindService(Control, {
      listNodes: () =>
        this.script.silent === true
          ? new Promise<never>(() => undefined)
          : Promise.resolve({
              nodes: managers.map((state, index) => ({
                id: `n${index + 1}`,
                managerStatus: { reachability: RaftMemberStatus_Reachability[state] },
              })),
            }),
    });
    return new LocalChannel([service], () => undefined, { clock: this.#clock });
  }

  store(): MemoryStore | undefined {
    return this.control() === undefined ? undefined : this.#store;
  }

  cluster(): undefined {
    return undefined;
  }

  unlockKey(): Uint8Array | undefined {
    return this.script.unlockKey ?? this.options.unlockKey;
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      if (this.script.failure !== undefined) throw this.script.failure;
      if (this.script.hangs !== true) this.becomeReady();
      await orAborted(this.#ended.promise, signal);
    } catch (error) {
      this.#ready.reject(error);
      if (!signal.aborted) throw error;
    } finally {
      this.stopped = true;
    }
  }
}

/** The swarm part of an engine, on virtual time. */
export class LocalNodeWorld {
  readonly clock = new SimClock();
  readonly nodes: FakeNode[] = [];
  readonly removedTasksOf: string[] = [];
  /** Messages logged as errors. */
  readonly errors: string[] = [];
  readonly node: LocalNode;
  disk: SimDisk;
  /** Scripts for the next nodes, in order. The last one is used for all further nodes. */
  scripts: NodeScript[] = [{}];
  interfaces: readonly HostInterface[] = ONE_INTERFACE;
  sourceAddress: (remote: string) => Promise<string> = async () => '192.0.2.10';
  removeTasks = async (nodeId: string): Promise<void> => void this.removedTasksOf.push(nodeId);

  constructor(options: { readonly disk?: SimDisk; readonly defaultAdvertiseAddr?: string } = {}) {
    this.disk = options.disk ?? new SimDisk();
    this.node = new LocalNode(
      {
        stateDir: STATE_DIR,
        controlSocket: '/control.sock',
        defaultAdvertiseAddr: options.defaultAdvertiseAddr ?? '',
      },
      {
        disk: this.disk,
        clock: this.clock,
        log: { ...SILENT_LOGGER, error: (_fields, message) => void this.errors.push(message) },
        interfaces: () => this.interfaces,
        sourceAddress: (remote) => this.sourceAddress(remote),
        createNode: (nodeOptions) => {
          const script = (this.scripts.length > 1 ? this.scripts.shift() : this.scripts[0]) ?? {};
          const made = new FakeNode(nodeOptions, script, this.clock);
          this.nodes.push(made);
          return made;
        },
        removeTasks: (nodeId) => this.removeTasks(nodeId),
      },
    );
  }

  /** The most recently created node. */
  get last(): FakeNode {
    const node = this.nodes.at(-1);
    if (node === undefined) throw new Error('no node was made');
    return node;
  }

  init(changes: Partial<InitRequest> = {}): Promise<string> {
    return this.node.init({
      name: '',
      listenAddr: '0.0.0.0:2377',
      advertiseAddr: '',
      dataPathAddr: '',
      dataPathPort: 0,
      forceNewCluster: false,
      autoLockManagers: false,
      availability: '',
      defaultAddressPool: undefined,
      subnetSize: 0,
      ...changes,
    });
  }

  join(changes: Partial<JoinRequest> = {}, signal = new AbortController().signal): Promise<void> {
    return this.node.join(
      {
        listenAddr: '0.0.0.0:2377',
        advertiseAddr: '',
        dataPathAddr: '',
        remoteAddrs: ['192.0.2.1:2377'],
        joinToken: '',
        availability: '',
        ...changes,
      },
      signal,
    );
  }

  /** The content of docker-state.json. */
  async saved(): Promise<Record<string, unknown> | undefined> {
    const path = `${STATE_DIR}/docker-state.json`;
    if (!(await this.disk.exists(path))) return undefined;
    return JSON.parse(new TextDecoder().decode(await this.disk.readFile(path))) as Record<string, unknown>;
  }

  /** Writes a file to the state directory. */
  async write(name: string, text: string): Promise<void> {
    const path = `${STATE_DIR}/${name}`;
    await this.disk.makeDirectory(path.slice(0, path.lastIndexOf('/')), 0o700);
    await this.disk.writeFileAtomic(path, new TextEncoder().encode(text), 0o600);
  }
}
