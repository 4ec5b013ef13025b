import type { JoinedNetwork, NetworkProblems, Probe, ProbeAnswer, Upstream } from '../agent/exec/index.js';
import type { EncryptionKey, Network, NetworkNews, Node, Task } from '../api/index.js';
import { refusal, splitHostPort, type Timer } from '../base/index.js';
import { atMost } from './at-most.js';
import { Link, type LinkDeps } from './link.js';
import { localTask, overlaysOf, type SeenContainer } from './local-task.js';
import type { LocalTask, NodeSpec, GatewayBridge, TaskAttachment } from './node-spec.js';
import { planOf } from './plan.js';
import { SPREAD_MAX_MS, disconnectedId, type NetworkService } from './service.js';
import {
  ingressOf,
  leaderNewsOf,
  nodeChange,
  withKeys,
  withOnlyTasks,
  withTask,
  type GivenAddresses,
} from './spec-changes.js';
import { withUpstreams } from './upstreams.js';

/** This long after the first word of the managers, the agent has named all tasks that it has restored. */
const RESTORED_AFTER_MS = 30_000;

/**
 * Networks between nodes as an executor uses them. It only tells the network process what is wanted: the ingress
 * network, and the networks of all tasks that are kept.
 */
export class OverlayNetworks {
  readonly #link: Link;
  #given: GivenAddresses = { advertised: '', dataPath: '' };
  #ingress: readonly Network[] = [];
  /** The networks of the tasks that this run has named, by task id. */
  readonly #kept = new Map<string, readonly Network[]>();
  #restored: Timer | undefined;
  #isEngineUp = false;

  constructor(private readonly deps: LinkDeps) {
    this.#link = new Link({ ...deps, log: deps.log.child({ module: 'overlay' }) });
  }

  get problems(): NetworkProblems {
    return this.#link;
  }

  /** Call it before {@link configure}. */
  setAddresses(given: GivenAddresses): void {
    this.#given = given;
  }

