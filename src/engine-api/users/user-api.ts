import { errorText } from '../../base/index.js';
import type { AuditEvent } from '../../features/audit/manager/index.js';
import type { ManagerUsers, Pass } from '../../features/users/manager/index.js';
import {
  ApiError,
  jsonResponse,
  renderError,
  Router,
  type HttpAnswer,
  type IncomingRequest,
  type RouterOptions,
} from '../http/index.js';
import type { EventLog, RouteContext } from '../routes/index.js';
import { auditEventOf, isAudited, isRecurring, plainPath, refusalIn, resultIn } from './audit-event.js';
import { limitedRoutes } from './limited-routes.js';

interface Deps {
  readonly context: RouteContext;
  readonly events: EventLog;
  /** The whole Engine API, which admins get. */
  readonly router: Pick<Router, 'handle'>;
  /** Undefined unless a manager runs here. */
  readonly users: () => Pick<ManagerUsers, 'passes' | 'audit'> | undefined;
}

/** The Engine API for users, who are known by their certificates. */
export class UserApi {
  readonly #options: RouterOptions;
  readonly #deps: Deps;
  readonly #routers = new WeakMap<Pass, Router>();

  constructor(options: RouterOptions, deps: Deps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Never throws. */
  async handle(request: IncomingRequest): Promise<HttpAnswer> {
    try {
      // The docker CLI would not show why a ping was refused.
      const isPing = request.peer?.certificate !== undefined && plainPath(request) === '/_ping';
      return await (isPing ? this.#deps.router.handle(request) : this.#answer(request));
    } catch (error) {
      const answer = jsonResponse(renderError(error).status, { message: errorText(error) });
      return {
        ...answer,
        headers: { ...answer.headers, 'Api-Version': this.#options.apiVersion, Connection: 'close' },
      };
    }
  }

  async #answer(request: IncomingRequest): Promise<HttpAnswer> {
    const { peer } = request;
    const users = this.#deps.users();
    if (users === undefined) throw new ApiError('unavailable', 'this node is not a manager now: use another one');
    if (peer?.certificate === undefined) throw new ApiError('forbidden', noCertificate(peer?.isExpired === true));
    const { name, fingerprint } = peer.certificate;
    const auditEvent = (): Promise<AuditEvent> => auditEventOf(request, name, this.#deps.context.node.store());
    let pass: Pass;
    try {
      pass = users.passes.admit(name, fingerprint);
    } catch (error) {
      users.audit.refused(await auditEvent(), errorText(error));
      throw error;
    }
    peer.closeWith(pass.signal);
    const router = this.#routerOf(pass);
    const isLogged = pass.user.role !== 'view' && isAudited(request);
    const end = isLogged ? await users.audit.beginOrRefuse(await auditEvent()) : undefined;
    const answer = await router.handle({ ...request, pass });
    const refusal = refusalIn(answer);
    if (end !== undefined) end(resultIn(answer));
    else if (refusal !== undefined) users.audit.refused(await auditEvent(), refusal);
    else if (isRecurring(request)) users.audit.once(await auditEvent(), resultIn(answer));
    return answer;
  }

  #routerOf(pass: Pass): Pick<Router, 'handle'> {
    const { context, events, router: whole } = this.#deps;
    if (pass.user.role === 'admin') return whole;
    let router = this.#routers.get(pass);
    if (router === undefined) {
      router = new Router(this.#options, { log: context.log, routes: limitedRoutes(context, events, pass) });
      this.#routers.set(pass, router);
    }
    return router;
  }
}

function noCertificate(isExpired: boolean): string {
  return isExpired
    ? 'the certificate has expired; an admin can run: swarmctl user renew NAME --out DIRECTORY'
    : 'this port needs the certificate of a user of this swarm: set DOCKER_TLS_VERIFY=1, and DOCKER_CERT_PATH to the directory that swarmctl user add has written';
}
