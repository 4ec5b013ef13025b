import { containerOfSpec, hasEnded, statusMs, type Node, type Service, type Task } from '../../api/index.js';
import { keptMountsOf } from '../../specs/kept-mounts.js';
import { hasEndedItself, THRESHOLDS, uptimeMs } from '../../specs/replicas.js';
import { spreadsOf, spreadValue } from '../../specs/spreads.js';
import { sameProgram } from '../../specs/task-dirty.js';
import type { FirstNode } from './deps.js';
import type { Slot } from './slot.js';
import { isUp } from './task.js';

/** How well a replica works, the best first. */
const CONDITION = { running: 0, beingReplaced: 1, crashing: 2, starting: 3, down: 4 } as const;

/** What scaling down knows besides the slots. */
export interface ScaledService {
  readonly service: Service;
  /** With those that have ended. */
  readonly tasks: readonly Task[];
  readonly nodeOf: (nodeId: string) => Node | undefined;
  readonly nowMs: number;
  /**
   * If each node has its own copy of the service's volumes: the node with the first copy. `isHome` means that a single
   * replica has to run there.
   */
  readonly firstNode?: () => FirstNode | undefined;
}

interface Replica {
  readonly slot: Slot;
  readonly number: number;
  readonly nodeId: string;
  readonly condition: number;
  /** Its earlier tasks that ran the same program, and ended by themselves. */
  readonly ends: number;
  readonly hasFirstCopy: boolean;
}

/** Names the part of the swarm in which a replica runs, such as its zone or its node. */
type Level = (replica: Replica) => string;

/**
 * Slots in the order in which scaling down keeps them. Those that work come first. Among equals, the order keeps the
 * service spread by its placement preferences, and then over the nodes. The replica on the home of the service's
 * volumes stays in any case, because it has their files.
 *
 * If each slot has a volume of its own, the low numbers stay instead, even if they do not work. It is so in a StatefulSet
 * of Kubernetes too. A new service starts on the volumes of these numbers, and their backup jobs remain.
 */
export function inOrderOfKeeping(slots: Iterable<Slot>, scaled: ScaledService): readonly Slot[] {
  const { service, tasks, nodeOf, nowMs } = scaled;
  const ended = Map.groupBy(tasks.filter(hasEndedItself), (task) => task.slot);
  const first = scaled.firstNode?.();
  const replicas = [...slots].map((slot) => replicaOf(slot, ended.get(slot[0].slot) ?? [], first, nowMs));
  if (hasVolumeForEachSlot(service)) return replicas.sort(byNumber).map(({ slot }) => slot);
  const preferences = spreadsOf(service.spec?.task).map(
    (spread): Level =>
      ({ nodeId }) =>
        spreadValue(nodeOf(nodeId), spread),
  );
  const ordered = inTurns(replicas, [...preferences, ({ nodeId }) => nodeId]);
  const atHome = ordered.find(({ slot, hasFirstCopy }) => (hasFirstCopy && first?.isHome) || slot.some(hasKeptVolume));
  const kept = atHome === undefined ? ordered : [atHome, ...ordered.filter((replica) => replica !== atHome)];
  return kept.map(({ slot }) => slot);
}

function replicaOf(slot: Slot, ended: readonly Task[], first: FirstNode | undefined, nowMs: number): Replica {
  const task = slot.find(isUp) ?? slot[0];
  const ends = ended.filter(({ spec }) => sameProgram(spec, task.spec));
  return {
    slot,
    number: Number(task.slot),
    nodeId: task.nodeId,
    condition: conditionOf(slot, task, ends, nowMs),
    ends: ends.length,
    hasFirstCopy: task.nodeId === first?.nodeId,
  };
}

function conditionOf(slot: Slot, task: Task, ends: readonly Task[], nowMs: number): number {
  const recent = ends.filter((one) => nowMs - statusMs(one) < THRESHOLDS.finding.recentMs).length;
  // A single end may have been a reboot of its node, so it counts only until the next task has lasted.
  const hasLasted = uptimeMs(task, nowMs) >= THRESHOLDS.revision.steadyMs;
  const isCrashing = recent >= THRESHOLDS.finding.ends || (recent > 0 && !hasLasted);
  if (!isUp(task)) return isCrashing || task.nodeId === '' || hasEnded(task) ? CONDITION.down : CONDITION.starting;
  if (isCrashing) return CONDITION.crashing;
  return slot.length > 1 ? CONDITION.beingReplaced : CONDITION.running;
}

/** Within each condition: the first replica of each part of the swarm, then the second of each, and so on. */
function inTurns(replicas: readonly Replica[], levels: readonly Level[]): readonly Replica[] {
  const [level, ...lower] = levels;
  const turns =
    level === undefined
      ? replicas.map((replica) => ({ replica, turn: 0 }))
      : [...Map.groupBy(replicas, level).values()].flatMap((part) =>
          inTurns(part, lower).map((replica, turn) => ({ replica, turn })),
        );
  turns.sort(
    (a, b) =>
      a.replica.condition - b.replica.condition ||
      a.turn - b.turn ||
      Number(b.replica.hasFirstCopy) - Number(a.replica.hasFirstCopy) ||
      a.replica.ends - b.replica.ends ||
      byNumber(a.replica, b.replica),
  );
  return turns.map(({ replica }) => replica);
}

function byNumber(left: Replica, right: Replica): number {
  return left.number - right.number;
}

/** Whether the task still has the volume of its image's `VOLUME` that the service kept while it had one replica. */
function hasKeptVolume({ spec }: Task): boolean {
  return keptMountsOf(spec).length > 0;
}

function hasVolumeForEachSlot({ spec }: Service): boolean {
  return containerOfSpec(spec?.task)?.mounts.some(({ source }) => source.includes('.Task.Slot')) === true;
}