  /** Applies this node's object from the managers. */
  configure(node: Node): void {
    const withNode = nodeChange(node, this.#given);
    const withoutOthers = (spec: NodeSpec): NodeSpec => withOnlyTasks(spec, (id) => this.#kept.has(id));
    this.#ingress = ingressOf(node);
    // The spec may be that of another swarm, whose state somebody has deleted.
    this.#link.change((spec) => withNode(spec.node?.id === node.id ? spec : withoutOthers(spec)));
    this.#tellEngineState();
    this.#restored ??= this.deps.clock.setTimer(RESTORED_AFTER_MS, () =>
      this.#link.change((spec) => ({ ...withoutOthers(spec), isComplete: true })),
    );
  }

  /** Unless the engine is known to be up, the network process polls the containers. */
  setEngineUp(isUp: boolean): void {
    this.#isEngineUp = isUp;
    // A change would start the network process of a node that is in no swarm.
    const isConfigured = this.#restored !== undefined;
    if (isConfigured) this.#tellEngineState();
  }

  /** Sets the addresses of the managers, `host:port`. */
  setManagers(addrs: readonly string[]): void {
    const managers = addrs.map((addr) => splitHostPort(addr).host);
    this.#link.change((spec) => ({ ...spec, managers }));
  }

  setKeys(keys: readonly EncryptionKey[]): void {
    this.#link.change((spec) => withKeys(spec, keys));
  }

  setNews(told: NetworkNews | undefined): void {
    const news = told && leaderNewsOf(told);
    this.#link.change((spec) => ({ ...spec, news }));
  }

  setGatewayBridge(gatewayBridge: GatewayBridge): void {
    this.#link.change((spec) => ({ ...spec, wayOut: gatewayBridge }));
  }

  /** Keeps the task's networks until it is withdrawn. What an earlier run has told about the task stays. */
  keep(task: Task): void {
    this.#put(task, (known) => known ?? localTask(task, 'starting'));
  }

  /** Tells what the task's container is now. `isReady`: it takes connections, unless it was disabled. */
  report(task: Task, seen: SeenContainer, isReady: boolean): void {
    const stateAfter = (known: LocalTask['state'] = 'starting') => (isReady && known !== 'stopping' ? 'ready' : known);
    this.#put(task, (known) => ({
      ...localTask(task, stateAfter(known?.state), seen),
      ...(known?.upstreams && { upstreams: known.upstreams }),
    }));
  }

  /** See `Controller.guardUpstreams`. */
  async guardUpstreams(
    taskId: string,
    wanted: readonly Upstream[],
    mode: 'add' | 'replace',
    signal: AbortSignal,
  ): Promise<readonly Upstream[]> {
    // The network process has the upstreams of an earlier run.
    await this.untilServed(signal);
    const task = this.#link.spec.tasks[taskId];
    if (task === undefined) throw refusal('the networks of the task are not set up');
    const upstreams = mode === 'add' ? withUpstreams(task.upstreams ?? [], wanted) : wanted;
    this.#link.change((spec) => withTask(spec, taskId, { ...task, upstreams }));
    await this.untilConnected(taskId, signal);
    return upstreams;
  }

  /** Lets a task take connections before it is healthy. */
  openEarly(taskId: string): void {
    this.#move(taskId, ['starting'], 'early');
  }

  /**
   * Waits until the networks of a kept task are set up, and its container too if it runs. Throws FailedPrecondition
   * with the reason if they cannot be.
   */
  untilConnected(taskId: string, signal: AbortSignal): Promise<void> {
    return this.#link.call((service) => service.untilConnected(taskId), signal);
  }

  /** Waits until all nodes act on what was reported, for two seconds at most. */
  untilAnnounced(taskId: string, signal: AbortSignal): Promise<void> {
    return this.#callBriefly((service) => service.untilAnnounced(taskId), signal);
  }

  /** Waits until the engine can call the network driver. */
  untilServed(signal: AbortSignal): Promise<void> {
    return this.#link.call(async () => undefined, signal);
  }

  /** Stops new connections to a task that is about to stop. Resolves once the other nodes send none. */
  async disable(taskId: string, signal: AbortSignal): Promise<void> {
    // A new swarmd may name a task only here, and its grace period may be long.
    this.#kept.set(taskId, this.#kept.get(taskId) ?? []);
    await this.#callBriefly((service) => service.catchUp(taskId), signal);
    this.#move(taskId, ['early', 'ready'], 'stopping');
    await this.untilAnnounced(taskId, signal);
  }

  /** Call it when a task has ended. */
  withdraw(taskId: string): void {
    this.#kept.delete(taskId);
    this.#link.change((spec) => withOnlyTasks(spec, (id) => id !== taskId));
  }

  /** The name of another task whose container runs here with an address of this one. */
  predecessorOf(taskId: string): string | undefined {
    const { [taskId]: own, ...others } = this.#link.spec.tasks;
    if (own?.heirSinceMs === undefined) return undefined;
    const isOwn = ({ networkId, address }: TaskAttachment): boolean =>
      own.attachments.some((one) => one.networkId === networkId && one.address === address);
    return Object.values(others).find(({ container, attachments }) => container && attachments.some(isOwn))?.name;
  }

  /** Why the task's container will never be reached again; undefined if it can be. */
  lossOf(taskId: string): string | undefined {
    return this.#link.current.find(({ id }) => id === disconnectedId(taskId))?.reason;
  }

  joined(): readonly JoinedNetwork[] {
    const networks = new Map([this.#ingress, ...this.#kept.values()].flat().map((network) => [network.id, network]));
    return [...networks.values()].map((network) => ({
      network,
      endpoints: (signal) => this.#link.call((service) => service.endpoints(network.id), signal),
    }));
  }

  probe(step: string, probes: readonly Probe[], signal: AbortSignal): Promise<ProbeAnswer> {
    return this.#link.call((service) => service.probe(step, probes), signal);
  }

  /** Leaves all networks permanently, because the node leaves its swarm. */
  async clear(signal: AbortSignal): Promise<void> {
    this.#restored?.cancel();
    this.#restored = undefined;
    this.#ingress = [];
    this.#kept.clear();
    await this.#link.clear(signal);
  }

  /** The networks continue without this process. */
  async close(): Promise<void> {
    this.#restored?.cancel();
    await this.#link.close();
  }

  /** Tasks must start and stop even if other nodes or the network process do not answer. */
  async #callBriefly(work: (service: NetworkService) => Promise<void>, signal: AbortSignal): Promise<void> {
    await atMost(this.deps.clock, SPREAD_MAX_MS, signal, (inner) => this.#link.call(work, inner)).catch(() =>
      signal.throwIfAborted(),
    );
  }

  #tellEngineState(): void {
    this.#link.change((spec) => ({ ...spec, isEngineUp: this.#isEngineUp }));
  }

  #move(taskId: string, from: readonly LocalTask['state'][], state: LocalTask['state']): void {
    this.#link.change((spec) => {
      const task = spec.tasks[taskId];
      return task !== undefined && from.includes(task.state) ? withTask(spec, taskId, { ...task, state }) : spec;
    });
  }

  #put(task: Task, next: (known: LocalTask | undefined) => LocalTask): void {
    const networks = overlaysOf(task);
    const plans = networks.map(planOf);
    this.#kept.set(task.id, networks);
    this.#link.change((spec) => withTask(spec, task.id, next(spec.tasks[task.id]), plans));
  }
}
