import type { Deed } from '../../audit/manager/index.js';
import type { Happening } from './timeline.js';

/** The store tells what these have changed, so their entries only supply the author. */
const SEEN_IN_STORE =
  /^((service|node) (create|update|remove)|dashboard (scale|restart|rollback|stop|start|drain|activate))$/;

/** Among the other actions of the audit log are execs, copies and the steps of a deployment. */
const CHANGES =
  /^(?!container|resource|extension).* (create|update|remove|add|set|order|renew|mute|move|assign|forget|prune|enable|disable|cancel|resolve|rebalance|run|dismiss|(stop|start|restart)(-stack)?)$/;

/** The entry of a request that has succeeded; undefined if it changes nothing in the swarm. */
export function commandOf(
  { user, action, object }: Deed,
  startMs: number,
  storeVersion: bigint,
): Happening | undefined {
  const isSeen = SEEN_IN_STORE.test(action);
  if (!isSeen && !CHANGES.test(action)) return undefined;
  const what = `${action === 'restore start' ? 'start of a restore or a restore test of' : action} ${object}`.trim();
  return {
    topic: `command ${user} ${what}`,
    kind: 'command',
    tone: 'note',
    startMs,
    what,
    author: user,
    ...(isSeen && { changedObject: object, storeVersion }),
    ...(/stack|^variables/.test(action) && { stack: object.split(' ')[0] ?? '' }),
  };
}
