import type { Finding } from '../../../api/index.js';
import {
  errorText,
  instantOf,
  reportBug,
  runTogether,
  sleep,
  within,
  type Component,
  type Instant,
  type Random,
} from '../../../base/index.js';
import type { BoundService } from '../../../rpc/index.js';
import { Courier, type CourierDeps, type Tries } from './courier.js';
import { pastEntry, type PastProblem } from './decide.js';
import { Heartbeat } from './heartbeat.js';
import { memoryKeeper, ResourceKeeper, type KeeperDeps } from './ledger-keeper.js';
import { mutedUntilMs, targetsOf, type StoredTarget } from './records.js';
import { SenderChoice, type ChoiceDeps } from './sender-choice.js';
import { alertServices } from './services.js';
import { deliveryFindings, leaderlessFinding, snapshotOf, type IsPreview } from './snapshot.js';
import { actsForLeader } from './stand-in.js';

const POLL_PERIOD_MS = 5_000;

/** The list waits for managers that do not answer, but only for seconds. */
const LIST_TIMEOUT_MS = 30_000;

/** Then having no leader is a problem, which is sent like any other: after a minute in all. */
const LEADERLESS_MS = 30_000;

export interface AlertsDeps extends CourierDeps, KeeperDeps, ChoiceDeps {
  readonly random: Random;
  readonly findings: (signal: AbortSignal) => Promise<readonly Finding[]>;
  readonly isPreview: IsPreview;
}

/** Of one target: for the problems of the swarm, and for what this manager says about itself. */
type Couriers = Readonly<Record<'swarm' | 'own', Courier>>;

/** Tells the targets when problems begin and end. It runs on every manager, and is idle without targets. */
export class Alerts implements Component {
  /** Requests of this manager to receivers. */
  readonly tries: Tries = { delivered: 0, failed: 0 };
  readonly #deps: AlertsDeps;
  readonly #choice: SenderChoice;
  readonly #couriers = new Map<string, Couriers>();
  /** Each version of a target is another object. */
  readonly #heartbeats = new WeakMap<StoredTarget, Heartbeat>();
  /** Nobody waits for these, so that a slow receiver delays no other. */
  readonly #deliveries = new Set<Promise<void>>();
  #leaderlessSince: Instant | undefined;
  #wasChosen = false;

  constructor(deps: AlertsDeps) {
    this.#deps = { ...deps, log: deps.log.child({ module: 'alerts' }) };
    this.#choice = new SenderChoice(deps);
  }

  services(): readonly BoundService[] {
    return alertServices({
      ...this.#deps,
      test: (target, signal) =>
        target.heartbeatMs > 0
          ? this.#heartbeatOf(target).beat(signal)
          : this.#couriersOf(target).swarm.test(target, signal),
      lastBeatMs: (target) => this.#heartbeats.get(target)?.lastSentMs,
    });
  }

  /** Tells the targets, unless alerts are muted. */
  report(problem: PastProblem): void {
    const { store, clock } = this.#deps;
    if (store.view((tx) => mutedUntilMs(tx, clock.nowMs())) !== undefined) return;
    for (const target of this.#messageTargets()) this.#couriersOf(target).swarm.report(pastEntry(problem));
  }

  /** One for each target whose last delivery failed. */
  findings(): readonly Finding[] {
    return this.#deps.store.view(deliveryFindings);
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, [
        (inner) => this.#repeat(() => this.#checkSwarm(inner), inner),
        (inner) => this.#repeat(() => this.#checkLeader(inner), inner),
        (inner) => this.#repeat(() => this.#beat(inner), inner),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await Promise.all(this.#deliveries);
    }
  }

  async #repeat(reconcile: () => Promise<void> | void, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.#deps;
    for (;;) {
      while (store.view(targetsOf).length === 0) {
        this.#leaderlessSince = undefined;
        using changes = store.watch({ tables: ['secret'], commits: false });
        await changes.next(signal);
      }
      try {
        await reconcile();
      } catch (error) {
        signal.throwIfAborted();
        reportBug(log, error);
        log.warn({ error: errorText(error) }, 'no list of problems for alerts; trying again');
      }
      await sleep(clock, POLL_PERIOD_MS, signal);
    }
  }

  async #checkSwarm(signal: AbortSignal): Promise<void> {
    const { group, clock, findings } = this.#deps;
    // What a manager sees without a leader is out of date as soon as there is one.
    const list = group.status().hasLostQuorum ? undefined : await within(clock, LIST_TIMEOUT_MS, signal, findings);
    const isChosen = list !== undefined && (await this.#choice.isSelf(signal));
    // A new sender leaves the old one a period to record its last message.
    this.#show('swarm', list ?? [], isChosen && this.#wasChosen, signal);
    this.#wasChosen = isChosen;
  }

  #checkLeader(signal: AbortSignal): void {
    const { group, store, clock, nodeId } = this.#deps;
    const since = group.status().leaderId === 0n ? (this.#leaderlessSince ?? instantOf(clock)) : undefined;
    this.#leaderlessSince = since;
    const isLong = since !== undefined && clock.monotonicMs() - since.monotonicMs >= LEADERLESS_MS;
    this.#show('own', isLong ? [store.view((tx) => leaderlessFinding(tx, nodeId, since.nowMs))] : [], true, signal);
  }

  #beat(signal: AbortSignal): void {
    const { store, group } = this.#deps;
    const targets = store.view((tx) => (actsForLeader(tx, group.status()) ? targetsOf(tx) : []));
    for (const target of targets.filter(({ heartbeatMs }) => heartbeatMs > 0))
      this.#start(target, () => this.#heartbeatOf(target).beatIfDue(signal), signal);
  }

  #show(to: keyof Couriers, findings: readonly Finding[], isSender: boolean, signal: AbortSignal): void {
    const { store, clock } = this.#deps;
    const targets = this.#messageTargets();
    for (const id of this.#couriers.keys()) if (!targets.some((target) => target.id === id)) this.#couriers.delete(id);
    for (const target of targets) {
      const snapshot = store.view((tx) => snapshotOf(tx, target, findings, instantOf(clock), this.#deps.isPreview));
      this.#start(target, () => this.#couriersOf(target)[to].reconcile(target, snapshot, isSender, signal), signal);
    }
  }

  #start({ name }: StoredTarget, work: () => Promise<void>, signal: AbortSignal): void {
    const { log } = this.#deps;
    const delivery: Promise<void> = work()
      .catch((error: unknown) => {
        reportBug(log, error);
        if (!signal.aborted) log.error({ alert: name, error: errorText(error) }, 'alert not prepared; trying again');
      })
      .finally(() => this.#deliveries.delete(delivery));
    this.#deliveries.add(delivery);
  }

  #messageTargets(): readonly StoredTarget[] {
    return this.#deps.store.view(targetsOf).filter(({ heartbeatMs }) => heartbeatMs === 0);
  }

  #heartbeatOf(target: StoredTarget): Heartbeat {
    const heartbeat = this.#heartbeats.get(target) ?? new Heartbeat(target, this.tries, this.#deps);
    this.#heartbeats.set(target, heartbeat);
    return heartbeat;
  }

  #couriersOf(target: StoredTarget): Couriers {
    const couriers = this.#couriers.get(target.id) ?? {
      swarm: new Courier(new ResourceKeeper(target, this.#deps), this.tries, this.#deps),
      own: new Courier(memoryKeeper(), this.tries, this.#deps),
    };
    this.#couriers.set(target.id, couriers);
    return couriers;
  }
}
