import type { LostAddress, ManagerListeners, NodeSpec_Availability, SecretDrivers, TaskSpec } from '../api/index.js';
import {
  aborted,
  canceled,
  Code,
  invalid,
  isSwarmError,
  joinHostPort,
  LinkedController,
  runTogether,
  splitHostPort,
  SwarmError,
  type Clock,
  type Component,
  type Disk,
  type Logger,
  type Random,
  supervised,
  type Supervisor,
} from '../base/index.js';
import type { HttpsClient, KeyFiles, SecurityConfig, WebCrypto } from '../ca/index.js';
import type { RaftGroup } from '../consensus/group/index.js';
import type { Aead } from '../consensus/log/index.js';
import { RaftNode, type RaftNodeOptions, type RaftStart } from '../consensus/member/index.js';
import { joinGroup, PeerTransport } from '../consensus/transport/index.js';
import type { HttpPoster } from '../features/alerts/manager/index.js';
import type { HistoryMachine } from '../features/history/manager/index.js';
import type { OutsideWeb } from '../features/proxy/manager/index.js';
import { findingReadings, type FindingsWatch } from '../features/findings/manager/index.js';
import type { CredentialHelpers } from '../features/logins/model/index.js';
import {
  DiskMeter,
  problemReadings,
  type BackupCrypto,
  type DashboardLink,
} from '../features/operator/manager/index.js';
import type { ManagerUsers } from '../features/users/manager/index.js';
import type { CsiPlugins, RpcChannel, RpcNetwork } from '../rpc/index.js';
import { MemoryStore, type GiveWay, type Store } from '../store/index.js';
import { DataKey } from './data-key.js';
import { DuplicateDetector } from './duplicate-detector.js';
import { HealthServer } from './health/index.js';
import { KekWatcher } from './kek-watcher.js';
import { noCluster, runLeader, type NewClusterOptions } from './leader-parts.js';
import { LeaderConnection } from './leader-proxy/index.js';
import { followLeadership, transferLeadership } from './leadership.js';
import { Listeners } from './listeners.js';
import { managerOperator } from './manager-operator.js';
import { createServices, type ManagerServices } from './manager-services.js';
import { ManagerMetrics, type Reading } from './metrics/index.js';
import { OwnAddress } from './own-address.js';
import { Readiness } from './readiness.js';
import { RemovalCheck } from './removal-check.js';

export interface ManagerOptions {
  readonly stateDir: string;
  /** `host:port` to listen on; port 0 takes a free one. */
  readonly listenAddr: string;
  /**
   * Address that others dial. Port 0 means the port of `listenAddr`. If a joining manager has no host here, the group
   * uses the source address of its calls.
   */
  readonly advertiseAddr: string;
  /** Path of the local control socket. */
  readonly controlSocket: string;
  /** Availability of this node in a new cluster. */
  readonly availability: NodeSpec_Availability;
  /** For a new cluster only. */
  readonly newCluster?: NewClusterOptions;
  /** Continue as the only member of the Raft group and drop all others. */
  readonly forceNewCluster?: boolean;
  readonly snapshotIntervalEntries?: number;
  readonly keptEntries?: number;
  /** Timing of Raft ticks; see `RaftNodeOptions`. */
  readonly timing?: RaftTiming;
}

/** Overrides of the default election timing. */
export interface RaftTiming {
  readonly mode?: 'auto' | 'ours' | 'stock';
  readonly tickMs?: number;
  readonly electionTicks?: number;
  readonly heartbeatTicks?: number;
}

export interface ManagerDeps extends HostDeps {
  readonly security: SecurityConfig;
  readonly keyFiles: KeyFiles;
  /** Addresses of other managers, best first; needed to join their Raft group. */
  readonly managers: () => readonly string[];
  /** Returns what is wrong with the templates of a task, or undefined. */
  readonly checkTemplate: (spec: TaskSpec) => string | undefined;
}

