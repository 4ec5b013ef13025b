import { NodeRole } from '../../../api/index.js';
import { SINCE_0_11, hasAbility } from '../../../specs/abilities.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import { deployedAs, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';

/**
 * Whether the service gets the settings with which it behaves as under Compose. One that was deployed without them stays
 * so until the user asks, because they replace its tasks.
 */
export function hasComposeDefaults(member: NamedService, site: DeployTarget): boolean {
  const deployed = deployedAs(member, site);
  if (deployed?.spec?.annotations?.labels[DEFAULTS_LABEL] !== undefined) return true;
  return (deployed === undefined || site.wantsNewDefaults === true) && managersHave(SINCE_0_11, site);
}

/** Earlier managers would report a label that they do not know as a mistake, and refuse it from users with a role. */
export function managersHave(ability: number, { nodes }: Pick<DeployTarget, 'nodes'>): boolean {
  const managers = nodes.filter(({ role }) => role === NodeRole.MANAGER);
  return managers.length > 0 && managers.every((node) => hasAbility(node, ability));
}
