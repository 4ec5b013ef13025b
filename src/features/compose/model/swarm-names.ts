import { mapValues, type Named, type Project, type ProjectService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Turns the name of a Compose service or network into a name that a swarm accepts, which must be one label of a domain
 * name. `laravel.test` becomes `laravel-test`.
 */
export function swarmName(name: string): string {
  return name.replaceAll('.', '-').replace(/(?<=[^-_])[-_]+$/, '');
}

/**
 * Renames the services and networks whose names a swarm would refuse. A renamed service keeps its original name as a
 * network alias.
 */
export function withSwarmNames(project: Project, remarks: Remarks): Project {
  const written = writtenNetworks(project, remarks);
  const networks = mapValues(written, (one) => (one.external === true ? one : { ...one, name: swarmName(one.name) }));
  const ownNetworks = Object.entries(written).filter(([, { external }]) => external !== true);
  refuseCollisions(
    'services',
    Object.keys(project.services).map((name) => [name, name]),
    remarks,
  );
  refuseCollisions(
    'networks',
    ownNetworks.map(([key, { name }]) => [key, name]),
    remarks,
  );
  const services = Object.entries(project.services).map(
    ([name, service]) => [swarmName(name), renamed(name, service)] as const,
  );
  return { ...project, services: Object.fromEntries(services), ...(project.networks && { networks }) };
}

/**
 * Returns the project's networks, and refuses a network whose name is empty, as after `name: ${UNSET}`. That network
 * gets its key as its name, so that the other checks can still run.
 */
function writtenNetworks(project: Project, remarks: Remarks): NonNullable<Project['networks']> {
  const entries = Object.entries(project.networks ?? {}).map(([key, network]) => {
    if (network.name || network.external === true) return [key, network] as const;
    remarks.refuse(`networks.${key}.name`, 'it is empty: write a name, or remove the key');
    return [key, { ...network, name: key }] as const;
  });
  return Object.fromEntries(entries);
}

/** Refuses two names that become the same in a swarm. */
function refuseCollisions(
  kind: string,
  names: readonly (readonly [key: string, name: string])[],
  remarks: Remarks,
): void {
  for (const [inSwarm, alike] of Map.groupBy(names, ([, name]) => swarmName(name))) {
    const [changed] = alike.filter(([, name]) => name !== inSwarm);
    const namesake = alike.find(([, name]) => name !== changed?.[1]);
    if (changed === undefined || namesake === undefined) continue;
    remarks.refuse(`${kind}.${changed[0]}`, `in a swarm it is named ${inSwarm}, and so is ${namesake[0]}: rename one`);
  }
}

function renamed(name: string, service: ProjectService): ProjectService {
  const { depends_on, links, network_mode, networks, build } = service;
  const inReference = (text: string): string => text.replace(/(?<=^service:).*/, swarmName);
  const aliased = mapValues(networks, (attachment) => ({
    ...attachment,
    aliases: [...(attachment?.aliases ?? []), name],
  }));
  return {
    ...service,
    ...(swarmName(name) !== name && networks && { networks: aliased }),
    ...(depends_on && { depends_on: withKeys(depends_on, swarmName) }),
    ...(links && { links: links.map((link) => link.replace(/^[^:]*/, swarmName)) }),
    ...(network_mode && { network_mode: inReference(network_mode) }),
    ...(build?.additional_contexts && {
      build: { ...build, additional_contexts: mapValues(build.additional_contexts, inReference) },
    }),
  };
}

/** A copy of the mapping with renamed keys. */
export function withKeys<T>(named: Named<T>, rename: (key: string) => string): Named<T> {
  return Object.fromEntries(Object.entries(named).map(([key, value]) => [rename(key), value]));
}
