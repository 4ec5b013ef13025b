// Turns the requests that the audit log hears of into events of the timeline. An action is a noun and a verb.

import { listOf } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { AuditEvent } from '../../audit/manager/index.js';
import { stackOfVolumes } from './subjects.js';
import type { TimelineEvent } from './timeline.js';

export const SERVICE_REMOVAL = 'service remove';

/** The actions that remove a service or node. The change that one makes has no version by which to find it. */
export const REMOVALS: readonly string[] = [SERVICE_REMOVAL, 'node remove'];

/** The store shows what these actions have changed, so their entries only supply the author of that change. */
const SEEN_IN_STORE = actions({
  service: ['create', 'update', 'remove'],
  node: ['create', 'update', 'remove'],
  dashboard: ['scale', 'restart', 'rollback', 'stop', 'start', 'drain', 'activate'],
});

/** The object of these actions is the name of a stack. */
const ON_STACKS = actions({ dashboard: ['stop-stack', 'start-stack', 'restart-stack'] });

/** The actions that are listed as entries. The audit log also has execs, copies and the steps of a deployment. */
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

/** Words for the actions whose own names would mean little. */
const WORDS = new Map([
  ['restore start', (volumes: string) => `start of a restore or a restore test of ${volumes}`],
  ['handback finish', (stack: string) => `${stack} was handed back to Compose`],
]);

/** The number of variables that an entry names. A longer list would be cut in the middle of a name. */
const VARIABLES_NAMED_MAX = 10;

/**
 * The event of a request, to be added if that succeeds. Undefined if it changes nothing in the swarm.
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
