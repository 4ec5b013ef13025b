import { isDeepStrictEqual } from 'node:util';

import type { JoinedEndpoints, NetworkProblem, Probe, ProbeAnswer } from '../agent/exec/index.js';
import { canceled, errorText, LinkedController, NEVER, orAborted, refusal, runTogether, sleep } from '../base/index.js';
import { atMost } from './at-most.js';
import { Endpoints, type SavedEndpoints } from './endpoints.js';
import { GossipClient, type GossipClientDeps, type SavedGossip } from './gossip-client.js';
import { namesOf } from './items.js';
import { joinedEndpoints } from './joined-networks.js';
import { withSealedKeys } from './leader-news.js';
import { ENCRYPTION, FENCE, HOST, networkPlace, placeKey, RELAYS, type NetworkMachine, type Place } from './machine.js';
import { NameServer } from './name-server.js';
import { untilNamespace } from './namespace-wait.js';
import { EMPTY_SPEC, type Container, type Endpoint, type NodeSpec } from './node-spec.js';
import { PathProbes, type OpenTunnelSocket } from './path-probes.js';
import { vethOf, subnetWith, type OverlayPlan } from './plan.js';
import { Reconciler } from './reconciler.js';
import { PEERS } from './records.js';
import { SPREAD_MAX_MS, type NetworkService } from './service.js';
import { wayEnds, type CheckWays } from './ways.js';

/** How long to wait for the managers to assign this node an address in a network. Source: Docker Engine. */
const ADDRESS_TIMEOUT_MS = 30_000;
/** The longest wait for the machine, on behalf of the engine or of a node that leaves. */
const MACHINE_TIMEOUT_MS = 15_000;
/** Time for connections that were on their way to a stopping task when the last node stopped sending. */
const IN_FLIGHT_MS = 100;
/** The longest delay of a container's start for other nodes. A lost first packet would cost as much. */
const LOCATED_MAX_MS = 1_000;

/** What one network process leaves to the next. Plain JSON. It holds keys, and must end with a reboot. */
export interface SavedNetworks {
  readonly spec: NodeSpec;
  readonly endpoints: SavedEndpoints;
  /** The keys that swarmd has sent last. The spec may have newer ones, which other nodes have passed on. */
  readonly toldKeys?: NodeSpec['keys'] | undefined;
  /** Only after an orderly stop. */
  readonly gossip?: SavedGossip | undefined;
}

export interface NetworkDaemonDeps
  extends Omit<GossipClientDeps, 'onChanged' | 'applied' | 'restMs' | 'isRestart' | 'onSealedKeys'> {
  readonly machine: NetworkMachine;
  readonly openSocket: OpenTunnelSocket;
  readonly checkWays: CheckWays;
  readonly save: (saved: SavedNetworks) => void;
}

/** How the engine connects a container. */
export interface Connection {
  /** The device to move into the container. */
  readonly veth: string;
  /** To the other subnets of the network. */
  readonly routes: readonly { readonly subnet: string; readonly gateway: string }[];
}

/** The network process: serves swarmd and the engine, and continues while they are away. */
export class NetworkDaemon implements NetworkService {
  readonly #deps: NetworkDaemonDeps;
  readonly #life = new AbortController();
  readonly #endpoints: Endpoints;
  readonly #gossip: GossipClient;
  readonly #reconciler: Reconciler;
  readonly #probes: PathProbes;
  /** Sandboxes whose namespaces are being looked for. */
  readonly #awaited = new Set<string>();
  #toldKeys: SavedNetworks['toldKeys'];

