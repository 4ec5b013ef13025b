import { NodeRole, type ServiceSpec } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { authObstacle, authSecretName } from '../model/basic-auth.js';
import { AUTH_LABEL } from '../model/labels.js';

/**
 * Throws if a spec has the auth label and the leader is too old for it. Call it before sending the specs, because such
 * a leader would accept the label, and serve the site without a password.
 */
export async function checkLeaderKnowsAuth(
  { control, call }: Pick<Connection, 'control' | 'call'>,
  ...specs: readonly (ServiceSpec | undefined)[]
): Promise<void> {
  if (specs.every((spec) => authSecretName(spec) === '')) return;
  const { nodes } = await control.listNodes({ filters: { roles: [NodeRole.MANAGER] } }, call);
  const obstacle = authObstacle(nodes.filter(({ managerStatus }) => managerStatus?.leader));
  if (obstacle !== undefined) throw refusal(`label ${AUTH_LABEL}: ${obstacle}`);
}
