import type { ContainerRecord, Engine } from '../../model/index.js';
import { isRescheduled } from '../../placement/index.js';
import { referencesOf } from '../containers/references.js';
import { hasTakenOver, isRunning, type Inventory } from '../look-up/inventory.js';
import type { At } from '../types.js';
import { tieToEngine } from './volumes.js';

/** What to do about containers of one engine. */
export type Action =
  /** Start them elsewhere, together and in this order. */
  | { readonly kind: 'move'; readonly containers: readonly At<ContainerRecord>[] }
  /** Connect and start a container that another manager only created. */
  | { readonly kind: 'finish'; readonly container: At<ContainerRecord> }
  /** Start it where it is: it ran when its engine was lost, and nothing replaced it. */
  | { readonly kind: 'start'; readonly container: At<ContainerRecord> }
  /** Remove it, because another container replaces it. */
  | { readonly kind: 'remove'; readonly container: At<ContainerRecord> }
  /** It should move, but cannot. */
  | { readonly kind: 'stay'; readonly container: At<ContainerRecord>; readonly reason: string };

/** Shorter texts are names, not prefixes of ids. */
const ID_PREFIX_CHARS = 12;

/** `there`: available. `lost`: away, with everything that ran on it. `drained`: about to be emptied. */
export type EngineFate = 'there' | 'lost' | 'drained';

/**
 * Decides what to do about the containers of one engine. It depends only on the current state, so that repeating an
 * action, even by another manager, is harmless.
 * @param owed ids of containers that ran when their engine was lost.
 */
export function decide(
  engine: Engine,
  fate: EngineFate,
  inventory: Inventory,
  owed: ReadonlySet<string>,
): readonly Action[] {
  const known = inventory.look();
  const all = [...engine.view.containers.values()].map((it) => ({ engine, it }));
  if (fate !== 'there') {
    const isElsewhere = ({ it }: At<ContainerRecord>): boolean =>
      (inventory.withId(it.id, known)?.engine ?? engine) !== engine;
    return decideMoves(all.filter((at) => !inventory.isObsolete(at, known) && !isElsewhere(at)));
  }
  return all.flatMap((container): readonly Action[] => {
    const standing = inventory.standingOf(container, known);
    if (standing === 'over') return [{ kind: 'remove', container }];
    if (standing === 'replaced') return [];
    if (!hasTakenOver(container.it)) return [{ kind: 'finish', container }];
    return owed.has(container.it.id) && !isRunning(container.it) ? [{ kind: 'start', container }] : [];
  });
}

/** Whether a container was created through a manager and is to be rescheduled when its engine fails. */
export function isMovable({ details, swarmId }: ContainerRecord): boolean {
  return swarmId !== '' && isRescheduled(details.Config);
}

/**
 * Containers that share links, volumes or namespaces move together. If one must stay, so must those that depend on it.
 */
function decideMoves(own: readonly At<ContainerRecord>[]): readonly Action[] {
  const moving = new Map(own.filter(({ it }) => isMovable(it)).map((at) => [at.it.id, at]));
  const needs = needsOf([...moving.values()], own);
  const staying: Action[] = [];
  for (const [id, container] of moving) {
    const reason = tieToEngine(container);
    if (reason === undefined) continue;
    staying.push({ kind: 'stay', container, reason });
    moving.delete(id);
  }
  // Each round finds the containers that depend on those found in the last one.
  for (let isSettled = false; !isSettled; ) {
    isSettled = true;
    for (const [id, container] of moving) {
      const missing = needs.get(id)?.find((need) => !moving.has(need.it.id));
      if (missing === undefined) continue;
      const reason = `it needs ${missing.it.names[0]?.slice(1) ?? missing.it.id}, which has to stay`;
      staying.push({ kind: 'stay', container, reason });
      moving.delete(id);
      isSettled = false;
    }
  }
  return [...staying, ...groupsOf(moving, needs).map((containers) => ({ kind: 'move', containers }) as const)];
}

type Needs = ReadonlyMap<string, readonly At<ContainerRecord>[]>;

/** The containers that each one depends on, except those that have already moved. */
function needsOf(containers: readonly At<ContainerRecord>[], own: readonly At<ContainerRecord>[]): Needs {
  const byName = new Map(own.flatMap((at) => [at.it.id, ...at.it.names].map((name) => [name, at] as const)));
  const find = (text: string): At<ContainerRecord> | undefined =>
    byName.get(text) ??
    byName.get(`/${text}`) ??
    own.find(({ it }) => text.length >= ID_PREFIX_CHARS && it.id.startsWith(text));
  return new Map(
    containers.map(({ it }) => [it.id, referencesOf(it.details.HostConfig).flatMap((text) => find(text) ?? [])]),
  );
}

/** Groups containers that depend on each other; each group is in start order. */
function groupsOf(
  containers: ReadonlyMap<string, At<ContainerRecord>>,
  needs: Needs,
): readonly (readonly At<ContainerRecord>[])[] {
  const groups = new Map<string, Set<At<ContainerRecord>>>();
  for (const container of containers.values()) {
    // Merges the groups of all its dependencies.
    const joined = new Set<At<ContainerRecord>>([container]);
    const members = [container, ...(needs.get(container.it.id) ?? [])];
    for (const { it } of members) for (const member of groups.get(it.id) ?? []) joined.add(member);
    for (const member of members) joined.add(member);
    for (const { it } of joined) groups.set(it.id, joined);
  }
  return [...new Set(groups.values())].map((group) => inOrder([...group], needs));
}

/** Puts dependencies first. Cycles, which engines do not allow, are cut. */
function inOrder(group: readonly At<ContainerRecord>[], needs: Needs): readonly At<ContainerRecord>[] {
  const ordered = new Set<At<ContainerRecord>>();
  const seen = new Set<string>();
  const add = (container: At<ContainerRecord>): void => {
    if (seen.has(container.it.id)) return;
    seen.add(container.it.id);
    for (const need of needs.get(container.it.id) ?? []) add(need);
    ordered.add(container);
  };
  group.forEach(add);
  return [...ordered];
}
