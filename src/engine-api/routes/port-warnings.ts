import { needsIngress, withoutMesh, type ServiceSpec } from '../../api/index.js';
import type { HttpRequest } from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';

/** Warns about published ports if there is no routing mesh. */
export async function portWarnings(
  context: RouteContext,
  request: HttpRequest,
  spec: ServiceSpec,
): Promise<readonly string[]> {
  if (!needsIngress(spec)) return [];
  const { control, options } = managerCall(context, request);
  // The service is stored anyway: a failed look-up must not look like a refusal.
  const { nodes } = await control.listNodes({}, options).catch(() => ({ nodes: [] }));
  const warning = withoutMesh(spec, nodes, '--publish mode=host');
  return warning === undefined ? [] : [warning];
}
