import { ABILITY_LABEL_PREFIX, type Node } from '../api/index.js';

/** What every agent announces: its program knows the labels of this release, also when it leads. */
export const LABELS_ABILITY = 'labels';
/** What every agent after 0.9.0 announces: its program knows the label `com.swarmkit.restart`. */
export const RUN_ONCE_ABILITY = 'run-once';
/** Every agent announces these from that release on, so each stands for all that the release has added. */
export const SINCE_0_11 = 'compose';
export const SINCE_0_12 = 'folders';
export const SINCE_0_13 = 'adoption';
/** What tasks with hooks need. It has its own name because users see it in placement constraints. */
export const HOOKS_ABILITY = 'hooks';
/** What every agent announces that runs tasks on a Docker Engine. */
export const CONTAINERS_ABILITY = 'containers';
/** What a node announces whose agent starts a one-off command only when its client has attached. */
export const ONE_OFF_ABILITY = 'one-offs';
export const GPUS_ABILITY = 'gpus';
export const PRIVILEGED_ABILITY = 'privileged';

/** The engine labels that announce the abilities. */
export function abilityLabels(abilities: readonly string[]): Record<string, string> {
  return Object.fromEntries(abilities.map((ability) => [ABILITY_LABEL_PREFIX + ability, 'true']));
}

export function hasAbility(node: Pick<Node, 'description'>, ability: string): boolean {
  return node.description?.engine?.labels[ABILITY_LABEL_PREFIX + ability] === 'true';
}

export function deviceAbility(hostPath: string): string {
  return `device.${hostPath.slice('/dev/'.length)}`;
}
