import type { DescMethod } from '@bufbuild/protobuf';

import { masked, Tunnels, Users, type Annotations, type TunnelMessage } from '../../api/index.js';
import { relay } from '../../base/index.js';
import { mapHandlers, type AnyHandler, type BoundService } from '../../rpc/index.js';
import type { Store } from '../../store/index.js';
import { resultOf, SOCKET_USER, type AuditLog } from './audit-log.js';
import { objectName } from './object-name.js';

/** Every other method is logged, so a new one is too. */
const ONLY_READS = /^(Get(?!UnlockKey)|List|Read|Check|Examine|Explain|Plan|Compare|Watch|Subscribe)/;

/** Fields of requests that name their object, and hold nothing secret. */
const NAMING =
  /^(name|prefix|volumes?|image|reference|(service|node|task|network|secret|config|volume|cluster|resource|extension)Ids?)$/;

interface Subject {
  readonly action: string;
  /** Names or ids. */
  readonly objects: readonly string[];
}

/** Logs the changes and execs of the control socket's clients. */
export function auditedService(bound: BoundService, audit: AuditLog, store: Pick<Store, 'view'>): BoundService {
  return mapHandlers(bound, (handler, method) => {
    if (ONLY_READS.test(method.name)) return handler;
    const logged = withEntry(handler, method, (request) => {
      const { action, objects } = subjectOf(method, request as object);
      const object = store.view((tx) => objects.map((id) => objectName(tx, id)).join(' '));
      return audit.begin({ user: SOCKET_USER, address: '', action, object: masked(object) });
    });
    // Adding the first user switches the log on.
    return (request, context) => (audit.isOn || bound.service === Users ? logged : handler)(request, context);
  });
}

function withEntry(
  handler: AnyHandler,
  { methodKind }: DescMethod,
  begin: (request: unknown) => (result: string) => void,
): AnyHandler {
  const takesStream = methodKind === 'client_streaming' || methodKind === 'bidi_streaming';
  const givesStream = methodKind === 'server_streaming' || methodKind === 'bidi_streaming';
  return (input, context) => {
    let end: ((result: string) => void) | undefined;
    const noted = (request: unknown): unknown => {
      end ??= begin(request);
      return request;
    };
    const call = (): unknown =>
      handler(
        takesStream ? relay({ open: () => input as AsyncIterable<unknown>, pass: noted }) : noted(input),
        context,
      );
    if (givesStream) {
      return relay({
        open: () => call() as AsyncIterable<unknown>,
        pass: (reply) => reply,
        ended: (how) => end?.(typeof how === 'string' ? 'ok' : resultOf(how.error)),
      });
    }
    const reply = Promise.resolve(call());
    reply.then(
      () => end?.('ok'),
      (error: unknown) => end?.(resultOf(error)),
    );
    return reply;
  };
}

function subjectOf(method: DescMethod, request: object): Subject {
  if (method.parent === Tunnels) return tunnelSubject(request as TunnelMessage);
  const [verb, ...noun] = wordsOf(method.name);
  const action = [...(noun.length > 0 ? noun : wordsOf(method.parent.name)), verb].join(' ');
  const { spec = request } = request as { readonly spec?: object };
  const { annotations } = spec as { readonly annotations?: Annotations };
  const names = Object.entries(request).flatMap(([field, value]: [string, unknown]) =>
    NAMING.test(field) ? value : [],
  );
  const objects = names.filter((name): name is string => typeof name === 'string' && name !== '');
  const isDryRun = 'dryRun' in request && request.dryRun === true;
  return {
    action: isDryRun ? `${action} (dry run)` : action,
    objects: objects.length > 0 ? objects : [annotations?.name ?? ''],
  };
}

function tunnelSubject({ part }: TunnelMessage): Subject {
  const start = part.case === 'start' ? part.value : undefined;
  if (start?.kind.case !== 'task') return { action: 'tunnel open', objects: [start?.nodeId ?? ''] };
  const { action, taskId } = start.kind.value;
  return { action: ['task', ...wordsOf(action.case ?? '')].join(' '), objects: [taskId] };
}

function wordsOf(name: string): readonly string[] {
  return name.split(/(?=[A-Z])/).map((word) => word.toLowerCase());
}
