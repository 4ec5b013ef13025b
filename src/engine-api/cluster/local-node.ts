import type { ContainerAttachments } from '../../agent/index.js';
import {
  CA,
  Control,
  Explain,
  Logs,
  Tunnels,
  type ListSparedRequest,
  type ListSparedResponse,
  type LostAddress,
} from '../../api/index.js';
import {
  backOffMs,
  canceled,
  Code,
  delayOnGrid,
  errorText,
  GRID_MS,
  isSwarmError,
  LinkedController,
  NEVER,
  OneAtATime,
  orAborted,
  sleep,
  within,
  type Clock,
  type Disk,
  type Logger,
} from '../../base/index.js';
import { tlsProblemOf } from '../../ca/index.js';
import { RemotesFile, type AgentView, type NodeOptions, type NodeView, type SwarmNode } from '../../node/index.js';
import { createClient, type RpcChannel, type RpcClient } from '../../rpc/index.js';
import type { Store } from '../../store/index.js';
import { ApiError } from '../http/index.js';
import { AddressChangeFile, lostAddress, withChange, withInterface, type AddressChange } from './address-change.js';
import { hostOf, type HostInterface } from './addresses.js';
import { consequenceOfLeaving, leaveRefusal } from './leaving.js';
import { NodeRunner, type LocalNodeState } from './node-runner.js';
import {
  availabilityOf,
  localAddressForJoin,
  refuseJoinToken,
  resolveInit,
  resolveJoin,
  startFailure,
  unlockKeyOf,
  type InitRequest,
  type JoinRequest,
  type StartHost,
} from './start-request.js';
import { StateFile, type SavedStart } from './state-file.js';
import { failedInSwarmText, setbackText, TEXTS } from './texts.js';

/** How long a join or a restart waits until the node is ready. */
const CONNECT_TIMEOUT_MS = 20_000;

/** How long a stopping engine asks about the quorum. It has 15 s to stop. */
const STOP_QUERY_TIMEOUT_MS = 1_000;

/** Pause between two checks for a change of addresses. It grows after failures. */
const ADDRESS_CHECK_BACK_OFF = { factorMs: GRID_MS, maxMs: 60_000 };

/** A node with a new address may not become ready before other nodes have theirs. */
const ADDRESS_READY_TIMEOUT_MS = 15_000;

/** How long a node that leaves waits for its tasks to stop, and for its cluster volumes to be unpublished. */
const UNPUBLISH_TIMEOUT_MS = 120_000;

/** Deadline of every manager call. */
export const REQUEST_TIMEOUT_MS = 20_000;

export interface LocalNodeOptions {
  /** `<data-root>/swarm`. */
  readonly stateDir: string;
  /** Path of the control socket while this node is a manager. */
  readonly controlSocket: string;
  /** Address or interface to advertise if init and join name none. */
  readonly defaultAdvertiseAddr: string;
}

export interface LocalNodeDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  readonly interfaces: () => readonly HostInterface[];
  /** The local address that the host uses to reach `host:port`. Needed for joins. */
  readonly sourceAddress: (remote: string) => Promise<string>;
  readonly createNode: (options: NodeOptions, dataPathAddr: string) => SwarmNode;
  /** Removes what tasks of this node left behind. Called after the node has stopped permanently. */
  readonly removeTasks: (nodeId: string) => Promise<void>;
  readonly onError?: (error: unknown) => void;
}

/** Command-line options of the engine that apply to the node of a previous run. */
export type Resumption = Pick<NodeOptions, 'unlockKey' | 'forceNewCluster'>;

/** Clients of the local manager. Calls are made as this node. */
export interface ManagerAccess {
  readonly control: RpcClient<typeof Control>;
  /** Without it, changes of services get no checks. */
  readonly explain?: Pick<RpcClient<typeof Explain>, 'checkService'> | undefined;
  readonly ca: RpcClient<typeof CA>;
  readonly logs: RpcClient<typeof Logs>;
  readonly tunnels: RpcClient<typeof Tunnels>;
  readonly store: Store;
  readonly nodeId: string;
}

/** The part of {@link LocalNode} that the routes use. */
export type LocalSwarm = Pick<
  LocalNode,
  'init' | 'join' | 'leave' | 'unlock' | 'status' | 'manager' | 'store' | 'attachments' | 'subscribe'
> &
  Pick<SwarmNode, 'registryAuth' | 'agentView'>;

export interface LocalNodeStatus {
  readonly state: LocalNodeState;
  readonly error: string;
  /** Undefined while no node runs, also between two runs. */
  readonly view: NodeView | undefined;
  /** Whether the local manager answers. */
  readonly isManager: boolean;
  /** Advertised address, without the port. */
  readonly nodeAddr: string;
  readonly dataPathAddr: string;
}

