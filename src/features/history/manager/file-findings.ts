import type { Finding } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';
import type { HistoryFile } from './history-file.js';

export interface FileFailure {
  readonly why: string;
  readonly sinceMs: number;
}

/** What is wrong with this manager's file. */
export function fileFindings(
  manager: { readonly nodeId: string; readonly subject: string },
  damage: HistoryFile['damage'],
  failure: FileFailure | undefined,
): readonly Finding[] {
  const common = { id: `history:${manager.nodeId}`, severity: 'warning', ...manager } as const;
  if (failure !== undefined) {
    const what = `manager ${manager.subject} cannot keep its history`;
    const fix = remedy('free its disk, or remove that file and restart swarmd');
    return [{ ...common, code: 'history-unwritten', what, ...failure, ...fix }];
  }
  if (damage === undefined) return [];
  return [
    {
      ...common,
      code: 'history-damaged',
      what: `the history of manager ${manager.subject} was damaged`,
      why: `${damage.reason}; it has begun a new file, and copies what other managers have`,
      ...remedy(`check its disk, and delete ${damage.asidePath}`),
      sinceMs: damage.atMs,
      event: String(damage.atMs),
    },
  ];
}
