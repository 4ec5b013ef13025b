import { isJob, stackOf, type Service, type ServiceSpec } from '../../../api/index.js';
import { OBSTACLES, type Obstacle, type Wait } from '../../../specs/waits.js';
import { afterNames } from './after.js';
import { AFTER_LABEL, AFTER_START_LABEL } from './labels.js';

export type ServiceFinder = (name: string) => Service | undefined;

/** A service or job that another one starts after. */
export interface Upstream {
  /** Its full name; as the label spells it if it does not exist. */
  readonly name: string;
  readonly service: Service | undefined;
  /** The one whose label names it; undefined if the waiting service does. */
  readonly via: Upstream | undefined;
  /** Whether every service that names it needs it only to have started, and not to be healthy. */
  readonly isStartEnough: boolean;
}

/** The services that a name in the label may mean, in the order in which they are looked up. */
export function namesMeant(spec: ServiceSpec | undefined, name: string): readonly string[] {
  const stack = stackOf(spec);
  return stack === undefined ? [name] : [`${stack}_${name}`, name];
}

/**
 * All direct and indirect dependencies of the service, the nearest first. In a cycle they include the service itself.
 */
export function upstreamOf(own: Service, stored: ServiceFinder): readonly Upstream[] {
  const ownName = own.spec?.annotations?.name.toLowerCase();
  const find: ServiceFinder = (name) => (name.toLowerCase() === ownName ? own : stored(name));
  const found = new Map<string, Upstream>();
  const follow = (spec: ServiceSpec | undefined, via: Upstream | undefined): void => {
    const startOnly = afterNames(spec, AFTER_START_LABEL);
    for (const given of afterNames(spec)) {
      const service = namesMeant(spec, given)
        .map(find)
        .find((each) => each !== undefined);
      const name = service?.spec?.annotations?.name ?? given;
      const known = found.get(name) ?? { name, service, via, isStartEnough: true };
      found.set(name, { ...known, isStartEnough: known.isStartEnough && startOnly.includes(given) });
    }
  };
  follow(own.spec, undefined);
  for (const upstream of found.values()) follow(upstream.service?.spec, upstream);
  return [...found.values()];
}

/** Such as `job shop_migrate`. */
export function upstreamWords({ name, service }: Upstream): string {
  return service === undefined ? name : `${isJob(service) ? 'job' : 'service'} ${name}`;
}

export function unknownNameWarnings(spec: ServiceSpec | undefined, find: ServiceFinder): readonly string[] {
  return afterNames(spec)
    .map((name) => namesMeant(spec, name))
    .filter((meant) => meant.every((name) => find(name) === undefined))
    .map((meant) => `label ${AFTER_LABEL}: there is no service ${meant.join(' or ')} yet; new tasks wait for it`);
}

export function waitFor(upstream: Upstream, obstacle: Obstacle): Wait {
  const { state, ending } = OBSTACLES[obstacle];
  return { state, obstacle, service: upstream.name, text: `waits for ${upstreamWords(upstream)}${ending}` };
}
