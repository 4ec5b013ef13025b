import { isDrained, TaskState, type Node } from '../../../src/api/index.js';
import { isDrainingSafely } from '../../../src/specs/labels.js';
import type { StoreEvent } from '../../../src/store/index.js';
import type { Running } from '../careless/stage.js';
import type { ServiceWorld } from '../harness/service-world.js';
import type { Containers, Run } from './containers.js';
import type { Group } from './group.js';
import { flawOf, PREVIEW } from './project.js';
import type { Stop, Witness } from './witness.js';

/** Longer than a node needs to connect to a new leader, and a task to start after its restart delay. */
const PATIENCE_MS = 40_000;

/**
 * - `majority`: the swarm has stopped a member that its group needed for a majority, and no warning has said so.
 * - `shared node`: two members run on one node, and no warning has named the other.
 * - `failed version`: a member that was healthy has got a version that does not work on another.
 * - `healing`: a member has crashed, and a wait keeps it from starting again.
 * - `needless wait`: a drain or a move waits, although production would let it go on.
 */
export type Rule = 'majority' | 'shared node' | 'failed version' | 'healing' | 'needless wait';

export interface Facts {
  readonly world: ServiceWorld;
  readonly containers: Containers;
  readonly witness: Witness;
  readonly groups: readonly Group[];
  isOn(node: string): boolean;
}

/** The rules for members. They compare what the containers did with what the user has done and was told. */
export class MemberRules {
  /** How often the rules had something to judge. */
  readonly seen = { stops: 0, returnsInOwnVersion: 0, returnsDuringDrains: 0, warnedSharing: 0 };
  /** By node: the start of its safe drain. */
  readonly #drains = new Map<string, number>();
  /** By member: the output of each command that may have given it a node. */
  readonly #outputs = new Map<string, readonly Running[]>();
  /** By member or node: since when it waits without a reason. */
  readonly #waits = new Map<string, number>();
  /** The runs after which the user has given their member another volume. */
  readonly #reassigned = new Set<Run>();

  constructor(
    private readonly facts: Facts,
    private readonly breaks: (rule: Rule, text: string) => void,
  ) {
    facts.containers.onStart = (run) => this.#started(run);
    facts.witness.onStop = (run, stop) => this.#checkMajority(run, stop);
  }

  event(event: StoreEvent): void {
    if (event.kind === 'update' && event.table === 'node') this.#nodeChanged(event.object);
    if (event.kind === 'remove' && event.table === 'node') this.#drains.delete(event.object.id);
  }

  /** Call it once a second. */
  tick(): void {
    for (const member of this.facts.groups.flatMap(({ members }) => members)) {
      const run = this.facts.containers.lastOf(member);
      if (run !== undefined && this.#isOverdue(member, this.#shouldRestart(run)))
        this.breaks('healing', `${member} has crashed, and does not start again: ${this.#whyPending(run)}`);
    }
    for (const node of this.#drains.keys()) {
      if (this.#isOverdue(node, this.#shouldDrain(node)))
        this.breaks('needless wait', `the drain of ${node} waits, although all members are healthy`);
    }
  }

  /** Each wait begins anew, because the nodes have to find the new leader. */
  leaderChanged(): void {
    this.#waits.clear();
  }

  /** A command has begun that may put this member on another node. What it prints counts as a warning. */
  places(member: string, command: Running): void {
    this.#outputs.set(member, [...(this.#outputs.get(member) ?? []), command]);
  }

  /** The member waits for its new node from now on, and no longer for that of its last run. */
  reassigns(member: string): void {
    for (const run of this.facts.containers.runsOf(member)) this.#reassigned.add(run);
  }

  /** A drain or a move has failed with this error. */
  refused(line: string, error: string): void {
    if (error.includes(`${PREVIEW}_`)) this.breaks('needless wait', `"${line}" is held up by a preview: ${error}`);
  }

  get #nowMs(): number {
    return this.facts.world.clock.monotonicMs();
  }

  #started(run: Run): void {
    const { witness } = this.facts;
    const others = this.#groupOf(run)?.members.filter((member) => member !== run.member);
    if (others === undefined) return;
    if (this.#drains.has(run.node)) this.seen.returnsDuringDrains++;
    if (witness.wishFor(run)?.image !== run.image) this.seen.returnsInOwnVersion++;
    this.#checkNode(run, others);
    if (run.flaw !== undefined) this.#checkVersion(run, others);
  }

  #checkMajority(run: Run, { isOwnDeed }: Stop): void {
    const group = this.#groupOf(run);
    const healthy = this.facts.witness.countedOn(group?.members ?? []);
    if (group === undefined || isOwnDeed || !healthy.includes(run)) return;
    this.seen.stops++;
    const assignment = this.#outputs.get(run.member)?.findLast(({ isOver }) => !isOver);
    if (assignment && group.members.some((one) => hasWarning(assignment, ['assignment', 'stop', one]))) return;
    // Two members cannot take turns in any other way, and the user is warned of such a group.
    const size = group.size();
    if (size <= 2 || healthy.length !== Math.floor(size / 2) + 1) return;
    const names = healthy.map(({ member }) => member).join(', ');
    this.breaks('majority', `the swarm stops ${run.member}, while only ${names} of ${size} members are healthy`);
  }

  #checkNode(run: Run, others: readonly string[]): void {
    const { containers, witness } = this.facts;
    const isWarned = ({ member, node }: Run, other: Run): boolean =>
      (this.#outputs.get(member) ?? []).some((command) => hasWarning(command, [node, other.member]));
    for (const other of containers.running(others)) {
      if (other.node !== run.node || witness.stopOf(other) !== undefined) continue;
      if (isWarned(run, other) || isWarned(other, run)) this.seen.warnedSharing++;
      else this.breaks('shared node', `${run.member} joins ${other.member} on ${run.node}, and no warning has said so`);
    }
  }

