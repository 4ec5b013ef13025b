import { randomInt } from '../../../src/base/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { failureText, type ScenarioOptions, type ScenarioResult } from '../tasks/scenario.js';
import { ChangingSwarm, refusalOf, secretsOn } from './changing-swarm.js';
import { describeCase, HISTORY_CASES, isForced, wasOff, type HistoryCase } from './history-cases.js';
import { restoreDisk } from './log-damage.js';
import { groupStates } from './quorum-settled.js';

/** Virtual time in which a group elects a leader. */
const ELECTION_MS = 3_000;

/** Virtual time that an operator needs at least before forcing a new cluster. */
const OPERATOR_MS = 1_000;

/** Virtual time after the last start, by which the managers must have sorted out their histories. */
const MEETING_MS = 20_000;

/** Managers that share a state. */
interface Side {
  /** The members according to that state. */
  readonly members: readonly SimMachine[];
  /** The machines that have it. */
  readonly holders: readonly SimMachine[];
  /** A secret that was acknowledged in this state. */
  readonly secret: string;
}

/**
 * Runs the case that the seed names. Higher seeds repeat the cases with other timing.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runTwoHistories(options: ScenarioOptions): Promise<ScenarioResult> {
  const story = HISTORY_CASES[options.seed % HISTORY_CASES.length] as HistoryCase;
  const meeting = new Meeting(story, options.seed);
  const { cluster } = meeting;
  try {
    await meeting.run();
  } catch (error) {
    const lines = [describeCase(story), failureText(options, cluster, error), ...groupStates(cluster)];
    throw new Error(lines.join('\n'), { cause: error });
  }
  return { trace: cluster.trace.lines, virtualMs: cluster.clock.monotonicMs() };
}

/** Managers with an old state meet those with the current one. */
export class Meeting extends ChangingSwarm {
  readonly #story: HistoryCase;

  constructor(story: HistoryCase, seed: number) {
    super(seed);
    this.#story = story;
  }

