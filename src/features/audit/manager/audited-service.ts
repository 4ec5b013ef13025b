import type { DescMethod } from '@bufbuild/protobuf';

import { Control, Images, masked, type Acceptance } from '../../../api/index.js';
import { Code, isSwarmError, relay } from '../../../base/index.js';
import { mapHandlers, type AnyHandler, type BoundService } from '../../../rpc/index.js';
import type { Store } from '../../../store/index.js';
import { resultOf, SOCKET_USER, TOKENS_READ, type AuditLog, type AuditEvent } from './audit-log.js';
import { objectName } from './object-name.js';
import { detailsOf, isGreeting, isInspection, subjectOf } from './subject.js';

/** Matches the methods that only read. All others are logged, so a new one is logged by default. */
const ONLY_READS = /^(Get(?!UnlockKey)|List|Read|Check|Examine|Explain|Plan|Compare|Watch|Subscribe)/;

/** Whose calls are logged. */
export interface Auditee extends Pick<AuditEvent, 'user' | 'address'> {
  /** Undefined for clients of a socket. */
  readonly role?: string | undefined;
}

type CallResult = { readonly reply?: unknown } | { readonly error: unknown };

const SOCKET: Auditee = { user: SOCKET_USER, address: '' };

/** Logs the changes, execs and refusals of a client of the control socket's services. */
export function auditedService(
  bound: BoundService,
  audit: AuditLog,
  store: Pick<Store, 'view'>,
  { user, address, role }: Auditee = SOCKET,
): BoundService {
  return mapHandlers(bound, (handler, method) => {
    const auditEventOf = (request: unknown): AuditEvent => {
      const { action, objects } = subjectOf(method, request as object);
      const object = store.view((tx) => objects.map((id) => objectName(tx, id)).join(' '));
      return { user, address, action, object: masked(object), about: detailsOf(method, request as object) };
    };
    const ifRefused = (request: unknown) => (outcome: CallResult) => {
      if (!('error' in outcome) || !isSwarmError(outcome.error, Code.PERMISSION_DENIED)) return;
      if (isGreeting(method, request as object)) return;
      audit.refused(auditEventOf(request), outcome.error.message);
    };
    if ((role ?? 'admin') === 'admin' && readsTokens(method)) {
      return (request, context) => {
        audit.once({ user, address, action: TOKENS_READ, object: '' }, 'ok');
        return handler(request, context);
      };
    }
    // The archive of an image follows its offer, which is logged.
    if (role === 'view' || ONLY_READS.test(method.name) || method === Images.method.pushImage) {
      return role === undefined ? handler : withEntry(checked(handler, method), method, ifRefused);
    }
    const inner = role === undefined ? handler : checked(handler, method, () => audit.requireWritten());
    const logged = withEntry(inner, method, (request) => {
      if (isInspection(method, request as object)) return ifRefused(request);
      const end = audit.begin(auditEventOf(request));
      return (outcome) => end(resultIn(outcome));
    });
    // The history needs the authors of changes even while the log is off.
    return (request, context) => (audit.isOn || method.methodKind === 'unary' ? logged : handler)(request, context);
  });
}

function readsTokens(method: DescMethod): boolean {
  return method === Control.method.listClusters || method === Control.method.getCluster;
}

function resultIn(outcome: CallResult): string {
  if ('error' in outcome) return resultOf(outcome.error);
  const answer = (outcome.reply as Partial<Acceptance> | undefined)?.outcome?.case;
  if (answer === 'outdated') return 'failed: the stack has changed since the plan';
  return answer === 'busy' ? 'failed: another deployment runs' : 'ok';
}

function takesStream({ methodKind }: DescMethod): boolean {
  return methodKind === 'client_streaming' || methodKind === 'bidi_streaming';
}

function givesStream({ methodKind }: DescMethod): boolean {
  return methodKind === 'server_streaming' || methodKind === 'bidi_streaming';
}

/** Runs the handler only when the first request has come, and `check` has passed after that. */
function checked(handler: AnyHandler, method: DescMethod, check?: () => Promise<void>): AnyHandler {
  return (input, context) => {
    const call = async (): Promise<unknown> => {
      const requests = takesStream(method) ? await begun(input as AsyncIterable<unknown>) : input;
      await check?.();
      return handler(requests, context);
    };
    if (!givesStream(method)) return call();
    return relay({ open: () => call() as Promise<AsyncIterable<unknown>>, pass: (reply) => reply });
  };
}

/** Waits for the first item, and returns all of them. */
async function begun<T>(items: AsyncIterable<T>): Promise<AsyncIterable<T>> {
  const rest = items[Symbol.asyncIterator]();
  const first = await rest.next();
  return (async function* () {
    if (first.done === true) return;
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => rest };
  })();
}

function withEntry(
  handler: AnyHandler,
  method: DescMethod,
  begin: (request: unknown) => (outcome: CallResult) => void,
): AnyHandler {
  return (input, context) => {
    let end: ((outcome: CallResult) => void) | undefined;
    const noted = (request: unknown): unknown => {
      end ??= begin(request);
      return request;
    };
    const call = (): unknown =>
      handler(
        takesStream(method) ? relay({ open: () => input as AsyncIterable<unknown>, pass: noted }) : noted(input),
        context,
      );
    if (givesStream(method)) {
      return relay({
        open: () => call() as AsyncIterable<unknown>,
        pass: (reply) => reply,
        ended: (how) => end?.(typeof how === 'string' ? {} : how),
      });
    }
    const answer = Promise.resolve(call());
    const logged = answer.then(
      (reply) => end?.({ reply }),
      (error: unknown) => end?.({ error }),
    );
    return logged.then(() => answer);
  };
}
