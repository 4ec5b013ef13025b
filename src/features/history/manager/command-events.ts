// Turns the users' requests that the audit log records into events of the timeline. An action is the kind of a request,
// written as a noun and a verb, such as `service update`.

import { listOf } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { AuditEvent } from '../../audit/manager/index.js';
import { stackOfVolumes } from './subjects.js';
import type { TimelineEvent } from './timeline.js';

/** The action of a request that removes a service. */
export const SERVICE_REMOVAL = 'service remove';

/**
 * The actions that remove a service or a node. A removed object gets no new version in the store, so the command that
 * caused its removal is found by these actions instead.
 */
export const REMOVALS: readonly string[] = [SERVICE_REMOVAL, 'node remove'];

/**
 * The actions whose effect gets its own entry from the change in the store. Their entries are not listed, and only tell
 * who has made that change.
 */
const SEEN_IN_STORE = actions({
  service: ['create', 'update', 'remove'],
  node: ['create', 'update', 'remove'],
  dashboard: ['scale', 'restart', 'rollback', 'stop', 'start', 'drain', 'activate'],
});

/** The actions for which the request's `object` is the name of a stack. */
const ON_STACKS = actions({ dashboard: ['stop-stack', 'start-stack', 'restart-stack'] });

/**
 * The actions that are listed in the timeline. Others, such as execs, copies of files and the steps of a deployment,
 * appear only in the audit log.
 */
const LISTED = actions({
  alert: ['set', 'remove'],
  alerts: ['mute'],
  certificate: ['add', 'order', 'renew', 'remove'],
  cluster: ['update'],
  config: ['create', 'update', 'remove'],
  conflict: ['resolve'],
  dashboard: ['run', 'rebalance', 'dismiss', 'link create'],
  data: ['move', 'assign', 'forget', 'prune'],
  explain: ['rebalance'],
  handback: ['finish'],
  image: ['prune'],
  login: ['set', 'remove'],
  logs: ['remove'],
  network: ['create', 'remove', 'prune'],
  node: ['prune'],
  plugin: ['create', 'set', 'enable', 'disable', 'remove'],
  proxy: ['enable', 'disable'],
  repository: ['set', 'remove'],
  restore: ['start', 'cancel'],
  secret: ['create', 'update', 'remove'],
  stack: ['stop', 'start', 'restart', 'data remove'],
  swarm: ['update'],
  task: ['remove'],
  user: ['add', 'update', 'renew', 'remove'],
  variables: ['update'],
  volume: ['create', 'update', 'remove', 'prune'],
}).union(ON_STACKS);

/** The texts for the actions whose names would tell users little. */
const WORDS = new Map([
  ['restore start', (volumes: string) => `start of a restore or a restore test of ${volumes}`],
  ['handback finish', (stack: string) => `${stack} was handed back to Compose`],
]);

/**
 * The limit on the variables that an entry names. A longer list would exceed the length of an entry's text, and be cut
 * in the middle of a name.
 */
const VARIABLES_NAMED_MAX = 10;

/**
 * Makes the event for a user's request, which the caller adds to the timeline if the request succeeds. Undefined for an
 * action that the timeline does not record.
 * @param storeVersion the store's version when the request began.
 */
export function commandEvent(
  tx: ReadTransaction,
  request: AuditEvent,
  startMs: number,
  storeVersion: bigint,
): TimelineEvent | undefined {
  const { user, action, object } = request;
  const isSeenInStore = SEEN_IN_STORE.has(action);
  if (!isSeenInStore && !LISTED.has(action)) return undefined;
  const what = (WORDS.get(action)?.(object) ?? `${action} ${object}`).trim();
  return {
    topic: `command ${user} ${what}`,
    kind: 'command',
    tone: 'note',
    startMs,
    what,
    why: changedVariables(request),
    action,
    author: user,
    stack: ON_STACKS.has(action) ? object : (request.about?.stack ?? stackOfVolumes(tx, request.about?.volumes ?? [])),
    ...(isSeenInStore && { changedObject: object, storeVersion }),
  };
}

function changedVariables({ about }: AuditEvent): string {
  const { set = [], removed = [] } = about?.variables ?? {};
  const parts = [
    set.length > 0 && `set ${listOf(set, VARIABLES_NAMED_MAX)}`,
    removed.length > 0 && `removed ${listOf(removed, VARIABLES_NAMED_MAX)}`,
  ];
  return parts.filter(Boolean).join('; ');
}

function actions(verbsByNoun: Readonly<Record<string, readonly string[]>>): ReadonlySet<string> {
  return new Set(Object.entries(verbsByNoun).flatMap(([noun, verbs]) => verbs.map((verb) => `${noun} ${verb}`)));
}