/** What a node is given, and passes on to its manager. */
export interface HostDeps {
  /** The limit of this process's heap. Absent: only the memory of the machines limits the tasks. */
  readonly heapBytes?: number | undefined;
  readonly disk: Disk;
  readonly clock: Clock;
  /** Lets the answers to clients go before the components see a commit; see `MemoryStoreDeps`. */
  readonly giveWay?: GiveWay;
  readonly random: Random;
  readonly log: Logger;
  readonly network: RpcNetwork;
  readonly crypto: WebCrypto;
  readonly aead: Aead;
  /** Connects to external CAs. If undefined, none can be reached. */
  readonly https?: HttpsClient;
  /** Sends alerts. If undefined, no receiver can be reached. */
  readonly poster?: HttpPoster;
  /** If undefined, this manager keeps no history. */
  readonly history?: HistoryMachine | undefined;
  /** Reaches the CA and the host names of the proxy. If undefined, no certificate can be ordered. */
  readonly outsideWeb?: OutsideWeb;
  /** Absent: an unexpected error in a feature ends the node. */
  readonly supervisor?: Supervisor | undefined;
  /** CSI plugins of this machine; undefined if it has none. */
  readonly csiPlugins?: CsiPlugins;
  /** Secret drivers of this machine; undefined if it has none. */
  readonly secretDrivers?: SecretDrivers;
  /** Renew the tokens of registries. If undefined, only logins with a password work. */
  readonly credentialHelpers?: CredentialHelpers;
  /** How long the event loop is blocked, shown to operators. It is sampled only while a manager runs. */
  readonly loopDelay?: { start(): Disposable; read(): { readonly maxMs: number } };
  /** Version of this program, shown to operators. */
  readonly productVersion?: string;
  /** Creates links to this manager's dashboard; undefined if it serves none. */
  readonly dashboardLink?: DashboardLink;
  /** What this program serves as a manager; undefined without the Engine API. */
  readonly listeners?: ManagerListeners | undefined;
  /** Says so if this machine no longer has the address that the node advertises. */
  readonly lostAddress?: (() => LostAddress | undefined) | undefined;
  /** Encrypts the backups of the swarm. If undefined, it makes none by itself. */
  readonly backupCrypto?: BackupCrypto;
}

/** Interfaces of a manager that is ready. */
export interface Serving {
  readonly store: Store;
  readonly group: RaftGroup;
  readonly users: ManagerUsers;
  /** In-process channel whose calls act as this manager's own node. Do not close it. */
  readonly channel: RpcChannel;
  /** Opens another such channel, which the caller closes. */
  readonly connect: () => RpcChannel;
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly logins: Pick<ManagerServices['features']['logins'], 'authFor'>;
  /** Current values of all metrics. */
  readonly readings: () => readonly Reading[];
}

/** One manager: Raft log, store, services, and the components that run while it leads. */
export class Manager implements Component {
  readonly #options: ManagerOptions;
  readonly #deps: ManagerDeps;
  readonly #ready = Promise.withResolvers<void>();
  #serving: Serving | undefined;

  constructor(options: ManagerOptions, deps: ManagerDeps) {
    this.#options = options;
    this.#deps = { ...deps, log: deps.log.child({ module: 'manager', 'node.id': deps.security.peer.nodeId }) };
    this.#ready.promise.catch(() => undefined);
  }

  /** Resolves when all services are available; rejects if the start fails. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Undefined before the manager is ready and after it has ended. */
  get serving(): Serving | undefined {
    return this.#serving;
  }

