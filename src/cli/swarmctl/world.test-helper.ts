import { create } from '@bufbuild/protobuf';

import {
  CA,
  ClusterSchema,
  Logs,
  NodeSchema,
  NodeStatus_State,
  TaskSchema,
  TaskState,
  timestampFromMs,
  type CAConfig,
  type Node,
  type RootCA,
  type Service,
  type SubscribeLogsMessage,
  type SubscribeLogsRequest,
} from '../../api/index.js';
import { SILENT_LOGGER, type Clock } from '../../base/index.js';
import { LONE_LEADER_STATUS, type GroupMember } from '../../consensus/group/index.js';
import { Automation } from '../../manager/automation.js';
import { controlService } from '../../manager/control-api/index.js';
import { createDeployments } from '../../manager/feature-parts.js';
import { HealthServer } from '../../manager/health/index.js';
import { createPlanning, type Planning } from '../../manager/planning.js';
import type { SocketProblem } from '../../platform/storage/user-paths.js';
import { bindService, LocalChannel, type BoundService, type RpcChannel } from '../../rpc/index.js';
import { SIM_BACKUP_CRYPTO } from '../../sim/backup-crypto.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { MemoryStore, type Objects, type TableName } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import { runSwarmctl } from './commands.js';
import { acceptingLosses } from './losses.test-helper.js';
import type { World } from './program.js';
import type { DeploymentDeps } from '../../features/deployments/manager/index.js';
import { FakeTerminal, UNWRAPPED } from './terminal.test-helper.js';

/** The outcome of one command. */
export interface CommandResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** A manager in memory, and a terminal for swarmctl. */
export class TestWorld {
  readonly terminal = new FakeTerminal();
  readonly clock = new SimClock();
  readonly disk = new SimDisk();
  readonly interrupt = new AbortController();
  readonly environment: Record<string, string | undefined> = { ...UNWRAPPED };
  /** Sockets that swarmctl connected to. */
  readonly dialled: string[] = [];
  /** Requests to the Logs service, and its replies. */
  readonly logRequests: SubscribeLogsRequest[] = [];
  logReplies: SubscribeLogsMessage[] | ((request: SubscribeLogsRequest) => Iterable<SubscribeLogsMessage>) = [];
  unlockKey = new Uint8Array();
  /** CA settings in requests, and the root that results from them. */
  readonly desiredRoots: CAConfig[] = [];
  desiredRootCa: (rootCa: RootCA) => RootCA = (rootCa) => rootCa;
  /** Members of the Raft group. */
  members: readonly GroupMember[] = [];
  /** Set if nothing listens on the socket. */
  socketProblem: SocketProblem | undefined;
  checkRelease: NonNullable<World['checkRelease']> = () => Promise.resolve();
  /** Replaces the channel to the manager. */
  channel: RpcChannel | undefined;
  /** Serves the dashboard. */
  readonly web: { openDashboard: World['web']['openDashboard'] } = {
    openDashboard: () => Promise.reject(new Error('there is no browser here')),
  };
  /** The docker command. */
  docker: World['docker'] = () => Promise.reject(new Error('there is no docker command here'));
  openDocker: World['openDocker'] = () => Promise.reject(new Error('there is no docker command here'));
  openMachines: NonNullable<World['openMachines']> = () => Promise.reject(new Error('there is no ssh here'));
  openEngine: World['openEngine'] = () => {
    throw new Error('there is no engine here');
  };
  readonly store: MemoryStore;
  readonly planning: Planning;
  /** Additional services of the manager. */
  extraServices: readonly BoundService[] = [];
  /** What the nodes answer about a rollback. */
  lossesOnNodes: NonNullable<DeploymentDeps['lossesOnNodes']> = async () => [];
  /** Whether the leader runs stock Docker, which knows no deployments. */
  isLeaderStock = false;
  readonly #random = new SeededRandom(4);
  readonly #deployments: BoundService;
  readonly #services: readonly BoundService[];

