// The members of a replicated group are usually different services, so their specs are never equal. This file tells
// whether two of them have got the same change.
import { isDeepStrictEqual } from 'node:util';

import { containerOfSpec, type TaskSpec } from '../api/index.js';
import { cachedIfFrozen } from '../base/index.js';

/** What an update makes of a member's spec. */
export interface SpecChange {
  /** Undefined for a member that was never updated. */
  readonly before: TaskSpec | undefined;
  readonly after: TaskSpec | undefined;
}

type Settings = ReadonlyMap<string, unknown>;

const settingsOfSpec = cachedIfFrozen(listSettings);

/**
 * Whether the other member has a part of what the update brings, such as its image, a variable or a config. A setting
 * in which the two have differed before, such as a config for each member, counts if both updates change it.
 */
export function sharesChange(update: SpecChange, other: SpecChange): boolean {
  const [before, after] = [settingsOf(update.before), settingsOf(update.after)];
  const [otherBefore, otherAfter] = [settingsOf(other.before ?? other.after), settingsOf(other.after)];
  return [...before.keys(), ...after.keys()].some((name) => {
    const differ = (one: Settings, another: Settings): boolean => !isDeepStrictEqual(one.get(name), another.get(name));
    if (!differ(before, after)) return false;
    return !differ(after, otherAfter) || (differ(before, otherBefore) && differ(otherBefore, otherAfter));
  });
}

/** Whether two specs differ at most by a restart or their placement. */
export function sameVersion(one: TaskSpec | undefined, other: TaskSpec | undefined): boolean {
  return isDeepStrictEqual(settingsOf(one), settingsOf(other));
}

function settingsOf(spec: TaskSpec | undefined): Settings {
  return spec === undefined ? new Map() : settingsOfSpec(spec);
}

/** Everything that may decide whether a member gets healthy. A restart or another placement changes none of it. */
function listSettings(spec: TaskSpec): Settings {
  const container = containerOfSpec(spec);
  if (container === undefined) return new Map();
  const { env, labels, configs, secrets, pullOptions: _, ...others } = container;
  const fileOf = ({ target }: (typeof configs | typeof secrets)[number]): string =>
    target.case === 'file' ? target.value.name : '';
  return new Map<string, unknown>([
    ...Object.entries({ ...others, resources: spec.resources, networks: spec.networks, logDriver: spec.logDriver }),
    ...env.map((entry) => [`env ${entry.split('=')[0]}`, entry] as const),
    ...Object.entries(labels).map(([key, value]) => [`label ${key}`, value] as const),
    ...configs.map((config) => [`config ${fileOf(config)}`, config.configId] as const),
    ...secrets.map((secret) => [`secret ${fileOf(secret)}`, secret.secretId] as const),
  ]);
}
