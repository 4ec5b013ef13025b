import { Code, SwarmError, isSwarmError } from '../../base/index.js';
import { candidatesOf, type Candidate } from './candidate.js';
import { DEMANDS, type Rule } from './filters.js';
import { rank } from './ranking.js';
import type { Place, PlacementRequest, PlacementWorld } from './types.js';

/**
 * Chooses the engines for a container, best first. Hard rules and resources decide where it can run at all. Soft rules
 * then narrow the choice one by one, in the order of the filters. A soft rule that no remaining engine meets is
 * ignored; the others still apply.
 * @throws SwarmError ResourceExhausted if no engine can take the container, Unknown for an invalid rule.
 */
export const place: Place = (request, world) => {
  const all = candidatesOf(world);
  const { candidates, soft } = filter(request, all, world);
  if (candidates.length === 0) throw unschedulable(`No nodes available in the cluster${outOfService(world)}`);
  let ranked = rank(request, candidates, world);
  if (ranked.length === 0) throw unschedulable('no resources available to schedule container');
  for (const rule of soft) {
    const accepted = ranked.filter((candidate) => rule.accepts(candidate));
    if (accepted.length > 0) ranked = accepted;
  }
  return ranked.map(({ engine }) => engine);
};

/** Applies the hard rules of each filter, and collects the soft ones. */
function filter(
  request: PlacementRequest,
  all: readonly Candidate[],
  world: PlacementWorld,
): { readonly candidates: readonly Candidate[]; readonly soft: readonly Rule[] } {
  let candidates = all;
  const soft: Rule[] = [];
  const conditions: string[] = [];
  for (const name of world.filters) {
    const demand = readDemand(() => DEMANDS[name](request, all));
    if (typeof demand === 'string') throw refuse([...conditions, `error from ${name} filter: ${demand}`], Code.UNKNOWN);
    if (demand.conditions.length > 0) conditions.push(`[${demand.conditions.join(' ')}]`);
    const hard = demand.rules.filter((rule) => !rule.isSoft);
    soft.push(...demand.rules.filter((rule) => rule.isSoft));
    if (hard.length === 0) continue;
    candidates = candidates.filter((candidate) => hard.every((rule) => rule.accepts(candidate)));
    if (candidates.length > 0) continue;
    if (name === 'health') throw unschedulable(`No healthy node available in the cluster${outOfService(world)}`);
    if (all.length > 0) throw refuse(conditions, Code.RESOURCE_EXHAUSTED, outOfService(world));
  }
  return { candidates, soft };
}

/** Returns the error message if a rule is invalid. */
function readDemand<T>(read: () => T): T | string {
  try {
    return read();
  } catch (error) {
    if (isSwarmError(error, Code.UNKNOWN)) return error.message;
    throw error;
  }
}

function refuse(conditions: readonly string[], code: Code, hint = ''): SwarmError {
  const lines = conditions.map((line) => `\n${line}`).join('');
  return new SwarmError(code, `Unable to find a node that satisfies the following conditions ${lines}${hint}`);
}

function unschedulable(message: string): SwarmError {
  return new SwarmError(Code.RESOURCE_EXHAUSTED, message);
}

/** Names the engines that are out of service but might have helped. */
function outOfService({ engines }: PlacementWorld): string {
  const names = engines.filter(({ isInService, health }) => !isInService && health > 0).map(({ name }) => name);
  return names.length === 0 ? '' : ` (out of service: ${names.sort().join(', ')})`;
}