/**
 * The swarm part of one engine: inactive, or running a node. Init, join, leave and unlock run one at a time; reads do
 * not wait for them.
 */
export class LocalNode {
  readonly #options: LocalNodeOptions;
  readonly #deps: LocalNodeDeps;
  readonly #stateFile: StateFile;
  readonly #addressChange: AddressChangeFile;
  readonly #host: StartHost;
  #runner: NodeRunner | undefined;
  #start: SavedStart | undefined;
  /** Kept for as long as the manager's channel, as every request needs it. */
  #manager: (ManagerAccess & { readonly channel: RpcChannel }) | undefined;
  readonly #control = new OneAtATime();
  #stopping = false;
  readonly #listeners = new Set<() => void>();

  constructor(options: LocalNodeOptions, deps: LocalNodeDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#stateFile = new StateFile(options.stateDir, deps);
    this.#addressChange = new AddressChangeFile(options.stateDir, deps);
    this.#host = { ...deps, defaultAdvertiseAddr: options.defaultAdvertiseAddr };
  }

  /** Restarts the node of a previous process. If it is not ready in time, it continues to start in the background. */
  resume(signal: AbortSignal, resumption: Resumption = {}): Promise<void> {
    return this.#control.run(async () => {
      const stored = await this.#stateFile.load().catch((error: unknown) => this.#reportDamage(error));
      if (stored === undefined) return;
      const loaded = await this.#withWaitingChange(stored);
      const saved = { ...loaded, localAddr: loaded.localAddr || (await this.#presentAddress(loaded)) };
      const joining = saved.joinInProgress ? { joinAddr: saved.remoteAddr } : {};
      this.#run(saved, { ...joining, ...resumption }, { isResumed: true });
      await this.#readyWithin(CONNECT_TIMEOUT_MS, signal).catch((error: unknown) => {
        this.#deps.log.warn({ err: error }, 'swarm node is not ready yet');
      });
    });
  }

  /** The daemon must keep running, because the machine's `docker` command goes through it. */
  #reportDamage(error: unknown): undefined {
    if (!isSwarmError(error, Code.DATA_LOSS)) throw error;
    const createNode = (): never => {
      throw error;
    };
    const deps = { ...this.#deps, createNode, onChange: () => this.#changed() };
    const { stateDir, controlSocket } = this.#options;
    this.#runner = new NodeRunner({ stateDir, listenControlApi: controlSocket, listenRemoteApi: '' }, deps);
    return undefined;
  }

  /** Restarts the node whenever `swarmd set-address` has asked for a change. Its tasks keep running. */
  async followAddressChanges(signal: AbortSignal): Promise<never> {
    const { clock } = this.#deps;
    for (let failures = 0; ; ) {
      await sleep(clock, delayOnGrid(clock, backOffMs(failures + 1, ADDRESS_CHECK_BACK_OFF)), signal);
      try {
        if (await this.#addressChange.exists()) await this.#control.run(() => this.#changeAddresses(signal));
        failures = 0;
      } catch (error) {
        failures++;
        this.#deps.log.error({ err: error }, 'cannot change the addresses of this node, will retry');
      }
    }
  }

  async #changeAddresses(signal: AbortSignal): Promise<void> {
    const runner = this.#runner;
    const change = await this.#addressChange.load();
    let start = this.#start;
    if (runner === undefined || start === undefined || change === undefined) return;
    await runner.stop();
    try {
      start = await this.#storeAddresses(start, change);
    } finally {
      const { listenRemoteApi: _listen, advertiseRemoteApi: _advertise, ...kept } = runner.options;
      this.#run(start, kept, { isResumed: true });
    }
    // The command ends with the file, and the user's next one should find the node running. Its status has any error.
    await this.#readyWithin(ADDRESS_READY_TIMEOUT_MS, signal).catch(() => false);
    await this.#addressChange.complete(change);
  }

  /** Applies the change that was made while the daemon was stopped. A failure must not prevent the start. */
  async #withWaitingChange(stored: SavedStart): Promise<SavedStart> {
    try {
      const change = await this.#addressChange.load();
      const start = await this.#storeAddresses(stored, change);
      if (change !== undefined) await this.#addressChange.complete(change);
      return start;
    } catch (error) {
      this.#deps.log.error({ err: error }, 'cannot update the addresses of this node');
      return stored;
    }
  }

  /** The node must be stopped, because it writes the list of managers too. */
  async #storeAddresses(before: SavedStart, change: AddressChange | undefined): Promise<SavedStart> {
    const interfaces = this.#deps.interfaces();
    const start = withInterface(change === undefined ? before : withChange(before, change, interfaces), interfaces);
    if (start !== before) await this.#stateFile.save(start);
    if (change === undefined) return start;
    if (change.managerAddr !== '') await new RemotesFile(this.#options.stateDir, this.#deps).add(change.managerAddr);
    this.#deps.log.info({ ...change }, 'changed the addresses of this node');
    return start;
  }

  /** See {@link lostAddress}. */
  lostAddress(interfaces: readonly HostInterface[]): LostAddress | undefined {
    return this.#start && lostAddress(this.#start, interfaces);
  }

  /** Creates a swarm and returns the node id. */
  init(request: InitRequest): Promise<string> {
    return this.#control.run(async () => {
      await this.#refuseInit(request.forceNewCluster);
      const start = resolveInit(request, this.#host);
      const availability = availabilityOf(request.availability);
      await this.#stateFile.save(start);
      const former = this.#runner;
      await former?.stop();
      // Keep the key of the running manager: without a quorum, it cannot be fetched from the cluster.
      const { unlockKey } = former?.options ?? {};
      const runner = this.#run(start, {
        availability,
        autoLockManagers: request.autoLockManagers,
        ...(request.encrypt === undefined ? {} : { encrypt: request.encrypt }),
        forceNewCluster: request.forceNewCluster,
        ...(unlockKey === undefined ? {} : { unlockKey }),
      });
      try {
        await runner.ready;
      } catch (error) {
        // A locked manager keeps its data and state, so that an unlock can continue the start.
        if (tlsProblemOf(error) === 'locked') throw new ApiError('unavailable', TEXTS.locked, error);
        // Keep the runner if there was a swarm before: another init or join could erase its state.
        if (former === undefined) this.#runner = undefined;
        if (!request.forceNewCluster) await this.#stateFile.clear();
        throw startFailure(error);
      }
      return this.#view().nodeId;
    });
  }

  /** Joins a swarm. Resolves once this node has registered. */
  join(request: JoinRequest, signal: AbortSignal): Promise<void> {
    return this.#control.run(async () => {
      if (this.#runner !== undefined) throw alreadyInSwarm(this.#runner);
      const start = await resolveJoin(request, this.#host);
      const availability = availabilityOf(request.availability);
      refuseJoinToken(request.joinToken);
      await this.#stateFile.save(start);
      const runner = this.#run(start, {
        joinAddr: start.remoteAddr,
        joinToken: request.joinToken,
        availability,
      });
      let ready: boolean;
      try {
        ready = await this.#readyWithin(CONNECT_TIMEOUT_MS, signal);
      } catch (error) {
        await runner.stop();
        this.#runner = undefined;
        // If the engine is being stopped, keep the state: the next start continues the join.
        if (!this.#stopping) await this.#stateFile.clear();
        throw startFailure(error);
      }
      if (!ready) throw new ApiError('unavailable', TEXTS.joinTimeout);
    });
  }

  /** Leaves the swarm and erases its state. */
  leave(force: boolean): Promise<void> {
    return this.#control.run(async () => {
      const runner = this.#runner;
      if (runner === undefined) throw new ApiError('unavailable', TEXTS.notInSwarm);
      if (!force) await this.#refuseLeave(runner);
      await this.#unpublishVolumes();
      await runner.stop();
      const nodeId = runner.view()?.nodeId || (await this.#stateFile.nodeId());
      if (nodeId !== undefined) await this.#removeTasks(nodeId);
      // The node counts as part of the swarm until the state is erased, so a failed leave can be retried.
      await this.#stateFile.clear();
      this.#runner = undefined;
      this.#start = undefined;
    });
  }

  /** A plugin or an engine that does not answer must not keep the node in its swarm. */
  async #unpublishVolumes(): Promise<void> {
    const unpublished = this.#activeNode()?.unpublishVolumes?.();
    if (unpublished === undefined) return;
    try {
      await within(this.#deps.clock, UNPUBLISH_TIMEOUT_MS, NEVER, (signal) => orAborted(unpublished, signal));
    } catch (error) {
      this.#deps.log.error({ err: error }, 'cannot unpublish the cluster volumes of this node: unmount them by hand');
    }
  }

  async #removeTasks(nodeId: string): Promise<void> {
    try {
      await this.#deps.removeTasks(nodeId);
    } catch (error) {
      const fields = { err: error, 'node.id': nodeId };
      this.#deps.log.error(fields, 'cannot remove what the tasks of this node left behind');
    }
  }

  /**
   * Starts a locked manager with the unlock key that the user typed. It may have to wait for other managers that are
   * locked too: after a timeout it continues in the background.
   */
  unlock(keyText: string): Promise<void> {
    return this.#control.run(async () => {
      const runner = this.#runner;
      const start = this.#start;
      if (this.#activeNode()?.control() !== undefined) throw new ApiError('conflict', TEXTS.notLocked);
      if (runner?.status().state !== 'locked' || start === undefined) throw this.#notManager();
      const unlockKey = unlockKeyOf(keyText);
      await runner.stop();
      try {
        // The lock may have interrupted a join or a forced new cluster: continue it.
        this.#run(start, { ...runner.options, unlockKey }, { isResumed: true });
        await this.#readyWithin(CONNECT_TIMEOUT_MS, NEVER);
      } catch (error) {
        if (tlsProblemOf(error) === 'locked') throw new ApiError('unauthorized', TEXTS.invalidKey, error);
        throw new ApiError('system', `swarm component could not be started: ${errorText(error)}`, error);
      }
    });
  }

  /** Stops the node and keeps its state. Does not wait for an operation in progress, but ends its node too. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#warnOfQuorumLoss();
    await this.#runner?.stop();
    await this.#control.run(async () => this.#runner?.stop());
  }

  async #warnOfQuorumLoss(): Promise<void> {
    if (this.#activeNode()?.control() === undefined) return;
    const consequence = await consequenceOfLeaving(this.manager(), STOP_QUERY_TIMEOUT_MS, this.#deps);
    if (consequence.kind !== 'quorumLoss') return;
    const { left, members } = consequence;
    this.#deps.log.error({ managers: members, managers_left: left }, 'the swarm loses its quorum without this manager');
  }

  status(): LocalNodeStatus {
    const runner = this.#runner;
    const view = this.#activeNode()?.view();
    const { state, error } = runner?.status() ?? { state: 'inactive', error: '' };
    const start = runner === undefined ? undefined : this.#start;
    const nodeAddr = hostOf(start?.advertiseAddr ?? '') || (start?.localAddr ?? '');
    const isManager = this.#activeNode()?.control() !== undefined;
    return { state, error, view, isManager, nodeAddr, dataPathAddr: start?.dataPathAddr ?? '' };
  }

  /** Access to the local manager. Throws the reason if there is none. */
  manager(): ManagerAccess {
    const node = this.#activeNode();
    const channel = node?.control();
    const store = node?.store();
    if (node === undefined || channel === undefined || store === undefined) throw this.#notManager();
    if (this.#manager?.channel !== channel) {
      this.#manager = {
        channel,
        control: createClient(Control, channel),
        explain: createClient(Explain, channel),
        ca: createClient(CA, channel),
        logs: createClient(Logs, channel),
        tunnels: createClient(Tunnels, channel),
        store,
        nodeId: node.view().nodeId,
      };
    }
    return this.#manager;
  }

  /** Calls the listener after every change of the node's state, until disposed. */
  subscribe(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  /** The local manager's store; undefined unless this node is a running manager. */
  store(): Store | undefined {
    return this.#activeNode()?.store();
  }

  async registryAuth(image: string, signal: AbortSignal): Promise<string | undefined> {
    return await this.#activeNode()?.registryAuth?.(image, signal);
  }

  async listSpared(request: ListSparedRequest, signal: AbortSignal): Promise<ListSparedResponse | undefined> {
    return await this.#activeNode()?.listSpared?.(request, signal);
  }

  agentView(): AgentView | undefined {
    return this.#activeNode()?.agentView?.();
  }

  /** Attaches standalone containers to swarm networks; undefined unless this node is in a swarm. */
  attachments(): ContainerAttachments | undefined {
    return this.#activeNode()?.attachments();
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }

  #activeNode(): SwarmNode | undefined {
    return this.#runner?.node();
  }

  #view(): NodeView {
    const view = this.#runner?.view();
    if (view === undefined) throw new Error('a node that is ready has a view');
    return view;
  }

  #notManager(): ApiError {
    const runner = this.#runner;
    if (runner === undefined) return new ApiError('unavailable', TEXTS.noSwarm);
    const { error } = runner.status();
    if (error === TEXTS.locked || error === TEXTS.certificatesExpired) return new ApiError('unavailable', error);
    const node = runner.node();
    const { refusal, hasManager } = node?.view() ?? {};
    const usual = node === undefined ? TEXTS.noSwarm : hasManager ? TEXTS.noControl : TEXTS.worker;
    return new ApiError('unavailable', refusal ?? setbackOf(runner) ?? usual);
  }

  #run(start: SavedStart, extra: Partial<NodeOptions>, how: { readonly isResumed?: boolean } = {}): NodeRunner {
    if (this.#stopping) throw new ApiError('unavailable', TEXTS.stopping);
    const options: NodeOptions = {
      stateDir: this.#options.stateDir,
      listenControlApi: this.#options.controlSocket,
      listenRemoteApi: start.listenAddr,
      ...(start.advertiseAddr === '' ? {} : { advertiseRemoteApi: start.advertiseAddr }),
      defaultAddressPool: start.defaultAddressPool,
      subnetSize: start.subnetSize,
      dataPathPort: start.dataPathPort,
      ...extra,
    };
    this.#start = start;
    const createNode = (own: NodeOptions): SwarmNode => this.#deps.createNode(own, start.dataPathAddr);
    const runner = new NodeRunner(options, { ...this.#deps, createNode, onChange: () => this.#changed() }, how);
    this.#runner = runner;
    // A join may take longer than its request or this process. Record its end whenever it comes.
    if (start.joinInProgress) {
      void runner.ready.then(
        () => this.#control.run(() => this.#joined(runner)),
        () => undefined,
      );
    }
    return runner;
  }

  /** The address of a joined node. It is not saved, because it can change with every start. */
  async #presentAddress(start: SavedStart): Promise<string> {
    // A restored manager has joined nobody.
    if (start.remoteAddr === '' && start.advertiseAddr !== '') return '';
    try {
      return await localAddressForJoin(hostOf(start.listenAddr), start.remoteAddr, this.#host);
    } catch (error) {
      this.#deps.log.warn({ err: error }, "this node's own address is not known");
      return '';
    }
  }

  async #joined(runner: NodeRunner): Promise<void> {
    if (this.#runner !== runner || this.#start === undefined) return;
    this.#start = { ...this.#start, joinInProgress: false };
    await this.#stateFile.save(this.#start).catch((error: unknown) => {
      this.#deps.log.error({ err: error }, 'cannot record that the join is complete');
    });
  }

  /** True if the node became ready in time. Rejects if its start failed, or its manager refuses to start. */
  async #readyWithin(timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    using timer = new LinkedController(signal);
    const late = sleep(this.#deps.clock, timeoutMs, timer.signal).then(
      () => false,
      () => false,
    );
    const refused = Promise.withResolvers<never>();
    using _changes = this.subscribe(() => {
      if (this.#activeNode()?.view().refusal !== undefined) refused.reject(this.#notManager());
    });
    try {
      return (await Promise.race([this.#runner?.ready.then(() => true), late, refused.promise])) === true;
    } finally {
      timer.abort(canceled('the wait'));
    }
  }

  async #refuseInit(forceNewCluster: boolean): Promise<void> {
    const runner = this.#runner;
    if (runner === undefined) return;
    if (!forceNewCluster) throw alreadyInSwarm(runner);
    if (runner.status().state === 'locked') throw new ApiError('unavailable', TEXTS.locked);
    const { refusal, logFault } = runner.view() ?? {};
    const hasIntactLog = logFault === 'outdated' || logFault === 'diverged';
    if (refusal !== undefined && !hasIntactLog) throw this.#notManager();
    if (!(await this.#isManagerNode(runner))) throw new ApiError('unavailable', TEXTS.worker);
  }

  async #refuseLeave(runner: NodeRunner): Promise<void> {
    const { state } = runner.status();
    if (state === 'locked') throw new ApiError('unavailable', TEXTS.lockedLeave);
    if (!(await this.#isManagerNode(runner))) return;
    const manager = this.#activeNode()?.control() === undefined ? undefined : this.manager();
    const setback = setbackOf(runner);
    if (setback === undefined) throw new ApiError('unavailable', await leaveRefusal(manager, this.#deps));
    throw new ApiError('unavailable', `${setback} Leaving would erase that state, so it needs \`--force\`.`);
  }

  /**
   * Reads the role from the certificate. If that is unusable, for instance expired, a Raft log shows that the node was
   * a manager.
   */
  async #isManagerNode(runner: NodeRunner): Promise<boolean> {
    const role = runner.view()?.role;
    if (role !== undefined) return role === 'swarm-manager';
    return this.#deps.disk.exists(`${this.#options.stateDir}/raft`);
  }
}

function setbackOf({ setback }: NodeRunner): string | undefined {
  return setback === undefined ? undefined : setbackText(setback);
}

function alreadyInSwarm(runner: NodeRunner): ApiError {
  const { state, error } = runner.status();
  return new ApiError(
    'unavailable',
    setbackOf(runner) ?? (state === 'error' ? failedInSwarmText(error) : TEXTS.alreadyInSwarm),
  );
}
