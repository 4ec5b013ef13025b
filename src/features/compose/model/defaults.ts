import { NodeRole } from '../../../api/index.js';
import { hasAbility, SINCE_0_11 } from '../../../specs/abilities.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import { deployedAs, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';

/**
 * Whether the service gets the settings that make it behave as under Compose. One that was deployed without them gets
 * them only with `--new-defaults`, because they replace its tasks.
 */
export function hasComposeDefaults(member: NamedService, deployTarget: DeployTarget): boolean {
  const deployed = deployedAs(member, deployTarget);
  if (deployed?.spec?.annotations?.labels[DEFAULTS_LABEL] !== undefined) return true;
  return (deployed === undefined || deployTarget.wantsNewDefaults === true) && managersHave(SINCE_0_11, deployTarget);
}

/**
 * Whether all managers have an ability. Ask before writing a new label: older managers report an unknown label as a
 * mistake, and refuse it from users with a role.
 */
export function managersHave(ability: number, { nodes }: Pick<DeployTarget, 'nodes'>): boolean {
  const managers = nodes.filter(({ role }) => role === NodeRole.MANAGER);
  return managers.length > 0 && managers.every((node) => hasAbility(node, ability));
}