  /** @param keepsVersions whether the Control service knows old versions of secrets, as that of a real manager does. */
  constructor(keepsVersions = false) {
    const proposer = new FakeLog({ automatic: true, head: 0n });
    this.store = new MemoryStore({}, { clock: immediateClock(this.clock), proposer });
    const planningClock = immediateClock(this.clock);
    const base = { store: this.store, clock: planningClock, random: new SeededRandom(3), log: SILENT_LOGGER };
    const automation = new Automation(base);
    let tokens = 0;
    const control = controlService({
      ...(keepsVersions && { automation }),
      store: this.store,
      clock: immediateClock(this.clock),
      random: new SeededRandom(1),
      log: SILENT_LOGGER,
      security: {
        newJoinToken: () => `SWMTKN-new-${++tokens}`,
        newUnlockKey: () => new Uint8Array(32),
        desiredRootCa: async (config, rootCa) => {
          if (config !== undefined) this.desiredRoots.push(config);
          return this.desiredRootCa(rootCa);
        },
      },
      plan: (change, signal) => this.planning.explain.planText(change, signal),
      raft: {
        status: () => ({ ...LONE_LEADER_STATUS, members: this.members }),
        canRemoveMember: () => this.members.length > 2,
      },
    });
    this.planning = createPlanning({
      store: this.store,
      clock: planningClock,
      random: new SeededRandom(2),
      log: SILENT_LOGGER,
    });
    this.#deployments = createDeployments({
      ...base,
      automation,
      readBarrier: async () => undefined,
      lossesOnNodes: (...rollback) => this.lossesOnNodes(...rollback),
    }).service();
    const health = new HealthServer();
    health.set('ControlAPI', 'serving');
    this.#services = [
      control,
      this.planning.explain.service(),
      health.service(),
      bindService(CA, { getUnlockKey: async () => ({ unlockKey: this.unlockKey }) }),
      bindService(Logs, { subscribeLogs: (request) => this.#subscribeLogs(request) }),
    ];
  }

  /** Runs a command. A string is split at blanks, without quoting. */
  async run(command: string | readonly string[]): Promise<CommandResult> {
    const args = typeof command === 'string' ? command.split(' ').filter((word) => word !== '') : command;
    return acceptingLosses(
      args,
      (all) => this.#runOnce(all),
      ({ code, err }) => (code === 0 ? undefined : err),
    );
  }

  async #runOnce(args: readonly string[]): Promise<CommandResult> {
    this.terminal.out = '';
    this.terminal.err = '';
    this.terminal.losses.length = 0;
    const code = await runSwarmctl(args, {
      version: '1.2.3',
      environment: this.environment,
      terminal: this.terminal,
      clock: this.clock,
      signal: this.interrupt.signal,
      files: {
        disk: this.disk,
        random: this.#random,
        crypto: SIM_BACKUP_CRYPTO,
        cost: { log2N: 1, r: 1, p: 1 },
        absolute: (path) => (path.startsWith('/') ? path : `/home/${path}`),
      },
      web: this.web,
      openEngine: this.openEngine,
      openDocker: this.openDocker,
      openMachines: this.openMachines,
      docker: (...call) => this.docker(...call),
      dial: (path) => {
        this.dialled.push(path);
        return this.connect();
      },
      dialContext: async (name) => {
        this.dialled.push(`context ${name}`);
        return this.connect();
      },
      checkRelease: this.checkRelease,
      socketProblem: async () => this.socketProblem,
    });
    return { code, out: this.terminal.out, err: this.terminal.err };
  }

  connect(): RpcChannel {
    return (
      this.channel ??
      new LocalChannel(
        [...this.#services, ...(this.isLeaderStock ? [] : [this.#deployments]), ...this.extraServices],
        () => undefined,
      )
    );
  }

  /** Runs a command and advances the time until it ends. */
  async runInTime(command: string | readonly string[]): Promise<CommandResult> {
    let outcome: CommandResult | undefined;
    const running = this.run(command).then((result) => (outcome = result));
    await this.clock.runUntil(() => outcome !== undefined, 600_000);
    return running;
  }

  /** Writes an object directly to the store, as other parts of the manager do. */
  async put<T extends TableName>(table: T, object: Objects[T]): Promise<void> {
    await this.store.update((tx) => {
      const present = tx.get(table, object.id);
      if (present === undefined) tx.create(table, object);
      else tx.update(table, { ...object, ...(present.meta === undefined ? {} : { meta: present.meta }) });
    });
  }

  async *#subscribeLogs(request: SubscribeLogsRequest): AsyncIterable<SubscribeLogsMessage> {
    this.logRequests.push(request);
    yield* Array.isArray(this.logReplies) ? this.logReplies : this.logReplies(request);
  }

  /** The only service. */
  service(): Service {
    const [service] = this.store.view((tx) => tx.find('service', { kind: 'all' }));
    if (service === undefined) throw new Error('there is no service');
    return service;
  }

  /** Creates the tasks of the service (`task1`, `task2`, …) in the given state. */
  async putTasks(state: TaskState, fields: { readonly err?: string } = {}): Promise<void> {
    const { id, spec, specVersion } = this.service();
    const replicas = spec?.mode.case === 'replicated' ? Number(spec.mode.value.replicas) : 1;
    for (let slot = 1; slot <= replicas; slot++) {
      const task = create(TaskSchema, {
        id: `task${slot}`,
        serviceId: id,
        slot: BigInt(slot),
        nodeId: 'node1',
        desiredState: TaskState.RUNNING,
        status: { state, timestamp: timestampFromMs(this.clock.nowMs() - 60_000), ...fields },
      });
      await this.put('task', {
        ...task,
        ...(spec?.annotations === undefined ? {} : { serviceAnnotations: spec.annotations }),
        ...(spec?.task === undefined ? {} : { spec: spec.task }),
        ...(specVersion === undefined ? {} : { specVersion }),
      });
    }
  }

  /** Creates the cluster object of a new swarm. */
  async putCluster(): Promise<void> {
    await this.put(
      'cluster',
      create(ClusterSchema, {
        id: 'cluster1',
        spec: { annotations: { name: 'default' } },
        rootCa: {
          caKey: new Uint8Array([1]),
          caCert: new Uint8Array([2]),
          caCertHash: 'sha256:00',
          joinTokens: { worker: 'SWMTKN-w', manager: 'SWMTKN-m' },
        },
      }),
    );
  }
}

/** A member of the Raft group, at port 4242 of `host`. */
export function groupMember(nodeId: string, host: string, changes: Partial<GroupMember> = {}): GroupMember {
  const known = { raftId: 1n, leader: false, reachable: true, program: 'ours', matchIndex: undefined } as const;
  return { ...known, nodeId, addr: `${host}:4242`, ...changes };
}

/** A worker that is ready. */
export function workerNode(id: string, hostname: string): Node {
  return create(NodeSchema, {
    id,
    spec: { annotations: { labels: { zone: 'a' } } },
    description: { hostname, resources: { nanoCpus: 2_000_000_000n, memoryBytes: 4n << 30n } },
    status: { state: NodeStatus_State.READY, addr: '10.0.0.1' },
  });
}

/** A clock whose timers fire at once, as batching in the manager does not matter here. */
function immediateClock(clock: Clock): Clock {
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    setTimer: (_delayMs, callback) => {
      queueMicrotask(callback);
      return { cancel: () => undefined };
    },
  };
}
