import { NodeRole } from '../api/index.js';
import { invalid } from '../base/index.js';
import type { PeerRole } from '../rpc/index.js';

/** Organizational unit in manager certificates, and the TLS server name of managers. */
export const MANAGER_ROLE = 'swarm-manager' satisfies PeerRole;

/** Organizational unit in worker certificates. */
const WORKER_ROLE = 'swarm-worker' satisfies PeerRole;

/** Common name of roots. Also a TLS server name of every manager, used for certificate requests. */
export const CA_ROLE = 'swarm-ca';

/** The role's name in certificates. Throws InvalidArgument for an unknown number. */
export function roleName(role: NodeRole): PeerRole {
  switch (role) {
    case NodeRole.MANAGER:
      return MANAGER_ROLE;
    case NodeRole.WORKER:
      return WORKER_ROLE;
    default:
      throw invalid(`failed to parse api role: ${String(role)}`);
  }
}

/** Parses a role's name in certificates, ignoring case as SwarmKit does; undefined if it is unknown. */
export function parseRoleName(name: string): PeerRole | undefined {
  const lower = name.toLowerCase();
  return lower === MANAGER_ROLE || lower === WORKER_ROLE ? lower : undefined;
}

export function nodeRole(role: PeerRole): NodeRole {
  return role === MANAGER_ROLE ? NodeRole.MANAGER : NodeRole.WORKER;
}
