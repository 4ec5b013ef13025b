import { explainOlderLeader, timestampFromMs } from '../../../api/index.js';
import { argv, Code, commandLine, errorText, isSwarmError, oneLine, SwarmError } from '../../../base/index.js';
import { readStack } from '../../../features/deployments/manager/index.js';
import { listConflicts, resolveConflict, type Conflict } from '../../../features/folders/client/conflicts.js';
import { ago } from '../render/human.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

export interface ConflictFlags {
  readonly take?: readonly string[];
  readonly discard?: readonly string[];
}

/** By the version that is not in use. */
const WORDS = {
  service: {
    name: "the service's version",
    happened: "was replaced by the project's version",
    cause: 'although its content came from a service',
    take: "to restore the service's version",
  },
  project: {
    name: "the project's version",
    happened: 'was not updated',
    cause: 'because its content comes from a service',
    take: "to take the project's version",
  },
  deletion: {
    name: "the project's deletion",
    happened: 'was not removed',
    cause: 'because its content comes from a service',
    take: 'to remove it',
  },
} as const;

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
  const { conflicts, problems } = await listConflicts(session, stack).catch(explainOlderLeader('list conflicts'));
  // A mistyped name must not look like a stack without conflicts.
  if (conflicts.length === 0) await readStack(session, stack);
  await session.notes(problems, 'warning: ');
  if (take.length + discard.length === 0) return list(session, conflicts);
  const find = (id: string): Conflict => {
    const found = conflicts.find((conflict) => conflict.id === id);
    if (found !== undefined) return found;
    throw new SwarmError(Code.NOT_FOUND, `stack ${stack} has no conflict ${id}: ${command(stack)} lists the IDs`);
  };
  const [taken, discarded] = [take.map(find), discard.map(find)];
  for (const conflict of new Set([...taken, ...discarded])) {
    const isTaken = taken.includes(conflict);
    await resolveConflict(session, conflict, !isTaken);
    const { name } = WORDS[conflict.kept];
    const result = isTaken ? `took ${name}, and kept the file that was there aside` : `discarded ${name}`;
    await session.print(oneLine(`${conflict.path}: ${result}`));
  }
  const services = [...new Set(taken.flatMap(({ folder }) => folder.services))];
  const restart = commandLine([...argv`swarmctl service restart`, ...services]);
  if (services.length > 0) await session.note(`note: if the services read it only at their start, run ${restart}`);
}

/** The last lines of a deployment. One that was made does not fail because this question does. */
export async function conflictNotes(session: Session, stack: string): Promise<readonly string[]> {
  try {
    const { conflicts, problems } = await listConflicts(session, stack);
    const open = conflicts.filter(({ isSettled }) => !isSettled);
    const hasNodes = new Set(open.map(({ folder }) => folder.nodeId)).size > 1;
    const lines = open.map((conflict) => {
      const { id, path, kept, folder } = conflict;
      const what = `${path}${hasNodes ? ` on ${folder.hostname}` : ''} ${WORDS[kept].happened}`;
      return `warning: ${what} ${since(session, conflict)}, ${WORDS[kept].cause}: ${WORDS[kept].take}, run ${command(stack, '--take', id)}`;
    });
    return [
      ...problems.map((problem) => `warning: ${problem}: see ${command(stack)}`),
      ...lines,
      ...(open.length > 0
        ? ['note: to leave a file as it is and end its warning, use --discard instead of --take']
        : []),
    ];
  } catch (error) {
    if (!isSwarmError(error) || session.signal.aborted) throw error;
    // The role view may follow a deployment.
    if (error.code === Code.UNIMPLEMENTED || error.code === Code.PERMISSION_DENIED) return [];
    return [`note: cannot check for conflicts (${errorText(error)}): see ${command(stack)}`];
  }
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
    WORDS[one.kept].name,
    one.isSettled ? 'settled' : 'open',
    since(session, one),
    one.folder.hostname,
  ]);
  return session.print(session.table(COLUMNS, rows));
}

function since({ clock }: Session, { atMs }: Conflict): string {
  return ago(timestampFromMs(atMs), clock.nowMs());
}

function command(stack: string, ...flags: readonly string[]): string {
  return commandLine([...argv`swarmctl stack conflicts ${stack}`, ...flags]);
}
