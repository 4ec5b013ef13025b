// These checks are for users who run their own Traefik. Traefik reads the names of routers, middlewares and services
// from the labels of all stacks into one namespace. If two swarm services define a name differently, their sites break.

import { isDeepStrictEqual } from 'node:util';

import { nameOf, serviceNetworks, shareNetwork, stackOf, type Finding, type Service } from '../../../../api/index.js';
import { remedy } from '../../../../base/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { SWARM_PROVIDER } from '../../../proxy/model/own-traefik.js';
import type { Change, Problem } from './change.js';
import { allDefinitionsOf, flagsAndVariables, fullName, isTraefik, type Definition } from './traefik-definitions.js';

const REMEDY =
  'give it a name of its own in each stack, such as ${COMPOSE_PROJECT_NAME}-web, with the labels as a list';

/** Two swarm services that define the same Traefik name in conflicting ways. */
interface Clash {
  readonly id: string;
  readonly services: readonly string[];
  readonly what: string;
  readonly effect: string;
  /** False if the clash may be intended, or if the two services may be read by different instances of Traefik. */
  readonly isCertain: boolean;
}

/**
 * Finds the Traefik names that a changed service and another service define in conflicting ways. A clash that existed
 * before the change is reported only for a deployment, and only as a warning.
 */
export function traefikClashes({
  kind,
  before,
  after,
  written,
}: Pick<Change, 'kind' | 'before' | 'after' | 'written'>): readonly Problem[] {
  const clashes = clashesIn(after);
  const known = new Set(clashes.length === 0 ? [] : clashesIn(before).map(({ id }) => id));
  return clashes
    .filter(({ id }) => kind === 'deployment' || !known.has(id))
    .flatMap(({ id, services, what, effect, isCertain }) =>
      services
        .filter((service) => written.has(service))
        .map((service) => ({
          service,
          text: `${what}, and ${effect}: ${REMEDY}`,
          isCertain: isCertain && !known.has(id),
        })),
    );
}

/** One finding for each pair of services whose labels define the same Traefik name. */
export function traefikFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return clashesIn(tx.find('service', by.all())).map(({ id, services, what, effect, isCertain }) => ({
    id: `traefik:${id}`,
    severity: isCertain ? 'warning' : 'note',
    code: 'traefik-name-taken',
    subject: services[0] ?? '',
    what,
    why: effect,
    ...remedy(REMEDY),
    sinceMs: nowMs,
  }));
}

function clashesIn(services: readonly Service[]): readonly Clash[] {
  const running = services.filter(({ spec }) => spec?.mode.case !== 'replicated' || spec.mode.value.replicas > 0n);
  const definitions = running.flatMap(allDefinitionsOf);
  if (definitions.length === 0) return [];
  const traefiks = running.filter(isTraefik);
  const byName = Map.groupBy(definitions, fullName);
  return [...byName].flatMap(([key, all]) =>
    all
      .toSorted((a, b) => nameOf(a.owner).localeCompare(nameOf(b.owner)))
      .flatMap((one, at, sorted) => {
        // Report only a service's first clash for this name, however many other services define it too.
        for (const other of sorted.slice(0, at)) {
          const clash = clashOf(other, one, traefiks);
          if (clash !== undefined) return { ...clash, id: [key, ...clash.services].join() };
        }
        return [];
      }),
  );
}

function clashOf(a: Definition, b: Definition, traefiks: readonly Service[]): Omit<Clash, 'id'> | undefined {
  const isMerged = a.kind === 'service';
  const isHarmless = isMerged
    ? stackOf(a.owner.spec) === stackOf(b.owner.spec) || a.rules.every((rule) => b.rules.includes(rule))
    : isDeepStrictEqual(a.settings, b.settings);
  if (isHarmless) return undefined;
  const [ofA, ofB] = [serviceNetworks(a.owner.spec), serviceNetworks(b.owner.spec)];
  const readers = traefiks.filter(({ spec }) => [ofA, ofB].every((own) => shareNetwork(serviceNetworks(spec), own)));
  if (readers.length === 0 && !shareNetwork(ofA, ofB)) return undefined;
  const services = [nameOf(a.owner), nameOf(b.owner)];
  return {
    services,
    what: `${services.join(' and ')} both define Traefik's ${a.kind} ${a.name}`,
    effect: isMerged
      ? 'a Traefik that reads both sends the requests for each site to both'
      : `a Traefik that reads both drops that ${a.kind}, so that their sites answer 404`,
    isCertain: !isMerged && a.isEnabled && b.isEnabled && readers.some((one) => readsAll(one, a.provider)),
  };
}

/**
 * Whether this Traefik's flags or variables show that it reads the provider's labels on all services. False if it is
 * configured by a file, whose content is not known here.
 */
function readsAll({ spec }: Service, provider: Definition['provider']): boolean {
  const words = flagsAndVariables(spec).filter((word) => /providers[._](swarm|docker)/i.test(word));
  if (words.length === 0 || words.some((word) => /constraints/i.test(word))) return false;
  const readsSwarm = words.some((word) => SWARM_PROVIDER.test(word));
  return provider === 'swarm' ? readsSwarm : !readsSwarm && spec?.mode.case !== 'global';
}
