import { cached, readJson } from '../../../base/index.js';
import type { ContainerRecord } from '../../model/index.js';

/** Label of a container that replaces another one: an {@link Origin} as JSON. */
export const ORIGIN_LABEL = 'com.docker.swarm.rescheduled';

/** Maximum number of predecessors that a container lists, latest first: one per engine that it recently ran on. */
export const REPLACED_MAX = 16;

/**
 * What a replacement container replaces. It is stored on the container itself, so that any manager can finish what
 * another one began, and so that an original is only removed for a container that names it: a swarm id alone may have
 * been copied by `docker commit`.
 */
export interface Origin {
  /** The container's own swarm id. The label says nothing about containers that inherited it from a committed image. */
  readonly swarmId: string;
  /** Ids of the containers that it replaces, latest first. */
  readonly replaces: readonly string[];
  /** Whether it is to be started. */
  readonly wasRunning: boolean;
  /** Networks to connect before the start, by name, with their settings. */
  readonly networks: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

/** What a container replaces; undefined if it was created in the ordinary way or from a committed image. */
export const originOf = cached((record: ContainerRecord): Origin | undefined => {
  const text = record.swarmId === '' ? undefined : record.details.Config.Labels?.[ORIGIN_LABEL];
  const origin = text === undefined ? undefined : parseOrigin(text);
  return origin?.swarmId === record.swarmId ? origin : undefined;
});

/** Anybody can write labels, so an invalid one is ignored. */
function parseOrigin(text: string): Origin | undefined {
  const value = readJson(text);
  const { swarmId, replaces, wasRunning, networks } = (value ?? {}) as Partial<Record<keyof Origin, unknown>>;
  if (typeof swarmId !== 'string' || !Array.isArray(replaces) || !replaces.every((id) => typeof id === 'string'))
    return undefined;
  const isMap = typeof networks === 'object' && networks !== null && !Array.isArray(networks);
  return {
    swarmId,
    replaces: replaces.slice(0, REPLACED_MAX),
    wasRunning: wasRunning === true,
    networks: isMap ? (networks as Origin['networks']) : {},
  };
}