  /** @throws Error unless the case ends as the manual says. */
  async run(): Promise<{ readonly old: Side; readonly current: Side }> {
    const { cluster } = this;
    cluster.trace.note(describeCase(this.#story));
    const oldMembers = await this.#before();
    const returning = this.#returning(oldMembers);
    const oldSecret = await this.write(oldMembers);
    await cluster.step(500);
    const disks = returning.map((machine) => ({ machine, disk: machine.disk.copy() }));
    if (wasOff(this.#story)) this.#stop(returning);

    const members = await this.#later(oldMembers);
    const holders = members.filter((machine) => !returning.includes(machine));
    const current = { members, holders, secret: await this.write(members) };
    await cluster.step(500);

    if (this.#story.cut === 'a partition') cluster.network.partition(hostsOf(returning), hostsOf(holders));
    this.#stop(returning);
    if (!wasOff(this.#story)) for (const { machine, disk } of disks) restoreDisk(cluster, machine, disk);
    const old = isForced(this.#story)
      ? await this.#forceWithout(returning, holders)
      : { members: oldMembers, holders: returning, secret: oldSecret };
    await this.#meet(old, current);
    await this.#judge(old, current);
    return { old, current };
  }

  async #before(): Promise<readonly SimMachine[]> {
    const first = await this.begin();
    switch (this.#story.before) {
      case 'nothing':
        return [first];
      case 'a second manager is demoted': {
        const group = await this.add([first], 1);
        return await this.demote(group, group[1] as SimMachine);
      }
      case 'a second manager is removed': {
        const group = await this.add([first], 1);
        return await this.remove(group, group[1] as SimMachine);
      }
      case 'two managers are added':
        return await this.add([first], 2);
      case 'a new cluster is forced':
        return await this.#forceAndRejoin(await this.add([first], 2));
    }
  }

  async #later(old: readonly SimMachine[]): Promise<readonly SimMachine[]> {
    const { later } = this.#story;
    if (later === 'nothing') return old;
    if (later === 'a new cluster is forced') {
      const group = await this.#forceAndRejoin(old);
      return await this.add(group, 3 - group.length);
    }
    const [first, ...others] = old as [SimMachine, ...SimMachine[]];
    let group = await this.add(old, 2);
    switch (later) {
      case 'two managers are added':
        return group;
      case 'the other old managers are removed':
        for (const machine of others) group = await this.remove(group, machine);
        return group;
      case 'the first manager is demoted':
        return await this.demote(group, first);
      case 'the first manager is demoted and promoted':
        return await this.promote(await this.demote(group, first), first);
    }
  }

  #returning(old: readonly SimMachine[]): readonly SimMachine[] {
    const { returns } = this.#story;
    if (returns === 'the last goes back') return old.slice(-1);
    return old.slice(0, returns === 'the first two go back' ? 2 : 1);
  }

  async #forceAndRejoin(group: readonly SimMachine[]): Promise<readonly SimMachine[]> {
    await this.cluster.step(500);
    this.#stop(group);
    await this.force(group[0] as SimMachine);
    this.start(group);
    return await this.untilJoined(group);
  }

  async #forceWithout(forced: readonly SimMachine[], lost: readonly SimMachine[]): Promise<Side> {
    if (this.#story.cut !== 'a partition') this.#stop(lost);
    await this.cluster.step(OPERATOR_MS);
    await this.force(forced[0] as SimMachine);
    const members = await this.add(forced, this.#story.returns.endsWith('two new managers') ? 2 : 0);
    return { members, holders: members, secret: await this.write(members) };
  }

  async #meet(old: Side, current: Side): Promise<void> {
    const { cluster } = this;
    const { order, cut } = this.#story;
    const [first, second] = order === 'the old state first' ? [old, current] : [current, old];
    if (order !== 'no restart') this.#stop([...old.holders, ...current.holders]);
    this.start(first.holders);
    await cluster.step(ELECTION_MS + randomInt(cluster.random, 1_000));
    this.start(second.holders);
    if (cut === 'a partition') await cluster.step(ELECTION_MS);
    cluster.network.heal();
    await cluster.step(MEETING_MS);
  }

  #stop(machines: readonly SimMachine[]): void {
    this.crash(machines, this.#story.cut === 'the end of a process' ? 'process' : 'machine');
  }

  async #judge(old: Side, current: Side): Promise<void> {
    const wentBack = wasOff(this.#story) ? [] : this.#returning(old.members);
    for (const machine of this.cluster.machines.values()) {
      const isAccused = refusalOf(machine)?.includes('has lost entries') === true;
      if (isAccused && !wentBack.includes(machine)) throw new Error(`${machine.name} is told that it went back`);
    }
    const winner = isForced(this.#story) ? old : current;
    if (!hasQuorum(winner)) return this.#judgeWithoutQuorum();
    const stopped = winner.holders.filter((machine) => refusalOf(machine) !== undefined);
    if (stopped.length > 0) throw new Error(`${namesOf(stopped)} stopped, with the state that should continue`);
    if (!knowsOne(old, current) && !knowsOne(current, old)) {
      this.cluster.trace.note('undetectable: no manager has a manager of the other state as a member');
      return;
    }
    const { leaders } = this;
    if (leaders.length !== 1) throw new Error(`${leaders.length} managers lead: ${namesOf(leaders)}`);
    await this.write(leaders);
    if (!secretsOn(leaders[0] as SimMachine).includes(winner.secret)) throw new Error('an acknowledged secret is lost');
  }

  /** Changes may be lost, and the operator may have to force a new cluster. */
  #judgeWithoutQuorum(): void {
    this.cluster.trace.note('undetectable: a majority went back');
    if (this.leaders.length > 1) throw new Error(`${this.leaders.length} managers lead: ${namesOf(this.leaders)}`);
  }
}

function hasQuorum({ holders, members }: Side): boolean {
  return holders.length * 2 > members.length;
}

function knowsOne({ members }: Side, other: Side): boolean {
  return other.holders.some((machine) => members.includes(machine));
}

function hostsOf(machines: readonly SimMachine[]): readonly string[] {
  return machines.map(({ host }) => host);
}

function namesOf(machines: readonly SimMachine[]): string {
  return machines.map(({ name }) => name).join(', ');
}
