import { create } from '@bufbuild/protobuf';

import { Agent, MemoryAgentDatabase } from '../../../src/agent/index.js';
import {
  CertificateSchema,
  EngineDescriptionSchema,
  NodeRole,
  NodeSchema,
  NodeSpec_Membership,
  ResourcesSchema,
  RootCASchema,
  WeightedPeerSchema,
  type Resources,
} from '../../../src/api/index.js';
import { SILENT_LOGGER, type Component, type FeatureLog, type Random } from '../../../src/base/index.js';
import { LONE_LEADER_STATUS } from '../../../src/consensus/group/index.js';
import { lastBackups } from '../../../src/features/backups/model/index.js';
import { NodeLosses } from '../../../src/features/deployments/manager/index.js';
import { askForChanges, DataServer } from '../../../src/features/data/manager/index.js';
import { firstNodeOf } from '../../../src/features/data/model/index.js';
import { startGate } from '../../../src/features/start-order/manager/start-order.js';
import { StopOrder } from '../../../src/features/stops/manager/stop-order.js';
import { AgentRequests } from '../../../src/manager/agent-requests/index.js';
import { Allocator } from '../../../src/manager/allocator/index.js';
import { Automation } from '../../../src/manager/automation.js';
import { newCluster } from '../../../src/manager/cluster-objects.js';
import { controlService } from '../../../src/manager/control-api/index.js';
import { Dispatcher } from '../../../src/manager/dispatcher/index.js';
import { createDeployments, createTunnels } from '../../../src/manager/feature-parts.js';
import { createLossGate } from '../../../src/manager/loss-gate.js';
import { createOrchestrators } from '../../../src/manager/orchestrator/index.js';
import { createPlanning } from '../../../src/manager/planning.js';
import { LocalChannel, type BoundService, type PeerIdentity } from '../../../src/rpc/index.js';
import { SimClock } from '../../../src/sim/clock.js';
import { SimExecutor, type SimScripts } from '../../../src/sim/executor.js';
import { Observer, type StoreWatcher } from '../../../src/sim/observer.js';
import { MemoryStore, type Proposer } from '../../../src/store/index.js';
import { PlacementRules } from '../rules/placement-rules.js';
import { RolloutRules } from '../rules/rollout-rules.js';
import { TaskRules } from '../rules/task-rules.js';

const CLUSTER_ID = 'cluster';

/** Creates ids in ascending order, so that ties between equal objects are always resolved in the same way. */
class CountingRandom implements Random {
  #count = 0;

  bytes(count: number): Uint8Array {
    const bytes = new Uint8Array(count);
    new DataView(bytes.buffer).setUint32(Math.max(0, count - 12), ++this.#count);
    return bytes;
  }

  float(): number {
    return 0.5;
  }
}

interface Host {
  executor: SimExecutor;
  readonly database: MemoryAgentDatabase;
  stop: (() => Promise<void>) | undefined;
}

/** What further features need of a leader. */
export interface Leader {
  readonly base: {
    readonly store: MemoryStore;
    readonly clock: SimClock;
    readonly random: Random;
    readonly log: FeatureLog;
  };
  readonly agents: AgentRequests;
  readonly data: DataServer;
  readonly tunnels: ReturnType<typeof createTunnels>;
}

export interface LeaderParts {
  readonly services: readonly BoundService[];
  readonly components: readonly Component[];
}

/**
 * The components of a leader and real agents, on virtual time and without a network. Calls take no time and nothing is
 * random, so traces are exact to a tenth of a second.
 */
export class ServiceWorld {
  readonly clock = new SimClock();
  readonly store: MemoryStore;
  /** Behaviour of each task. */
  script: SimScripts = () => ({});
  /** Builds further features for each leader. */
  features: (leader: Leader) => LeaderParts = () => ({ services: [], components: [] });
  readonly tasks = new TaskRules({
    clock: this.clock,
    wasGiven: (nodeId, taskId) => this.#given.has(`${nodeId} ${taskId}`),
  });
  readonly placement = new PlacementRules();
  readonly rollouts = new RolloutRules();
  readonly #random = new CountingRandom();
  readonly #hosts = new Map<string, Host>();
  readonly #given = new Set<string>();
  readonly #observer: Observer;
  #services: readonly BoundService[] = [];
  #stopLeader: () => Promise<void> = async () => undefined;
  #failure: { readonly error: unknown } | undefined;

