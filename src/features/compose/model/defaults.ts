import { NodeRole } from '../../../api/index.js';
import { hasAbility, SINCE_0_11 } from '../../../specs/abilities.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import { deployedAs, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';

/**
 * Whether the service gets the Compose defaults: the labels that make its names, ports and start behave as under
 * Compose. A new service gets them if all managers know them. A service that was deployed without them gets them only
 * with `--new-defaults`, because adding them replaces its tasks.
 */
export function hasComposeDefaults(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const deployed = deployedAs(namedService, deployTarget);
  if (deployed?.spec?.annotations?.labels[DEFAULTS_LABEL] !== undefined) return true;
  return (deployed === undefined || deployTarget.wantsNewDefaults === true) && managersHave(SINCE_0_11, deployTarget);
}

/**
 * Whether all managers run at least a certain release, given as a protocol level such as `SINCE_0_13`. Call it before
 * writing a new label into a spec: older managers report an unknown label as a mistake, and refuse it from users who
 * are not admins.
 */
export function managersHave(ability: number, { nodes }: Pick<DeployTarget, 'nodes'>): boolean {
  const managers = nodes.filter(({ role }) => role === NodeRole.MANAGER);
  return managers.length > 0 && managers.every((node) => hasAbility(node, ability));
}