  /**
   * Runs until the signal aborts. Rejects when a part fails, after all others have stopped. `details.kind` is
   * {@link REMOVED} when this manager was removed from its Raft group.
   */
  async run(signal: AbortSignal): Promise<void> {
    using _ = this.#deps.loopDelay?.start();
    try {
      await this.#run(signal);
    } catch (error) {
      this.#ready.reject(error);
      if (!signal.aborted) throw error;
    } finally {
      this.#ready.reject(canceled('the manager'));
      this.#serving = undefined;
    }
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, giveWay, log, network, security } = this.#deps;
    const dataKey = await DataKey.open(this.#deps);
    const metrics = new ManagerMetrics({ clock });
    const store = new MemoryStore(
      {},
      { clock, meter: metrics.storeMeter, ...(giveWay === undefined ? {} : { giveWay }) },
    );
    const transport = new PeerTransport(
      {},
      { clock, log, network, identity: security, memberId: () => raft.memberId, addr: () => raft.addr },
    );
    const meter = new DiskMeter({ clock, synced: (durationMs) => metrics.syncs.observe(durationMs) });
    const disk = meter.watch(this.#deps.disk);
    const health = new HealthServer();
    const duplicates = new DuplicateDetector({ ...this.#deps, health, identity: security });
    const raft: RaftNode = new RaftNode(this.#raftOptions(duplicates, transport), {
      ...this.#deps,
      disk,
      cipher: dataKey.cipher,
      store,
      transport,
      snapshotMade: (durationMs) => metrics.snapshots.observe(durationMs),
    });
    // Set this before the log is replayed: other managers may still consider this one the leader and forward writes.
    store.setProposer(metrics.timed(raft));
    const leader = new LeaderConnection({ group: raft, network, identity: security, clock, log });
    const { stateDir } = this.#options;
    const networkProblems: ManagerServices['networkProblems'] = () => services.networkProblems();
    const { service: operator, findings } = managerOperator({
      ...this.#deps,
      stateDir,
      store,
      group: raft,
      meter,
      networkProblems,
      sourceHost: (raftId) => transport.sourceHost(raftId),
      nodeCopies: () => services.nodeCopies(),
      disks: () => services.features.usage.disks(),
      paths: () => services.features.paths,
      portFindings: () => services.features.ports.findings,
      localServices: () => services.local,
      findingRules: () => services.features.parts.flatMap((part) => part.findings ?? []),
    });
    const services: ManagerServices = createServices({
      ...this.#deps,
      stateDir,
      store,
      group: raft,
      transport,
      leader,
      health,
      metrics,
      advertiseAddr: () => raft.addr,
      operator,
      findings: (inner) => findings.list(inner),
      latestFindings: () => findings.latest,
    });
    try {
      // Members check the health of a new one before they accept it, so the listener comes first.
      await using listeners = await Listeners.open(this.#options, services, { network, clock, security, store });
      health.set('Raft', 'serving');
      await raft.open(signal);
      await this.#runOpened(
        { raft, dataKey, store, health, duplicates, metrics, services, findings, listeners, leader },
        signal,
      );
    } finally {
      leader.close();
    }
  }

  /** The log stops last, so that the final writes of all other parts are kept. */
  async #runOpened(parts: Parts, signal: AbortSignal): Promise<void> {
    const { raft, listeners, health } = parts;
    const { clock, log } = this.#deps;
    using stopping = new LinkedController();
    const onAbort = (): void => {
      void transferLeadership({ group: raft, clock, log }).finally(() => stopping.abort(signal.reason));
    };
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    using logLife = new LinkedController();
    try {
      await runTogether(stopping.signal, [
        async (inner) => {
          inner.addEventListener('abort', () => health.stop(), { once: true });
          try {
            await this.#work(parts, inner);
          } finally {
            await listeners.close();
            logLife.abort(canceled('the log'));
          }
        },
        () => raft.run(logLife.signal),
      ]);
    } catch (error) {
      // Components that need the log may fail before it reports its own error.
      throw raft.failure ?? error;
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
  }

  async #work(parts: Parts, signal: AbortSignal): Promise<void> {
    const { raft, dataKey, store, services, duplicates } = parts;
    const rekeyed = (): void => dataKey.rekeyed();
    const { clock, log, random, security, keyFiles, csiPlugins, supervisor } = this.#deps;
    const { availability, newCluster } = this.#options;
    const readiness = new Readiness({ group: raft, store, clusterId: security.peer.clusterId });
    const lead = (inner: AbortSignal): Promise<void> =>
      runLeader(
        {
          store,
          clock,
          random,
          log,
          group: raft,
          security,
          advertiseAddr: () => raft.addr,
          availability,
          newCluster,
          csiPlugins,
          supervisor: this.#deps.supervisor,
          heapBytes: this.#deps.heapBytes,
          services: services.components,
          onMigrated: () => parts.leader.beginServing(),
          onStarted: () => readiness.leads(),
        },
        inner,
      );
    await runTogether(signal, [
      (inner) => followLeadership({ group: raft, clock, log }, lead, inner),
      (inner) =>
        new KekWatcher({ clusterId: security.peer.clusterId }, { store, keyFiles, clock, log, rekeyed }).run(inner),
      (inner) => this.#ownAddress(raft, duplicates).run(inner),
      (inner) => new RemovalCheck({ ...this.#deps, identity: security, group: raft }).run(inner),
      supervised(supervisor, 'findings', (inner) => parts.findings.run(inner)),
      ...services.features.parts.flatMap(({ name, onEveryManager: part }) =>
        part ? supervised(supervisor, name, (inner) => part.run(inner)) : [],
      ),
      (inner) => dataKey.follow((dek, stopped) => raft.rotateKey(dek, stopped), inner),
      async (inner) => {
        await readiness.wait(inner);
        this.#announce(parts);
        await aborted(inner);
      },
    ]);
  }

  #ownAddress(raft: RaftNode, duplicates: DuplicateDetector): OwnAddress {
    return new OwnAddress({
      ...this.#deps,
      identity: this.#deps.security,
      group: raft,
      duplicates,
      addr: () => raft.addr,
    });
  }

  #announce({ raft, store, health, metrics, services, findings, listeners }: Parts): void {
    const advertiseAddr = raft.addr;
    health.set('ControlAPI', 'serving');
    const { channel, listenAddr } = listeners;
    const readings = (): readonly Reading[] => {
      const { proposalsWaiting } = raft.figures();
      return [
        ...metrics.readings({ group: raft.status(), proposalsWaiting, ...services.figures() }, store),
        ...(findings.latest === undefined ? [] : findingReadings(findings.latest)),
        ...services.features.parts.flatMap((part) => part.readings?.() ?? []),
        ...problemReadings(services.networkProblems(), store),
      ];
    };
    const connect = (): RpcChannel => listeners.connect();
    this.#serving = {
      users: services.features.users,
      store,
      group: raft,
      channel,
      connect,
      listenAddr,
      advertiseAddr,
      readings,
      logins: services.features.logins,
    };
    this.#deps.log.info({ 'listen.addr': listenAddr, 'advertise.addr': advertiseAddr }, 'manager is ready');
    this.#ready.resolve();
  }