  constructor(saved: SavedNetworks | undefined, deps: NetworkDaemonDeps) {
    const { machine, clock } = deps;
    const { signal } = this.#life;
    const endpoints = new Endpoints(saved?.endpoints);
    this.#probes = new PathProbes(
      { ...deps, spec: () => reconciler.spec, upkeep: (place) => reconciler.places.get(place) },
      signal,
    );
    const gossip: GossipClient = new GossipClient(saved?.gossip, {
      ...deps,
      transport: (version) => this.#probes.share(deps.transport(version)),
      isRestart: machine.networks().length > 0,
      onChanged: () => reconciler.reconcile(),
      onSealedKeys: (sealed) => this.#takeSealedKeys(sealed),
      restMs: (networkId, factor) => {
        const [place] = this.#placesOf(networkId);
        return (place && reconciler.places.get(place)?.restMs(factor)) ?? 0;
      },
      applied: async (networkId, inner) => {
        await reconciler.conditions.until(() => !gossip.isGathering(networkId), inner);
        await this.#applied(this.#sendersIn(networkId), inner);
      },
    });
    const spec = { ...(saved?.spec ?? EMPTY_SPEC), isEngineUp: false };
    const reconciler: Reconciler = new Reconciler(spec, { ...deps, gossip, endpoints }, signal);
    this.#deps = deps;
    this.#toldKeys = saved?.toldKeys;
    this.#endpoints = endpoints;
    this.#gossip = gossip;
    this.#reconciler = reconciler;
    const names = new NameServer({
      ...deps,
      spec: () => reconciler.spec,
      local: () => reconciler.wanted?.names,
      view: (networkId) => gossip.views.get(networkId),
      until: (isMet, timeoutMs) =>
        atMost(clock, timeoutMs, signal, (inner) => reconciler.conditions.until(isMet, inner)),
    });
    machine.listen({
      onQuestion: (question) => names.answer(question),
      onFirewallChanged: () => [HOST, FENCE, ENCRYPTION].forEach((place) => reconciler.places.get(place)?.check()),
    });
  }

  /**
   * Runs until the signal aborts or the networks are cleared. Then it saves all that a successor needs. The machine
   * stays as it is, and its name servers continue with what they know.
   */
  async run(signal: AbortSignal): Promise<void> {
    // The gossip of the process before can be resumed only once.
    this.#save();
    const stop = (): void => this.#stop();
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    try {
      // The gossip continues until the last command has ended, or other nodes would give this one up meanwhile.
      await runTogether(NEVER, [(inner) => this.#gossip.run(inner), () => this.#reconciler.run()]);
    } catch (error) {
      if (error !== this.#life.signal.reason) throw error;
    } finally {
      signal.removeEventListener('abort', stop);
      stop();
    }
    this.#save(this.#gossip.saved);
  }

  /** Resolves when the name servers of all networks listen or keep failing, so that the process before can end. */
  async untilServing(): Promise<void> {
    const places = Object.values(this.#reconciler.spec.networks).map(({ plan }) => networkPlace(plan));
    const attempts = Promise.allSettled(places.map((place) => this.#appliedOrRefused([place])));
    await this.#atMost(ADDRESS_TIMEOUT_MS, async () => void (await attempts));
  }

  async spec(): Promise<NodeSpec> {
    return this.#reconciler.spec;
  }

  async want(spec: NodeSpec): Promise<void> {
    this.#life.signal.throwIfAborted();
    // A swarmd that reaches no manager keeps sending its old keys.
    const { keys } = isDeepStrictEqual(spec.keys, this.#toldKeys) ? this.#reconciler.spec : spec;
    this.#toldKeys = spec.keys;
    this.#reconciler.want({ ...spec, keys });
    this.#save();
  }

  /** Call it when swarmd has disconnected. Nobody would tell any more that the engine has gone away. */
  onSwarmdGone(): void {
    this.#reconciler.want({ ...this.#reconciler.spec, isEngineUp: false });
  }

  async untilConnected(taskId: string): Promise<void> {
    const reconciler = this.#reconciler;
    // The host is left out: the other nodes can serve the task's published ports.
    const places = this.#networksOf(taskId)
      .flatMap((id) => this.#placesOf(id))
      .filter((place) => place !== HOST);
    const areKnown = (): boolean => {
      this.#refuseOnProblem(places);
      return this.#networksOf(taskId).every((id) => reconciler.knows(id));
    };
    if (!(await this.#atMost(ADDRESS_TIMEOUT_MS, (signal) => reconciler.conditions.until(areKnown, signal)))) {
      throw refusal('node is missing network attachments, ip addresses may be exhausted');
    }
    const { container, privatePorts } = reconciler.spec.tasks[taskId] ?? {};
    if (privatePorts !== undefined) places.push(FENCE);
    if (container !== undefined) places.push({ kind: 'container', container });
    if (places.includes(ENCRYPTION)) await this.#appliedOrRefused([ENCRYPTION]);
    await this.#appliedOrRefused(places);
    // The routing mesh may still have to give up its reservation of the port.
    if (privatePorts !== undefined)
      await this.#atMost(SPREAD_MAX_MS, (signal) => this.#applied([HOST, RELAYS], signal));
  }

  async catchUp(taskId: string): Promise<void> {
    if (this.#reconciler.spec.tasks[taskId]?.state === 'ready') await this.#gossip.catchUp(this.#life.signal);
  }

  async untilAnnounced(taskId: string): Promise<void> {
    const { state = 'starting' } = this.#reconciler.spec.tasks[taskId] ?? {};
    if (state === 'starting') return;
    const ids = this.#networksOf(taskId);
    const isStopping = state === 'stopping';
    await this.#atMost(SPREAD_MAX_MS, async (signal) => {
      const [, ...confirmed] = await Promise.all([
        this.#applied(
          ids.flatMap((id) => this.#sendersIn(id)),
          signal,
        ),
        ...ids.map((id) => this.#gossip.confirm(id, signal)),
      ]);
      if (isStopping) await sleep(this.#deps.clock, confirmed.includes(false) ? SPREAD_MAX_MS : IN_FLIGHT_MS, signal);
    });
  }

  async problems(known: readonly NetworkProblem[]): Promise<readonly NetworkProblem[]> {
    const { problems, conditions } = this.#reconciler;
    await conditions.until(() => !isDeepStrictEqual(problems.current, known), this.#life.signal);
    return problems.current;
  }

  async endpoints(networkId: string): Promise<JoinedEndpoints> {
    return joinedEndpoints(networkId, this.#reconciler.spec.networks[networkId]?.balancer ?? '', this.#gossip);
  }

  async probe(step: string, probes: readonly Probe[]): Promise<ProbeAnswer> {
    if (step !== 'ways') return this.#probes.step(step, probes);
    const ends = wayEnds(this.#reconciler.spec, this.#reconciler.places.get(HOST));
    return ends === undefined ? { obstacle: 'the ingress network is not set up' } : this.#deps.checkWays(ends);
  }

  async clear(): Promise<void> {
    const { places, conditions } = this.#reconciler;
    this.#gossip.depart();
    await this.want({ ...EMPTY_SPEC, isComplete: true });
    await this.#atMost(MACHINE_TIMEOUT_MS, (signal) => conditions.until(() => places.all.length === 0, signal));
    this.#stop();
  }

  /** The engine begins to connect a container. */
  createEndpoint(endpoint: Omit<Endpoint, 'cable' | 'container'>): void {
    this.#change(() => this.#endpoints.put({ ...endpoint, cable: vethOf(endpoint.id) }));
  }

  /** The engine takes the endpoint's veth pair for a container. Throws FailedPrecondition with the reason. */
  async join(endpointId: string, sandbox: string): Promise<Connection> {
    const endpoint = this.#endpoints.get(endpointId);
    const plan = this.#reconciler.spec.networks[endpoint?.networkId ?? '']?.plan;
    if (endpoint === undefined || plan === undefined) {
      throw refusal(
        'the swarm has not attached this container to its network: the swarm replaces a task that has stopped, and other containers need swarmd to run',
      );
    }
    const { cable: veth, address } = endpoint;
    using joining = new LinkedController(this.#life.signal);
    // The other nodes work at the same time as this one. Nobody uses the ingress network before the task is announced.
    const located = plan.isIngress ? Promise.resolve() : this.#untilLocated(endpoint, joining.signal).catch(errorText);
    try {
      await this.#untilVeth(veth, plan);
      const container = { sandbox };
      this.#change(() => this.#endpoints.put({ ...endpoint, container }));
      await Promise.all([
        this.#prepare(container),
        this.#atMost(LOCATED_MAX_MS, async (signal) => void (await orAborted<unknown>(located, signal))),
      ]);
    } finally {
      joining.abort(canceled('the wait for other nodes'));
    }
    const own = subnetWith(plan, address);
    const others = plan.subnets.filter((subnet) => subnet !== own);
    return { veth, routes: others.map(({ subnet }) => ({ subnet, gateway: own.gateway })) };
  }

  deleteEndpoint(endpointId: string): void {
    this.#change(() => this.#endpoints.remove(endpointId));
  }

  #takeSealedKeys(sealed: Uint8Array): void {
    const spec = withSealedKeys(this.#reconciler.spec, sealed);
    if (spec === undefined || this.#life.signal.aborted) return;
    this.#deps.log.info({}, 'another node has passed on new network keys from the leader');
    this.#reconciler.want(spec);
    this.#save();
  }

  #change(change: () => void): void {
    this.#life.signal.throwIfAborted();
    change();
    this.#reconciler.reconcile();
    this.#save();
  }

  /** A container's rules should be there before its first process runs. */
  async #prepare(container: Container): Promise<void> {
    if (this.#deps.machine.hasContainer(container)) await this.#appliedOrRefused([{ kind: 'container', container }]);
    else this.#awaitNamespace(container).catch(() => undefined);
  }

  async #untilVeth(veth: string, plan: OverlayPlan): Promise<void> {
    const { places, conditions } = this.#reconciler;
    const upkeep = places.get(networkPlace(plan));
    const hasVeth = (): boolean => namesOf(upkeep?.found ?? [], 'veth').includes(veth);
    if (!(await this.#atMost(MACHINE_TIMEOUT_MS, (signal) => conditions.until(hasVeth, signal)))) {
      throw refusal(`cannot set up network ${plan.name}: ${upkeep?.failure ?? 'this node has no address in it yet'}`);
    }
  }

  /** Waits until the other nodes know where to send their answers to a new container. */
  async #untilLocated({ id, networkId }: Endpoint, signal: AbortSignal): Promise<void> {
    const isAnnounced = (): boolean => this.#gossip.hasTold(networkId, PEERS, id);
    await this.#reconciler.conditions.until(isAnnounced, signal);
    await this.#gossip.confirm(networkId, signal);
  }

  async #awaitNamespace(container: Container): Promise<void> {
    const { machine, clock } = this.#deps;
    if (this.#awaited.has(container.sandbox)) return;
    this.#awaited.add(container.sandbox);
    await this.#atMost(ADDRESS_TIMEOUT_MS, async (signal) => {
      await untilNamespace(() => machine.hasContainer(container), clock, signal);
      this.#reconciler.decide();
    }).finally(() => this.#awaited.delete(container.sandbox));
  }

  #networksOf(taskId: string): readonly string[] {
    return this.#reconciler.spec.tasks[taskId]?.attachments.map(({ networkId }) => networkId) ?? [];
  }

  #placesOf(networkId: string): readonly Place[] {
    const plan = this.#reconciler.spec.networks[networkId]?.plan;
    if (plan === undefined) return [];
    return [networkPlace(plan), ...(plan.isEncrypted ? [ENCRYPTION] : []), ...(plan.isIngress ? [HOST] : [])];
  }

  /** The places that choose among the tasks of a network. */
  #sendersIn(networkId: string): readonly Place[] {
    const proxies = Object.values(this.#reconciler.spec.tasks).flatMap(({ container, upstreams = [] }): Place[] =>
      container && upstreams.some((one) => one.networkId === networkId) ? [{ kind: 'container', container }] : [],
    );
    return [...this.#placesOf(networkId), ...proxies];
  }

  /** Resolves when these places follow all that is known now. `onWait` may end the wait by throwing. */
  #applied(wanted: readonly Place[], signal: AbortSignal, onWait?: () => void): Promise<void> {
    const { places, conditions, revision } = this.#reconciler;
    return conditions.until(() => {
      if (places.haveApplied(wanted, revision)) return true;
      onWait?.();
      return false;
    }, signal);
  }

  #appliedOrRefused(places: readonly Place[]): Promise<void> {
    return this.#applied(places, this.#life.signal, () => this.#refuseOnProblem(places));
  }

  #refuseOnProblem(places: readonly Place[]): void {
    const problem = this.#reconciler.problems.current.find(({ id }) => places.some((place) => placeKey(place) === id));
    if (problem !== undefined) throw refusal(problem.reason);
  }

  #atMost(timeoutMs: number, work: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    return atMost(this.#deps.clock, timeoutMs, this.#life.signal, work);
  }

  #save(gossip?: SavedGossip): void {
    this.#deps.save({
      spec: this.#reconciler.spec,
      endpoints: this.#endpoints.saved,
      toldKeys: this.#toldKeys,
      gossip,
    });
  }

  #stop(): void {
    this.#life.abort(canceled('the network process'));
  }
}