  /** @param watchers additional watchers. The rules for tasks, placement and rollouts are always checked. */
  constructor(watchers: readonly StoreWatcher[], proposer?: Proposer) {
    this.store = new MemoryStore({}, { clock: this.clock, ...(proposer && { proposer }) });
    const rules = [this.tasks, this.placement, this.rollouts];
    this.#observer = new Observer([...watchers, ...rules], (error) => (this.#failure ??= { error }));
    this.#observer.follow(this.store);
  }

  async start(others: readonly Component[] = []): Promise<void> {
    const rootCa = create(RootCASchema, { joinTokens: { worker: 'w', manager: 'm' } });
    const facts = { defaultAddressPool: [], subnetSize: 0, dataPathPort: 0, unlockKey: undefined };
    const cluster = newCluster({ ...facts, clusterId: CLUSTER_ID, rootCa });
    await this.store.update((tx) => tx.create('cluster', cluster));
    this.lead(others);
  }

  /** Starts the components of a leader, and the others with them. Their only state is the store. */
  lead(others: readonly Component[] = []): void {
    const base = { store: this.store, clock: this.clock, random: this.#random, log: SILENT_LOGGER };
    const automation = new Automation(base);
    const planning = createPlanning({ ...base, automation });
    const peer = create(WeightedPeerSchema, { peer: { nodeId: 'manager', addr: 'manager' }, weight: 1n });
    const managers = { current: () => [peer], subscribe: () => ({ [Symbol.dispose]: () => undefined }) };
    const securityRoot = (): Uint8Array => new Uint8Array();
    const dispatcher = new Dispatcher({ nodeId: 'manager' }, { ...base, managers, securityRoot });
    const control = controlService({
      ...base,
      security: {
        newJoinToken: () => 't',
        newUnlockKey: () => new Uint8Array(32),
        desiredRootCa: async (_config, rootCa) => rootCa,
      },
      automation,
      plan: (change, signal) => planning.explain.planText(change, signal),
      gate: createLossGate(
        planning.explain,
        { lossesWithNode: (...asked) => data.lossesWithNode(...asked) },
        { ofService: (...asked) => nodeLosses.ofService(...asked) },
      ),
      raft: { status: () => LONE_LEADER_STATUS, canRemoveMember: () => true },
    });
    const agents = new AgentRequests();
    const tunnels = createTunnels(base, agents);
    const data: DataServer = new DataServer({
      ...base,
      lastBackups,
      tunnels: tunnels.opener,
      ...planning.placement,
      loginFor: async () => undefined,
    });
    const nodeLosses = new NodeLosses({ ...base, tunnels: tunnels.opener, inventory: { list: async () => [] } });
    const deployments = createDeployments({
      ...base,
      automation,
      readBarrier: async () => undefined,
      askForChanges: (questions, signal) => askForChanges(questions, { ...base, tunnels: tunnels.opener }, signal),
      lossesOnNodes: (...rollback) => nodeLosses.ofRollback(...rollback),
    });
    const features = this.features({ base, agents, data, tunnels });
    this.#services = [
      control,
      deployments.service(),
      agents.service(),
      tunnels.service(),
      data.service(),
      data.checks(),
      planning.explain.service(),
      dispatcher.service(),
      ...features.services,
    ];
    const components = [
      ...createOrchestrators({ ...base, startGate, firstNodeRule: firstNodeOf }),
      new Allocator(base),
      ...planning.components,
      ...automation.jobs(base.log),
      automation.rollout(base.log),
      new StopOrder(base),
      deployments.history,
      deployments,
      dispatcher,
      data,
      ...features.components,
      ...others,
    ];
    this.#stopLeader = this.#run(components);
  }