  #raftOptions(duplicates: DuplicateDetector, transport: PeerTransport): RaftNodeOptions {
    const { stateDir, snapshotIntervalEntries, keptEntries, forceNewCluster, timing } = this.#options;
    return {
      stateDir,
      nodeId: this.#deps.security.peer.nodeId,
      addr: this.#advertiseAddr(),
      start: (signal) => this.#firstStart(transport, signal),
      leaveAddress: (recorded, signal) => duplicates.refuse(recorded, signal),
      forceNewCluster: forceNewCluster ?? false,
      ...timing,
      ...(snapshotIntervalEntries === undefined ? {} : { snapshotIntervalEntries }),
      ...(keptEntries === undefined ? {} : { keptEntries }),
    };
  }

  /** How a manager without a log starts: it bootstraps a Raft group or joins an existing one. */
  async #firstStart(transport: PeerTransport, signal: AbortSignal): Promise<RaftStart> {
    if (this.#options.newCluster !== undefined) return { kind: 'bootstrap' };
    const { clock, disk, log, network, security, managers } = this.#deps;
    const addrs = managers();
    if (addrs.length === 0) throw noCluster();
    const freeBytes = await disk.freeBytes(this.#options.stateDir);
    // If the answer to an earlier attempt was lost, this manager is a member already, and the others contact it.
    const options = { addrs, furtherAddrs: () => transport.callers, selfAddr: this.#advertiseAddr(), freeBytes };
    try {
      return { kind: 'join', ...(await joinGroup(options, { clock, log, network, identity: security }, signal)) };
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      // Same text as SwarmKit. The code of the remote error does not describe this manager, so it gets its own.
      const text = `manager stopped: can't initialize raft node: ${error.rpcText}`;
      throw new SwarmError(Code.FAILED_PRECONDITION, text, { details: error.details, cause: error });
    }
  }

  /** Address to advertise, decided before anything is bound. */
  #advertiseAddr(): string {
    const listen = splitHostPort(this.#options.listenAddr);
    const advertise = splitHostPort(this.#options.advertiseAddr);
    if (listen.port === 0 && advertise.port === 0) {
      throw invalid(`listen address ${this.#options.listenAddr}: port 0 needs an advertise address with a port`);
    }
    return joinHostPort(advertise.host, advertise.port === 0 ? listen.port : advertise.port);
  }
}

interface Parts {
  readonly raft: RaftNode;
  readonly dataKey: DataKey;
  readonly store: MemoryStore;
  readonly health: HealthServer;
  readonly duplicates: DuplicateDetector;
  readonly metrics: ManagerMetrics;
  readonly services: ManagerServices;
  readonly findings: FindingsWatch;
  readonly listeners: Listeners;
  readonly leader: LeaderConnection;
}
