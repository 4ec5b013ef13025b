import type { Clock } from '../../base/index.js';
import type { HistoryFile } from '../../features/history/manager/index.js';
import { FileThread } from './file-thread.js';

/** A manager's `SqliteHistoryFile`, in a thread of its own. The thread stays, because a manager uses it every second. */
export function historyInThread(path: string, clock: Clock): HistoryFile {
  const thread = new FileThread<HistoryFile>({ kind: 'history', path, isNeededSoon: () => true }, clock);
  return {
    damage: thread.method('damage'),
    put: thread.method('put'),
    withPrefixes: thread.method('withPrefixes'),
    after: thread.method('after'),
    changes: thread.method('changes'),
    expire: thread.method('expire'),
    evict: thread.method('evict'),
    note: thread.method('note'),
    setNote: thread.method('setNote'),
    close: () => thread.close(),
  };
}
