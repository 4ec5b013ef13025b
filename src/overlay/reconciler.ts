import {
  nextOnGrid,
  GRID_MS,
  runTogether,
  sleep,
  WakeUp,
  type Clock,
  type Logger,
  type Random,
} from '../base/index.js';
import { CHECK_PERIOD_MS } from './check-periods.js';
import { Conditions } from './conditions.js';
import type { EndpointList, Endpoints } from './endpoints.js';
import { isFact, type LocalEndpoint } from './facts.js';
import type { GossipClient } from './gossip-client.js';
import { ENCRYPTION, FENCE, HOST, networkPlace, type NetworkMachine, type Place } from './machine.js';
import type { Container, NodeSpec } from './node-spec.js';
import { Places } from './places.js';
import { gossipFailure, placeFailure, Problems, disconnectedFailures, removedNodeFailure } from './problems.js';
import { sharingWith } from './spec-changes.js';
import { wantedState, type Wanted } from './wanted.js';

/** The period of the checks while the node is not quiet. A container that has ended gets requests for this long. */
const POLL_PERIOD_MS = 500;
/** The first check comes sooner: an engine that shuts down has just signalled its containers, and most end at once. */
const FIRST_POLL_MS = 150;

export interface ReconcilerDeps {
  readonly machine: NetworkMachine;
  readonly gossip: GossipClient;
  readonly endpoints: Endpoints;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Gathers the facts, has {@link wantedState} decide, and hands the result to the gossip and the places. */
export class Reconciler {
  readonly places: Places;
  readonly problems: Problems;
  /** Notified after each decision and each attempt. */
  readonly conditions = new Conditions();
  wanted: Wanted | undefined;
  #spec: NodeSpec;
  #source: string | undefined;
  #linkMtu: number | undefined;
  #listed: EndpointList = { endpoints: [], expiryMs: Infinity };
  /** Containers that existed at the last check. Looking at all of them for each decision would take too long. */
  readonly #existing = new Set<string>();
  #hasListedLeftovers = false;
  /** Whether a fact has changed since the last decision. */
  #isOutdated = true;
  readonly #changed = new WakeUp();
  readonly #moved = new WakeUp();
  readonly #pollingNeeded = new WakeUp();

  constructor(
    spec: NodeSpec,
    private readonly deps: ReconcilerDeps,
    private readonly signal: AbortSignal,
  ) {
    this.#spec = spec;
    this.problems = new Problems(deps.clock, deps.log);
    const onRead = (place: Place): void => {
      if (isFact(place)) this.decide();
    };
    const onAttempt = (place: Place, isNews: boolean): void => {
      if (!isNews) this.conditions.notify();
      else if (isFact(place)) this.reconcile();
      else this.#updateProblems();
    };
    this.places = new Places({ ...deps, onRead, onAttempt }, signal);
  }

  get spec(): NodeSpec {
    return this.#spec;
  }

  /** Whether the facts suffice to set up a network. */
  knows(networkId: string): boolean {
    const isAddressed = this.#source !== undefined && (this.#spec.networks[networkId]?.balancer ?? '') !== '';
    return isAddressed && this.deps.gossip.views.get(networkId)?.isSynced === true;
  }

  want(spec: NodeSpec): void {
    const before = this.#spec;
    this.#spec = sharingWith(before, spec);
    if (spec.node?.dataHost !== before.node?.dataHost) {
      this.#source = undefined;
      this.#hasListedLeftovers = false;
      this.#moved.notify();
    }
    if (spec.wayOut?.id !== before.wayOut?.id) for (const upkeep of this.places.all) upkeep.check();
    this.decide();
  }

