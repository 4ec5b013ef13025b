import { isJob, nameOf, type Service } from '../../../api/index.js';
import { listOf, refusal } from '../../../base/index.js';
import { networkModeOf } from '../../../specs/groups.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { isStopped } from '../../../specs/stops.js';
import { backedUpBy } from '../../backups/model/index.js';
import { upstreamOf } from '../../start-order/model/index.js';

export type Verb = 'stop' | 'start' | 'restart';

export interface Selection {
  /** In the order in which they stop or start. */
  readonly services: readonly Service[];
  readonly notes: readonly string[];
}

/**
 * The services of a stack to which a verb applies. Sidecars go with their owner, and a start includes the stopped
 * services that the others depend on.
 * @param named empty for the whole stack.
 */
export function selectServices(verb: Verb, stack: readonly Service[], named: readonly Service[]): Selection {
  for (const service of named) {
    const reason = exemption(verb, service);
    if (reason !== undefined) throw refusal(`cannot ${verb} ${nameOf(service)}: ${reason}`);
  }
  const eligible = stack.filter((service) => exemption(verb, service) === undefined);
  const dependencies = dependenciesIn(stack);
  const chosen = new Set(named.length === 0 ? eligible : named);
  for (const service of chosen) {
    const needed = verb === 'stop' ? [] : dependencies(service).filter(isStopped);
    if (chosen.size === eligible.length) break;
    for (const other of eligible) if (needed.includes(other) || isSidecarOf(other, service)) chosen.add(other);
  }
  const inOrder = [...chosen].sort((a, b) => dependencies(a).length - dependencies(b).length);
  const left = eligible.filter(
    (one) => !chosen.has(one) && !isStopped(one) && dependencies(one).some((needed) => chosen.has(needed)),
  );
  const notes = [
    left.length > 0 && `these services depend on a stopped one, and keep running: ${listOf(left.map(nameOf).sort())}`,
    named.length === 0 && stack.some((one) => backedUpBy(one) !== undefined) && 'backups keep their schedule',
  ].filter((note) => note !== false);
  return { services: verb === 'start' ? inOrder : inOrder.reverse(), notes: verb === 'stop' ? notes : [] };
}

/** Finds what a service depends on among these, also through others. The members of a cycle have no order. */
export function dependenciesIn(services: readonly Service[]): (service: Service) => readonly Service[] {
  const byName = new Map(services.map((service) => [nameOf(service).toLowerCase(), service]));
  const find = (name: string): Service | undefined => byName.get(name.toLowerCase());
  const all = new Map(services.map((own) => [own, upstreamOf(own, find).flatMap(({ service }) => service ?? [])]));
  return (service) => (all.get(service) ?? []).filter((other) => all.get(other)?.includes(service) !== true);
}

function exemption(verb: Verb, service: Service): string | undefined {
  if (isJob(service)) return 'it is a job, which runs to its end: deploy to run it again, or remove it to end it';
  if (backedUpBy(service) !== undefined) {
    return 'it is a backup job, which keeps its schedule: swarmctl cluster hold suspends all schedules';
  }
  if (verb !== 'restart' || !isCronJob(service) || isStopped(service)) return undefined;
  return `it is a cron job: to run it now, use swarmctl service run ${nameOf(service)}`;
}

function isSidecarOf({ spec }: Service, owner: Service): boolean {
  const mode = networkModeOf(spec?.task);
  return mode?.kind === 'sidecar' && mode.owner === nameOf(owner);
}
