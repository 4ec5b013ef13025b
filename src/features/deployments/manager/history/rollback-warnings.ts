import { stackOf, type Service, type ServiceSpec } from '../../../../api/index.js';
import { isSwarmError } from '../../../../base/index.js';
import { readStack, readVolumeFacts, rollbackTarget } from './read-stacks.js';
import type { ControlAccess } from '../../../automation/manager/index.js';
import { checkRollback } from './rollback-checks.js';
import { PREVIOUS, requestedRollback } from './stack-requests.js';
import { rollbackChanges } from './stack-rollback.js';

/**
 * If a service update has the label that asks for a rollback of the stack, returns that rollback's warnings about
 * volumes. Clients call this before the update, because the Control service's response has no field for warnings.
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
    // Ignore the error: if the rollback is impossible, the update itself is refused and says why.
    if (isSwarmError(error)) return [];
    throw error;
  }
}