  /** Stops the leader's components. Afterwards, {@link lead} starts those of the next leader. */
  async stepDown(): Promise<void> {
    await this.wait(this.#stopLeader());
  }

  /** Adds a node and starts its agent. */
  async addNode(name: string, labels: Readonly<Record<string, string>>, offer: Partial<Resources>): Promise<void> {
    const executor = new SimExecutor(
      { hostname: name, containerStatus: true, script: (...given) => this.script(...given) },
      { clock: this.clock },
    );
    executor.intercept = (controller) => this.#given.add(`${name} ${controller.task.id}`);
    const { resources = create(ResourcesSchema) } = executor.description;
    const engine = create(EngineDescriptionSchema, { plugins: [{ type: 'Network', name: 'overlay' }] });
    executor.description = { ...executor.description, engine, resources: { ...resources, ...offer } };
    const spec = {
      annotations: { labels: { ...labels } },
      membership: NodeSpec_Membership.ACCEPTED,
      desiredRole: NodeRole.WORKER,
    };
    const certificate = create(CertificateSchema, { role: NodeRole.WORKER, cn: name });
    await this.store.update((tx) => tx.create('node', create(NodeSchema, { id: name, spec, certificate })));
    this.#hosts.set(name, { executor, database: new MemoryAgentDatabase(), stop: undefined });
    this.startNode(name);
  }

  /** Starts the agent of a node that is down. */
  startNode(name: string): void {
    const host = this.host(name);
    const agent = new Agent(
      {},
      {
        connect: () => ({ channel: this.channel(name), addr: 'manager', observe: () => undefined }),
        executor: host.executor,
        database: host.database,
        clock: this.clock,
        random: this.#random,
        log: SILENT_LOGGER,
        onSessionMessage: () => undefined,
      },
    );
    agent.ready.catch(() => undefined);
    host.stop = this.#run([agent]);
  }

  /** Crashes a node: its containers end, and the leader is not informed. */
  async loseNode(name: string): Promise<void> {
    const host = this.host(name);
    const { stop } = host;
    host.stop = undefined;
    const old = host.executor;
    host.executor = old.successor();
    for (const id of host.executor.running()) host.executor.crash(id, 137);
    await this.wait(stop?.() ?? Promise.resolve());
  }

  /** @throws Error if there is no node with this name. */
  host(name: string): Host {
    const host = this.#hosts.get(name);
    if (host === undefined) throw new Error(`there is no node ${name}`);
    return host;
  }

  /** A channel to the leader for this node. Without a name, for a user at the manager's socket. */
  channel(name?: string): LocalChannel {
    const peer: PeerIdentity | undefined =
      name === undefined ? undefined : { nodeId: name, role: 'swarm-worker', clusterId: CLUSTER_ID };
    return new LocalChannel(this.#services, () => peer, { clock: this.clock });
  }

  /** Advances the time. @throws violations of the rules. */
  async pass(ms: number): Promise<void> {
    await this.clock.advance(ms);
    await this.clock.settle();
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Stops all nodes and the leader. */
  async stop(): Promise<void> {
    for (const host of this.#hosts.values()) await this.wait(host.stop?.() ?? Promise.resolve());
    await this.stepDown();
    this.#observer.follow(undefined);
  }

  /** Advances the time until the promise settles. */
  async wait<T>(promise: Promise<T>): Promise<T> {
    let isOver = false;
    const settled = promise.finally(() => (isOver = true));
    await this.clock.runUntil(() => isOver, 60_000);
    return settled;
  }

  #run(components: readonly Component[]): () => Promise<void> {
    const abort = new AbortController();
    const running = components.map((component) =>
      component.run(abort.signal).catch((error: unknown) => {
        if (!abort.signal.aborted) this.#failure ??= { error };
      }),
    );
    return async () => {
      abort.abort(new Error('stopped'));
      await Promise.all(running);
    };
  }
}
