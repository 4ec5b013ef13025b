import { getOption, hasOption, type DescMethod } from '@bufbuild/protobuf';

import { authorization, Role } from '../api/gen/swarmkit/options/authorization_pb.js';
import { cached, Code, SwarmError } from '../base/index.js';
import { readForwardedCall } from './forwarding.js';
import type { CallContext, PeerIdentity, PeerRole } from './rpc.js';

const ROLE_NAMES: Readonly<Record<Role, PeerRole | undefined>> = {
  [Role.UNSPECIFIED]: undefined,
  [Role.WORKER]: 'swarm-worker',
  [Role.MANAGER]: 'swarm-manager',
};

/** The cluster state on which authorization depends. */
export interface AuthorizationView {
  /** The cluster that this manager belongs to. */
  readonly clusterId: string;
  /** Whether the node was removed and its certificate revoked. */
  isRevoked(nodeId: string): boolean;
}

/** The caller, as identified by its connection. */
export interface Caller {
  /** From a verified client certificate; undefined without one. */
  readonly peer: PeerIdentity | undefined;
  /** Why the presented client certificate is not accepted. */
  readonly certificateProblem?: string;
  readonly remoteAddr: string;
}

/** The caller on whose behalf a handler runs. */
export type AdmittedCaller = Pick<CallContext, 'peer' | 'remoteAddr'>;

/**
 * Admits or refuses a call. Every handler that other machines can reach is behind this check. Only a manager may
 * forward a call on behalf of another caller.
 */
export function admit(
  method: DescMethod,
  caller: Caller,
  headers: ReadonlyMap<string, string>,
  view: AuthorizationView,
): AdmittedCaller | SwarmError {
  const forwarded = readForwardedCall(headers);
  const callerProblem =
    caller.certificateProblem ??
    (forwarded === undefined ? undefined : identityProblem(caller.peer, ['swarm-manager'], view));
  if (callerProblem !== undefined) {
    if (!isInsecure(method)) {
      return denied(method, forwarded === undefined ? callerProblem : `forwarding is refused: ${callerProblem}`);
    }
    return admitAs(method, caller.peer, caller.remoteAddr, view);
  }
  if (forwarded === undefined || caller.peer === undefined) {
    return admitAs(method, caller.peer, caller.remoteAddr, view);
  }
  const peer = forwarded.peer && { ...forwarded.peer, forwardedBy: caller.peer.nodeId };
  return admitAs(method, peer, forwarded.remoteAddr ?? caller.remoteAddr, view);
}

function admitAs(
  method: DescMethod,
  peer: PeerIdentity | undefined,
  remoteAddr: string,
  view: AuthorizationView,
): AdmittedCaller | SwarmError {
  const refused = refusal(method, peer, view);
  if (refused !== undefined) return refused;
  // Insecure methods are open to all, but their handlers do not see an identity that is refused elsewhere.
  const counts = identityProblem(peer, ['swarm-manager', 'swarm-worker'], view) === undefined;
  return { peer: counts ? peer : undefined, remoteAddr };
}

/**
 * Checks the caller's role against the roles that the .proto declares for the method. Returns the refusal, or undefined
 * if the call is allowed. Roles are checked nowhere else.
 */
export function refusal(
  method: DescMethod,
  peer: PeerIdentity | undefined,
  view: AuthorizationView,
): SwarmError | undefined {
  const rule = ruleOf(method);
  if (rule === undefined) return denied(method, 'the method declares no authorization');
  if (rule.insecure) return undefined;
  const problem = identityProblem(peer, rule.roles, view);
  return problem === undefined ? undefined : denied(method, problem);
}

interface Rule {
  readonly insecure: boolean;
  readonly roles: readonly PeerRole[];
}

/** Rules by method: reading an option decodes it each time, which would slow down every call. */
const ruleOf = cached((method: DescMethod): Rule | undefined => {
  if (!hasOption(method, authorization)) return undefined;
  const { insecure, roles } = getOption(method, authorization);
  return { insecure, roles: roles.map((role) => ROLE_NAMES[role]).filter((name) => name !== undefined) };
});

function isInsecure(method: DescMethod): boolean {
  return ruleOf(method)?.insecure === true;
}

function identityProblem(
  peer: PeerIdentity | undefined,
  roles: readonly PeerRole[],
  view: AuthorizationView,
): string | undefined {
  if (peer === undefined) return 'no client certificate was presented';
  if (peer.clusterId !== view.clusterId) {
    return `the certificate belongs to cluster ${JSON.stringify(peer.clusterId)}, not to this one`;
  }
  if (view.isRevoked(peer.nodeId)) return `node ${peer.nodeId} was removed from the cluster`;
  return roles.includes(peer.role) ? undefined : `the role ${peer.role} may not call it`;
}

function denied(method: DescMethod, reason: string): SwarmError {
  return new SwarmError(
    Code.PERMISSION_DENIED,
    `permission denied for ${method.parent.typeName}.${method.name}: ${reason}`,
  );
}

/** The id of the node that makes the call. @throws SwarmError PermissionDenied for a caller without a certificate. */
export function callingNode({ peer }: CallContext): string {
  if (peer !== undefined && peer.nodeId !== '') return peer.nodeId;
  throw new SwarmError(Code.PERMISSION_DENIED, 'the caller has no node certificate');
}
