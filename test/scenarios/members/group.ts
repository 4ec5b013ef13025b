import { randomInt, type Random } from '../../../src/base/index.js';
import type { Copy } from '../judge/copies.js';
import type { Judge } from '../judge/judge.js';
import { isRow, lacking, rowsIn } from '../judge/rows.js';
import type { Containers, Run } from './containers.js';
import { membersOf, UNHEALTHY_MS, type GroupShape } from './project.js';

/** How long the lock of a lost primary lasts. */
const ELECTION_MS = 4_000;

/** How long a member needs to follow the primary: with files that are only behind, and with none or diverged ones. */
const JOIN_MS = { catchUp: 2_000, refill: 8_000 };

/** What a primary has written while no standby followed it. */
const UNACKNOWLEDGED = 'unacknowledged';

/**
 * The program of a replicated group.
 *
 * An elected primary works as under Patroni with quorum commit. It acknowledges a row when one standby has it too, and
 * keeps its role for as long as it runs. An election needs a majority, and a member with all acknowledged rows.
 *
 * A fixed primary acknowledges rows alone, and its replicas copy whatever it has, also nothing.
 */
export class Group {
  readonly members: readonly string[];
  /** The time of the last acknowledged row. */
  wroteMs = -Infinity;
  #primary: Run | undefined;
  #vacantSinceMs = -Infinity;
  #terms = 0;
  /** For the members that follow no primary: when they lost theirs, and when they will have caught up with the next. */
  readonly #lostMs = new WeakMap<Run, number>();
  #joinsAtMs = new WeakMap<Run, number>();

  /** @param size how many members vote. */
  constructor(
    readonly shape: GroupShape,
    readonly size: () => number,
    private readonly containers: Containers,
    private readonly judge: Judge,
    private readonly random: Random,
  ) {
    this.members = membersOf(shape);
  }

  get served(): readonly Copy[] {
    return this.#primary === undefined ? [] : [this.#copyOf(this.#primary)];
  }

  tick(nowMs: number): void {
    const able = this.containers.running(this.members).filter(({ flaw }) => flaw === undefined || flaw === 'crashes');
    if (this.#primary !== undefined && !able.includes(this.#primary)) this.#losePrimary(able, nowMs);
    const primary = (this.#primary ??= this.#choosePrimary(able, nowMs));
    if (primary !== undefined) {
      const standbys = able.filter((run) => run !== primary);
      for (const standby of standbys) this.#follow(standby, primary, nowMs);
      this.#write(
        primary,
        standbys.filter(({ hasJoined }) => hasJoined),
        nowMs,
      );
    }
    // The swarm kills a container that was healthy, and no longer is.
    for (const run of able.filter(({ hasJoined, healthyMs }) => !hasJoined && healthyMs !== undefined))
      if (nowMs - (this.#lostMs.get(run) ?? nowMs) >= UNHEALTHY_MS) this.containers.crash(run);
  }

  #losePrimary(others: readonly Run[], nowMs: number): void {
    this.#primary = undefined;
    this.#vacantSinceMs = nowMs;
    this.#joinsAtMs = new WeakMap();
    for (const run of others.filter(({ hasJoined }) => hasJoined)) {
      run.hasJoined = false;
      this.#lostMs.set(run, nowMs);
    }
  }

  #choosePrimary(able: readonly Run[], nowMs: number): Run | undefined {
    const isFixed = this.shape.primary === 'fixed';
    const primary = isFixed ? able.find(({ member }) => member === this.members[0]) : this.#elect(able, nowMs);
    if (primary === undefined) return undefined;
    this.#terms++;
    primary.hasJoined = true;
    this.judge.serves(this.shape.name, this.#copyOf(primary));
    return primary;
  }

  #elect(able: readonly Run[], nowMs: number): Run | undefined {
    if (nowMs - this.#vacantSinceMs < ELECTION_MS || 2 * able.length <= this.size()) return undefined;
    const current = able.filter((run) => this.judge.isCurrent(this.shape.name, this.containers.filesOf(run)));
    if (current.length > 0) return this.#anyOf(current);
    if (able.length < this.members.length) return undefined;
    // All run, and none has the last row. So the user promotes the newest, and the judge asks for a warning.
    const lastRow = (run: Run): number => Math.max(0, ...rowsIn(this.containers.filesOf(run)).values());
    return able.toSorted((a, b) => lastRow(b) - lastRow(a))[0];
  }

  #follow(standby: Run, primary: Run, nowMs: number): void {
    if (standby.hasJoined) return this.#replicate(primary, standby);
    const files = this.containers.filesOf(standby);
    const needsRefill = files.includes(UNACKNOWLEDGED) || !files.some(isRow);
    const joinsAtMs = this.#joinsAtMs.get(standby) ?? nowMs + (needsRefill ? JOIN_MS.refill : JOIN_MS.catchUp);
    this.#joinsAtMs.set(standby, joinsAtMs);
    if (nowMs < joinsAtMs) return;
    const copy = this.#copyOf(standby);
    if (lacking(rowsIn(files), rowsIn(this.containers.filesOf(primary))).size > 0) this.judge.discards(copy);
    standby.hasJoined = true;
    this.#replicate(primary, standby);
  }

  /** The other standbys get the row with the next tick. */
  #write(primary: Run, standbys: readonly Run[], nowMs: number): void {
    const files = this.containers.filesOf(primary);
    const witness = this.#anyOf(standbys);
    const isAcknowledged = witness !== undefined || this.shape.primary === 'fixed';
    const at = files.indexOf(UNACKNOWLEDGED);
    if (!isAcknowledged && at < 0) files.push(UNACKNOWLEDGED);
    if (!isAcknowledged) return;
    if (at >= 0) files.splice(at, 1);
    this.judge.write(`${this.shape.name}#${this.#terms}`, files, this.shape.name);
    this.wroteMs = nowMs;
    if (witness !== undefined) this.#replicate(primary, witness);
  }

  #replicate(primary: Run, standby: Run): void {
    const files = this.containers.filesOf(standby);
    const own = files.filter((file) => !isRow(file) && file !== UNACKNOWLEDGED);
    files.splice(0, Infinity, ...own, ...this.containers.filesOf(primary).filter(isRow));
  }

  #copyOf(run: Run): Copy {
    return { name: run.volume, node: run.node, files: this.containers.filesOf(run) };
  }

  #anyOf(runs: readonly Run[]): Run | undefined {
    return runs[randomInt(this.random, Math.max(1, runs.length))];
  }
}
