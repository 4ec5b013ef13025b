import { ABILITY_LABEL_PREFIX, type Node } from '../api/index.js';

/** A release's protocol level, or the name of something that depends on the node's set-up. */
export type Ability = number | string;

/** Each release announces a higher level than the one before. */
export const PROTOCOL_LEVEL = 16;

const LEVEL_LABEL = `${ABILITY_LABEL_PREFIX}protocol`;

/** What every swarmd announces beside its level. A constraint cannot compare levels, and stored ones name this. */
export const SWARMD_ABILITY = 'compose';
/** The same. They stand in stored nodes, where users may have constrained their services by them. */
const SWARMD_NAMES = [SWARMD_ABILITY, 'labels', 'run-once', 'folders'];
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
  const names = abilities.flatMap((one) => (typeof one === 'number' ? SWARMD_NAMES : one));
  const labels = Object.fromEntries(names.map((name) => [ABILITY_LABEL_PREFIX + name, 'true']));
  return level === 0 ? labels : { ...labels, [LEVEL_LABEL]: String(level) };
}

/** The level that the node announces; 0 if none. */
export function protocolLevelOf(node: Pick<Node, 'description'>): number {
  return Number(node.description?.engine?.labels[LEVEL_LABEL]) || 0;
}

export function hasAbility(node: Pick<Node, 'description'>, name: string): boolean {
  return node.description?.engine?.labels[ABILITY_LABEL_PREFIX + name] === 'true';
}

/** The placement constraint for nodes that announce this name. A constraint cannot compare levels. */
export function abilityConstraint(name: string): string {
  return `engine.labels.${ABILITY_LABEL_PREFIX}${name}==true`;
}

export function deviceAbility(hostPath: string): string {
  return `device.${hostPath.slice('/dev/'.length)}`;
}
