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
import { Notifier, type NotifierDeps, type Tries } from './notifier.js';
import { pastEntry, type PastProblem } from './decide.js';
import { Heartbeat } from './heartbeat.js';
import { memoryKeeper, ResourceKeeper, type KeeperDeps } from './ledger-keeper.js';
import { mutedUntilMs, targetsOf, type StoredTarget } from './records.js';
import { SenderChoice, type ChoiceDeps } from './sender-choice.js';
import { alertServices } from './services.js';
import { deliveryFindings, leaderlessFinding, snapshotOf, type IsPreview } from './snapshot.js';
import { actsForLeader } from './stand-in.js';

const POLL_PERIOD_MS = 5_000;

/** The timeout for the list of findings, which itself waits some seconds for managers that do not answer. */
const LIST_TIMEOUT_MS = 30_000;

/** How long a manager has no leader before that is a problem. It is then sent like any other, after a minute in all. */
const LEADERLESS_MS = 30_000;

export interface AlertsDeps extends NotifierDeps, KeeperDeps, ChoiceDeps {
  readonly random: Random;
  readonly findings: (signal: AbortSignal) => Promise<readonly Finding[]>;
  readonly isPreview: IsPreview;
}

/** The senders of one target: for the problems of the swarm, and for those of this manager itself. */
type Notifiers = Readonly<Record<'swarm' | 'own', Notifier>>;

/** Notifies the targets when problems begin and end. It runs on every manager, and is idle without targets. */
export class Alerts implements Component {
  /** Requests of this manager to receivers. */
  readonly tries: Tries = { delivered: 0, failed: 0 };
  readonly #deps: AlertsDeps;
  readonly #choice: SenderChoice;
  readonly #notifiers = new Map<string, Notifiers>();
  /** Keyed by the stored object, so a changed target gets a new heartbeat. */
  readonly #heartbeats = new WeakMap<StoredTarget, Heartbeat>();
  /** The deliveries in progress. The loops do not wait for them, so that a slow receiver delays no other. */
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
          : this.#notifiersOf(target).swarm.test(target, signal),
      lastBeatMs: (target) => this.#heartbeats.get(target)?.lastSentMs,
    });
  }

  /** Sends a problem that is already over, unless alerts are muted. */
  report(problem: PastProblem): void {
    const { store, clock } = this.#deps;
    if (store.view((tx) => mutedUntilMs(tx, clock.nowMs())) !== undefined) return;
    for (const target of this.#messageTargets()) this.#notifiersOf(target).swarm.report(pastEntry(problem));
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
    // A newly chosen manager waits one period, so that the previous one can record its last message.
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

  #show(to: keyof Notifiers, findings: readonly Finding[], isSender: boolean, signal: AbortSignal): void {
    const { store, clock } = this.#deps;
    const targets = this.#messageTargets();
    for (const id of this.#notifiers.keys())
      if (!targets.some((target) => target.id === id)) this.#notifiers.delete(id);
    for (const target of targets) {
      const snapshot = store.view((tx) => snapshotOf(tx, target, findings, instantOf(clock), this.#deps.isPreview));
      this.#start(target, () => this.#notifiersOf(target)[to].reconcile(target, snapshot, isSender, signal), signal);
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

  #notifiersOf(target: StoredTarget): Notifiers {
    const notifiers = this.#notifiers.get(target.id) ?? {
      swarm: new Notifier(new ResourceKeeper(target, this.#deps), this.tries, this.#deps),
      own: new Notifier(memoryKeeper(), this.tries, this.#deps),
    };
    this.#notifiers.set(target.id, notifiers);
    return notifiers;
  }
}
