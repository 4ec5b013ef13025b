import type { RaftGroup } from '../manager/index.js';
import type { Life, SimMachine } from './machine.js';

/** Determines the leader among all running managers. */
export class LeaderFinder {
  readonly #lives = new Map<SimMachine, Life>();
  readonly #groups = new WeakSet<RaftGroup>();
  /** Terms of leaders that had not yet noticed the election of a later one. Their state may be outdated. */
  readonly #deposed = new WeakMap<RaftGroup, bigint>();
  readonly #onCheck: () => void;
  #current: SimMachine | undefined;
  /** The last leader, whether it is still running or not. */
  last: SimMachine | undefined;

  /** @param onCheck called whenever the status of a group may have changed. */
  constructor(onCheck: () => void) {
    this.#onCheck = onCheck;
  }

  /**
   * The machine of the current leader. If several managers consider themselves leader, the one with the newest term. If
   * that one disappears, there is none until the next election.
   */
  get current(): SimMachine | undefined {
    return this.#current;
  }

  /** Watches another run of a node. */
  add(machine: SimMachine, life: Life): void {
    this.#lives.set(machine, life);
    life.node.subscribe(() => {
      const group = life.node.group();
      if (group !== undefined && !this.#groups.has(group)) {
        this.#groups.add(group);
        group.subscribe(() => this.check());
      }
      this.check();
    });
  }

  /** Determines the leader again. */
  check(): void {
    const leaders: { readonly machine: SimMachine; readonly group: RaftGroup; readonly term: bigint }[] = [];
    for (const [machine, life] of this.#lives) {
      if (machine.life !== life) {
        this.#lives.delete(machine);
        continue;
      }
      const group = life.node.group();
      const status = group?.status();
      if (group === undefined || status?.isLeading !== true || this.#deposed.get(group) === status.term) continue;
      leaders.push({ machine, group, term: status.term });
    }
    const [newest, ...others] = leaders.sort((left, right) => Number(right.term - left.term));
    for (const { group, term } of others) this.#deposed.set(group, term);
    this.#current = newest?.machine;
    this.last = newest?.machine ?? this.last;
    this.#onCheck();
  }
}
