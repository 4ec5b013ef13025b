import { stackOf, type Service, type ServiceSpec } from '../../../../api/index.js';
import { isSwarmError } from '../../../../base/index.js';
import { readStack, readVolumeFacts, rollbackTarget } from './read-stacks.js';
import type { ControlAccess } from '../../../automation/manager/index.js';
import { checkRollback } from './rollback-checks.js';
import { PREVIOUS, requestedRollback } from './stack-requests.js';
import { rollbackChanges } from './stack-rollback.js';

/**
 * The warnings of the rollback that an update asks for by its label. Call it before the update: the Control service's
 * answer has no space for them.
 */
export async function rollbackWarnings(
  access: ControlAccess,
  spec: ServiceSpec,
  before: Service,
): Promise<readonly string[]> {
  const toRevision = requestedRollback(spec, before);
  const name = stackOf(spec);
  if (toRevision === undefined || name === undefined) return [];
  try {
    const stack = await readStack(access, name);
    const target = rollbackTarget(stack, toRevision === PREVIOUS ? undefined : Number(toRevision));
    const plan = rollbackChanges(target, stack.services);
    return checkRollback(plan, await readVolumeFacts(access, plan)).switches;
  } catch (error) {
    // The update gives the reason in its own words.
    if (isSwarmError(error)) return [];
    throw error;
  }
}
