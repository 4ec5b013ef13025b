import { Code, isSwarmError, SwarmError } from '../base/index.js';
import type { IncomingRequest } from '../engine-api/index.js';
import { resultOf, type AuditEvent } from '../features/audit/manager/index.js';
import {
  guardedControl,
  guardedLogs,
  guardedSearches,
  needsRole,
  type Guard,
  type ManagerUsers,
} from '../features/users/manager/index.js';
import type { LoginSession } from './access.js';
import { callOf } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { Action } from './model/details.js';
import { ACTION_RIGHTS, hasRight, type Right } from './model/roles.js';

export type DashboardUsers = Pick<ManagerUsers, 'audit' | 'guard' | 'nameOf'>;

export interface RequestContext {
  readonly request: IncomingRequest;
  readonly session: LoginSession;
  /** Undefined in swarmctl, whose calls the control socket audits. */
  readonly users: DashboardUsers | undefined;
}

/** @throws SwarmError PermissionDenied, which is audited. */
export function checkRoute(requestContext: RequestContext, right: Right): void {
  const { request, session, users } = requestContext;
  if (hasRight(session.role, right)) return;
  const refusal = lackOf(session, right);
  users?.audit.refused(auditEventOf(requestContext, request.path.slice(1), ''), refusal.message);
  throw refusal;
}

/** Returns the manager through which the session may plan or perform the action. */
export async function allowAction(
  requestContext: RequestContext,
  action: Action,
  manager: MaskedManager,
): Promise<MaskedManager> {
  const right = ACTION_RIGHTS[action.kind];
  const call = callOf(requestContext.request);
  if (!hasRight(requestContext.session.role, right)) throw lackOf(requestContext.session, right);
  const guard = guardOf(requestContext);
  if (guard === undefined) return manager;
  if ('service' in action) await guard.allowService(action.service, call);
  if ('stack' in action) guard.allowStack(action.stack);
  const changes = Object.fromEntries(
    Object.entries(guardedControl(guard)).filter(([name]) => !/^(get|list)/.test(name)),
  );
  return {
    ...manager,
    unmasked: (work) => manager.unmasked((real) => work({ ...real, control: { ...real.control, ...changes } })),
  };
}

/** Returns the manager through which the session reads logs. */
export function withOwnLogs(requestContext: RequestContext, manager: MaskedManager): MaskedManager {
  const guard = guardOf(requestContext);
  if (guard === undefined) return manager;
  return { ...manager, logs: guardedLogs(manager.logs, guard), storedLogs: guardedSearches(manager.storedLogs, guard) };
}

/** Opens a terminal if the task is within the session's rights. The route must ask for the right `exec`. */
export function inTask<T>(requestContext: RequestContext, taskId: string, open: () => Promise<T>): Promise<T> {
  return audited(requestContext, 'exec', taskId, async () => {
    await guardOf(requestContext)?.allowTask(taskId, callOf(requestContext.request));
    return open();
  });
}

export async function audited<T>(
  requestContext: RequestContext,
  action: string,
  object: string,
  work: () => Promise<T>,
): Promise<T> {
  const audit = requestContext.users?.audit;
  const auditEvent = auditEventOf(requestContext, action, object);
  const end =
    requestContext.session.pass === undefined ? audit?.begin(auditEvent) : await audit?.beginOrRefuse(auditEvent);
  try {
    const result = await work();
    end?.('ok');
    return result;
  } catch (error) {
    end?.(resultOf(error));
    throw error;
  }
}

/** For the `catch` of a request that changes nothing. */
export function auditRefusal(
  requestContext: RequestContext,
  action: string,
  object: string,
): (error: unknown) => never {
  return (error) => {
    if (isSwarmError(error, Code.PERMISSION_DENIED))
      requestContext.users?.audit.refused(auditEventOf(requestContext, action, object), error.message);
    throw error;
  };
}

function guardOf({ session: { role, pass }, users }: RequestContext): Guard | undefined {
  if (role !== 'deploy') return undefined;
  if (pass !== undefined && users !== undefined) return users.guard(pass);
  throw new SwarmError(Code.PERMISSION_DENIED, 'the role deploy needs a user: swarmctl user add');
}

function auditEventOf({ request, session, users }: RequestContext, action: string, object: string): AuditEvent {
  const user = session.pass === undefined ? `link:${session.name}` : session.name;
  return {
    user,
    address: request.peer?.address ?? '',
    action: `dashboard ${action}`,
    object: users?.nameOf(object) ?? object,
  };
}

function lackOf({ name, pass }: LoginSession, right: Right): SwarmError {
  if (pass !== undefined) return needsRole(pass.user, 'this', hasRight('deploy', right) ? 'deploy' : 'admin');
  const lack =
    right === 'exec'
      ? 'has no terminal: that needs a link with --role admin'
      : 'has read-only access: changes need a link with --role operate';
  return new SwarmError(Code.PERMISSION_DENIED, `${name} ${lack}`);
}
