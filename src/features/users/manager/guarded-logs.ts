// The role view reads the logs of all stacks, and the role deploy only those of its own.
import {
  create,
  createdMs,
  LogPageSchema,
  stackOf,
  type Annotations,
  type LogMessage,
  type Logs,
  type StoredLogs,
} from '../../../api/index.js';
import { ignoreMissing, relay } from '../../../base/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { usesSwarmKeys } from '../../backups/model/index.js';
import { PREVIEW_KIND, previews } from '../../previews/model/records.js';
import { granted } from '../model/index.js';
import type { Guard } from './guard.js';
import { factsIn, isOwn, isOwnName, ownerOf, type Requester } from './ownership.js';
import { needsRole, notGranted, refusal } from './refusal.js';

type LiveLogs = RpcClient<typeof Logs>;
type Searches = Pick<RpcClient<typeof StoredLogs>, 'searchLogs'>;
type Selector = NonNullable<Parameters<LiveLogs['subscribeLogs']>[0]['selector']>;

/**
 * Refuses a request that names a service or task whose log the user may not read, and filters the lines of all others.
 * The attributes of other stacks' lines are dropped, because log drivers put variables there.
 */
export function guardedLogs(logs: LiveLogs, guard: Guard): LiveLogs {
  return {
    subscribeLogs: (request, options) => {
      // A service may be removed while its lines are in transit, so each is judged only until it has passed.
      const readable = new Set<string>();
      const isShown = ({ context }: LogMessage): boolean => {
        const id = context?.serviceId ?? '';
        if (!readable.has(id) && mayReadNow(guard, id)) readable.add(id);
        return readable.has(id);
      };
      const withOwnAttributes = (line: LogMessage): LogMessage =>
        line.attrs.length === 0 || guard.ownsService(line.context?.serviceId ?? '') ? line : { ...line, attrs: [] };
      return relay({
        open: async () => {
          for (const id of await readableAmong(request.selector ?? {}, guard, options)) readable.add(id);
          return logs.subscribeLogs(request, options);
        },
        pass: (reply) => ({ ...reply, messages: reply.messages.filter(isShown).map(withOwnAttributes) }),
      });
    },
  };
}

/**
 * Limits a search of the role deploy to its stacks. Searches need no other filter, because nodes store no line of a job
 * that has the swarm's keys.
 */
export function guardedSearches({ searchLogs }: Searches, guard: Guard): Searches {
  if (guard.user.role !== 'deploy') return { searchLogs };
  return {
    async *searchLogs(search, options) {
      const { stack = '', services = [] } = search;
      if (stack !== '') guard.allowStack(stack);
      const stacks = new Set(stack === '' ? [] : [stack]);
      await guard.allow(
        (requester) => services.forEach((name) => stacks.add(ownStackOfName(requester, name))),
        options,
      );
      const startMs = guard.swarm.store.view((tx) => startOfPreviews(tx, guard, stacks));
      const sinceMs = startMs > (search.sinceMs ?? 0) ? startMs : search.sinceMs;
      if (startMs === Infinity || startMs > (search.untilMs ?? Infinity)) yield create(LogPageSchema);
      else yield* searchLogs({ ...search, sinceMs, onlyStacks: [...stacks] }, options);
    },
  };
}

/** Jobs that read the swarm's repository are hidden from view too, because they print the snapshots of all stacks. */
function mayRead(requester: Requester, serviceId: string): boolean {
  const { user, facts } = requester;
  const spec = facts.get('service', serviceId)?.spec;
  if (spec === undefined) return serviceId === '' && user.role === 'view';
  if (usesSwarmKeys(spec.task)) return isOwn(user, ownerOf(facts, spec.annotations));
  return user.role === 'view' || granted(user, 'stacks').includes(stackOfService(requester, spec.annotations) ?? '');
}

function mayReadNow({ user, swarm }: Guard, serviceId: string): boolean {
  return swarm.store.view((tx) => mayRead({ user, facts: factsIn(tx) }, serviceId));
}

/** The selected services whose logs the user may read. The role deploy is refused if one is in another stack. */
async function readableAmong(selector: Selector, guard: Guard, call: CallOptions): Promise<readonly string[]> {
  const { serviceIds = [], taskIds = [] } = selector;
  if (guard.user.role !== 'deploy') return serviceIds.filter((id) => mayReadNow(guard, id));
  const { store, control } = guard.swarm;
  const ids = new Set(serviceIds);
  for (const taskId of taskIds) {
    const stored = store.view((tx) => tx.get('task', taskId));
    const task = stored ?? (await control.getTask({ taskId }, call).catch(ignoreMissing))?.task;
    if (task !== undefined) ids.add(task.serviceId);
  }
  let readable: readonly string[] = [];
  await guard.allow((requester) => {
    for (const id of ids) {
      const annotations = requester.facts.get('service', id)?.spec?.annotations;
      if (annotations !== undefined) ownStackOf(requester, annotations);
    }
    readable = [...ids].filter((id) => mayRead(requester, id));
  }, call);
  return readable;
}

function stackOfService({ facts }: Requester, annotations: Annotations | undefined): string | undefined {
  return stackOf({ annotations: ownerOf(facts, annotations) });
}

/** The stack of a service. Throws unless it is one of the user's. */
function ownStackOf(requester: Requester, annotations: Annotations): string {
  const { user } = requester;
  const stack = stackOfService(requester, annotations);
  if (stack === undefined) throw needsRole(user, `the log of ${annotations.name}, which is in no stack,`, 'admin');
  if (!granted(user, 'stacks').includes(stack))
    throw refusal(user, `the log of ${annotations.name}: ${notGranted(user, 'stacks', stack)}`);
  return stack;
}

/** The same for a name, which may be that of a removed service. */
function ownStackOfName(requester: Requester, name: string): string {
  const { user, facts } = requester;
  const annotations = facts.named('service', name)?.spec?.annotations;
  if (annotations?.name === name) return ownStackOf(requester, annotations);
  const stack = granted(user, 'stacks').find((each) => name.startsWith(`${each}_`));
  if (stack === undefined || !isOwnName(requester, name))
    throw refusal(user, `the log of ${name}: that is no service of ${granted(user, 'stacks').join(', ') || 'its own'}`);
  return stack;
}

/**
 * The time before which the user may read no line of these stacks, because an ordinary stack may have had a preview's
 * name. Infinity if one of them is not a preview yet.
 */
function startOfPreviews(tx: ReadTransaction, { user }: Guard, stacks: ReadonlySet<string>): number {
  const starts = new Map(
    tx.find('resource', by.resourceKind(PREVIEW_KIND)).map((one) => [previews.recordIn(one)?.stack, createdMs(one)]),
  );
  const onlyAsPreviews = [...stacks].filter((stack) => user.grant?.stacks.includes(stack) !== true);
  return Math.max(0, ...onlyAsPreviews.map((stack) => starts.get(stack) ?? Infinity));
}
