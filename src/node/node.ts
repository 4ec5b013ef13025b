import {
  Agent,
  checkTaskTemplates,
  Remotes,
  type AgentDatabase,
  type AgentDeps,
  type Executor,
  type ManagerConnection,
  type ContainerAttachments,
} from '../agent/index.js';
import {
  create,
  PeerSchema,
  shortenReported,
  type Cluster,
  type Peer,
  type RootCA,
  type SessionMessage,
  type ListSparedRequest,
  type ListSparedResponse,
} from '../api/index.js';
import {
  canceled,
  errorText,
  isSwarmError,
  LinkedController,
  makeDurableDirectory,
  orAborted,
  sleep,
  WakeUp,
  type DiskLock,
} from '../base/index.js';
import { CertificateClient, KeyFiles, TlsRenewer, type CaConnector, type SecurityConfig } from '../ca/index.js';
import type { LogStore } from '../features/logs/model/log-store.js';
import { JOIN_FAILURE_LABEL, LOG_FAULT_LABEL, type LogFault } from '../features/operator/model/labels.js';
import type { ManagerUsers } from '../features/users/manager/index.js';
import {
  NO_CLUSTER,
  NODE_REMOVED,
  nodeRemoved,
  saysRemoved,
  type HostDeps,
  type Manager,
  type RaftGroup,
} from '../manager/index.js';
import type { Reading } from '../manager/metrics/index.js';
import type { RpcChannel } from '../rpc/index.js';
import type { Store } from '../store/index.js';
import { awaitRecovery, lostLog } from './damaged-log.js';
import { forgetMembership, removeForgottenLog } from './forget-membership.js';
import { obtainIdentity, type Identity } from './identity.js';
import type * as ManagerCode from './manager-code.js';
import { managerOptions } from './manager-options.js';
import { ManagerSupervisor } from './manager-supervisor.js';
import { refuseInterrupted } from './new-state.js';
import { nodeReadings } from './node-readings.js';
import type { NodeOptions } from './options.js';
import { addressesOfOthers } from './other-nodes.js';
import { removeOwnFilesBelow } from './own-files.js';
import { RemotesFile } from './remotes-file.js';
import type { AgentView, NodeView, SwarmNode } from './swarm-node.js';
import { TrustedRoot } from './trusted-root.js';

/** Only the owner may read a node's state. */
const DIRECTORY_MODE = 0o700;

/** Wait before saving the list of managers is retried. */
const SAVE_RETRY_MS = 10_000;

export interface NodeDeps extends HostDeps {
  readonly executor: Executor;
  /** Imports `manager-code.js`. The simulator has it loaded already, because a real import takes real time. */
  readonly loadManager: () => Promise<typeof ManagerCode>;
  /** Opens the agent's database at this path. */
  readonly openDatabase: (path: string) => AgentDatabase | Promise<AgentDatabase>;
  /** Opens the stored logs at this path. Without them, logs end with their containers. */
  readonly openLogs?: (path: string) => LogStore;
  /**
   * The address at which others reach this host. Managers without an advertise address use it. For a new cluster, it
   * throws if there are several.
   */
  readonly hostAddress: (isNewCluster: boolean) => string;
  /** Throws unless the kernel can encrypt packets from this address. Absent if the node has no overlay networks. */
  readonly requireEsp?: ((host: string) => Promise<void>) | undefined;
  /** The command line that recovers this manager from a damaged log. */
  readonly recoverLine?: (isLocked: boolean) => string;
}

/** The components that exist once the node has an identity. */
interface Life {
  readonly security: SecurityConfig;
  readonly agent: Agent;
  readonly renewer: TlsRenewer;
  /** Set while this node is a manager. */
  manager: Manager | undefined;
  refusal?: string | undefined;
  /** What to tell the user, once the node is known to be removed from its swarm. */
  removal?: string;
  logFault?: LogFault | undefined;
  joinFailure?: string | undefined;
}

/** One machine in a swarm. An instance runs only once. */
export class Node implements SwarmNode {
  readonly #options: NodeOptions;
  readonly #deps: NodeDeps;
  readonly #ready = Promise.withResolvers<void>();
  readonly #listeners = new Set<() => void>();
  readonly #keyFiles: KeyFiles;
  readonly #remotesFile: RemotesFile;
  readonly #remotesChanged = new WakeUp();
  #remotes = new Remotes();
  #life: Life | undefined;
  #security: SecurityConfig | undefined;
  #agentReady = false;
  #isRemoved = false;
  #supervisor: ManagerSupervisor | undefined;
  readonly #trustedRoot: TrustedRoot;

