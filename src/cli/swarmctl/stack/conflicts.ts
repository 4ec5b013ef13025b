import { explainStockLeader } from '../../../api/index.js';
import { argv, Code, commandLine, oneLine, SwarmError } from '../../../base/index.js';
import { CONFLICT_WORDS, conflictAge, conflictsCommandLine } from '../../../client/text/conflicts.js';
import { readStack } from '../../../features/deployments/manager/index.js';
import { listConflicts, resolveConflict, type Conflict } from '../../../features/folders/client/conflicts.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

export interface ConflictFlags {
  readonly take?: readonly string[];
  readonly discard?: readonly string[];
}

const COLUMNS = [
  { title: 'ID', weight: 9, widthMin: 10 },
  { title: 'File', weight: 8 },
  { title: 'Kept Aside', weight: 7 },
  { title: 'State', weight: 4 },
  { title: 'Since', weight: 3 },
  { title: 'Node', weight: 2 },
];

/** Lists the conflicts of a stack, or resolves some. */
export async function conflictsCommand(session: Session, stack: string, flags: ConflictFlags): Promise<void> {
  const { take = [], discard = [] } = flags;
  if (take.some((id) => discard.includes(id)))
    throw new UsageError('stack conflicts: give an ID to --take or to --discard, not both');
  const { conflicts, problems } = await listConflicts(session, stack).catch(explainStockLeader('list conflicts'));
  // A mistyped name must not look like a stack without conflicts.
  if (conflicts.length === 0) await readStack(session, stack);
  session.report.warnOfEach(problems);
  if (take.length + discard.length === 0) return list(session, conflicts);
  const find = (id: string): Conflict => {
    const found = conflicts.find((conflict) => conflict.id === id);
    if (found !== undefined) return found;
    throw new SwarmError(
      Code.NOT_FOUND,
      `stack ${stack} has no conflict ${id}: ${conflictsCommandLine(stack)} lists the IDs`,
    );
  };
  const taken = take.map(find);
  const discarded = discard.map(find);
  for (const conflict of new Set([...taken, ...discarded])) {
    const isTaken = taken.includes(conflict);
    await resolveConflict(session, conflict, !isTaken);
    const { name } = CONFLICT_WORDS[conflict.kept];
    const result = isTaken ? `took ${name}, and kept the file that was there aside` : `discarded ${name}`;
    await session.print(oneLine(`${conflict.path}: ${result}`));
  }
  const services = [...new Set(taken.flatMap(({ folder }) => folder.services))];
  const restart = commandLine([...argv`swarmctl service restart`, ...services]);
  if (services.length > 0)
    await session.report.note(`note: if the services read it only at their start, run ${restart}`);
}

function list(session: Session, conflicts: readonly Conflict[]): Promise<void> {
  if (session.flags.json) {
    const rows = conflicts.map(({ folder: { volume, hostname }, atMs, ...rest }) => ({
      ...rest,
      since: new Date(atMs).toJSON(),
      volume,
      node: hostname,
    }));
    return session.print(renderJson(rows));
  }
  const rows = conflicts.map((one) => [
    one.id,
    oneLine(one.path),
    CONFLICT_WORDS[one.kept].name,
    one.isSettled ? 'settled' : 'open',
    conflictAge(session, one),
    one.folder.hostname,
  ]);
  return session.print(session.table(COLUMNS, rows));
}
