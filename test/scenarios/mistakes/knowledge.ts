import type { App } from './apps.js';
import { Containers } from './containers.js';
import type { Journal } from './journal.js';
import { isBadData, isSame, type Version } from './versions.js';

/** A swarm cannot tell updates that follow each other within 15 s from one `docker stack deploy`. */
const DEPLOYMENT_PAUSE_MS = 15_500;

/** Agents find a new leader and report to it within this time. */
const REPORT_MS = 15_000;

export interface Period {
  readonly fromMs: number;
  untilMs: number;
}

export interface Run {
  readonly name: string;
  readonly version: Version;
  /** Its scheduled time; undefined if the user started it. */
  readonly timeMs: number | undefined;
  readonly createdMs: number;
}

/** A time that the swarm has skipped for a true reason. */
interface SkippedTime {
  readonly timeMs: number;
  readonly notedMs: number;
  readonly reason: string;
  /** What would have run. */
  readonly version: Version;
}

/** What is known about a service or job that exists. */
export interface Standing {
  readonly app: App;
  /** What has to run if it is sound: the last thing asked for, or where a justified rollback has led. */
  wanted: Version;
  /** What its spec says, and since when. */
  declared: Version;
  declaredMs: number;
  /** Its last change that was no automatic rollback. */
  tried: Version;
  triedMs: number;
  /** Whether that change was a rollback by the user, which the swarm never undoes. */
  isUsersRollback: boolean;
  /** Whether it has been part of a stack that was wholly sound, and left alone for long enough to prove it. */
  hasWayBack: boolean;
  /** Whether its last change brought other data. */
  hasTriedData: boolean;
  /** The deployment of its last change, and failed ones that it retries with new data. */
  deployments: readonly number[];
  /** When it rolled itself back, unless it has been updated since. */
  rolledBackMs: number | undefined;
  /** Whether the user has updated it, and the swarm has not changed it since. */
  isUsersUpdate: boolean;
  readonly runs: Run[];
  readonly skipped: SkippedTime[];
}

/** What the user has asked for and what has happened. Nothing here is a judgement of the product. */
export class Knowledge {
  readonly containers: Containers;
  readonly services = new Map<string, Standing>();
  /** The newest data of each secret by its name, and all data by their ids. */
  readonly newestData = new Map<string, string>();
  readonly dataById = new Map<string, string>();
  readonly holds: Period[] = [];
  readonly leaderless: Period[] = [];
  /** By the id of the finding. */
  readonly dismissedMs = new Map<string, number>();
  /** The update that the user has sent, until it is answered. */
  sending: { readonly name: string; readonly image: string } | undefined;
  /** When the stack went back by itself, unless the user has updated it since. */
  wentBackMs: number | undefined;
  /** The last change in the stack (true) and beside it (false). */
  readonly #changedMs = new Map<boolean, number>();
  #deployment = { number: 0, lastMs: -Infinity };

  constructor(readonly journal: Journal) {
    this.containers = new Containers(journal);
  }

  get isHeld(): boolean {
    return this.holds.at(-1)?.untilMs === Infinity;
  }

  get ledSinceMs(): number {
    return this.leaderless.at(-1)?.untilMs ?? 0;
  }

  get stack(): readonly Standing[] {
    return [...this.services.values()].filter(({ app }) => app.isInStack);
  }

  newestDataOf({ secret = '' }: App): string {
    return this.newestData.get(secret) ?? '';
  }

  hasFailed({ app, tried }: Standing): boolean {
    return this.containers.crashes(app.name, tried).length > 0;
  }

  /** For how long automation has been free to act on the app: no hold, no new leader, no change nearby. */
  calmMs({ isInStack }: App): number {
    const changedMs = this.#changedMs.get(isInStack) ?? 0;
    return this.journal.nowMs - Math.max(changedMs, this.ledSinceMs, this.holds.at(-1)?.untilMs ?? 0);
  }

  /** By when a leader has heard of what a container did at this time. */
  reportedMs(atMs: number): number {
    return this.leaderless.reduce(
      (ms, { fromMs, untilMs }) => (ms >= fromMs ? Math.max(ms, untilMs + REPORT_MS) : ms),
      atMs + 1_000,
    );
  }

  askedForData(secret: string, id: string, data: string): void {
    this.newestData.set(secret, data);
    this.dataById.set(id, data);
    this.dismissedMs.delete(`secret:${secret}`);
    for (const service of this.services.values()) {
      if (service.app.secret !== secret) continue;
      service.wanted = { ...service.wanted, data };
      this.#changedMs.set(service.app.isInStack, this.journal.nowMs);
    }
  }

  /** The swarm has accepted a creation or update. It need not try bad data again. */
  askedFor(app: App, asked: Omit<Version, 'data'>, stored: Version): void {
    const newest = this.newestDataOf(app);
    const known = this.services.get(app.name);
    const service = known ?? this.#add(app, stored);
    this.changed(service, stored, known === undefined);
    service.wanted = { ...asked, data: isBadData(newest) ? stored.data : newest };
    service.isUsersUpdate = known !== undefined;
    if (app.isInStack) this.wentBackMs = undefined;
  }

  /** The user has updated the service, or the swarm has handed out data. */
  changed(service: Standing, to: Version, isNew = false): void {
    const { nowMs } = this.journal;
    if (service.app.isInStack) {
      const { number, lastMs } = this.#deployment;
      this.#deployment = { number: nowMs - lastMs < DEPLOYMENT_PAUSE_MS ? number : number + 1, lastMs: nowMs };
    }
    service.hasTriedData = to.data !== service.declared.data;
    const isRetry = this.hasFailed(service) && to.image === service.declared.image;
    if (isNew || !isSame(to, service.declared))
      service.deployments = [...(isRetry ? service.deployments : []), this.#deployment.number];
    service.tried = to;
    service.triedMs = nowMs;
    service.isUsersRollback = false;
    this.declare(service, to);
  }

  declare(service: Standing, version: Version): void {
    const { nowMs } = this.journal;
    if (!isSame(version, service.declared)) service.declaredMs = nowMs;
    service.declared = version;
    service.rolledBackMs = undefined;
    service.isUsersUpdate = false;
    this.#changedMs.set(service.app.isInStack, nowMs);
  }

  #add(app: App, version: Version): Standing {
    const service: Standing = {
      app,
      wanted: version,
      declared: version,
      declaredMs: this.journal.nowMs,
      tried: version,
      triedMs: 0,
      isUsersRollback: false,
      hasWayBack: false,
      hasTriedData: false,
      deployments: [],
      rolledBackMs: undefined,
      isUsersUpdate: false,
      runs: [],
      skipped: [],
    };
    this.services.set(app.name, service);
    return service;
  }
}
