import type { DescMethod } from '@bufbuild/protobuf';

import { Tunnels, Users, type Annotations, type TunnelMessage } from '../../api/index.js';
import { relay } from '../../base/index.js';
import { mapHandlers, type AnyHandler, type BoundService } from '../../rpc/index.js';
import type { Store } from '../../store/index.js';
import { resultOf, SOCKET_USER, type AuditLog, type Deed } from './audit-log.js';
import { objectName } from './object-name.js';

/** Every other method is logged, so a new one is too. */
const ONLY_READS = /^(Get(?!UnlockKey)|List|Read|Check|Examine|Explain|Plan|Compare|Watch|Subscribe)/;

/** Fields of requests that name their object, and hold nothing secret. */
const NAMING =
  /^(name|prefix|volume|image|reference|(service|node|task|network|secret|config|volume|cluster|resource|extension)Ids?)$/;

type Subject = Pick<Deed, 'action' | 'object'>;

/** Logs the changes and execs of the control socket's clients. */
export function auditedService(bound: BoundService, audit: AuditLog, store: Pick<Store, 'view'>): BoundService {
  return mapHandlers(bound, (handler, method) => {
    if (ONLY_READS.test(method.name)) return handler;
    const logged = withEntry(handler, method, (request) => {
      const { action, object } = subjectOf(method, request as object);
      return audit.begin({
        user: SOCKET_USER,
        address: '',
        action,
        object: store.view((tx) => objectName(tx, object)),
      });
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
  return {
    action,
    object: names.find((name): name is string => typeof name === 'string' && name !== '') ?? annotations?.name ?? '',
  };
}

function tunnelSubject({ part }: TunnelMessage): Subject {
  const start = part.case === 'start' ? part.value : undefined;
  if (start?.kind.case !== 'task') return { action: 'tunnel open', object: start?.nodeId ?? '' };
  const { action, taskId } = start.kind.value;
  return { action: ['task', ...wordsOf(action.case ?? '')].join(' '), object: taskId };
}

function wordsOf(name: string): readonly string[] {
  return name.split(/(?=[A-Z])/).map((word) => word.toLowerCase());
}
