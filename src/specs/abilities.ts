import { ABILITY_LABEL_PREFIX, type Node } from '../api/index.js';

/** A protocol level, which includes all lower ones, or the name of something that depends on the node's set-up. */
export type Ability = number | string;

/** Each protocol level stands for all that a release has added, to agents and to managers. */
export const SINCE_0_9 = 9;
export const SINCE_0_10 = 10;
export const SINCE_0_11 = 11;
export const SINCE_0_12 = 12;
export const SINCE_0_13 = 13;
export const SINCE_0_14 = 14;
export const SINCE_0_15 = 15;
export const PROTOCOL_LEVEL = 16;

const LEVEL_LABEL = `${ABILITY_LABEL_PREFIX}protocol`;

/** What every swarmd announces beside its level. A constraint cannot compare levels, and stored ones name this. */
export const SWARMD_ABILITY = 'compose';
/** What tasks with hooks need. It has its own name because users see it in placement constraints. */
export const HOOKS_ABILITY = 'hooks';
/** What every agent announces that runs tasks on a Docker Engine. */
export const CONTAINERS_ABILITY = 'containers';
/** What a node announces whose agent starts a one-off command only when its client has attached. */
export const ONE_OFF_ABILITY = 'one-offs';
export const GPUS_ABILITY = 'gpus';
export const PRIVILEGED_ABILITY = 'privileged';

/** The engine labels that announce the abilities. */
export function abilityLabels(abilities: readonly Ability[]): Record<string, string> {
  const level = Math.max(0, ...abilities.filter((one) => typeof one === 'number'));
  const names = abilities.map((one) => (typeof one === 'number' ? SWARMD_ABILITY : one));
  const labels = Object.fromEntries(names.map((name) => [ABILITY_LABEL_PREFIX + name, 'true']));
  return level === 0 ? labels : { ...labels, [LEVEL_LABEL]: String(level) };
}

/** The level that the node announces; 0 if none. */
export function protocolLevelOf(node: Pick<Node, 'description'>): number {
  return Number(node.description?.engine?.labels[LEVEL_LABEL]) || 0;
}

export function hasAbility(node: Pick<Node, 'description'>, ability: Ability): boolean {
  const labels = node.description?.engine?.labels;
  if (typeof ability === 'string') return labels?.[ABILITY_LABEL_PREFIX + ability] === 'true';
  return protocolLevelOf(node) >= ability;
}

/** The placement constraint for nodes that announce this name. A constraint cannot compare levels. */
export function abilityConstraint(name: string): string {
  return `engine.labels.${ABILITY_LABEL_PREFIX}${name}==true`;
}

export function deviceAbility(hostPath: string): string {
  return `device.${hostPath.slice('/dev/'.length)}`;
}
