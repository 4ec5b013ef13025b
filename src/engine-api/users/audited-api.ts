import { SOCKET_USER, type AuditLog } from '../../features/audit/manager/index.js';
import type { LocalSwarm } from '../cluster/index.js';
import type { HttpAnswer, IncomingRequest, Router } from '../http/index.js';
import { auditEventOf, isAudited, isRecurring, plainPath, resultIn } from './audit-event.js';

/** The history wants the authors of changes to these also while the log is off. */
const SWARM_OBJECTS = /^\/(services|nodes|secrets|configs|networks|swarm)\//;

type Api = Pick<Router, 'handle'>;

/** Logs the changes and execs that come through `--engine-api`. */
export function auditedApi(api: Api, node: Pick<LocalSwarm, 'store'>, auditLog: () => AuditLog | undefined): Api {
  const logged = async (request: IncomingRequest, audit: AuditLog): Promise<HttpAnswer> => {
    const auditEvent = await auditEventOf(request, SOCKET_USER, node.store());
    const end = isAudited(request) ? audit.begin(auditEvent) : (result: string) => audit.once(auditEvent, result);
    const answer = await api.handle(request);
    end(resultIn(answer));
    return answer;
  };
  return {
    handle: (request) => {
      const audit = auditLog();
      const isWanted = audit !== undefined && (audit.isOn || SWARM_OBJECTS.test(plainPath(request)));
      const isLogged = isWanted && (isAudited(request) || isRecurring(request));
      return isLogged ? logged(request, audit) : api.handle(request);
    },
  };
}