  /** The user may give any version to a member that is down, or try one again that has failed and was taken back. */
  #checkVersion(run: Run, others: readonly string[]): void {
    const { containers, witness } = this.facts;
    const [last, wish] = [witness.lastHealthy(run.member), witness.wishFor(run)];
    if (last === undefined || last.image === run.image || wish?.image !== run.image) return;
    const stop = witness.stopOf(last);
    const leftMs = stop?.atMs ?? last.endMs ?? this.#nowMs;
    const isRepeated = containers.runsOf(run.member).some((one) => one.image === run.image && one.startMs > leftMs);
    if (stop?.isOwnDeed === true || isRepeated || wish.sinceMs > leftMs) return;
    const other = others.find((member) => {
      const earlier = containers.runsOf(member).filter(({ startMs }) => startMs < leftMs);
      const hasFailed = ({ image, failedMs = Infinity }: Run): boolean =>
        image === run.image && failedMs > wish.sinceMs && failedMs < leftMs;
      const latest = earlier.at(-1);
      // The swarm cannot tell a crash from the stop that it has asked for.
      const isSeen = (one: Run): boolean => one.flaw !== 'crashes' || witness.hasCrashed(one);
      if (earlier.filter(isSeen).some(hasFailed)) return true;
      if (latest?.image !== run.image || (latest.endMs ?? Infinity) <= leftMs) return false;
      // Until its first crash, nobody can tell such a version from a good one.
      if (latest.flaw === 'crashes' && latest.healthyMs !== undefined) return false;
      // A trial that the user has ended before it could fail says nothing about the version.
      const { isOwnDeed = false, atMs = Infinity } = witness.stopOf(latest) ?? {};
      return latest.failedMs !== undefined || !isOwnDeed || atMs > leftMs;
    });
    if (other === undefined) return;
    const how = stop === undefined ? 'has crashed, and comes back' : 'was healthy, and is replaced';
    this.breaks('failed version', `${run.member} ${how} with ${run.image}, which does not work on ${other}`);
  }

  /** A safe drain must not take the crash of a member for its end, if the group still needs that member. */
  #nodeChanged(node: Node): void {
    const { witness, groups } = this.facts;
    const sinceMs = this.#drains.get(node.id);
    if (isDrainingSafely(node)) return void this.#drains.set(node.id, sinceMs ?? this.#nowMs);
    this.#drains.delete(node.id);
    this.#waits.delete(node.id);
    if (sinceMs === undefined || !isDrained(node) || witness.drainedAtOnce.has(node.id)) return;
    for (const group of groups.filter(({ members, size }) => 2 * witness.countedOn(members).length <= size())) {
      const here = group.members.flatMap((one) => witness.lastHealthy(one) ?? []).filter((run) => run.node === node.id);
      const crashed = here.find((run) => this.#couldRestart(run) && (run.endMs ?? 0) > sinceMs);
      if (crashed !== undefined)
        this.breaks('healing', `${crashed.member} has crashed while the drain of ${node.id} waited, and stays down`);
    }
  }

  #couldRestart(run: Run): boolean {
    const { witness } = this.facts;
    const isAtHome = this.facts.isOn(run.node) && !this.#reassigned.has(run) && !this.#isStoppedForCopy(run);
    return witness.hasCrashed(run) && run.flaw === undefined && isAtHome && witness.isWanted(run);
  }

  #shouldRestart(run: Run): boolean {
    const { witness } = this.facts;
    if (!this.#couldRestart(run)) return false;
    const node = witness.nodeOf(run);
    const { image = '', sinceMs = 0 } = witness.wishFor(run) ?? {};
    const lacksImage = flawOf(image) === 'missing' && sinceMs >= (witness.lastHealthy(run.member)?.endMs ?? 0);
    return node !== undefined && !isDrained(node) && !lacksImage;
  }

  /** A move that has said that it stops the member is at work, and waits for nobody. */
  #isStoppedForCopy({ member }: Run): boolean {
    const line = `stopping ${member.split('.')[0]}`;
    return (this.#outputs.get(member) ?? []).some(({ isOver, text }) => !isOver && text.split('\n').includes(line));
  }

  #shouldDrain(node: string): boolean {
    const { containers, witness, groups } = this.facts;
    return groups.every(({ members }) => {
      const healthy = witness.countedOn(members).filter(({ endMs }) => endMs === undefined);
      const here = members.filter((member) => containers.lastOf(member)?.node === node);
      return here.length === 0 || (here.length === 1 && healthy.length === members.length);
    });
  }

  #isOverdue(what: string, isWaiting: boolean): boolean {
    if (!isWaiting) this.#waits.delete(what);
    else if (!this.#waits.has(what)) this.#waits.set(what, this.#nowMs);
    return this.#nowMs - (this.#waits.get(what) ?? Infinity) > PATIENCE_MS;
  }

  #whyPending(run: Run): string {
    const next = this.facts.witness.tasksOf(run).filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
    return next.map(({ status }) => status?.err || TaskState[status?.state ?? 0]).join('; ') || 'it has no next task';
  }

  #groupOf({ member }: Run): Group | undefined {
    return this.facts.groups.find(({ members }) => members.includes(member));
  }
}

function hasWarning({ text }: Running, words: readonly string[]): boolean {
  const lines = text.split('\n').map((line) => line.split(/[\s,:;]+/));
  return lines.some((line) => ['warning', ...words].every((word) => line.includes(word)));
}