  constructor(options: NodeOptions, deps: NodeDeps) {
    this.#options = options;
    this.#deps = { ...deps, log: deps.log.child({ module: 'node' }) };
    this.#keyFiles = new KeyFiles(
      {
        directory: `${options.stateDir}/certificates`,
        ...(options.unlockKey === undefined ? {} : { unlockKey: options.unlockKey }),
      },
      deps,
    );
    this.#remotesFile = new RemotesFile(options.stateDir, deps);
    this.#trustedRoot = new TrustedRoot({ ...this.#deps, keyFiles: this.#keyFiles });
    this.#ready.promise.catch(() => undefined);
  }

  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Whether a manager has said that this node was removed from its swarm. It stays set after the node has ended. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  view(): NodeView {
    const peer = this.#security?.peer;
    const serving = this.#life?.manager?.serving;
    return {
      nodeId: peer?.nodeId ?? '',
      clusterId: peer?.clusterId ?? '',
      role: peer?.role,
      managers: this.#remotes.weights(),
      agentReady: this.#agentReady,
      hasManager: this.#life?.manager !== undefined,
      refusal: this.#life?.removal ?? this.#life?.refusal,
      logFault: this.#life?.logFault,
      controlReady: serving !== undefined,
      listenAddr: serving?.listenAddr ?? '',
      advertiseAddr: serving?.advertiseAddr ?? '',
    };
  }

  subscribe(listener: () => void): Disposable {
    const entry = (): void => listener();
    this.#listeners.add(entry);
    return { [Symbol.dispose]: () => void this.#listeners.delete(entry) };
  }

  control(): RpcChannel | undefined {
    return this.#life?.manager?.serving?.channel;
  }

  store(): Store | undefined {
    return this.#life?.manager?.serving?.store;
  }

  async registryAuth(image: string, signal: AbortSignal): Promise<string | undefined> {
    return await this.#life?.manager?.serving?.logins.authFor(image, signal);
  }

  async listSpared(request: ListSparedRequest, signal: AbortSignal): Promise<ListSparedResponse | undefined> {
    return await this.#life?.agent.features.prunes.listSpared(request, signal);
  }

  async unpublishVolumes(): Promise<void> {
    await this.#life?.agent.unpublishVolumes(this.#life.security.peer.nodeId);
  }

  agentView(): AgentView | undefined {
    return this.#life?.agent.features.view();
  }

  users(): ManagerUsers | undefined {
    return this.#life?.manager?.serving?.users;
  }

  /** The Raft group of the local manager; undefined on workers. */
  group(): RaftGroup | undefined {
    return this.#life?.manager?.serving?.group;
  }

  /** Metrics of this node and of its manager, if it has one. */
  readings(): readonly Reading[] {
    const { agent, manager } = this.#life ?? {};
    return [...nodeReadings(this.view(), agent?.figures()), ...(manager?.serving?.readings() ?? [])];
  }

  cluster(): Cluster | undefined {
    const clusterId = this.#security?.peer.clusterId ?? '';
    return this.store()?.view((tx) => tx.get('cluster', clusterId));
  }

  attachments(): ContainerAttachments | undefined {
    return this.#life?.agent.attachments;
  }

  unlockKey(): Uint8Array | undefined {
    return this.#keyFiles.kek.key;
  }

  async run(signal: AbortSignal): Promise<void> {
    let lock: DiskLock | undefined;
    try {
      await makeDurableDirectory(this.#deps.disk, this.#options.stateDir, DIRECTORY_MODE);
      lock = await this.#deps.disk.lock(this.#options.stateDir);
      await this.#runLocked(signal);
    } catch (error) {
      this.#ready.reject(error);
      throw error;
    } finally {
      this.#ready.reject(canceled('the node'));
      this.#life = undefined;
      this.#changed();
      await lock?.release();
    }
  }

  async #runLocked(signal: AbortSignal): Promise<void> {
    await refuseInterrupted(this.#options.stateDir, this.#deps.disk);
    await removeForgottenLog(this.#options.stateDir, this.#deps.disk);
    await this.#loadRemotes();
    try {
      await this.#live(signal);
    } catch (error) {
      if (!isSwarmError(error) || error.details['kind'] !== NO_CLUSTER || this.#options.joinAddr !== undefined)
        throw error;
      if (!this.#remotesFile.isEmpty) throw lostLog(this.#options.stateDir, error);
      // A previous start was killed before its cluster existed. Nothing was acknowledged, so start again.
      this.#deps.log.warn({}, 'an earlier start ended before it had created the cluster: creating it now');
      await this.#forgetCluster();
      await this.#live(signal);
    }
  }

  async #forgetCluster(): Promise<void> {
    this.#life = undefined;
    this.#security = undefined;
    const { stateDir } = this.#options;
    const { disk } = this.#deps;
    // Remove the keys last: the data that they encrypt must never exist without them.
    await forgetMembership(stateDir, { disk, keyFiles: this.#keyFiles });
    await removeOwnFilesBelow(stateDir, 'worker', disk);
    await disk.remove(`${stateDir}/state.json`);
    await this.#keyFiles.clear();
  }

  async #loadRemotes(): Promise<void> {
    const known = await this.#remotesFile.load();
    const joined = this.#options.joinAddr === undefined ? [] : [create(PeerSchema, { addr: this.#options.joinAddr })];
    this.#remotes = new Remotes([...known, ...joined]);
  }

  async #live(signal: AbortSignal): Promise<void> {
    const connector = this.#caConnector();
    const identity = await obtainIdentity(
      this.#options,
      { ...this.#deps, keyFiles: this.#keyFiles, connector },
      signal,
    );
    this.#security = identity.security;
    // Now, so that the manager exists when the agent first looks for one.
    if (identity.security.peer.role === 'swarm-manager') {
      const { DataKey, makeRoomForStart } = await this.#deps.loadManager();
      const openCipher = async () => (await DataKey.open({ ...this.#deps, keyFiles: this.#keyFiles })).cipher;
      await makeRoomForStart(this.#options.stateDir, { ...this.#deps, openCipher });
    }
    const workerDir = `${this.#options.stateDir}/worker`;
    await makeDurableDirectory(this.#deps.disk, workerDir, DIRECTORY_MODE);
    const database = await this.#deps.openDatabase(`${workerDir}/tasks.db`);
    const logStore = this.#deps.openLogs?.(`${workerDir}/logs.db`);
    try {
      const life = this.#createLife(identity.security, { database, logStore }, connector);
      this.#life = life;
      this.#changed();
      await this.#runLife(life, identity, signal);
    } finally {
      await this.#trustedRoot.idle();
      await database.close();
      await logStore?.close();
    }
  }

  #createLife(
    security: SecurityConfig,
    stores: Pick<AgentDeps, 'database' | 'logStore'>,
    connector: CaConnector,
  ): Life {
    const { clock, random, log, executor, csiPlugins } = this.#deps;
    const client = new CertificateClient({ fips: false }, { ...this.#deps, keyFiles: this.#keyFiles, connector });
    const renewer = new TlsRenewer({
      security,
      keyFiles: this.#keyFiles,
      client,
      clock,
      random,
      log,
      onUpdate: () => {
        agent.checkDescription();
        this.#changed();
      },
    });
    const agent: Agent = new Agent(
      { certificateErrorsAreFatal: this.#options.joinAddr !== undefined, noExec: this.#options.noExec === true },
      {
        connect: (signal) => this.#connect(security, signal),
        executor,
        ...(csiPlugins === undefined ? {} : { csiPlugins }),
        ...stores,
        copyFile: { disk: this.#deps.disk, path: `${this.#options.stateDir}/worker/copy-of-a-node` },
        supervisor: this.#deps.supervisor,
        onCopy: (text) => this.#refuse(life, text),
        imageFile: { disk: this.#deps.disk, path: `${this.#options.stateDir}/worker/images.json` },
        clock,
        random,
        log,
        onSessionMessage: (message) => this.#onSessionMessage(message, security, renewer),
        onSessionFailed: (error) => {
          if (saysRemoved(error, security.peer.nodeId) !== 'node') return;
          void this.#clear(life);
          this.#supervisor?.nodeRemoved();
        },
        catchUpWithRoot: (signal) => client.catchUpWithRoot(security, signal),
        otherNodes: () => this.store()?.view((tx) => addressesOfOthers(tx, security.peer.nodeId)) ?? [],
        labels: () => ({
          ...(life.logFault && { [LOG_FAULT_LABEL]: life.logFault }),
          ...(life.joinFailure && { [JOIN_FAILURE_LABEL]: shortenReported(life.joinFailure) }),
        }),
        tlsInfo: () => security.tlsInfo,
      },
    );
    const life: Life = { security, agent, renewer, manager: undefined };
    return life;
  }

  #refuse(life: Life, text: string | undefined): void {
    life.refusal = text;
    this.#changed();
  }

  /** Takes this node out after its removal. Resolves when its tasks and networks are gone. */
  #clear(life: Life): Promise<void> {
    if (life.removal === undefined) {
      life.removal = nodeRemoved().message;
      this.#isRemoved = true;
      this.#deps.log.error(
        { error: life.removal },
        'this node was removed: stopping its tasks and leaving the networks',
      );
      this.#changed();
    }
    return life.agent.clear(life.security.peer.nodeId);
  }

  /** A manager that learns of its node's removal ends the node, but only after the agent has cleared it. */
  async #clearAfterRemoval(life: Life, running: Promise<void>, agentSignal: AbortSignal): Promise<void> {
    try {
      await running;
    } catch (error) {
      if (isSwarmError(error) && error.details['kind'] === NODE_REMOVED)
        await orAborted(this.#clear(life), agentSignal);
      throw error;
    }
  }

  async #createManager(security: SecurityConfig, newRootCa: RootCA | undefined): Promise<Manager> {
    const { Manager } = await this.#deps.loadManager();
    return new Manager(managerOptions(this.#options, newRootCa, this.#deps.hostAddress), {
      ...this.#deps,
      security,
      keyFiles: this.#keyFiles,
      checkTemplate: checkTaskTemplates,
      managers: () => this.#otherManagers(security),
    });
  }

  /** Runs manager, agent and renewer until one of them fails or the signal aborts. */
  async #runLife(life: Life, identity: Identity, signal: AbortSignal): Promise<void> {
    using children = new LinkedController(signal);
    // A root rotation waits until the node reports its new certificate, and later the new root.
    using _security = life.security.subscribe(() => life.agent.checkDescription());
    // The agent ends before its manager, so that the manager receives its last reports.
    using managerLife = new LinkedController();
    let failure: { readonly error: unknown } | undefined;
    const guard = async (part: Promise<void>): Promise<void> => {
      try {
        await part;
      } catch (error) {
        if (!children.signal.aborted) failure ??= { error };
      } finally {
        children.abort(canceled('the node'));
      }
    };
    const supervisor = this.#createSupervisor(life, identity);
    this.#supervisor = supervisor;
    const manager = guard(this.#clearAfterRemoval(life, supervisor.run(managerLife.signal), children.signal));
    const ready = this.#announceReady(life, supervisor);
    await Promise.all([
      guard(life.agent.run(children.signal)),
      guard(life.renewer.run(children.signal)),
      guard(this.#saveRemotes(children.signal)),
    ]);
    managerLife.abort(canceled('the node'));
    await manager;
    await ready;
    if (failure !== undefined) throw failure.error;
  }

  #createSupervisor(life: Life, { newRootCa, isKnown }: Identity): ManagerSupervisor {
    const { disk, clock, log } = this.#deps;
    let rootCa = newRootCa;
    const recovery = {
      ...this.#deps,
      command: () => this.#deps.recoverLine?.(this.unlockKey() !== undefined) ?? 'swarmd recover',
      knowsOtherManagers: () => this.#otherManagers(life.security).length > 0,
      onRefusal: (text?: string, fault?: LogFault) => {
        life.logFault = fault;
        life.agent.checkDescription();
        this.#refuse(life, text);
      },
    };
    return new ManagerSupervisor({
      security: life.security,
      renewer: life.renewer,
      startNewSession: () => life.agent.startNewSession(),
      isKnown,
      clock,
      log,
      createManager: () => {
        const manager = this.#createManager(life.security, rootCa);
        rootCa = undefined;
        return manager;
      },
      onManager: (manager) => {
        life.manager = manager;
        this.#changed();
      },
      onJoinFailure: (text) => {
        if (text === life.joinFailure) return;
        life.joinFailure = text;
        life.agent.checkDescription();
      },
      awaitRecovery: (error, signal) => awaitRecovery(error, this.#options, recovery, signal),
      forgetMembership: () => forgetMembership(this.#options.stateDir, { disk, keyFiles: this.#keyFiles }),
    });
  }

  async #announceReady(life: Life, supervisor: ManagerSupervisor): Promise<void> {
    try {
      await Promise.all([life.agent.ready, supervisor.ready]);
      this.#agentReady = true;
      this.#changed();
      this.#ready.resolve();
    } catch {
      // The component with the error rejects too, and its caller handles that.
    }
  }

  async #saveRemotes(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    for (;;) {
      await this.#remotesChanged.wait(signal);
      try {
        await this.#remotesFile.save(this.#remotes.weights());
      } catch (error) {
        // For example, the disk may be full. Only the next start needs the list.
        log.error({ error: errorText(error) }, 'cannot write the list of managers, will retry');
        await sleep(clock, SAVE_RETRY_MS, signal);
        this.#remotesChanged.notify();
      }
    }
  }

  /**
   * Connects to the local manager if it is ready, else to a remote one, chosen by weight. If no remote manager is
   * known, it waits for the local one.
   */
  async #connect(security: SecurityConfig, signal: AbortSignal): Promise<ManagerConnection> {
    const local = this.#localConnection();
    if (local !== undefined) return local;
    const manager = this.#life?.manager;
    try {
      return this.#remoteConnection(security);
    } catch (error) {
      if (manager === undefined) throw error;
      await orAborted(manager.ready, signal);
      return this.#localConnection() ?? this.#remoteConnection(security);
    }
  }

  #localConnection(): ManagerConnection | undefined {
    const serving = this.#life?.manager?.serving;
    if (serving === undefined) return undefined;
    return { channel: serving.connect(), addr: serving.advertiseAddr, observe: () => undefined };
  }

  #remoteConnection(security: SecurityConfig): ManagerConnection {
    const peer = this.#selectOther(security);
    const dial = () => this.#deps.network.dial(peer.addr, { kind: 'mutual', identity: security });
    return {
      channel: dial(),
      dialAgain: dial,
      addr: peer.addr,
      observe: (weight) => this.#remotes.observeIfExists(peer, weight),
    };
  }

  /** Addresses of the managers on other nodes, highest weight first. */
  #otherManagers({ peer: self }: SecurityConfig): readonly string[] {
    const known = this.#remotes.weights().toSorted((a, b) => Number(b.weight - a.weight));
    return known.flatMap(({ peer }) => (peer === undefined || peer.nodeId === self.nodeId ? [] : [peer.addr]));
  }

  /** Selects a manager on another node. @throws SwarmError Unavailable if none is known. */
  #selectOther(security: SecurityConfig | undefined): Peer {
    return this.#remotes.select(this.#deps.random, ...(security === undefined ? [] : [security.peer.nodeId]));
  }

  #caConnector(): CaConnector {
    return {
      connect: (credentials, remoteOnly) => {
        const serving = remoteOnly ? undefined : this.#life?.manager?.serving;
        if (serving !== undefined && credentials.kind === 'mutual') {
          const channel = serving.connect();
          return { channel, close: () => channel.close() };
        }
        const peer = this.#selectOther(this.#security);
        const channel = this.#deps.network.dial(peer.addr, credentials);
        const close = (ok: boolean): void => {
          channel.close();
          this.#remotes.observeIfExists(peer, ok ? 10 : -10);
        };
        return { channel, close };
      },
    };
  }

  #onSessionMessage(message: SessionMessage, security: SecurityConfig, renewer: TlsRenewer): void {
    this.#remotes.replace(message.managers);
    this.#remotesChanged.notify();
    if (message.node !== undefined) {
      renewer.observe(message.node);
      this.#supervisor?.observe(message.node);
    }
    if (message.RootCA.length > 0) this.#trustedRoot.take(message.RootCA, security);
    this.#changed();
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }
}