  /** The revision that follows all that is known now. It may be the next one. */
  get revision(): number {
    return this.places.revision + Number(this.#isOutdated);
  }

  /** Has the next decision made soon. */
  reconcile(): void {
    this.#isOutdated = true;
    this.#changed.notify();
  }

  decide(): void {
    if (this.signal.aborted) return;
    const { gossip, endpoints, clock } = this.deps;
    const spec = this.#spec;
    const { wakeAtMs } = gossip;
    this.#listed = endpoints.list(spec, (container) => this.#has(container), clock.monotonicMs());
    const found = (place: Place) => this.places.get(place)?.found;
    const facts = {
      spec,
      endpoints: this.#listed.endpoints,
      views: gossip.views,
      source: this.#source,
      linkMtu: this.#linkMtu,
      found,
    };
    gossip.follow(spec);
    this.wanted = wantedState(facts, this.wanted);
    // The views include this node's own entries, so an announcement may change them.
    if (gossip.announce(this.wanted.announcements)) this.wanted = wantedState(facts, this.wanted);
    // The loop must learn when the wait for other nodes ends.
    if (gossip.wakeAtMs !== wakeAtMs) this.#changed.notify();
    this.#isOutdated = false;
    this.places.want(this.wanted.places, this.#leftovers());
    this.#updateProblems();
  }

  async run(): Promise<void> {
    try {
      await runTogether(this.signal, [
        (inner) => this.#followChanges(inner),
        (inner) => this.#followContainers(inner),
        (inner) => this.#followAddress(inner),
        (inner) => this.places.watch(inner),
      ]);
    } finally {
      if (this.signal.aborted) await this.places.ended();
    }
  }

  async #followChanges(signal: AbortSignal): Promise<never> {
    const { clock, gossip } = this.deps;
    for (;;) {
      const startMs = clock.monotonicMs();
      if (this.#isOutdated || gossip.wakeAtMs !== undefined) this.decide();
      // Look-ups get at least half of the time, however many changes arrive.
      await sleep(clock, clock.monotonicMs() - startMs, signal);
      await this.#changed.waitUntil(clock, gossip.wakeAtMs, signal);
    }
  }

  async #followContainers(signal: AbortSignal): Promise<never> {
    const { clock } = this.deps;
    for (;;) {
      const gridMs = nextOnGrid(clock.monotonicMs(), GRID_MS);
      const wasPolling = this.#needsPolling;
      if (!wasPolling) await this.#pollingNeeded.waitUntil(clock, gridMs, signal);
      if (this.#needsPolling) await sleep(clock, wasPolling ? POLL_PERIOD_MS : FIRST_POLL_MS, signal);
      this.#existing.clear();
      const isSteady = ({ container, containerExists }: LocalEndpoint): boolean =>
        containerExists === (container !== undefined && this.#has(container));
      const { endpoints, expiryMs } = this.#listed;
      if (endpoints.every(isSteady) && clock.monotonicMs() < expiryMs) this.#updateProblems();
      else this.reconcile();
    }
  }

  /** No event tells that a container has ended while the engine is away, that one has appeared, or that a failure lasts. */
  get #needsPolling(): boolean {
    const { endpoints, expiryMs } = this.#listed;
    const isUnwatched = this.#spec.isEngineUp !== true && endpoints.length > 0;
    const awaitsContainer = expiryMs < Infinity;
    return isUnwatched || awaitsContainer || this.problems.hasNewFailure;
  }

  async #followAddress(signal: AbortSignal): Promise<never> {
    const { machine, clock } = this.deps;
    for (;;) {
      const { node, managers } = this.#spec;
      const source = node && (await machine.sourceAddress(node.dataHost, managers));
      const linkMtu = source === undefined ? undefined : await machine.linkMtu(source).catch(() => this.#linkMtu);
      const hasChanged = source !== this.#source || linkMtu !== this.#linkMtu;
      if (hasChanged && node?.dataHost === this.#spec.node?.dataHost) {
        this.#source = source;
        this.#linkMtu = linkMtu;
        this.reconcile();
      }
      await this.#moved.waitUntil(clock, nextOnGrid(clock.monotonicMs(), CHECK_PERIOD_MS), signal);
    }
  }

  #has(container: Container): boolean {
    const key = `${container.sandbox} ${container.process?.pid}`;
    if (!this.#existing.has(key) && this.deps.machine.hasContainer(container)) this.#existing.add(key);
    return this.#existing.has(key);
  }

  /** All places where an earlier run may have left something. They are handed over once, and kept until empty. */
  #leftovers(): readonly Place[] {
    if (this.#hasListedLeftovers || !this.#spec.isComplete) return [];
    this.#hasListedLeftovers = true;
    return [HOST, FENCE, ENCRYPTION, ...this.deps.machine.networks().map((key) => networkPlace({ key }))];
  }

  #updateProblems(): void {
    if (this.signal.aborted) return;
    const spec = this.#spec;
    const error = this.deps.gossip.failure;
    this.problems.update([
      ...this.places.all.flatMap(({ place, failure, advice }) =>
        failure === undefined ? [] : placeFailure(spec, place, failure, advice),
      ),
      ...(error === undefined ? [] : [gossipFailure(spec, error)]),
      ...disconnectedFailures(spec, this.wanted?.disconnected ?? []),
      ...this.deps.gossip.removedNodes.map(removedNodeFailure),
    ]);
    if (this.#needsPolling) this.#pollingNeeded.notify();
    this.conditions.notify();
  }
}
