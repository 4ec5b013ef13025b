import { NodeRole } from '../../../api/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import { deployedAs, type DeployTarget } from './placement.js';
import type { NamedService } from './project.js';

/**
 * Whether the service gets the Compose defaults: the labels that make its names, ports and start behave as under
 * Compose. A new service gets them unless a manager is stock. A service that was deployed without them gets them only
 * with `--new-defaults`, because adding them replaces its tasks.
 */
export function hasComposeDefaults(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const deployed = deployedAs(namedService, deployTarget);
  if (deployed?.spec?.annotations?.labels[DEFAULTS_LABEL] !== undefined) return true;
  return (deployed === undefined || deployTarget.wantsNewDefaults === true) && managersRunSwarmd(deployTarget);
}

/**
 * Whether no manager runs stock Docker. Call it before writing a label into a spec that only our managers act on: any
 * manager may become the leader.
 */
export function managersRunSwarmd({ nodes }: Pick<DeployTarget, 'nodes'>): boolean {
  const managers = nodes.filter(({ role }) => role === NodeRole.MANAGER);
  return managers.length > 0 && managers.every(runsSwarmd);
}
